import { SystemClock } from "./clock.ts";
import type { Cancel } from "./clock.ts";
import type { MonotonicMs, TimestampMs } from "../core/model/offsets.ts";

interface Timer {
  readonly at: number;
  readonly action: () => void;
  cancel: Cancel;
}

/**
 * A system clock that a test can advance, for brokers on real sockets. The test can set timeouts too long for any
 * machine stall to trigger, and expire them on demand.
 */
export class LeapingClock extends SystemClock {
  #aheadMs = 0;
  readonly #timers = new Set<Timer>();

  override wallMs(): TimestampMs {
    return (super.wallMs() + this.#aheadMs) as TimestampMs;
  }

  override monotonicMs(): MonotonicMs {
    return (super.monotonicMs() + this.#aheadMs) as MonotonicMs;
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

  /** Advances the clock, fires the due timers in order and reschedules the rest. */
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
