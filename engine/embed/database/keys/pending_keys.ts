import { CompressionError } from "../../../core/model/compression.ts";
import type { Codecs } from "../../../core/model/compression.ts";
import { nextOffsetOf } from "../../../core/model/record_batch.ts";
import { RecordsError } from "../../../core/model/records.ts";
import { joined, totalBytes } from "../../../storage/segment/pieces.ts";
import { KeyCursor } from "./key_cursor.ts";
import { hashKey } from "./key_hash.ts";
import type { HashSeed } from "./key_hash.ts";

const KEYS_MAX = 100_000;

/**
 * The keys of records that are appended but not yet indexed, because they are not durable or their transaction is
 * open. It may overestimate, which only makes a caller wait.
 */
export class PendingKeys {
  readonly #codecs: Codecs;
  readonly #seed: HashSeed;
  /** By the hash of a key: the offset after its last batch. */
  readonly #ends = new Map<number, number>();
  /** Any key may have records below this offset. */
  #unknownEnd: number;
  #lastEnd = 0;

  constructor(codecs: Codecs, seed: HashSeed, unknownEnd: number) {
    this.#codecs = codecs;
    this.#seed = seed;
    this.#unknownEnd = unknownEnd;
  }

  add(pieces: readonly Uint8Array[]): void {
    const bytes = pieces.length === 1 ? pieces[0]! : joined(pieces, totalBytes(pieces));
    const end = nextOffsetOf(bytes, 0);
    this.#lastEnd = Math.max(this.#lastEnd, end);
    try {
      const cursor = new KeyCursor(bytes, { start: 0, end: bytes.length }, this.#codecs);
      while (cursor.next() !== null && this.#ends.size < KEYS_MAX) {
        this.#ends.set(hashKey(cursor.region, cursor.keyStart, cursor.keyEnd, this.#seed) >> 1, end);
      }
      if (this.#ends.size < KEYS_MAX) return;
    } catch (error) {
      if (!(error instanceof CompressionError || error instanceof RecordsError)) throw error;
    }
    this.#ends.clear();
    this.forgetBelow(this.#lastEnd);
  }

  /** An index that reaches this offset knows the key's latest record. */
  endOf(key: Uint8Array): number {
    if (this.#ends.size === 0) return this.#unknownEnd;
    return Math.max(this.#unknownEnd, this.#ends.get(hashKey(key, 0, key.length, this.#seed) >> 1) ?? 0);
  }

  /** From now on, every key counts as pending up to `offset`. */
  forgetBelow(offset: number): void {
    this.#unknownEnd = Math.max(this.#unknownEnd, offset);
    if (offset >= this.#lastEnd) this.#ends.clear();
    else for (const [hash, end] of this.#ends) if (end <= offset) this.#ends.delete(hash);
  }
}
