import { SystemClock } from "./clock.ts";
import type { Cancel } from "./clock.ts";
import type { MonotonicMs, TimestampMs } from "../core/model/offsets.ts";

interface Timer {
  readonly at: number;
  readonly action: () => void;
  cancel: Cancel;
}

/**
 * The clock of this machine, which a test can put forward: for a broker that is served over real sockets. Its
 * deadlines can be so far off that no stall of the machine reaches them, and pass when the test says so.
 */
export class LeapingClock extends SystemClock {
  #aheadMs = 0;
  readonly #timers = new Set<Timer>();

  override wallMs(): TimestampMs {
    return super.wallMs() + this.#aheadMs as TimestampMs;
  }

  override monotonicMs(): MonotonicMs {
    return super.monotonicMs() + this.#aheadMs as MonotonicMs;
  }

  override after(delayMs: number, action: () => void): Cancel {
    const timer: Timer = { at: this.monotonicMs() + delayMs, action, cancel: () => {} };
    this.#timers.add(timer);
    this.#arm(timer, delayMs);
    return () => {
      timer.cancel();
      this.#timers.delete(timer);
    };
  }

  override every(periodMs: number, action: () => void): Cancel {
    let cancel: Cancel = () => {};
    const again = (): void => {
      cancel = this.after(periodMs, again);
      action();
    };
    cancel = this.after(periodMs, again);
    return () => cancel();
  }

  /** Puts it forward: what is due by then happens in the order of its time, the rest comes sooner. */
  leap(ms: number): void {
    this.#aheadMs += ms;
    const now = this.monotonicMs();
    for (const timer of [...this.#timers].sort((one, other) => one.at - other.at)) {
      if (!this.#timers.has(timer)) continue;
      timer.cancel();
      if (timer.at <= now) this.#fire(timer);
      else this.#arm(timer, timer.at - now);
    }
  }

  #arm(timer: Timer, delayMs: number): void {
    timer.cancel = super.after(delayMs, () => this.#fire(timer));
  }

  #fire(timer: Timer): void {
    this.#timers.delete(timer);
    timer.action();
  }
}
