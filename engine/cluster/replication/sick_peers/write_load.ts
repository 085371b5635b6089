/** 10 MB/s allow a stall of 250 ms. */
const BYTES_PER_ALLOWED_MS = 40_000;
/**
 * A saturated volume commits in rounds of up to this length, and stores nothing in between. A round has the records
 * of several leaders, and the volume may be small, so this part of the allowance grows faster.
 */
const ROUND_MS_MAX = 500;
const ROUND_FACTOR = 4;
/** From 40 MB/s on, the stalls of a healthy machine cannot be told from sickness. */
const LOAD_MS_MAX = 1_000;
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
    const loadMs = this.#loadMs;
    return loadMs < LOAD_MS_MAX ? Math.max(loadMs, Math.min(ROUND_MS_MAX, ROUND_FACTOR * loadMs)) : Infinity;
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
