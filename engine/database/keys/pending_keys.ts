import { CompressionError } from "../../core/model/compression.ts";
import type { Codecs } from "../../core/model/compression.ts";
import { baseOffsetOf, nextOffsetOf } from "../../core/model/record_batch.ts";
import { RecordsError } from "../../core/model/records.ts";
import type { Cancel } from "../../io/clock.ts";
import { joined, totalBytes } from "../../storage/segment/pieces.ts";
import { KeyPrefix } from "./index_part.ts";
import type { SearchKey } from "./index_part.ts";
import { KeyCursor } from "./key_cursor.ts";
import { hashKey } from "./key_hash.ts";

const KEYS_MAX = 100_000;

/** A follower's wait for its next record. */
export interface Watch {
  /** The follower has no record to read below this offset. */
  readonly quietTo: number;
  readonly cancel: Cancel;
}

/** Gets the base offset of the batch that may have its key. */
type Watcher = (offset: number) => void;
/** By the hash of a key or a prefix. */
type Watchers = Map<number, Set<Watcher>>;

/**
 * The keys of the latest batches, such as those that are appended but not yet indexed, and the followers that wait for
 * a key or a prefix. It may overestimate, which only makes a caller wait or look.
 */
export class PendingKeys {
  readonly #codecs: Codecs;
  readonly #ofKeys: Watchers = new Map();
  /** By the length of the prefix. */
  readonly #ofPrefixes = new Map<number, Watchers>();
  /** By the hash of a key: the offset after its last batch. */
  readonly #ends = new Map<number, number>();
  /** Any key may have records below this offset. */
  #unknownEnd: number;
  #lastEnd = 0;

  constructor(codecs: Codecs, unknownEnd: number) {
    this.#codecs = codecs;
    this.#unknownEnd = unknownEnd;
  }

  get isWatched(): boolean {
    return this.#ofKeys.size + this.#ofPrefixes.size > 0;
  }

  add(pieces: readonly Uint8Array[]): void {
    const bytes = pieces.length === 1 ? pieces[0]! : joined(pieces, totalBytes(pieces));
    const [base, end] = [baseOffsetOf(bytes, 0), nextOffsetOf(bytes, 0)];
    const notify = (watcher: Watcher): void => watcher(base);
    this.#lastEnd = Math.max(this.#lastEnd, end);
    try {
      const cursor = new KeyCursor(bytes, { start: 0, end: bytes.length }, this.#codecs);
      while (cursor.next() !== null) {
        const { keyEnd, keyStart, region } = cursor;
        const hash = hashKey(region, keyStart, keyEnd) >> 1;
        if (this.#ends.set(hash, end).size > KEYS_MAX) this.forgetBelow(this.#lastEnd);
        this.#ofKeys.get(hash)?.forEach(notify);
        if (this.#ofPrefixes.size === 0) continue;
        for (const [length, watchers] of this.#ofPrefixes) {
          if (keyStart + length > keyEnd) continue;
          watchers.get(hashKey(region, keyStart, keyStart + length) >> 1)?.forEach(notify);
        }
      }
    } catch (error) {
      if (!(error instanceof CompressionError || error instanceof RecordsError)) throw error;
      this.forgetBelow(this.#lastEnd);
      this.wakeAll(base);
    }
  }

  /**
   * Calls `wake` at the next batch with the key, or earlier. Returns null instead if one at or after `offset` may have
   * been added already. All committed batches below `seenTo` must have been added.
   */
  watch(key: SearchKey, offset: number, wake: () => void, seenTo: () => number): Watch | null {
    if (this.endOf(key) > offset) return null;
    let hit = Infinity;
    const watcher: Watcher = (base) => {
      hit = Math.min(hit, base);
      wake();
    };
    const [hash, { length }] = [key.hash >> 1, key.bytes];
    const byHash = key instanceof KeyPrefix ? this.#ofPrefixes.getOrInsert(length, new Map()) : this.#ofKeys;
    const watchers = byHash.getOrInsert(hash, new Set()).add(watcher);
    return {
      get quietTo() {
        return Math.min(hit, seenTo());
      },
      cancel: () => {
        if (!watchers.delete(watcher) || watchers.size > 0) return;
        byHash.delete(hash);
        if (byHash.size === 0 && byHash !== this.#ofKeys) this.#ofPrefixes.delete(length);
      },
    };
  }

  /** Any key may have records from `offset` on. */
  wakeAll(offset: number): void {
    for (const byHash of [this.#ofKeys, ...this.#ofPrefixes.values()]) {
      for (const watchers of byHash.values()) for (const watcher of watchers) watcher(offset);
    }
  }

  /** An index that reaches this offset knows the key's latest record. */
  endOf(key: SearchKey): number {
    const end = key instanceof KeyPrefix ? this.#lastEnd : this.#ends.get(key.hash >> 1);
    return Math.max(this.#unknownEnd, end ?? 0);
  }

  /** From now on, every key counts as pending up to `offset`. */
  forgetBelow(offset: number): void {
    this.#unknownEnd = Math.max(this.#unknownEnd, offset);
    if (offset >= this.#lastEnd) this.#ends.clear();
    else for (const [hash, end] of this.#ends) if (end <= offset) this.#ends.delete(hash);
  }
}
