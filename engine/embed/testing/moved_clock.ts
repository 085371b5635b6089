import { SystemClock, pause } from "../../io/clock.ts";
import type { Cancel } from "../../io/clock.ts";
import { LeapingClock } from "../../io/leaping_clock.ts";
import type { TimestampMs } from "../../core/model/offsets.ts";
import { requireWhole } from "./whole_number.ts";

/** Turns of the event loop without any work, after which the brokers count as done. */
const QUIET_TURNS = 10;
/** Bounds the wait, because clients can keep the brokers busy forever. */
const TURNS_MAX = 500;
/** The end of the year 9999. */
const TIME_MS_MAX = 253_402_300_799_999;

/** Validates the option `now`. */
export function startTimeOf(now: Date | number | undefined): number | undefined {
  // A Date from another realm fails `instanceof`.
  const isDate = Object.prototype.toString.call(now) === "[object Date]";
  const startMs = isDate ? Number(now) : (now as number | undefined);
  requireWhole("now", startMs ?? 0, 0, TIME_MS_MAX);
  return startMs;
}

/** The test brokers' clock. It schedules their sliced work, so it can detect when they are idle. */
export class MovedClock extends LeapingClock {
  #shiftMs = 0;
  #slices = 0;

  constructor(startMs: number | undefined) {
    super();
    this.setTo(startMs);
  }

  /** Sets the wall clock, by default to the real time. Only while no broker runs, because it may go backwards. */
  setTo(startMs: number | undefined): void {
    this.#shiftMs = (startMs ?? new SystemClock().wallMs()) - super.wallMs();
  }

  override wallMs(): TimestampMs {
    return (super.wallMs() + this.#shiftMs) as TimestampMs;
  }

  override after(delayMs: number, action: () => void): Cancel {
    if (delayMs === 0) this.#slices++;
    return super.after(delayMs, action);
  }

  override atEndOfTick(action: () => void): void {
    this.#slices++;
    super.atEndOfTick(action);
  }

  async advance(ms: number, isBusy: () => boolean): Promise<void> {
    requireWhole("ms", ms, 0, TIME_MS_MAX - this.wallMs());
    await this.untilIdle(isBusy); // a running maintenance pass would not restart
    this.leap(ms);
    await this.untilIdle(isBusy);
  }

  /** `isBusy` reports work that the clock does not schedule. */
  async untilIdle(isBusy: () => boolean): Promise<void> {
    for (let turn = 0, quiet = 0; turn < TURNS_MAX && quiet < QUIET_TURNS; turn++) {
      const before = this.#slices;
      await pause(1);
      quiet = before === this.#slices && !isBusy() ? quiet + 1 : 0;
    }
  }
}
