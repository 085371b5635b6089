import type { Windows } from "./windowed_rate.ts";

/**
 * Credit: a bucket that fills by itself, as Kafka has it for changes of topics. As long as something is in
 * it, one change may take more than there is, and the next ones wait until that is paid back.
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

  /** Until something may be taken again; 0: now. */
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
    // It begins full.
    this.#left = this.#left === -Infinity ? burst : Math.min(burst, this.#left + earned);
    this.#filledAtMs = nowMs;
  }
}
