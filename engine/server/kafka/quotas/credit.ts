import type { Windows } from "./windowed_rate.ts";

/**
 * A token bucket, like Kafka's for topic mutations. One mutation may overdraw it; later ones wait until the debt is
 * repaid.
 *
 * Owner: a quota. Concurrency: none. Errors: none.
 */
export class Credit {
  readonly #burstSeconds: number;
  #left = -Infinity;
  #filledAtMs = 0;

  constructor({ count, ms }: Windows) {
    this.#burstSeconds = (count * ms) / 1000;
  }

  take(amount: number, perSecond: number, nowMs: number): void {
    this.#fill(perSecond, nowMs);
    this.#left -= amount;
  }

  /** Returns the time until the bucket is out of debt, or 0. */
  waitMs(perSecond: number, nowMs: number): number {
    this.#fill(perSecond, nowMs);
    return this.#left >= 0 ? 0 : Math.round((-this.#left / perSecond) * 1000);
  }

  isOver(perSecond: number, nowMs: number): boolean {
    this.#fill(perSecond, nowMs);
    return this.#left >= perSecond * this.#burstSeconds;
  }

  #fill(perSecond: number, nowMs: number): void {
    const burst = perSecond * this.#burstSeconds;
    const earned = ((nowMs - this.#filledAtMs) / 1000) * perSecond;
    // The bucket starts full.
    this.#left = this.#left === -Infinity ? burst : Math.min(burst, this.#left + earned);
    this.#filledAtMs = nowMs;
  }
}
