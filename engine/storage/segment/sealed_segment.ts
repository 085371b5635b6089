import { assert } from "../../core/base/assert.ts";
import type { Disk, DiskFile } from "../../io/disk.ts";
import * as step from "../../io/file_steps.ts";
import type { Steps } from "../../io/file_steps.ts";
import { NO_TIMESTAMP } from "../../core/model/offsets.ts";
import type { Offset, TimestampMs } from "../../core/model/offsets.ts";
import { PendingRead } from "./pending_read.ts";
import { firstTimestampOf } from "./first_timestamp.ts";
import type { HeaderScanner } from "./header_scanner.ts";
import type { IndexCache, SealedIndexFile } from "./index_cache.ts";
import { isLargestRefuted } from "./index_checks.ts";
import {
  OFFSET_ENTRY_BYTES,
  entryOffset,
  entryPosition,
  findOffsetEntry,
  likelyPosition,
  offsetAtPosition,
} from "./offset_index.ts";
import type { ReadableSegment, TimestampOffset } from "./segment.ts";
import type { SegmentFile } from "./segment_file.ts";
import type { SegmentFiles } from "./segment_files.ts";
import { DELETED_SUFFIX } from "./segment_names.ts";
import type { SegmentFileState } from "./segment_names.ts";
import {
  TIME_ENTRY_BYTES,
  entryTimestamp,
  findTimeEntry,
  timeEntryOffset,
} from "./time_index.ts";

export interface SealedSegmentOptions {
  readonly files: SegmentFiles;
  readonly cache: IndexCache;
  readonly nextOffset: Offset;
  readonly sizeBytes: number;
  /** False saves looking for a file that is seldom there. */
  readonly hasTxnIndex: boolean;
  /** What the active segment had in memory, and nobody has to read. */
  readonly known?: {
    readonly offsetIndexBytes: number;
    readonly timeIndexBytes: number;
    readonly largest: TimestampOffset;
    readonly isLargestRight: boolean;
    readonly firstTimestamp: TimestampMs | null;
    readonly aborted: Uint8Array | null;
  };
}

const NOTHING = new Uint8Array(0);

/**
 * SealedSegment: a segment that will never grow again. Its indexes are mapped on first use.
 *
 * Invariants:
 *  S1  nothing of it changes, but for its names when it is deleted or takes the place of others
 *  S2  nextOffset is the base of the segment after it
 *
 * Owner: one Log. Opening one costs nothing: sizes are asked for when somebody looks something up.
 */
export class SealedSegment implements ReadableSegment {
  readonly baseOffset: Offset;
  readonly nextOffset: Offset;
  readonly files: SegmentFiles;
  readonly readableBytes: number;
  readonly #cache: IndexCache;
  readonly #hasTxnIndex: boolean;
  #offsetIndex: SealedIndexFile | null = null;
  #timeIndex: SealedIndexFile | null = null;
  #txnBytes: Uint8Array | null = null;
  #largest: TimestampOffset | null = null;
  #firstTimestamp: TimestampMs | null = null;
  #offsetIndexBytes: number | null = null;
  #timeIndexBytes: number | null = null;
  #hasReadTimes = false;
  #hasWrongLargest: boolean | null = null;

  constructor(options: SealedSegmentOptions) {
    assert(options.nextOffset >= options.files.baseOffset, "segment ends before it starts");
    this.files = options.files;
    this.baseOffset = options.files.baseOffset;
    this.nextOffset = options.nextOffset;
    this.readableBytes = options.sizeBytes;
    this.#cache = options.cache;
    this.#hasTxnIndex = options.hasTxnIndex;
    if (options.known === undefined) return;
    this.#offsetIndexBytes = options.known.offsetIndexBytes;
    this.#timeIndexBytes = options.known.timeIndexBytes;
    this.#hasReadTimes = true;
    if (options.known.isLargestRight) this.#hasWrongLargest = false;
    this.#largest = options.known.largest;
    this.#firstTimestamp = options.known.firstTimestamp;
    this.#txnBytes = options.known.aborted;
  }

  requireOpen(disk: Disk, byTime = false): void {
    if (this.#offsetIndexBytes === null) throw PendingRead.onDisk(async () => step.runSoon(this.open(disk)));
    if (!byTime || this.#hasReadTimes) return;
    throw PendingRead.onDisk(async () => {
      await this.files.timeIndex.warm(0, this.timeIndexBytes);
      this.#hasReadTimes = true;
    });
  }

  /** After this, lookups and the sizes of its indexes need no file opened. */
  *open(disk: Disk): Steps {
    if (this.#offsetIndexBytes !== null && this.#timeIndexBytes !== null) return;
    const { log, offsetIndex, timeIndex, txnIndex } = this.files;
    this.#timeIndexBytes ??= (yield* step.stat(disk, timeIndex.path))?.sizeBytes ?? null;
    const sizeBytes = (yield* step.stat(disk, offsetIndex.path))?.sizeBytes ?? null;
    yield* step.warm(disk, offsetIndex, 0, sizeBytes ?? 0);
    yield* step.warm(disk, log, 0, 0);
    if (this.#hasTxnIndex) yield* step.warm(disk, txnIndex, 0, Infinity);
    this.#offsetIndexBytes ??= sizeBytes;
  }

  get hasTxnIndex(): boolean {
    return this.#hasTxnIndex;
  }

  get knowsLargest(): boolean {
    return this.#largest !== null;
  }

  /** `largestTimestamp` reads nothing after this. */
  *loadLargest(disk: Disk): Steps {
    const { timeIndex } = this.files;
    const sizeBytes = (yield* step.stat(disk, timeIndex.path))?.sizeBytes ?? null;
    yield* step.warm(disk, timeIndex, Math.max(0, (sizeBytes ?? 0) - 2 * TIME_ENTRY_BYTES), Infinity);
    this.#timeIndexBytes ??= sizeBytes;
    this.largestTimestamp();
  }

  /** Null before `checkLargest`. */
  get hasWrongLargest(): boolean | null {
    return this.#hasWrongLargest;
  }

  /** Compares `largestTimestamp` with the batches, once. Throws DiskFault and PendingRead. */
  checkLargest(scanner: HeaderScanner): void {
    if (!this.file.isClosed) this.#hasWrongLargest ??= isLargestRefuted(this, this.largestTimestamp(), scanner);
  }

  get readableEnd(): Offset {
    return this.nextOffset;
  }

  get file(): SegmentFile {
    return this.files.batches;
  }

  positionBefore(offset: Offset): number {
    const bytes = this.#entriesAroundOffset(offset);
    const count = bytes.length / OFFSET_ENTRY_BYTES;
    const entry = findOffsetEntry(bytes, count, this.baseOffset, offset);
    if (entry < 0) return 0;
    const position = entryPosition(bytes, entry);
    return position >= 0 && position < this.readableBytes ? position : 0;
  }

  likelyPosition(offset: Offset): number {
    const bytes = this.#entriesAroundOffset(offset - 1);
    const position = likelyPosition(bytes, bytes.length / OFFSET_ENTRY_BYTES, this.baseOffset, offset);
    return position < this.readableBytes ? position : -1;
  }

  offsetBeyond(position: number): Offset {
    const bytes = this.#offsetEntries((all, entry) => entryPosition(all, entry) < position);
    const offset = offsetAtPosition(bytes, bytes.length / OFFSET_ENTRY_BYTES, this.baseOffset, position);
    return offset < 0 ? this.readableEnd : offset;
  }

  #entriesAroundOffset(offset: number): Uint8Array {
    return this.#offsetEntries((all, entry) => entryOffset(all, entry, this.baseOffset) <= offset);
  }

  #offsetEntries(isBefore: (bytes: Uint8Array, entry: number) => boolean): Uint8Array {
    this.#offsetIndex ??= wholeEntries(this.files.offsetIndex, this.offsetIndexBytes, OFFSET_ENTRY_BYTES);
    return this.#cache.entriesAround(this.#offsetIndex, OFFSET_ENTRY_BYTES, isBefore);
  }

  offsetBefore(timestamp: TimestampMs): Offset {
    const bytes = this.#entriesAroundTime(timestamp);
    const entry = findTimeEntry(bytes, bytes.length / TIME_ENTRY_BYTES, timestamp);
    return entry < 0 ? this.baseOffset : timeEntryOffset(bytes, entry, this.baseOffset);
  }

  largestTimestamp(): TimestampOffset {
    if (this.#largest === null) {
      const bytes = this.#cache.lastEntry(this.#timeIndexFile(), TIME_ENTRY_BYTES);
      const last = bytes.length / TIME_ENTRY_BYTES - 1;
      this.#largest = last < 0
        ? { timestamp: NO_TIMESTAMP, offset: this.baseOffset }
        : {
          timestamp: entryTimestamp(bytes, last),
          offset: timeEntryOffset(bytes, last, this.baseOffset),
        };
    }
    return this.#largest;
  }

  /** The largest timestamp of its first batch; -1: it has none. */
  firstTimestamp(): TimestampMs {
    this.#firstTimestamp ??= firstTimestampOf(this.file, this.readableBytes);
    return this.#firstTimestamp;
  }

  get offsetIndexBytes(): number {
    return (this.#offsetIndexBytes ??= this.files.offsetIndex.size());
  }

  get timeIndexBytes(): number {
    return (this.#timeIndexBytes ??= this.files.timeIndex.size());
  }

  abortedTransactions(): Uint8Array {
    if (!this.#hasTxnIndex) return NOTHING;
    if (this.#txnBytes === null) {
      const file = this.files.txnIndex;
      const bytes = new Uint8Array(file.size());
      const count = file.read(bytes, 0, bytes.length, 0);
      this.#txnBytes = bytes.subarray(0, count);
    }
    return this.#txnBytes;
  }

  /**
   * Gives the files their `.deleted` names; the handles stay good for readers that hold ranges. Goes on where
   * a DiskFault ended it.
   */
  *markDeleted(disk: Disk): Steps {
    const { log, offsetIndex } = this.files;
    // A compaction may have left this name. Recovery would then take a crash between the renames for a lost segment.
    if (!log.path.endsWith(DELETED_SUFFIX)) yield* step.remove(disk.file(offsetIndex.path + DELETED_SUFFIX));
    for (const file of this.files) {
      if (!file.path.endsWith(DELETED_SUFFIX)) yield* this.#rename(disk, file, file.path + DELETED_SUFFIX);
    }
  }

  /**
   * Gives the files of a cleaning the next ending on their way: `.cleaned`, `.swap`, none. Goes on where a
   * DiskFault ended it.
   */
  *moveOn(disk: Disk, from: SegmentFileState, to: SegmentFileState, files: Iterable<DiskFile> = this.files): Steps {
    for (const file of files) {
      if (!file.path.endsWith(from)) continue;
      yield* this.#rename(disk, file, file.path.slice(0, file.path.length - from.length) + to);
    }
  }

  *#rename(disk: Disk, file: SegmentFiles["log"], path: string): Steps {
    const isThere = (yield* step.stat(disk, file.path)) !== null;
    this.unmap();
    if (isThere) yield* step.rename(file, path);
    else file.moved(path); // what takes its name later is another's
  }

  /** Removes the files for good, off the loop. */
  async removeLater(): Promise<void> {
    this.unmap();
    for (const file of this.files) await file.removeLater();
    this.files.close();
  }

  unmap(): void {
    if (this.#offsetIndex !== null) this.#cache.drop(this.#offsetIndex);
    if (this.#timeIndex !== null) this.#cache.drop(this.#timeIndex);
    this.#offsetIndex = null;
    this.#timeIndex = null;
  }

  close(): void {
    this.unmap();
    this.files.close();
  }

  #timeIndexFile(): SealedIndexFile {
    return (this.#timeIndex ??= wholeEntries(this.files.timeIndex, this.timeIndexBytes, TIME_ENTRY_BYTES));
  }

  #entriesAroundTime(timestamp: TimestampMs): Uint8Array {
    const isBefore = (all: Uint8Array, entry: number): boolean => entryTimestamp(all, entry) <= timestamp;
    return this.#cache.entriesAround(this.#timeIndexFile(), TIME_ENTRY_BYTES, isBefore);
  }
}

/** A map over whole entries only: a broken last one is nothing. */
function wholeEntries(file: SegmentFiles["log"], size: number, entryBytes: number): SealedIndexFile {
  return { file, sizeBytes: size - (size % entryBytes) };
}
