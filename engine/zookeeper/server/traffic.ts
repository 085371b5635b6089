/** The packet statistics that `srvr` and `mntr` report. */
export class Traffic {
  received = 0;
  sent = 0;
  #count = 0;
  #totalMs = 0;
  #minMs = Infinity;
  #maxMs = 0;

  responded(latencyMs: number): void {
    this.sent++;
    this.#count++;
    this.#totalMs += latencyMs;
    if (latencyMs < this.#minMs) this.#minMs = latencyMs;
    if (latencyMs > this.#maxMs) this.#maxMs = latencyMs;
  }

  /** In milliseconds, as ZooKeeper prints them. */
  get latency(): { readonly min: number; readonly average: string; readonly max: number } {
    const average = (this.#totalMs / Math.max(this.#count, 1)).toFixed(4);
    return { min: this.#count === 0 ? 0 : Math.floor(this.#minMs), average, max: Math.floor(this.#maxMs) };
  }
}
