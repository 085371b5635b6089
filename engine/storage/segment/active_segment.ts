import { assert } from "../../core/base/assert.ts";
import { probe } from "../../core/base/probes.ts";
import type { Disk, Soon } from "../../io/disk.ts";
import * as step from "../../io/file_steps.ts";
import type { Steps, Stop } from "../../io/file_steps.ts";
import { DiskFault } from "../../core/model/errors.ts";
import { NO_TIMESTAMP } from "../../core/model/offsets.ts";
import type { Offset, TimestampMs } from "../../core/model/offsets.ts";
import { firstTimestampOf } from "./first_timestamp.ts";
import { GrowingBytes } from "./growing_bytes.ts";
import { HeaderScanner } from "./header_scanner.ts";
import type { IndexCache } from "./index_cache.ts";
import { areEntriesInOrder, isLargestRefuted } from "./index_checks.ts";
import {
  ActiveOffsetIndex,
  OFFSET_ENTRY_BYTES,
  entryPosition,
  findOffsetEntry,
  likelyPosition,
  offsetAtPosition,
} from "./offset_index.ts";
import type { KeptPart } from "./kept_part.ts";
import { PendingRead } from "./pending_read.ts";
import { SealedSegment } from "./sealed_segment.ts";
import type { ReadableSegment, TimestampOffset } from "./segment.ts";
import type { SegmentFile } from "./segment_file.ts";
import { SegmentFiles } from "./segment_files.ts";
import { RoomAhead } from "./room_ahead.ts";
import { ActiveTimeIndex, TIME_ENTRY_BYTES, findTimeEntry, timeEntryOffset } from "./time_index.ts";
import { TXN_ENTRY_BYTES, encodeTxnEntry } from "./txn_index.ts";
import type { AbortedTransaction } from "./txn_index.ts";
import { ZerosAhead } from "./zeros_ahead.ts";
import type { TailHolder, TailSource } from "./syncer.ts";
import { reserveBlocks } from "../../io/reserve_blocks.ts";

export const SEGMENT_OFFSET_SPAN_MAX = 2 ** 31 - 1;

/**
 * Bytes reserved ahead of the writes in mode "commit", so that a sync need not write a new file size: a
 * third is saved, whatever the step (bench/micro/log_sync.bench.ts). As much again as the file holds,
 * within these bounds.
 */
const RESERVE_BYTES_MIN = 64 * 1024;
/**
 * Nothing for a file of less than a block: of ten thousand partitions with a few records each, every one
 * would take 64 KiB of the disk, and a third of a millisecond at the stop to be cut again (bench/load,
 * "partitions").
 */
const RESERVE_FROM_BYTES = 4 * 1024;
const RESERVE_BYTES_MAX = 4 * 1024 * 1024;

export interface SegmentSettings {
  readonly indexIntervalBytes: number;
  readonly segmentBytes: number;
  readonly segmentIndexBytes: number;
  /** What the file gets before it is written: all it may hold, a step at a time, room behind its end. */
  readonly reserve: "segment" | "steps" | "room" | "nothing";
  /** Whether every write is synced before it is acknowledged: then some of what is reserved is zeroed. */
  readonly syncsBeforeAck: boolean;
}

/** What is known of a segment that is opened, not created. */
export interface StoredSegment {
  readonly sizeBytes: number;
  readonly nextOffset: Offset;
  readonly hasTxnIndex: boolean;
}

/** How the bytes of a write become durable. */
export type Route =
  /** They go to the file, which is fsynced itself if at all. */
  | "file"
  /** They go to the file, and will most likely be durable with those of other logs, by the journal or a round. */
  | "shared"
  /** Write-behind holds them, if it has room, and the journal or a round will most likely take them from there. */
  | "memory"
  /** A joint commit makes them durable in the journal, and only then they go to the file. */
  | "journal first";

/** Batches that are accounted, and are to become bytes [from, to) of the file. */
export interface SegmentWrite {
  pieces: Uint8Array[];
  readonly from: number;
  to: number;
  /** As of its last batch. */
  accounts: SettledTail;
  route: Route;
  /** The file is in a round until then. Bytes written to it meanwhile would cost the file system another commit. */
  roundEnd?: Promise<void> | null;
}

/** Stands in until a write has all its batches. */
export const NO_ACCOUNTS: SettledTail = {
  nextOffset: -1 as Offset,
  largest: { timestamp: NO_TIMESTAMP, offset: -1 as Offset },
  firstTimestamp: null,
  bytesSinceEntry: 0,
  offsetEntries: 0,
  timeEntries: 0,
  txnEntries: 0,
};

const EMPTY: StoredSegment = { sizeBytes: 0, nextOffset: -1 as Offset, hasTxnIndex: false };
const NOTHING = new Uint8Array(0);
let indexScanner: HeaderScanner | undefined;
/** Shared by all segments until their first abort. */
const NO_ABORTED = new GrowingBytes(TXN_ENTRY_BYTES, NOTHING);

/**
 * ActiveSegment: the tail of one log, the only file that grows.
 *
 *   offset    baseOffset                    written                         nextOffset
 *   file      0 |-- batch --|-- batch --| readableBytes                       |  ... zeros, allocated
 *   accounted                           |-- batch --|-- batch --|-- batch --| sizeBytes
 *
 * Invariants:
 *  A1  0 <= readableBytes <= sizeBytes
 *  A2  nextOffset is baseOffset exactly when sizeBytes is 0
 *  A3  the file and its tail hold batches in [0, readableBytes) and, while no write runs, zeros beyond
 *  A4  index entries name batches below sizeBytes; files hold entries of written batches only
 *
 * Owner: one Log, which runs its steps one after the other; batches may be accounted meanwhile. Errors:
 * DiskFault from writing, after which `forgetUnwritten` and `takeBack` come back to A3.
 */
export class ActiveSegment implements ReadableSegment {
  readonly baseOffset: Offset;
  readonly files: SegmentFiles;
  readonly createdMs: TimestampMs;
  #settings: SegmentSettings;

  #offsetIndex: ActiveOffsetIndex | null = null;
  #timeIndex: ActiveTimeIndex | null = null;
  /** `shrink` has dropped the two indexes, whose files have no entry but that of `#largest`. */
  #isShrunk = false;
  /** The two indexes were rebuilt in memory, and their files still have the damage. */
  #hasDamagedIndexFiles = false;
  #hasWrongLargest: boolean | null = false;
  #txnIndex: GrowingBytes | null;

  #nextOffset: Offset;
  #sizeBytes: number;
  #largest: TimestampOffset;
  #bytesSinceEntry = 0;
  /** The first batch's largest timestamp; null: not read yet. */
  #firstTimestamp: TimestampMs | null;

  #readableBytes: number;
  #allocatedBytes: number;
  /** A failed write may have left something beyond `readableBytes` that could not be cut off yet. */
  #hasRemains = false;
  #zeros: ZerosAhead | null = null;
  readonly #room: RoomAhead;
  #holder: TailHolder | null = null;
  #settled: SettledTail;

  private constructor(
    files: SegmentFiles,
    settings: SegmentSettings,
    createdMs: TimestampMs,
    stored: StoredSegment,
  ) {
    this.files = files;
    this.baseOffset = files.baseOffset;
    this.createdMs = createdMs;
    this.#settings = settings;
    this.#nextOffset = stored.sizeBytes === 0 ? files.baseOffset : stored.nextOffset;
    this.#sizeBytes = stored.sizeBytes;
    this.#readableBytes = stored.sizeBytes;
    this.#allocatedBytes = stored.sizeBytes;
    this.#room = new RoomAhead(stored.sizeBytes);
    this.#largest = { timestamp: NO_TIMESTAMP, offset: files.baseOffset };
    this.#firstTimestamp = stored.sizeBytes === 0 ? NO_TIMESTAMP : null;
    this.#txnIndex = stored.hasTxnIndex ? null : NO_ABORTED;
    if (stored.sizeBytes === 0) {
      this.#offsetIndex = new ActiveOffsetIndex(this.baseOffset, settings.segmentIndexBytes, NOTHING);
      this.#timeIndex = new ActiveTimeIndex(this.baseOffset, settings.segmentIndexBytes, NOTHING);
    }
    this.#settled = this.accounts();
  }

  /** An empty segment, which takes batches before `createFile` has made its file. */
  static plan(
    disk: Disk,
    dir: string,
    baseOffset: Offset,
    settings: SegmentSettings,
    nowMs: TimestampMs,
  ): ActiveSegment {
    return new ActiveSegment(new SegmentFiles(disk, dir, baseOffset), settings, nowMs, EMPTY);
  }

  /** An empty file that is there already is taken over. */
  *createFile(disk: Disk): Steps {
    const { log } = this.files;
    try {
      yield* step.create(log, "refuse");
    } catch (error) {
      if (!(error instanceof DiskFault) || error.systemCode !== "EEXIST") throw error;
      const found = yield* step.stat(disk, log.path);
      assert(found?.sizeBytes === 0, "a new segment's file holds something", this.baseOffset);
    }
  }

  /** Takes up a segment whose file ends after whole batches. Its indexes are read when needed. */
  static reopen(
    files: SegmentFiles,
    settings: SegmentSettings,
    nowMs: TimestampMs,
    stored: StoredSegment,
  ): ActiveSegment {
    return new ActiveSegment(files, settings, nowMs, stored);
  }

  /**
   * Starts over, behind what is kept, for a file whose batches will be accounted one by one as they are
   * scanned; `assumeWritten` then says that they are there.
   */
  static rebuild(
    files: SegmentFiles,
    settings: SegmentSettings,
    nowMs: TimestampMs,
    kept: KeptPart | null,
  ): ActiveSegment {
    if (kept === null) return new ActiveSegment(files, settings, nowMs, EMPTY);
    const segment = new ActiveSegment(files, settings, nowMs, { ...kept, hasTxnIndex: false });
    segment.#takeIndexes(kept.offsetEntries, kept.timeEntries);
    segment.#txnIndex = new GrowingBytes(TXN_ENTRY_BYTES, kept.txnEntries);
    segment.#largest = kept.largest;
    segment.#settled = segment.accounts();
    return segment;
  }

  get nextOffset(): Offset {
    return this.#nextOffset;
  }

  /** With what is staged. */
  get sizeBytes(): number {
    return this.#sizeBytes;
  }

  get readableBytes(): number {
    return this.#readableBytes;
  }

  get readableEnd(): Offset {
    return this.#settled.nextOffset;
  }

  get file(): SegmentFile {
    return this.files.batches;
  }

  /** Write-behind has some of its readable bytes. */
  get isPartlyInMemory(): boolean {
    return this.files.batches.tail !== null;
  }

  writeOut(): Soon<void> {
    return this.files.batches.writeOut();
  }

  get indexesAreFull(): boolean {
    return this.#offsets.isFull || this.#times.isFull;
  }

  get hasTxnIndex(): boolean {
    return this.#txnIndex === null || this.#txnIndex.count > 0;
  }

  /** Some of its transaction index is written. */
  get hasTxnFile(): boolean {
    return this.#txnIndex === null || this.#txnIndex.persistedCount > 0;
  }

  /** Applies to what is written from now on. */
  configure(settings: SegmentSettings): void {
    this.#settings = settings;
  }

  /** How long the segment has been filling: by event time, or by the clock when batches carry none. */
  timeWaitedMs(nowMs: TimestampMs, incomingTimestamp: TimestampMs): number {
    const first = this.#readFirstTimestamp();
    return first >= 0 ? incomingTimestamp - first : nowMs - this.createdMs;
  }

  // Appending

  /** Takes a batch into the accounts: it will start at `sizeBytes`. */
  account(batchBytes: number, lastOffset: Offset, maxTimestamp: TimestampMs): void {
    assert(lastOffset >= this.#nextOffset, "offset goes back", lastOffset, this.#nextOffset);
    assert(lastOffset - this.baseOffset <= SEGMENT_OFFSET_SPAN_MAX, "offset too far", lastOffset);
    if (this.#isShrunk) this.#loadIndexes();
    if (this.#sizeBytes === 0) this.#firstTimestamp = maxTimestamp;
    if (maxTimestamp > this.#latest.timestamp) {
      this.#largest = { timestamp: maxTimestamp, offset: lastOffset };
    }
    if (this.#bytesSinceEntry > this.#settings.indexIntervalBytes) {
      this.#offsets.append(lastOffset, this.#sizeBytes);
      this.#times.appendIfLater(this.#largest.timestamp, this.#largest.offset);
      this.#bytesSinceEntry = 0;
    }
    this.#bytesSinceEntry += batchBytes;
    this.#sizeBytes += batchBytes;
    this.#nextOffset = (lastOffset + 1) as Offset;
  }

  /** Goes to the file with the next write. */
  addAborted(aborted: AbortedTransaction): void {
    if (this.#txnIndex === NO_ABORTED) this.#txnIndex = new GrowingBytes(TXN_ENTRY_BYTES, NOTHING);
    const index = this.#aborted;
    const at = index.push();
    index.bytes.set(encodeTxnEntry(aborted), at);
  }

  /**
   * Makes the next accounted bytes readable. `isDeviceBusy`: with the segment before. To look for room would wait
   * behind that for up to 200 ms (bench/load, produce-1m). Fails with a DiskFault: then `forgetUnwritten` and
   * `takeBack`.
   */
  write(write: SegmentWrite, source: TailSource, isDeviceBusy: boolean, stop?: Stop): Soon<void> {
    assert(write.from === this.#readableBytes, "a write out of its order", write.from, this.#readableBytes);
    const wantsBlocks = this.#wantsBlocks(write, source, isDeviceBusy);
    // Most writes are a single call, to which generators would add a third (bench/micro/embed.bench.ts).
    if (!this.#hasRemains && !this.#lacksAborted(write) && !wantsBlocks) return this.#put(write, source, stop);
    return step.runSoon(this.#prepareAndPut(write, source, wantsBlocks, stop), stop);
  }

  *#prepareAndPut(write: SegmentWrite, source: TailSource, wantsBlocks: boolean, stop?: Stop): Steps {
    if (this.#hasRemains) yield* this.#cut();
    if (this.#lacksAborted(write)) yield* persist(this.#txnIndex!, write.accounts.txnEntries, this.files.txnIndex);
    if (wantsBlocks) yield* this.#allocate(write, source);
    yield* step.waitFor(this.#put(write, source, stop));
  }

  #put(write: SegmentWrite, source: TailSource, stop?: Stop): Soon<void> {
    if (this.#hold(write, source)) return this.#wrote(write);
    if (this.isPartlyInMemory || write.roundEnd != null) return step.runSoon(this.#putBehindTail(write), stop);
    return this.#putInFile(write);
  }

  *#putBehindTail(write: SegmentWrite): Steps {
    if (write.roundEnd != null) {
      probe("a write waits for a round");
      yield* step.waitFor(write.roundEnd);
    }
    yield* step.waitFor(this.writeOut());
    yield* step.waitFor(this.#putInFile(write));
  }

  #putInFile(write: SegmentWrite): Soon<void> {
    const writing = this.files.log.writeSoon(this.#piecesOf(write), write.from);
    return writing instanceof Promise ? writing.then(() => this.#wrote(write)) : this.#wrote(write);
  }

  isReservedFor({ to }: SegmentWrite): boolean {
    return !this.#hasRemains && to <= this.#allocatedBytes;
  }

  /** For a write that must not fail for lack of space. Throws DiskFault if the disk is full. */
  *reserve({ to }: SegmentWrite): Steps {
    if (this.#hasRemains) yield* this.#cut();
    const [from, end] = [this.#allocatedBytes, this.#reservedEnd(to)];
    yield* step.waitFor(reserveBlocks(this.files.log, from, end - from));
    this.#allocatedBytes = end;
  }

  /** Only over reserved blocks: a full disk has to refuse a batch before it is acknowledged. */
  #hold({ from, pieces, route, to }: SegmentWrite, { syncer }: TailSource): boolean {
    const holder = route === "memory" && to <= this.#allocatedBytes ? syncer.holderFor?.(from, to) ?? null : null;
    if (holder === null) return false;
    const tail = holder.hold(this.files.log, pieces, from, to);
    if (tail === null) return false;
    this.#holder = holder;
    this.files.batches.tail = tail;
    return true;
  }

  #lacksAborted({ accounts }: SegmentWrite): boolean {
    return this.#txnIndex !== null && this.#txnIndex.persistedCount < accounts.txnEntries;
  }

  /** The batches and, now and then, zeros behind them. */
  #piecesOf({ from, pieces, route, to }: SegmentWrite): readonly Uint8Array[] {
    if (!this.#settings.syncsBeforeAck || route !== "file") return pieces;
    this.#zeros ??= new ZerosAhead(from);
    const ahead = this.#zeros.behind(from, to, this.#allocatedBytes);
    this.#zeros.wrote(to + ahead.length);
    return ahead.length > 0 ? [...pieces, ahead] : pieces;
  }

  #wrote({ accounts, to }: SegmentWrite): void {
    this.#readableBytes = to;
    if (this.#allocatedBytes < to) this.#allocatedBytes = to;
    // The transaction index may have been loaded since the write was taken.
    if (accounts.txnEntries < this.#settled.txnEntries) accounts.txnEntries = this.#settled.txnEntries;
    this.#settled = accounts;
  }

  /** Forgets what is accounted but not written. */
  forgetUnwritten(): void {
    const settled = this.#settled;
    this.#sizeBytes = this.#readableBytes;
    this.#nextOffset = settled.nextOffset;
    this.#largest = settled.largest;
    this.#firstTimestamp = settled.firstTimestamp;
    this.#bytesSinceEntry = settled.bytesSinceEntry;
    this.#offsetIndex?.entries.truncate(settled.offsetEntries);
    this.#timeIndex?.entries.truncate(settled.timeEntries);
    this.#txnIndex?.truncate(settled.txnEntries);
  }

  /**
   * Cuts off what a failed write may have left. Throws the DiskFault of the cut: then the next write, or the
   * roll, cuts first.
   */
  *takeBack({ accounts }: SegmentWrite): Steps {
    this.#hasRemains = true;
    const { txnEntries } = this.#settled;
    const { txnIndex } = this.files;
    if (accounts.txnEntries > txnEntries) yield* step.truncate(txnIndex, txnEntries * TXN_ENTRY_BYTES);
    yield* this.#cut();
  }

  /**
   * What was accounted is in the file already: the end of a rebuild. Cuts what follows it, and makes
   * the index files say what memory says. Returns the files that had to be changed.
   */
  assumeWritten(fileBytes: number, hadTxnIndex: boolean): SegmentFiles["log"][] {
    assert(fileBytes >= this.#sizeBytes, "a file shorter than its batches", fileBytes);
    this.#readableBytes = this.#sizeBytes;
    this.#allocatedBytes = fileBytes;
    this.#times.appendIfLater(this.#largest.timestamp, this.#largest.offset);
    const { offsetIndex, timeIndex, txnIndex } = this.files;
    const changed = [offsetIndex, timeIndex].filter((file) =>
      replaceEntries(file, file === offsetIndex ? this.#offsets.entries : this.#times.entries)
    );
    const aborted = this.#aborted;
    if ((aborted.count > 0 || hadTxnIndex) && replaceEntries(txnIndex, aborted)) {
      changed.push(txnIndex);
    }
    step.runNow(this.#trim());
    this.#settled = this.accounts();
    return changed;
  }

  /**
   * Writes the index entries of written batches that their files lack; makes the files when there are none.
   */
  *persistIndexes(): Steps {
    if (this.#isShrunk) this.#loadIndexes();
    yield* step.waitFor(this.writeOut());
    if (this.#offsetIndex === null || this.#timeIndex === null) return; // never loaded: as stored
    if (this.#hasDamagedIndexFiles) {
      yield* step.truncate(this.files.offsetIndex, 0);
      yield* step.truncate(this.files.timeIndex, 0);
      this.#hasDamagedIndexFiles = false;
    }
    const { offsetEntries, timeEntries } = this.#settled;
    yield* persist(this.#offsetIndex.entries, offsetEntries, this.files.offsetIndex);
    yield* persist(this.#timeIndex.entries, timeEntries, this.files.timeIndex);
  }

  /** The files as a stop leaves them: final time entry, indexes complete, log trimmed. */
  *finish(): Steps {
    yield* this.#finishFiles();
    if (this.hasRoomAhead) yield* this.#cut();
  }

  *#finishFiles(): Steps {
    assert(this.#sizeBytes === this.#readableBytes, "finished with unwritten batches");
    if (this.#isShrunk) this.#loadIndexes();
    if (this.#offsetIndex !== null && this.#timeIndex !== null) {
      this.#timeIndex.appendIfLater(this.#largest.timestamp, this.#largest.offset);
      this.#settled.timeEntries = this.#timeIndex.entries.count;
      yield* this.persistIndexes();
    }
    yield* this.#trim();
  }

  /** For a finished segment that will not be used for long. Using it again reads no file. */
  shrink(): void {
    this.files.forgetIndexHandles();
    this.files.closeIdle();
    this.#zeros = null;
    const [offsets, times] = [this.#offsetIndex, this.#timeIndex];
    if (offsets?.entries.count !== 0 || times?.entries.count !== 1 || times.entries.persistedCount !== 1) return;
    if (times.lastTimestamp !== this.#largest.timestamp || times.lastOffset !== this.#largest.offset) return;
    this.#offsetIndex = this.#timeIndex = null;
    this.#isShrunk = true;
  }

  /** Blocks are reserved behind the end of the log: `seal` leaves them, to be given back off the loop. */
  get hasRoomAhead(): boolean {
    return this.#room.isBehind(this.#readableBytes);
  }

  /** Finishes the files; from here on it is only read. */
  *seal(cache: IndexCache, nextOffset = this.#nextOffset): Steps<SealedSegment> {
    yield* this.#finishFiles();
    return new SealedSegment({
      files: this.files,
      cache,
      nextOffset,
      sizeBytes: this.#readableBytes,
      hasTxnIndex: this.hasTxnIndex,
      ...(this.#offsetIndex !== null && this.#timeIndex !== null && {
        known: {
          offsetIndexBytes: this.#offsetIndex.entries.count * OFFSET_ENTRY_BYTES,
          timeIndexBytes: this.#timeIndex.entries.count * TIME_ENTRY_BYTES,
          largest: this.#largest,
          isLargestRight: this.#hasWrongLargest === false,
          firstTimestamp: this.#firstTimestamp,
          aborted: this.#txnIndex === null ? null : this.abortedTransactions(),
        },
      }),
    });
  }

  // Reading

  positionBefore(offset: Offset): number {
    if (this.#isShrunk) return 0;
    const { bytes, count } = this.#offsets.entries;
    const entry = findOffsetEntry(bytes, count, this.baseOffset, offset);
    const position = entry < 0 ? 0 : entryPosition(bytes, entry);
    return position >= 0 && position <= this.#sizeBytes ? position : 0;
  }

  likelyPosition(offset: Offset): number {
    if (this.#isShrunk) return -1;
    const { bytes, count } = this.#offsets.entries;
    const position = likelyPosition(bytes, count, this.baseOffset, offset);
    return position < this.#readableBytes ? position : -1;
  }

  offsetBeyond(position: number): Offset {
    if (this.#isShrunk) return this.readableEnd;
    const { bytes, count } = this.#offsets.entries;
    const offset = offsetAtPosition(bytes, count, this.baseOffset, position);
    return offset < 0 ? this.readableEnd : offset;
  }

  offsetBefore(timestamp: TimestampMs): Offset {
    const { bytes, count } = this.#times.entries;
    const entry = findTimeEntry(bytes, count, timestamp);
    return entry < 0 ? this.baseOffset : timeEntryOffset(bytes, entry, this.baseOffset);
  }

  largestTimestamp(): TimestampOffset {
    return this.#latest;
  }

  /** Null if that takes `checkLargest`. */
  get hasWrongLargest(): boolean | null {
    if (this.#timeIndex === null && !this.#isShrunk) this.#loadIndexes();
    return this.#hasWrongLargest;
  }

  /** As in SealedSegment. */
  checkLargest(scanner: HeaderScanner): void {
    if (!this.file.isClosed) this.#hasWrongLargest ??= isLargestRefuted(this, this.#settled.largest, scanner);
  }

  abortedTransactions(): Uint8Array {
    const { bytes, count } = this.#aborted;
    return bytes.subarray(0, count * TXN_ENTRY_BYTES);
  }

  close(): void {
    this.#holder?.release(this.files.log);
    this.files.batches.tail = null;
    this.files.close();
  }

  // What is loaded when first needed

  get #offsets(): ActiveOffsetIndex {
    if (this.#offsetIndex === null) this.#loadIndexes();
    return this.#offsetIndex!;
  }

  get #times(): ActiveTimeIndex {
    if (this.#timeIndex === null) this.#loadIndexes();
    return this.#timeIndex!;
  }

  get #latest(): TimestampOffset {
    if (this.#timeIndex === null && !this.#isShrunk) this.#loadIndexes();
    return this.#largest;
  }

  get #aborted(): GrowingBytes {
    if (this.#txnIndex === null) {
      this.#txnIndex = new GrowingBytes(TXN_ENTRY_BYTES, readWhole(this.files.txnIndex, TXN_ENTRY_BYTES));
      // A rollback may come before the next write: it must not cut what was there.
      this.#settled.txnEntries = this.#txnIndex.count;
    }
    return this.#txnIndex;
  }

  /** A clean stop left both index files complete, with the largest timestamp in the last entry. */
  #loadIndexes(): void {
    if (this.#isShrunk) return this.#restoreIndexes();
    const offsets = readWhole(this.files.offsetIndex, OFFSET_ENTRY_BYTES);
    const times = readWhole(this.files.timeIndex, TIME_ENTRY_BYTES);
    // The caller may be in the middle of a walk with the shared scanner.
    const scanner = (indexScanner ??= new HeaderScanner());
    this.#takeIndexes(offsets, times);
    try {
      const isDamaged = !areEntriesInOrder(this, offsets, times) ||
        scanner.look(false, () => isLargestRefuted(this, this.#largest, scanner));
      // The event loop does not wait for batches that have left the page cache: a lookup by time checks them.
      if (isDamaged instanceof PendingRead) this.#hasWrongLargest = null;
      else if (isDamaged) this.#rebuildIndexes(scanner);
    } catch (error) {
      this.#offsetIndex = this.#timeIndex = null;
      throw error;
    }
    this.#settled = this.accounts();
  }

  /** Reads every batch header. One with a damaged offset gets no entry. */
  #rebuildIndexes(scanner: HeaderScanner): void {
    this.#takeIndexes(NOTHING, NOTHING);
    this.#hasDamagedIndexFiles = true;
    const [offsets, times] = [this.#offsets, this.#times];
    scanner.start(this.file, 0, this.#readableBytes);
    for (let least: number = this.baseOffset; scanner.next(); ) {
      const { lastOffset, maxTimestamp, position } = scanner;
      if (lastOffset < least || lastOffset >= this.#nextOffset) continue;
      least = lastOffset + 1;
      if (maxTimestamp > this.#largest.timestamp) this.#largest = { timestamp: maxTimestamp, offset: lastOffset };
      if (position - offsets.lastPosition <= this.#settings.indexIntervalBytes) continue;
      offsets.append(lastOffset, position);
      times.appendIfLater(this.#largest.timestamp, this.#largest.offset);
    }
    this.#bytesSinceEntry = this.#sizeBytes - offsets.lastPosition;
  }

  #restoreIndexes(): void {
    const { segmentIndexBytes } = this.#settings;
    this.#offsetIndex = new ActiveOffsetIndex(this.baseOffset, segmentIndexBytes, NOTHING);
    this.#timeIndex = new ActiveTimeIndex(this.baseOffset, segmentIndexBytes, NOTHING);
    this.#timeIndex.appendIfLater(this.#largest.timestamp, this.#largest.offset);
    this.#timeIndex.entries.markPersisted();
    this.#isShrunk = false;
  }

  #takeIndexes(offsetEntries: Uint8Array, timeEntries: Uint8Array): void {
    const { segmentIndexBytes } = this.#settings;
    const offsets = new ActiveOffsetIndex(this.baseOffset, segmentIndexBytes, offsetEntries);
    const times = new ActiveTimeIndex(this.baseOffset, segmentIndexBytes, timeEntries);
    this.#offsetIndex = offsets;
    this.#timeIndex = times;
    this.#largest = { timestamp: times.lastTimestamp, offset: times.lastOffset };
    this.#bytesSinceEntry = this.#sizeBytes - offsets.lastPosition;
  }

  #readFirstTimestamp(): TimestampMs {
    this.#firstTimestamp ??= firstTimestampOf(this.file, this.#readableBytes);
    return this.#firstTimestamp;
  }

  // Files

  /** Gives back what was reserved and not written. */
  *#trim(): Steps {
    if (this.#hasRemains || this.#allocatedBytes > this.#readableBytes) yield* this.#cut();
  }

  *#cut(): Steps {
    yield* step.truncate(this.files.log, this.#readableBytes);
    this.#hasRemains = false;
    this.#allocatedBytes = this.#readableBytes;
    this.#zeros = null;
    this.#room.cut();
  }

  #wantsBlocks({ route, to: endBytes }: SegmentWrite, { gate }: TailSource, isDeviceBusy: boolean): boolean {
    const { reserve, segmentBytes } = this.#settings;
    const allocatedBytes = this.#hasRemains ? this.#readableBytes : this.#allocatedBytes;
    if (reserve === "nothing" || endBytes <= allocatedBytes) return false;
    if (reserve === "segment") return true;
    if (route !== "file") return route === "memory" && gate.reservableBytes > 0;
    if (reserve === "steps") return endBytes >= RESERVE_FROM_BYTES;
    return !isDeviceBusy && this.#room.isDue(endBytes, segmentBytes);
  }

  /** Reserves blocks ahead: a sync of a file that does not grow costs less. */
  *#allocate({ route, to: endBytes }: SegmentWrite, { gate }: TailSource): Steps {
    const { reserve, segmentBytes } = this.#settings;
    const { log } = this.files;
    const from = this.#allocatedBytes;
    if (reserve === "room") return yield* this.#room.prepare(log, from, endBytes, segmentBytes);
    const end = this.#reservedEnd(endBytes);
    if (route !== "file") gate.reservableBytes -= end - from;
    try {
      yield* step.waitFor(log.allocateSoon(from, end - from));
      this.#allocatedBytes = end;
    } catch (error) {
      // Reserving is a help, not a need: a nearly full disk may still hold the batch itself.
      if (!(error instanceof DiskFault)) throw error;
    }
  }

  #reservedEnd(endBytes: number): number {
    const { reserve, segmentBytes } = this.#settings;
    const more = Math.min(RESERVE_BYTES_MAX, Math.max(RESERVE_BYTES_MIN, endBytes));
    return Math.max(endBytes, reserve === "segment" ? segmentBytes : Math.min(endBytes + more, segmentBytes));
  }

  accounts(): SettledTail {
    return {
      nextOffset: this.#nextOffset,
      largest: this.#largest,
      firstTimestamp: this.#firstTimestamp,
      bytesSinceEntry: this.#bytesSinceEntry,
      offsetEntries: this.#offsetIndex?.entries.count ?? 0,
      timeEntries: this.#timeIndex?.entries.count ?? 0,
      txnEntries: this.#txnIndex?.count ?? 0,
    };
  }
}

/** The accounts at the end of a write: what `forgetUnwritten` comes back to. */
interface SettledTail {
  nextOffset: Offset;
  largest: TimestampOffset;
  firstTimestamp: TimestampMs | null;
  bytesSinceEntry: number;
  offsetEntries: number;
  timeEntries: number;
  txnEntries: number;
}

/** Makes the file hold the first `count` entries. */
function* persist(entries: GrowingBytes, count: number, file: SegmentFiles["log"]): Steps {
  if (entries.persistedCount === 0) yield* step.create(file, "keep");
  if (entries.persistedCount >= count) return;
  yield* step.write(file, [entries.unpersisted(count)], entries.persistedCount * entries.entryBytes);
  entries.markPersisted(count);
}

/** Makes the file hold exactly these entries. False: it did already. */
function replaceEntries(file: SegmentFiles["log"], entries: GrowingBytes): boolean {
  file.create("keep");
  const bytes = entries.bytes.subarray(0, entries.count * entries.entryBytes);
  const stored = readWhole(file, 1);
  entries.markPersisted();
  if (Buffer.compare(stored, bytes) === 0) return false;
  // Not cut to nothing first: some file systems write such a file back as soon as it is closed.
  if (bytes.length > 0) file.write([bytes], 0);
  if (stored.length > bytes.length) file.truncate(bytes.length);
  return true;
}

function readWhole(file: SegmentFiles["log"], entryBytes: number): Uint8Array {
  const size = file.size();
  const bytes = new Uint8Array(size - (size % entryBytes));
  const count = file.read(bytes, 0, bytes.length, 0);
  assert(count === bytes.length, "index file shrank while read", file.path);
  return bytes;
}
