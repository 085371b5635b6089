import type { Clock } from "../../../io/clock.ts";

/** Each costs some tens of microseconds. */
const TIMERS_PER_TICK = 400;

/**
 * The timers of all shards that fire in one tick without waiting for a turn. It counts rather than measures, so that
 * advancing a test broker's clock expires its sessions at once on any machine.
 */
export class TimerQuota {
  readonly #clock: Clock;
  #takenCount = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  take(): boolean {
    if (this.#takenCount === 0) this.#clock.atEndOfTick(() => (this.#takenCount = 0));
    return ++this.#takenCount <= TIMERS_PER_TICK;
  }
}
