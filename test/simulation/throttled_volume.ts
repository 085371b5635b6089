/** A network volume: requests run at once, and share a budget of bytes of which a little can be saved for a burst. */
import type { VolumeWork } from "../../engine/io/volume/volume.ts";

const LATENCY_MS = 1;
const BURST_MS = 100;
const UNLIMITED_BYTES_PER_MS = 1e9;
/** Waiting requests notice a new limit this soon. */
const WAIT_MS_MAX = 500;

export class ThrottledVolume {
  readonly #nowMs: () => number;
  #bytesPerMs = UNLIMITED_BYTES_PER_MS;
  /** Totals. A request waits until the budget has reached what was asked for up to it. */
  #askedBytes = 0;
  #budgetBytes = 0;
  #budgetedMs = 0;

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  limit(bytesPerSecond: number): void {
    this.#accrue();
    this.#bytesPerMs = Math.min(bytesPerSecond / 1_000, UNLIMITED_BYTES_PER_MS);
  }

  /** Begins the work. The result says how long to wait before asking it again, or 0 when the work is done. */
  begin({ bytes, trips }: VolumeWork): () => number {
    this.#accrue();
    const endBytes = (this.#askedBytes += bytes);
    let latencyMs = trips * LATENCY_MS;
    return () => {
      this.#accrue();
      const missingBytes = endBytes - this.#budgetBytes;
      if (missingBytes >= 1) return Math.min(WAIT_MS_MAX, 0.001 + missingBytes / this.#bytesPerMs);
      const ms = latencyMs;
      latencyMs = 0;
      return ms;
    };
  }

  #accrue(): void {
    const nowMs = this.#nowMs();
    const budgetBytes = this.#budgetBytes + (nowMs - this.#budgetedMs) * this.#bytesPerMs;
    this.#budgetBytes = Math.min(budgetBytes, this.#askedBytes + BURST_MS * this.#bytesPerMs);
    this.#budgetedMs = nowMs;
  }
}
