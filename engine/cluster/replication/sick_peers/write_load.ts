/** 10 MB/s allow a stall of 250 ms. */
const BYTES_PER_ALLOWED_MS = 40_000;
/** From 40 MB/s on, the stalls of a healthy machine cannot be told from sickness. */
const JUDGED_MS_MAX = 1_000;
const HELD_MS_MAX = 4_000;
/** The time constant of the byte count, which is then about one second's bytes. */
const RATE_MS = 1_000;
/** A stall stops the producers, which must not shorten its own allowance at once. */
const HOLD_MS = 10_000;

/** WriteLoad: under heavy writes, even a healthy machine stalls at times, for page allocation and writeback. */
export class WriteLoad {
  #bytes = 0;
  #heldMs = 0;
  #decayedMs = -Infinity;

  /** How long a stall the recent load explains. */
  get allowanceMs(): number {
    return this.#loadMs < JUDGED_MS_MAX ? this.#loadMs : Infinity;
  }

  get #loadMs(): number {
    return Math.min(Math.max(this.#bytes / BYTES_PER_ALLOWED_MS, this.#heldMs), HELD_MS_MAX);
  }

  add(bytes: number): void {
    this.#bytes += bytes;
  }

  /** Called a few times a second. */
  decay(nowMs: number): void {
    const elapsedMs = nowMs - this.#decayedMs;
    this.#heldMs = this.#loadMs * Math.exp(-elapsedMs / HOLD_MS);
    this.#bytes *= Math.exp(-elapsedMs / RATE_MS);
    this.#decayedMs = nowMs;
  }
}
