import { CompressionError } from "../../../core/model/compression.ts";
import type { Codecs } from "../../../core/model/compression.ts";
import { baseOffsetOf, nextOffsetOf } from "../../../core/model/record_batch.ts";
import { RecordsError } from "../../../core/model/records.ts";
import { joined, totalBytes } from "../../../storage/segment/pieces.ts";
import { KeyCursor } from "./key_cursor.ts";
import { hashKey } from "./key_hash.ts";
import type { SearchKey } from "./index_part.ts";
import type { Cancel } from "../../../io/clock.ts";

const KEYS_MAX = 100_000;

/** Gets the base offset of the batch that may have its key. */
export type Watcher = (offset: number) => void;

/**
 * The keys of records that are appended but not yet indexed, and the followers that wait for a key. It may
 * overestimate, which only makes a caller wait or look.
 */
export class PendingKeys {
  readonly #codecs: Codecs;
  /** By the hash of a key. */
  readonly #watchers = new Map<number, Set<Watcher>>();
  /** By the hash of a key: the offset after its last batch. */
  readonly #ends = new Map<number, number>();
  /** Any key may have records below this offset. */
  #unknownEnd: number;
  #lastEnd = 0;

  constructor(codecs: Codecs, unknownEnd: number) {
    this.#codecs = codecs;
    this.#unknownEnd = unknownEnd;
  }

  add(pieces: readonly Uint8Array[]): void {
    const bytes = pieces.length === 1 ? pieces[0]! : joined(pieces, totalBytes(pieces));
    const end = nextOffsetOf(bytes, 0);
    this.#lastEnd = Math.max(this.#lastEnd, end);
    try {
      const cursor = new KeyCursor(bytes, { start: 0, end: bytes.length }, this.#codecs);
      while (cursor.next() !== null && this.#ends.size < KEYS_MAX) {
        const hash = hashKey(cursor.region, cursor.keyStart, cursor.keyEnd) >> 1;
        this.#ends.set(hash, end);
        this.#watchers.get(hash)?.forEach((wake) => wake(baseOffsetOf(bytes, 0)));
      }
      if (this.#ends.size < KEYS_MAX) return;
    } catch (error) {
      if (!(error instanceof CompressionError || error instanceof RecordsError)) throw error;
    }
    this.#ends.clear();
    this.forgetBelow(this.#lastEnd);
    this.wakeAll(baseOffsetOf(bytes, 0));
  }

  watch(key: SearchKey, wake: Watcher): Cancel {
    const hash = key.hash >> 1;
    const watchers = this.#watchers.get(hash) ?? new Set();
    this.#watchers.set(hash, watchers.add(wake));
    return () => {
      if (watchers.delete(wake) && watchers.size === 0) this.#watchers.delete(hash);
    };
  }

  wakeAll(offset = Infinity): void {
    for (const watchers of this.#watchers.values()) for (const wake of watchers) wake(offset);
  }

  /** An index that reaches this offset knows the key's latest record. */
  endOf(key: SearchKey): number {
    return Math.max(this.#unknownEnd, this.#ends.get(key.hash >> 1) ?? 0);
  }

  /** From now on, every key counts as pending up to `offset`. */
  forgetBelow(offset: number): void {
    this.#unknownEnd = Math.max(this.#unknownEnd, offset);
    if (offset >= this.#lastEnd) this.#ends.clear();
    else for (const [hash, end] of this.#ends) if (end <= offset) this.#ends.delete(hash);
  }
}
