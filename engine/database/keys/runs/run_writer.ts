import { assert } from "../../../core/base/assert.ts";
import { scans } from "../../../io/scans.ts";
import { hashKey } from "../key_hash.ts";
import type { Memtable } from "../memtable.ts";
import type { RecordLocation } from "../record_location.ts";
import { BlockWriter, compareBytes } from "./block.ts";
import { BloomFilter } from "./bloom_filter.ts";
import { Run } from "./run.ts";
import type { Extent, RunStore } from "./run_store.ts";

/** A lookup reads and verifies one block, and memory holds one fence for each. */
const BLOCK_BYTES = 1_536;
const BLOCK_ENTRIES_MIN = 8;
const WRITE_BYTES = 256 << 10;

/** Takes entries in sorted order. Throws as its store does. */
export class RunWriter {
  readonly #store: RunStore;
  readonly #filter: BloomFilter;
  readonly #blocks = new BlockWriter();
  readonly #fences = new BlockWriter();
  #writtenBytes = 0;
  #lastKeyLength = 0;
  #keyCount = 0;
  #firstOffset = Infinity;
  #lastOffset = -1;

  constructor(store: RunStore, keyCountMax: number) {
    this.#store = store;
    this.#filter = BloomFilter.forKeys(keyCountMax);
  }

  get isEmpty(): boolean {
    return this.#keyCount === 0;
  }

  add(key: Uint8Array, start: number, end: number, location: RecordLocation): void {
    const blocks = this.#blocks;
    const { bytes, count, length } = blocks;
    const order = count === 0 ? 1 : compareBytes(key, start, end, bytes, length - this.#lastKeyLength, length);
    assert(order >= 0, "the keys of a run are out of order", location.offset);
    if (order > 0) {
      this.#filter.add(hashKey(key, start, end));
      this.#keyCount++;
    }
    blocks.add(key, start, end, location);
    this.#lastKeyLength = end - start;
    this.#firstOffset = Math.min(this.#firstOffset, location.offset);
    this.#lastOffset = Math.max(this.#lastOffset, location.offset);
    if (blocks.blockBytes < BLOCK_BYTES || blocks.count < BLOCK_ENTRIES_MIN) return;
    this.#finishBlock();
    if (blocks.length >= WRITE_BYTES) this.#write(blocks.take());
  }

  finish(): Run {
    assert(this.#keyCount > 0, "a run without entries");
    if (this.#blocks.count > 0) this.#finishBlock();
    if (this.#blocks.length > 0) this.#write(this.#blocks.take());
    this.#fences.finish();
    const fences = this.#writeExtent(this.#fences.take());
    const filter = this.#writeExtent(this.#filter.bytes);
    const offsets = { firstOffset: this.#firstOffset, lastOffset: this.#lastOffset };
    return new Run(this.#store, {
      ...offsets,
      keyCount: this.#keyCount,
      sizeBytes: this.#writtenBytes,
      fences,
      filter,
    });
  }

  #finishBlock(): void {
    const { keyEnd, keyStart, offset, start } = this.#blocks.finish();
    const { bytes, length: end } = this.#blocks;
    const position = this.#writtenBytes + start;
    const checksum = scans().crc32c(bytes, start, end);
    const location = { offset, timestamp: 0, position, length: end - start, checksum, isTombstone: false };
    this.#fences.add(bytes, keyStart, keyEnd, location);
  }

  #writeExtent(bytes: Uint8Array): Extent {
    const position = this.#writtenBytes;
    this.#write(bytes);
    return { position, length: bytes.length, checksum: scans().crc32c(bytes, 0, bytes.length) };
  }

  #write(bytes: Uint8Array): void {
    this.#store.write(bytes, this.#writtenBytes);
    this.#writtenBytes += bytes.length;
  }
}

export function writeMemtable(memtable: Memtable, store: RunStore): Run {
  const writer = new RunWriter(store, memtable.keyCount);
  let bytes = new Uint8Array(0);
  memtable.forEach((key, location) => {
    if (bytes.length < key.length) bytes = new Uint8Array(2 * key.length);
    for (let at = 0; at < key.length; at++) bytes[at] = key.charCodeAt(at);
    writer.add(bytes, 0, key.length, location);
  });
  return writer.finish();
}
