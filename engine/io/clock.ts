import type { MonotonicMs, TimestampMs } from "../core/model/offsets.ts";

/** Cancels what it was returned for; harmless when that has already happened. */
export type Cancel = () => void;

/**
 * Time and timers. The wall clock stamps records and drives retention; every timeout uses the
 * monotonic clock, so that a clock jump moves none of them.
 */
export interface Clock {
  wallMs(): TimestampMs;
  monotonicMs(): MonotonicMs;
  /** Calls `action` once, `delayMs` from now. Does not keep the process alive. */
  after(delayMs: number, action: () => void): Cancel;
  /** Calls `action` again and again, `periodMs` after the last call ended. */
  every(periodMs: number, action: () => void): Cancel;
  /**
   * Calls `action` once, when the events at hand have all been taken: this is where the appends of
   * many requests become one write.
   */
  atEndOfTick(action: () => void): void;
}

/** The longest time that a timer of the runtime takes; told a longer one, it fires at once. */
export const TIMER_MS_MAX = 2 ** 31 - 1;

export class SystemClock implements Clock {
  wallMs(): TimestampMs {
    return Date.now() as TimestampMs;
  }

  monotonicMs(): MonotonicMs {
    return performance.now() as MonotonicMs;
  }

  after(delayMs: number, action: () => void): Cancel {
    if (delayMs > TIMER_MS_MAX) return this.#afterLong(delayMs, action);
    const timer = setTimeout(action, delayMs);
    timer.unref();
    return () => clearTimeout(timer);
  }

  every(periodMs: number, action: () => void): Cancel {
    if (periodMs > TIMER_MS_MAX) return this.#everyLong(periodMs, action);
    const timer = setInterval(action, periodMs);
    timer.unref();
    return () => clearInterval(timer);
  }

  /** In parts that a timer takes. */
  #afterLong(delayMs: number, action: () => void): Cancel {
    let cancel = this.after(TIMER_MS_MAX, () => {
      cancel = this.after(delayMs - TIMER_MS_MAX, action);
    });
    return () => cancel();
  }

  #everyLong(periodMs: number, action: () => void): Cancel {
    const again = () => {
      cancel = this.after(periodMs, again);
      action();
    };
    let cancel = this.after(periodMs, again);
    return () => cancel();
  }

  atEndOfTick(action: () => void): void {
    setImmediate(action);
  }
}

/** Resolves after `delayMs`. Unlike the timers of a Clock this keeps the process alive meanwhile. */
export function pause(delayMs: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, delayMs));
}
