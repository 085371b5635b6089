const KEYS_MAX = 100_000;

/** By the hash of a key: the offset after its last batch, or a later one. */
export class KeyEnds {
  /** Any key may have records below this offset. */
  unknownEnd = 0;
  lastEnd = 0;
  readonly #ends = new Map<number, number>();

  get(hash: number): number {
    return Math.max(this.unknownEnd, this.#ends.get(hash) ?? 0);
  }

  set(hash: number, end: number): void {
    this.lastEnd = Math.max(this.lastEnd, end);
    if (this.#ends.set(hash, end).size > KEYS_MAX) this.forgetBelow(this.lastEnd);
  }

  absorb(other: KeyEnds): void {
    if (other.unknownEnd > this.unknownEnd) this.forgetBelow(other.unknownEnd);
    for (const [hash, end] of other.#ends) if (end > this.get(hash)) this.set(hash, end);
  }

  forgetBelow(offset: number): void {
    this.unknownEnd = Math.max(this.unknownEnd, offset);
    if (offset >= this.lastEnd) this.#ends.clear();
    else for (const [hash, end] of this.#ends) if (end <= offset) this.#ends.delete(hash);
  }
}
