import { CompressionError } from "../../core/model/compression.ts";
import type { Codecs } from "../../core/model/compression.ts";
import {
  CONTROL_BIT,
  TRANSACTIONAL_BIT,
  attributesOf,
  baseOffsetOf,
  nextOffsetOf,
  producerIdOf,
} from "../../core/model/record_batch.ts";
import { RecordsError } from "../../core/model/records.ts";
import type { StoredRecord } from "../../core/model/records.ts";
import type { Cancel } from "../../io/clock.ts";
import { COMPANION_MARK } from "../../storage/erasure/companions.ts";
import { noteOf } from "../../storage/erasure/erasure_record.ts";
import { joined, totalBytes } from "../../storage/segment/pieces.ts";
import { KeyPrefix, bytesOf } from "./index_part.ts";
import type { BinaryKey, SearchKey } from "./index_part.ts";
import { KeyCursor } from "./key_cursor.ts";
import { KeyEnds } from "./key_ends.ts";
import { hashKey } from "./key_hash.ts";

/** The keys of further open transactions are kept with all the others. */
const TRANSACTIONS_MAX = 16;

/** An open transaction in one partition. */
export interface OwnTransaction {
  readonly producerId: number;
  /** Of its first batch there. */
  readonly startOffset: number;
}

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
  readonly #ends = new KeyEnds();
  /** By producer. An overestimate of its own keys would make a transaction wait for itself, in every attempt. */
  readonly #open = new Map<number, { readonly startOffset: number; readonly ends: KeyEnds }>();
  #lastEnd = 0;
  #erasedEnd = 0;

  constructor(codecs: Codecs, unknownEnd: number) {
    this.#codecs = codecs;
    this.#ends.forgetBelow(unknownEnd);
  }

  get isWatched(): boolean {
    return this.#ofKeys.size + this.#ofPrefixes.size > 0;
  }

  add(pieces: readonly Uint8Array[]): void {
    const bytes = pieces.length === 1 ? pieces[0]! : joined(pieces, totalBytes(pieces));
    const base = baseOffsetOf(bytes, 0);
    const end = nextOffsetOf(bytes, 0);
    const notify = (watcher: Watcher): void => watcher(base);
    this.#lastEnd = Math.max(this.#lastEnd, end);
    const ends = this.#endsFor(bytes);
    try {
      const cursor = new KeyCursor(bytes, { start: 0, end: bytes.length }, this.#codecs);
      const { record, region } = cursor;
      while (cursor.next()) {
        if (record.isErasure) this.#addErasure(cursor.whole(), ends, base, end);
        if (!record.hasKey) continue;
        const { keyEnd, keyStart } = record;
        const hash = hashKey(region, keyStart, keyEnd) >> 1;
        ends.set(hash, end);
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

  /** It also changes what a lookup of the stream's companions finds, or that of any key with a prefix. */
  #addErasure(record: StoredRecord, ends: KeyEnds, base: number, end: number): void {
    const note = noteOf(record, record.offset);
    if (note === null) return;
    if (!("key" in note) || note.isPrefix === true) {
      ends.lastEnd = end;
      ends.forgetBelow(end);
      return this.wakeAll(base);
    }
    for (const key of [note.key, note.key + COMPANION_MARK]) ends.set(hashOf(key), end);
    for (const watcher of this.#ofKeys.get(hashOf(note.key)) ?? []) watcher(base);
    this.#erasedEnd = end;
  }

  #endsFor(batch: Uint8Array): KeyEnds {
    const attributes = attributesOf(batch, 0);
    if ((attributes & TRANSACTIONAL_BIT) === 0) return this.#ends;
    const producerId = producerIdOf(batch, 0);
    const open = this.#open.get(producerId)?.ends;
    if ((attributes & CONTROL_BIT) !== 0) {
      if (this.#open.delete(producerId)) this.#ends.absorb(open!);
      return this.#ends;
    }
    if (open !== undefined || this.#open.size >= TRANSACTIONS_MAX) return open ?? this.#ends;
    const ends = new KeyEnds();
    this.#open.set(producerId, { startOffset: baseOffsetOf(batch, 0), ends });
    return ends;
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
    const hash = key.hash >> 1;
    const { length } = key.bytes;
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

  /** An index that reaches this offset knows the key's latest record. `own` must not have written the key. */
  endOf(key: SearchKey, own: OwnTransaction | null = null): number {
    if (key instanceof KeyPrefix) return Math.max(this.#ends.unknownEnd, this.#lastEnd);
    const end = this.#endOfHash(key.hash >> 1, own);
    const markAt = this.#erasedEnd > end ? key.binary.indexOf(COMPANION_MARK) : -1;
    if (markAt < 0) return end;
    return Math.max(end, this.#endOfHash(hashOf(key.binary.slice(0, markAt + COMPANION_MARK.length)), own));
  }

  #endOfHash(hash: number, own: OwnTransaction | null): number {
    let end = this.#ends.get(hash);
    if (this.#open.size === 0) return end;
    for (const [producerId, { ends, startOffset }] of this.#open) {
      if (producerId !== own?.producerId || startOffset !== own.startOffset) end = Math.max(end, ends.get(hash));
    }
    return end;
  }

  /** From now on, every key counts as pending up to `offset`. */
  forgetBelow(offset: number): void {
    this.#ends.forgetBelow(offset);
    for (const [producerId, { ends }] of this.#open) if (ends.lastEnd <= offset) this.#open.delete(producerId);
  }
}

function hashOf(key: BinaryKey): number {
  return hashKey(bytesOf(key), 0, key.length) >> 1;
}
