/** How a rate is measured: in so many windows of so many milliseconds. */
export interface Windows {
  readonly count: number;
  readonly ms: number;
}

interface Sample {
  readonly startMs: number;
  lastMs: number;
  sum: number;
}

/**
 * WindowedRate: how much a second, over the last windows, as Kafka measures it for quotas. Time that has not
 * passed yet counts as if nothing had happened in it, so that a short burst is let through.
 *
 *   [ 5 MB | 0 | 3 MB | ... | 1 MB ...now ]   sum of the windows / their time, at least count - 1 windows
 *
 * Owner: a quota. Concurrency: none. Errors: none.
 */
export class WindowedRate {
  readonly #windows: Windows;
  #samples: Sample[] = [];

  constructor(windows: Windows) {
    this.#windows = windows;
  }

  /** A negative amount takes back what was recorded a moment ago. */
  record(amount: number, nowMs: number): void {
    const last = this.#samples.at(-1);
    if (last !== undefined && nowMs - last.startMs < this.#windows.ms) {
      last.sum += amount;
      last.lastMs = nowMs;
      return;
    }
    this.#samples.push({ startMs: nowMs, lastMs: nowMs, sum: amount });
  }

  /** How long nothing may come for the rate to be `limit` again; 0 while it is not above. */
  waitMs(limit: number, nowMs: number): number {
    this.#forget(nowMs);
    const elapsedMs = this.#elapsedMs(nowMs);
    const rate = (this.#samples.reduce((sum, sample) => sum + sample.sum, 0) / elapsedMs) * 1000;
    return rate <= limit ? 0 : Math.round(((rate - limit) / limit) * elapsedMs);
  }

  /** Nothing that it has seen matters any more. */
  isOver(nowMs: number): boolean {
    this.#forget(nowMs);
    return this.#samples.length === 0;
  }

  /** A window that ends within the time that is looked at is kept whole. */
  #forget(nowMs: number): void {
    const keptMs = this.#windows.count * this.#windows.ms;
    while (this.#samples[0] !== undefined && nowMs - this.#samples[0].lastMs >= keptMs) this.#samples.shift();
  }

  #elapsedMs(nowMs: number): number {
    const { count, ms } = this.#windows;
    const elapsedMs = nowMs - (this.#samples[0]?.startMs ?? nowMs);
    const missing = count - 1 - Math.floor(elapsedMs / ms);
    return Math.max(1, elapsedMs + Math.max(0, missing) * ms);
  }
}
