import { assert } from "../../core/base/assert.ts";
import type { FileReader } from "../../io/disk.ts";
import type { LeaderEpoch, Offset, TimestampMs } from "../../core/model/offsets.ts";
import {
  LEGACY_BYTES_MIN, describeLegacy, legacyBytesOf, looksLegacy,
} from "../../io/codecs/legacy_message.ts";
import * as batch from "../../core/model/record_batch.ts";
import { Bookmarks } from "./bookmarks.ts";
import { PendingRead } from "./pending_read.ts";
import { HEADERS_READ_BYTES } from "./offset_index.ts";
import type { SegmentFile } from "./segment_file.ts";
import type { LoadedBytes } from "./read_plan.ts";

/**
 * Who asks for no more than this gets the records from the read that found them (bench/load, fetch-16k-100):
 * it covers one index interval and what is asked for. No more, because every byte is copied.
 */
export const SMALL_READ_BYTES_MAX = 16 * 1024;
const INTERVAL_BYTES = 4 * 1024 + batch.BATCH_HEADER_BYTES;

/** The first batch is sent whole, however little was asked for; to read less than this saves nothing. */
const READ_BYTES_MIN = 512;

const CHUNK_BYTES_MAX = INTERVAL_BYTES + SMALL_READ_BYTES_MAX;
const PEEKED = new Uint8Array(batch.MAGIC_AT);

/** Why a walk over headers ended. */
export type ScanEnd = "end" | "damaged";

/**
 * HeaderScanner: walks batch headers of a segment file, forward, without reading the records.
 *
 *   file   ... |== header ==|   records   |== header ==|   records   | ... end
 *              ^ position                 ^ next()
 *
 * A message of format 0 or 1 is met as a batch of one record, as far as its head tells (describeLegacy).
 *
 * Owner: whoever made it; one walk at a time, all synchronous. Errors: damage ends the walk and is told
 * by `ended`; DiskFault from reading, PendingRead when it may not wait.
 */
export class HeaderScanner {
  /** What was read and, behind all that may be, the header that stands for an old message. */
  readonly #chunk = new Uint8Array(CHUNK_BYTES_MAX + batch.BATCH_HEADER_BYTES);
  /** How much is read at once, in this walk. */
  #chunkBytes = HEADERS_READ_BYTES;
  /** Counts what was read into the chunk. */
  #fills = 0;
  #file: FileReader | null = null;
  #chunkStart = 0;
  #chunkEnd = 0;
  #isKept = false;
  #isDropQueued = false;
  #start = 0;
  #end = 0;
  /** Index into the chunk of the current header. */
  #at = 0;
  #position = 0;
  #nextPosition = 0;
  ended: ScanEnd = "end";
  /** False: a header that is not in the page cache is a PendingRead. */
  #mayWait = true;
  #bookmarks: Bookmarks | null = null;

  /** Where later walks may start. */
  get bookmarks(): Bookmarks {
    return (this.#bookmarks ??= new Bookmarks());
  }

  /** Runs a walk that waits for the disk only if it `mayWait`. Throws the PendingRead that it meets otherwise. */
  run<Result>(mayWait: boolean, walk: () => Result): Result {
    this.#mayWait = mayWait;
    try {
      return walk();
    } finally {
      this.#mayWait = true;
    }
  }

  /** Like `run`, but returns the PendingRead. */
  look<Result>(mayWait: boolean, walk: () => Result): Result | PendingRead {
    try {
      return this.run(mayWait, walk);
    } catch (error) {
      if (error instanceof PendingRead) return error;
      throw error;
    }
  }

  /**
   * Starts a walk at a batch boundary; bytes from `end` on do not exist for it. `recordsBytes`: so
   * much of the records will be asked for, too (`loaded`).
   */
  start(file: FileReader, position: number, end: number, recordsBytes = 0): void {
    assert(position >= 0 && position <= end, "header walk beyond the end", position, end);
    const isSmall = recordsBytes > 0 && recordsBytes <= SMALL_READ_BYTES_MAX;
    this.#chunkBytes = isSmall ? INTERVAL_BYTES + recordsBytes : HEADERS_READ_BYTES;
    this.#isKept &&= file === this.#file && !this.#mayWait;
    if (!this.#isKept) this.#chunkStart = this.#chunkEnd = 0;
    this.#file = file;
    this.#start = position;
    this.#end = end;
    this.#nextPosition = position;
    this.ended = "end";
  }

  /** As `start`, where the records that are asked for should start right there: reads no more than them. */
  startAt(file: FileReader, position: number, end: number, recordsBytes: number): void {
    this.start(file, position, end);
    const isSmall = recordsBytes > 0 && recordsBytes <= SMALL_READ_BYTES_MAX;
    if (isSmall) this.#chunkBytes = Math.max(recordsBytes, READ_BYTES_MIN);
  }

  /** Goes to the next batch. False: there is none; `ended` says why, `nextPosition` where. */
  next(): boolean {
    const position = this.#nextPosition;
    const headerEnd = position + batch.BATCH_HEADER_BYTES;
    if (headerEnd > this.#end) return this.#nextLegacy(position);
    if (position < this.#chunkStart || headerEnd > this.#chunkEnd) {
      if (!this.#fill(position, batch.BATCH_HEADER_BYTES)) {
        this.ended = "damaged";
        return false;
      }
    }
    const at = position - this.#chunkStart;
    const size = batch.batchBytesOf(this.#chunk, at);
    const magic = batch.magicOf(this.#chunk, at);
    if (magic !== batch.MAGIC_V2 || size < batch.BATCH_HEADER_BYTES || position + size > this.#end) {
      return this.#nextLegacy(position);
    }
    this.#at = at;
    this.#position = position;
    this.#nextPosition = position + size;
    return true;
  }

  /** Whether the next header has the next offset and the same leader epoch. The walk stays where it is. */
  isContinued(): boolean {
    const next = this.#nextPosition;
    const isInChunk = next + PEEKED.length <= this.#chunkEnd;
    if (!isInChunk && this.#read(PEEKED, PEEKED.length, next, PEEKED.length) < PEEKED.length) return false;
    const bytes = isInChunk ? this.#chunk : PEEKED;
    const at = isInChunk ? next - this.#chunkStart : 0;
    return batch.baseOffsetOf(bytes, at) === this.lastOffset + 1 && batch.leaderEpochOf(bytes, at) === this.leaderEpoch;
  }

  /** What is no batch of format 2 may be a message of an earlier one. */
  #nextLegacy(position: number): boolean {
    this.ended = position === this.#end ? "end" : "damaged";
    const length = Math.min(batch.BATCH_HEADER_BYTES, this.#end - position);
    if (length < LEGACY_BYTES_MIN) return false;
    const isLoaded = position >= this.#chunkStart && position + length <= this.#chunkEnd;
    if (!isLoaded && !this.#fill(position, length)) return false;
    const at = position - this.#chunkStart;
    const loadedEnd = this.#chunkEnd - this.#chunkStart;
    const size = legacyBytesOf(this.#chunk, at, loadedEnd);
    if (size === 0 || position + size > this.#end) return false;
    if (!looksLegacy(this.#chunk, at, size, loadedEnd)) return false;
    describeLegacy(this.#chunk, at, this.#chunk, CHUNK_BYTES_MAX);
    this.ended = "end";
    this.#at = CHUNK_BYTES_MAX;
    this.#position = position;
    this.#nextPosition = position + size;
    return true;
  }

  /** Lets the walks of this tick use the chunk, if all of it is verified. */
  #keep(file: SegmentFile): void {
    if (this.#isKept || this.#chunkEnd === 0) return;
    if ((file.verified.endFrom(this.#chunkStart)?.position ?? 0) < this.#chunkEnd) return;
    this.#isKept = true;
    if (!this.#isDropQueued) queueMicrotask(this.#dropKept);
    this.#isDropQueued = true;
  }

  readonly #dropKept = (): void => {
    this.#isKept = this.#isDropQueued = false;
  };

  /** What this walk has read of `file`; null when it has not read the whole range. */
  loaded(file: SegmentFile, position: number, length: number): LoadedBytes | null {
    if (file !== this.#file || position < this.#chunkStart || position + length > this.#chunkEnd) return null;
    const start = position - this.#chunkStart;
    const fill = this.#fills;
    return {
      take: () => (this.#fills === fill ? this.#chunk.subarray(start, start + length) : null),
      share: () => this.#fills === fill && this.#keep(file),
    };
  }

  /** The whole current batch, or what the file has of it. */
  copyBatch(): Uint8Array {
    const bytes = new Uint8Array(this.sizeBytes);
    return bytes.subarray(0, this.#read(bytes, bytes.length, this.#position, bytes.length));
  }

  /** The current header stands at `at` of `bytes`. */
  get bytes(): Uint8Array {
    return this.#chunk;
  }

  get at(): number {
    return this.#at;
  }

  /** Start of the current batch in the file. */
  get position(): number {
    return this.#position;
  }

  /** End of the current batch; where the walk stopped, once it has. */
  get nextPosition(): number {
    return this.#nextPosition;
  }

  get sizeBytes(): number {
    return this.#nextPosition - this.#position;
  }

  /** The format of the current one: below 2 it is a message. */
  get magic(): number {
    return batch.magicOf(this.#chunk, this.#at);
  }

  /** Of a compressed message its last offset: the first one stands inside. */
  get baseOffset(): Offset {
    return batch.baseOffsetOf(this.#chunk, this.#at);
  }

  get lastOffset(): Offset {
    return batch.lastOffsetOf(this.#chunk, this.#at);
  }

  get leaderEpoch(): LeaderEpoch {
    return batch.leaderEpochOf(this.#chunk, this.#at);
  }

  get maxTimestamp(): TimestampMs {
    return batch.maxTimestampOf(this.#chunk, this.#at);
  }

  get crc(): number {
    return batch.crcOf(this.#chunk, this.#at);
  }

  get attributes(): number {
    return batch.attributesOf(this.#chunk, this.#at);
  }

  get producerId(): number {
    return batch.producerIdOf(this.#chunk, this.#at);
  }

  get producerEpoch(): number {
    return batch.producerEpochOf(this.#chunk, this.#at);
  }

  get baseSequence(): number {
    return batch.baseSequenceOf(this.#chunk, this.#at);
  }

  get recordsCount(): number {
    return batch.recordsCountOf(this.#chunk, this.#at);
  }

  get lastOffsetDelta(): number {
    return batch.lastOffsetDeltaOf(this.#chunk, this.#at);
  }

  /** False: fewer than `needed` bytes are there. */
  #fill(position: number, needed: number): boolean {
    const length = Math.min(this.#chunkBytes, this.#end - position);
    this.#fills++;
    this.#isKept = false;
    this.#chunkEnd = 0; // a read that misses leaves some of its bytes
    const count = this.#read(this.#chunk, length, position, batch.BATCH_HEADER_BYTES);
    this.#chunkStart = position;
    this.#chunkEnd = position + count;
    return count >= needed;
  }

  #read(target: Uint8Array, length: number, position: number, needed: number): number {
    const file = this.#file;
    assert(file !== null, "header walk without a file");
    if (this.#mayWait) return file.read(target, 0, length, position);
    const count = file.readCached(target, 0, length, position);
    if (count >= Math.min(length, needed)) return count;
    // What comes short goes on in a page that is missing, or the file ends here.
    if (count >= 0 && file.readCached(target, count, 1, position + count) === 0) return count;
    // A walk that has come far is likely to go as far again, and starts over after each wait.
    throw PendingRead.onPage(file, position, Math.max(needed, position - this.#start));
  }
}
