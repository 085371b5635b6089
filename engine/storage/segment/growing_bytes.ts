import { assert } from "../../core/base/assert.ts";

/** Entries that fit at first. Most logs of a large directory have one, which their stop adds. */
const FIRST_ENTRIES = 4;

/**
 * GrowingBytes: an array of fixed-size entries in file format, kept in memory while its segment grows.
 *
 *   bytes   0 |-- entry --|-- entry --| count * entryBytes ... capacity
 *
 * Invariants:
 *  G1  the file holds the first `persistedCount` entries exactly
 *  G2  persistedCount <= count <= capacity
 *
 * Owner: one active index. Doubles when full: an empty log costs nothing, a full one 2.5 MiB per GiB.
 */
export class GrowingBytes {
  readonly entryBytes: number;
  #bytes: Uint8Array;
  #count: number;
  #persistedCount: number;

  /** `stored`: what the file holds, whole entries. */
  constructor(entryBytes: number, stored: Uint8Array) {
    assert(stored.length % entryBytes === 0, "index holds a broken entry", stored.length);
    this.entryBytes = entryBytes;
    this.#bytes = stored;
    this.#count = stored.length / entryBytes;
    this.#persistedCount = this.#count;
  }

  get bytes(): Uint8Array {
    return this.#bytes;
  }

  get count(): number {
    return this.#count;
  }

  get persistedCount(): number {
    return this.#persistedCount;
  }

  /** Position in `bytes` of a new last entry, for the caller to fill. */
  push(): number {
    const at = this.#count * this.entryBytes;
    if (at + this.entryBytes > this.#bytes.length) this.#grow();
    this.#count++;
    return at;
  }

  truncate(count: number): void {
    assert(count >= 0 && count <= this.#count, "index truncated to more than it has", count);
    this.#count = count;
    if (this.#persistedCount > count) this.#persistedCount = count;
  }

  /** Those of the first `count` entries that the file lacks. */
  unpersisted(count = this.#count): Uint8Array {
    // A view would make the runtime move a small array out of its heap, which costs more than a copy.
    return this.#bytes.slice(this.#persistedCount * this.entryBytes, count * this.entryBytes);
  }

  markPersisted(count = this.#count): void {
    this.#persistedCount = count;
  }

  #grow(): void {
    const entries = Math.max(FIRST_ENTRIES, this.#count * 2);
    const grown = new Uint8Array(entries * this.entryBytes);
    grown.set(this.#bytes);
    this.#bytes = grown;
  }
}
