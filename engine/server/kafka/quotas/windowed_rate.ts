/** The number and length of the sample windows. */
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
 * A per-second rate over recent windows, as Kafka measures it. Missing windows count as empty, to allow bursts.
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

  /** Returns the idle time needed to bring the rate down to `limit`, or 0 if it is within the limit. */
  waitMs(limit: number, nowMs: number): number {
    this.#forget(nowMs);
    const elapsedMs = this.#elapsedMs(nowMs);
    const rate = (this.#samples.reduce((sum, sample) => sum + sample.sum, 0) / elapsedMs) * 1000;
    return rate <= limit ? 0 : Math.round(((rate - limit) / limit) * elapsedMs);
  }

  /** Whether all samples have expired. */
  isOver(nowMs: number): boolean {
    this.#forget(nowMs);
    return this.#samples.length === 0;
  }

  /** A window that ends within the measured period is kept whole. */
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
