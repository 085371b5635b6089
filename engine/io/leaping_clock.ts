import { SystemClock } from "./clock.ts";
import type { Cancel } from "./clock.ts";
import type { MonotonicMs, TimestampMs } from "../core/model/offsets.ts";

/** Bounds a leap, because sliced work can reschedule itself forever. */
const DEFERRAL_ROUNDS_MAX = 100;

interface Timer {
  readonly at: number;
  readonly delayMs: number;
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
    const timer: Timer = { at: this.monotonicMs() + delayMs, delayMs, action, cancel: () => {} };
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
    this.#fireDeferred();
  }

  /**
   * Group coordinators remove expired members in a zero-delay timer. If the event loop ran first, a heartbeat could
   * renew a session that ended during the leap.
   */
  #fireDeferred(): void {
    for (let round = 0; round < DEFERRAL_ROUNDS_MAX; round++) {
      const deferred = [...this.#timers].filter(({ delayMs }) => delayMs === 0);
      if (deferred.length === 0) return;
      for (const timer of deferred) {
        if (!this.#timers.has(timer)) continue;
        timer.cancel();
        this.#fire(timer);
      }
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
