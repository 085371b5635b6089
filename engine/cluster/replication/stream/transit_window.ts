import { assert } from "../../../core/base/assert.ts";

const WINDOW_BYTES_MIN = 1 << 20;
/** Covers the scheduling delays of two busy event loops. */
const SLACK_MS = 10;
/** After this time the shortest delay may be that of a route which no longer exists. */
const BASE_DELAY_AGE_MS = 10_000;

/**
 * Limits the large frames between a leader and a follower to what keeps the link busy. More would only queue in socket
 * buffers, ahead of the records of light partitions. As in TCP Vegas, the window grows until the delay does.
 */
export class TransitWindow {
  readonly #frames: { readonly bytes: number; readonly sentAtMs: number }[] = [];
  readonly #bytesMax: number;
  #windowBytes = WINDOW_BYTES_MIN;
  #transitBytes = 0;
  #baseDelayMs = Infinity;
  #baseAtMs = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  get isOpen(): boolean {
    return this.#transitBytes < this.#windowBytes;
  }

  sent(bytes: number, nowMs: number): void {
    assert(this.isOpen, "a large frame is sent into a full window", this.#transitBytes, this.#windowBytes);
    this.#frames.push({ bytes, sentAtMs: nowMs });
    this.#transitBytes += bytes;
  }

  received(count: number, nowMs: number): void {
    for (const { bytes, sentAtMs } of this.#frames.splice(0, count)) {
      const delayMs = nowMs - sentAtMs;
      const isOutdated = this.#windowBytes === WINDOW_BYTES_MIN && nowMs - this.#baseAtMs > BASE_DELAY_AGE_MS;
      if (delayMs <= this.#baseDelayMs || isOutdated) [this.#baseDelayMs, this.#baseAtMs] = [delayMs, nowMs];
      const change = delayMs <= 2 * this.#baseDelayMs + SLACK_MS ? bytes : -bytes / 2;
      this.#windowBytes = Math.max(WINDOW_BYTES_MIN, Math.min(this.#bytesMax, this.#windowBytes + change));
      this.#transitBytes -= bytes;
    }
  }
}
