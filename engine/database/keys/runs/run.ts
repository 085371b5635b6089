/**
 * An immutable, sorted index of the records in one range of offsets.
 *
 *   block ... | fences | Bloom filter
 *
 * Only the fences and the filter stay in memory.
 */
import type { BinaryKey, HistoryQuery, IndexPart, KeyRange, KeyWalk, SearchKey } from "../index_part.ts";
import type { RecordLocation } from "../record_location.ts";
import type { Block } from "./block.ts";
import { BloomFilter } from "./bloom_filter.ts";
import { RunCursor } from "./run_cursor.ts";
import type { Extent, RunStore } from "./run_store.ts";
import { Fences } from "./fences.ts";
import { RunBlocks } from "./run_blocks.ts";
import { BackwardWalk, ForwardWalk } from "./run_walks.ts";

export interface RunSummary {
  readonly firstOffset: number;
  readonly lastOffset: number;
  /** It may be too high. */
  readonly keyCount: number;
  readonly sizeBytes: number;
  readonly fences: Extent;
  readonly filter: Extent;
}

export class Run implements IndexPart {
  readonly store: RunStore;
  readonly summary: RunSummary;
  readonly #fences: Fences;
  readonly #filter: BloomFilter;
  readonly #blocks: RunBlocks;
  /** Lookups are synchronous, so they can share it. */
  readonly #cursor: RunCursor;
  /** The first and the last key. The first listing reads them. */
  #span: readonly [BinaryKey, BinaryKey] | null = null;

  /** Throws as RunStore.read. */
  constructor(store: RunStore, summary: RunSummary) {
    const { fences, filter } = summary;
    this.store = store;
    this.summary = summary;
    this.#fences = new Fences(store, fences);
    this.#filter = new BloomFilter(filter.length);
    store.read(filter, this.#filter.bytes);
    this.#blocks = new RunBlocks(store, this.#fences);
    this.#cursor = this.newCursor();
  }

  newCursor(): RunCursor {
    return new RunCursor(this.#blocks);
  }

  latest({ bytes, hash }: SearchKey): RecordLocation | null {
    const index = this.#filter.mayHave(hash) ? this.#fences.blockBefore(bytes, Infinity) : -1;
    return index < 0 ? null : this.#cachedBlock(index).latest(bytes);
  }

  history({ count, from, isReverse, key, to }: HistoryQuery, found: RecordLocation[]): void {
    if (from > this.summary.lastOffset || to <= this.summary.firstOffset || !this.#filter.mayHave(key.hash)) return;
    const cursor = this.#cursor;
    cursor.fillsCache = false;
    let isValid = isReverse ? cursor.seekBefore(key.bytes, to) : cursor.seek(key.bytes, from);
    for (; isValid && cursor.isOn(key.bytes); isValid = isReverse ? cursor.previous() : cursor.next()) {
      const { location } = cursor;
      if (location.offset < from || location.offset >= to || found.push(location) === count) return;
    }
  }

  keys({ from, isReverse, to }: KeyRange, fillsCache: boolean): KeyWalk | null {
    this.#cursor.fillsCache = fillsCache;
    const span = (this.#span ??= this.#readSpan());
    if (from > span[1] || (to !== null && to <= span[0])) return null;
    return isReverse ? new BackwardWalk(this.#cursor, to) : new ForwardWalk(this.#cursor, from);
  }

  #readSpan(): [BinaryKey, BinaryKey] {
    this.#cursor.seekLast();
    return [this.#fences.keyOf(0), this.#cursor.key];
  }

  /** Valid until the next lookup in any run. */
  #cachedBlock(index: number): Block {
    const cached = this.#blocks.cached(index);
    if (cached !== null) return cached;
    this.#cursor.fillsCache = true;
    this.#cursor.seekEndOf(index);
    return this.#cursor.block;
  }
}
