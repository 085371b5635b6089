import { RunScan, SCAN_FULL, SCAN_OK, SCAN_PARTIAL } from "../../../native/scan.ts";
import type { Uuid } from "../../core/base/uuid.ts";
import type { Disk } from "../../io/disk.ts";
import type { Codecs } from "../../core/model/compression.ts";
import { DataDirectoryError, DiskFault, KafkaError } from "../../core/model/errors.ts";
import type { Offset, TimestampMs } from "../../core/model/offsets.ts";
import { scans } from "../../io/scans.ts";
import { partitionDirectoryName } from "./directory_names.ts";
import { ForeignSegment, LastIndex } from "../segment/foreign_segment.ts";
import { HeaderScanner } from "../segment/header_scanner.ts";
import { PARTITION_METADATA_FILE, parsePartitionMetadata } from "./partition_metadata.ts";
import { OUT_OF_RANGE } from "../segment/read_plan.ts";
import type { OutOfRange, ReadPlan } from "../segment/read_plan.ts";
import { planRead } from "./read_planner.ts";
import type { KnownPosition } from "./read_planner.ts";
import { scanStored } from "./run_scan.ts";
import { SegmentFiles } from "../segment/segment_files.ts";
import { LOG_SUFFIX, SWAP_SUFFIX, parseSegmentFileName, segmentPath } from "../segment/segment_names.ts";
import type { SegmentFileState } from "../segment/segment_names.ts";
import { findTimestamp } from "./timestamp_lookup.ts";
import type { TimestampHit } from "./timestamp_lookup.ts";
import type { ReadOnlySync } from "./read_only_sync.ts";
import { JournaledRun } from "../segment/journaled_run.ts";
import type { Clock } from "../../io/clock.ts";
import { FileMemo } from "../../io/file_memo.ts";
import { ForeignCheckpoints } from "./foreign_checkpoints.ts";
import { ATTRIBUTES_AT, LOG_OVERHEAD_BYTES, batchBytesOf } from "../../core/model/record_batch.ts";

/** What the owner's journal has of one log. */
export interface JournalWatch {
  /** The journal has the records below it. */
  durableEnd(): number;
  /** The entries that `durableEnd` has found, in order. Their paths are within the data directory. */
  entriesBeyond(offset: number): readonly { path: string; position: number; bytes: Uint8Array }[];
  close(): void;
}

export interface ReadOnlyLogOptions {
  readonly disk: Disk;
  readonly codecs: Codecs;
  /** The data directory. */
  readonly dir: string;
  readonly topic: string;
  readonly partition: number;
  /** A directory of another id belongs to a topic that was deleted. */
  readonly topicId: Uuid;
  /** From `journaledRuns`, called just before. */
  readonly journaled?: ReadonlyMap<string, JournaledRun>;
  /** Adds the blocks that follow `journaled`. The log closes it. */
  readonly journal?: JournalWatch;
  /** With it, no record is shown before it is durable. */
  readonly sync?: ReadOnlySync;
  /** With these, a refresh reads only the files whose mtime has changed. */
  readonly clock?: Clock;
  readonly checkpoints?: ForeignCheckpoints;
}

/** The last batch that a refresh has found in a file. */
interface SeenBatch {
  readonly segmentBase: Offset;
  /** Of the segment's file. */
  readonly identity: string | null | undefined;
  readonly position: number;
  /** Its header up to the end of the CRC. */
  readonly head: Uint8Array;
}

/** Read at a time from the tail; a larger batch makes the buffer grow to its size. */
const TAIL_CHUNK_BYTES = 256 * 1024;

/** Most refreshes find only the zeros behind the last batch. */
const FIRST_TAIL_BYTES = 4 * 1024;

const REFRESHES_MAX = 10;

const NOWHERE: KnownPosition = { offset: -1 as Offset, file: null, position: 0 };

/**
 * ReadOnlyLog: one partition's files, which another process may be writing, as they are found.
 *
 *   segments   | sealed | sealed |        tail           | zeros, or half a batch
 *                                | as named | CRC checked ^ logEndOffset
 *
 * Takes no lock, changes nothing, and shares nothing with the writer: `refresh` looks at the directory
 * again. Ends at the last whole batch, acknowledged or not; a batch that the writer took back after a
 * failed write may have been seen.
 *
 * Owner: whoever opened it. Concurrency: synchronous. Errors: DiskFault, KafkaError (damage).
 */
export class ReadOnlyLog {
  readonly dir: string;
  /** The count rises whenever a refresh finds that a segment was replaced. */
  readonly compaction = { finishedSwapCount: 0, recopyCount: 0 };
  readonly #options: ReadOnlyLogOptions;
  readonly #scanner = new HeaderScanner();
  readonly #indexes = new LastIndex();
  readonly #scan = new RunScan();
  readonly #journaled: Map<string, JournaledRun>;
  #chunk = new Uint8Array(TAIL_CHUNK_BYTES);
  #segments: ForeignSegment[] = [];
  readonly #checkpoints: ForeignCheckpoints;
  /** Whether the directory exists. Loading it brings `#segments` up to date. */
  readonly #listing: FileMemo<boolean>;
  /** Of the segment files, by base offset. */
  #identities = new Map<Offset, string | null>();
  /** Of partition.metadata. A restored directory has the same topic id, but another history. */
  #identity: string | null = null;
  #seen: SeenBatch | null = null;
  #logStartOffset = 0 as Offset;
  /** Bases of segments that have a `.swap` name only. */
  #swapped: ReadonlySet<Offset> = new Set();
  /** It had a directory, and has it no more. */
  #isGone = false;
  /** A segment does not fit the journal. At the start, that is the mark of a power loss. */
  #hasConflict = false;

  constructor(options: ReadOnlyLogOptions) {
    this.#options = options;
    this.#journaled = new Map(options.journaled);
    this.dir = `${options.dir}/${partitionDirectoryName(options.topic, options.partition)}`;
    const { clock = null, dir, disk } = options;
    const paths = [this.dir];
    this.#checkpoints = options.checkpoints ?? new ForeignCheckpoints(disk, clock, dir);
    this.#listing = new FileMemo({ disk, clock, paths: () => paths, load: () => this.#list() });
    this.refresh();
    if (!this.#hasConflict) return;
    this.close();
    const advice = "start its owner, or run `millrace recover`";
    throw new DataDirectoryError("DAMAGED", `${this.dir} has records only in the journal: ${advice}`);
  }

  get disk(): Disk {
    return this.#options.disk;
  }

  get readableSegments(): readonly ForeignSegment[] {
    return this.#segments;
  }

  /** As Log.isCompactedBeyond. The cleaner's checkpoint lags while the files of a swap are there. */
  isCompactedBeyond(offset: number): boolean {
    if (this.#checkpointed("cleaned") === undefined) return false;
    const files = this.disk.list(this.dir).flatMap((name) => parseSegmentFileName(name) ?? []);
    if (!files.some(({ baseOffset, kind }) => kind === LOG_SUFFIX && baseOffset > offset)) return false;
    return files.some(({ state }) => state !== "") || (this.#checkpointed("cleaned") ?? 0) > offset;
  }

  get isGone(): boolean {
    return this.#isGone;
  }

  get logStartOffset(): Offset {
    return this.#logStartOffset;
  }

  /** Behind the last whole batch that the last `refresh` found. */
  get logEndOffset(): Offset {
    return this.#segments.at(-1)?.readableEnd ?? this.#logStartOffset;
  }

  /** Looks for what has changed. */
  refresh(): void {
    for (let attempt = 1; ; attempt++) {
      try {
        return this.#refresh();
      } catch (error) {
        // The owner has renamed a segment since it was listed.
        if (!(error instanceof DiskFault) || error.systemCode !== "ENOENT" || attempt === REFRESHES_MAX) throw error;
        this.#closeSegments();
      }
    }
  }

  #refresh(): void {
    if (this.#isGone) return;
    // Before the segments are read: whatever has left the journal by now is in them.
    const journaledEnd = this.#options.journal?.durableEnd() ?? 0;
    // The owner drops this entry once it has deleted the segments before it, so the listing comes second.
    const checkpointed = this.#checkpointed("starts") ?? 0;
    if (!this.#listing.get()) {
      this.#isGone = this.#segments.length > 0 || this.#identity !== null;
      return;
    }
    const start = Math.max(this.#logStartOffset, checkpointed, this.#segments[0]?.baseOffset ?? 0);
    const tail = this.#segments.at(-1);
    if (tail === undefined) return;
    this.#addJournaled(tail);
    this.#isGone = this.#isOverwritten();
    if (this.#isGone) return;
    this.#extendTail(tail);
    this.#completeFromJournal(tail);
    this.#noteLastBatch(tail);
    this.#options.sync?.cover(this.#segments, [this.dir, this.#options.dir], journaledEnd);
    this.#logStartOffset = Math.min(start, this.logEndOffset) as Offset;
  }

  /** A copy over the files, or a truncation, gives the log another history than the one that readers have seen. */
  #isOverwritten(): boolean {
    const seen = this.#seen;
    if (seen === null) return false;
    const segment = this.#segments.findLast(({ baseOffset }) => baseOffset === seen.segmentBase);
    if (segment === undefined) return false;
    // Compaction replaces files, but never the last.
    if (segment !== this.#segments.at(-1) && this.#identities.get(seen.segmentBase) !== seen.identity) {
      this.#seen = null; // a later compaction may get the old file's inode again
      return false;
    }
    return Buffer.compare(headAt(segment, seen.position), seen.head) !== 0;
  }

  #noteLastBatch(tail: ForeignSegment): void {
    const { baseOffset: segmentBase, file, lastBatchAt: position } = tail;
    if (position < 0 || this.#journaled.has(file.path)) return;
    if (this.#seen?.segmentBase === segmentBase && this.#seen.position === position) return;
    this.#seen = { segmentBase, identity: this.#identities.get(segmentBase), position, head: headAt(tail, position) };
  }

  /** Like `refresh`, for a reader that waits for records, and so needs no log start offset until there are some. */
  refreshIfGrown(): void {
    const tail = this.#segments.at(-1);
    const length = tail?.file.read(this.#chunk, 0, LOG_OVERHEAD_BYTES, tail.readableBytes) ?? 0;
    const hasGrown = length === LOG_OVERHEAD_BYTES && batchBytesOf(this.#chunk, 0) !== LOG_OVERHEAD_BYTES;
    if (hasGrown || !this.#listing.isCurrent) this.refresh();
  }

  #closeSegments(): void {
    for (const segment of this.#segments) segment.close();
    this.#segments = [];
    this.#listing.forget();
  }

  /** For when a compaction may have put other files in the place of those that are open. */
  reopen(): void {
    const hadSegments = this.#segments.length > 0;
    this.#closeSegments();
    this.refresh();
    this.#isGone ||= hadSegments && this.#listBases() === null;
  }

  /** A deleted file keeps its disk space for as long as any process has it open. */
  async closeDeletedFiles(): Promise<void> {
    for (const { baseOffset, file } of this.#segments) {
      if ((await this.disk.identityLater(file.path)) !== this.#identities.get(baseOffset)) return this.reopen();
    }
  }

  /** Until the file has them, its last batches are read from memory. */
  #addJournaled(segment: ForeignSegment): void {
    const { path } = segment.file;
    const run = this.#journaled.get(path);
    if (run === undefined) return;
    const rest = segment.overlay(run);
    this.#hasConflict ||= rest === "conflict";
    if (typeof rest === "string") this.#journaled.delete(path);
    else this.#journaled.set(path, rest);
  }

  /** Another log may already show its part of a block that this segment still lacks. */
  #completeFromJournal(tail: ForeignSegment): void {
    const entries = this.#options.journal?.entriesBeyond(tail.readableEnd) ?? [];
    if (entries.length === 0) return;
    const { path } = tail.file;
    const known = this.#journaled.get(path);
    const pieces = known?.to === tail.readableBytes ? [known.bytes] : [];
    const from = tail.readableBytes - (pieces[0]?.length ?? 0);
    let to = tail.readableBytes;
    for (const { bytes, path: name, position } of entries) {
      if (`${this.#options.dir}/${name}` !== path || position > to || position + bytes.length <= to) continue;
      pieces.push(bytes.subarray(to - position));
      to = position + bytes.length;
    }
    if (to === tail.readableBytes) return;
    this.#journaled.set(path, new JournaledRun(from, Buffer.concat(pieces)));
    this.#addJournaled(tail);
    this.#extendTail(tail);
  }

  /** As Log.planRead, but it waits for the disk. */
  planRead(from: Offset, maxBytes: number, minOneBatch: boolean, bound = Infinity): ReadPlan | OutOfRange {
    const plan = this.#tryPlan(from, bound, maxBytes, minOneBatch, true);
    if (plan !== null) return plan;
    this.reopen();
    return this.#tryPlan(from, bound, maxBytes, minOneBatch, false)!;
  }

  /** Null, if it may be: the files are not those that were looked at. */
  #tryPlan(
    from: Offset,
    bound: number,
    maxBytes: number,
    minOneBatch: boolean,
    mayBeNull: boolean,
  ): ReadPlan | OutOfRange | null {
    const upTo = Math.min(bound, this.logEndOffset) as Offset;
    if (from < this.#logStartOffset || from > this.logEndOffset) return OUT_OF_RANGE;
    if (from >= upTo) return { ranges: [], byteCount: 0, startOffset: from, endOffset: from };
    const request = { from, upTo, maxBytes, minOneBatch, known: NOWHERE, mayWait: true };
    try {
      const plan = planRead(this.#segments, this.#scanner, request);
      const isThere = plan.ranges.every(({ file, length, position }) => position + length <= file.size());
      return isThere || !mayBeNull ? plan : null;
    } catch (error) {
      if (mayBeNull && error instanceof KafkaError) return null;
      throw error;
    }
  }

  /** The first record whose timestamp is at or after `timestamp`. */
  offsetForTimestamp(timestamp: TimestampMs): TimestampHit | null | Promise<TimestampHit | null> {
    return findTimestamp({
      segments: () => this.#segments,
      scanner: this.#scanner,
      timestamp,
      from: this.#logStartOffset,
      upTo: this.logEndOffset,
      codecs: this.#options.codecs,
      mayWait: true,
    });
  }

  close(): void {
    this.#closeSegments();
    this.#options.journal?.close();
    this.#isGone = true;
  }

  /**
   * Base offsets of the segments, ascending; null when there is no directory of this topic. The outcome of a
   * compaction counts also while it has no final name yet: what it replaces is gone by then.
   */
  #listBases(): Offset[] | null {
    const { disk, topicId } = this.#options;
    try {
      const path = `${this.dir}/${PARTITION_METADATA_FILE}`;
      const stored = disk.readAll(path);
      const metadata = stored === null ? null : parsePartitionMetadata(stored);
      if (metadata?.ok === true && metadata.value.topicId !== topicId) return null;
      const identity = metadata?.ok === true ? disk.identityOf(path) : this.#identity;
      if (identity !== (this.#identity ??= identity)) return null;
      const names = disk.list(this.dir).map(parseSegmentFileName);
      const logs = names.filter((name) => name !== null && name.kind === LOG_SUFFIX);
      const inState = (state: SegmentFileState) =>
        logs.filter((name) => name!.state === state).map((name) => name!.baseOffset);
      const bases = new Set(inState(""));
      this.#swapped = new Set(inState(SWAP_SUFFIX).filter((base) => !bases.has(base)));
      return [...bases, ...this.#swapped].sort((one, other) => one - other);
    } catch (error) {
      if (error instanceof DiskFault && error.systemCode === "ENOENT") return null;
      throw error;
    }
  }

  #list(): boolean {
    const bases = this.#listBases();
    if (bases === null) return false;
    // The owner removes the segments that a swap file replaces one by one, and may have been killed in between.
    const swaps = Array.from(this.#swapped, (base) => ({ base, end: this.#endOfSwap(base) }));
    this.#follow(bases.filter((each) => !swaps.some(({ base, end }) => each > base && each < end)));
    return true;
  }

  #endOfSwap(base: Offset): number {
    const files = new SegmentFiles(this.disk, this.dir, base, SWAP_SUFFIX);
    const segment = new ForeignSegment(files, this.#scanner, this.#indexes);
    try {
      this.#extendTail(segment);
      return segment.readableEnd;
    } finally {
      segment.close();
    }
  }

  /** Segments may have been rolled, deleted, or replaced under the same name. */
  #follow(bases: readonly Offset[]): void {
    const { disk } = this.#options;
    const known = new Map(this.#segments.map((segment) => [segment.baseOffset, segment]));
    const identities = new Map<Offset, string | null>();
    const segments = bases.map((base, index) => {
      const [segment, next] = [known.get(base), bases[index + 1]];
      const state = this.#swapped.has(base) ? SWAP_SUFFIX : "";
      const path = segmentPath(this.dir, base, LOG_SUFFIX) + state;
      const identity = disk.identityOf(path);
      const isReplaced = this.#identities.has(base) && this.#identities.get(base) !== identity;
      identities.set(base, identity);
      if (isReplaced) this.compaction.finishedSwapCount++;
      else if (segment?.file.path === path && (next === undefined || segment.readableEnd === next)) {
        known.delete(base);
        return segment;
      }
      return new ForeignSegment(new SegmentFiles(disk, this.dir, base, state), this.#scanner, this.#indexes);
    });
    this.#identities = identities;
    if (known.size === 0 && segments.length === this.#segments.length) return;
    this.#segments = segments;
    for (const segment of known.values()) segment.close();
    this.#segments.forEach((segment, index) => {
      const next = this.#segments[index + 1];
      if (next !== undefined) segment.sealAt(next.baseOffset);
    });
  }

  #checkpointed(file: keyof ForeignCheckpoints): number | undefined {
    return this.#checkpoints[file].get().get(this.#options.topic, this.#options.partition);
  }

  /** Takes in the whole batches that follow the known ones. */
  #extendTail(tail: ForeignSegment): void {
    const fileBytes = tail.file.size();
    // Cut below what was read: the writer took a failed write back, or recovered.
    if (fileBytes < tail.readableBytes) tail.extend(0, tail.baseOffset);
    let position = tail.readableBytes;
    let end = tail.readableEnd;
    if (position === 0) {
      position = tail.lastIndexedPosition(fileBytes);
      this.#scanner.start(tail.file, position, fileBytes);
      const isBatch = this.#scanner.next() && this.#scanner.baseOffset >= tail.baseOffset;
      if (isBatch) end = this.#scanner.baseOffset;
      else position = 0;
    }
    for (let isFirst = true; position < fileBytes; isFirst = false) {
      const wanted = Math.min(isFirst ? FIRST_TAIL_BYTES : this.#chunk.length, fileBytes - position);
      const count = tail.file.read(this.#chunk, 0, wanted, position);
      if (count === 0) return; // the owner has trimmed the file since its size was read
      const result = scanStored(scans(), this.#chunk, count, this.#scan);
      for (let row = 0; row < this.#scan.count; row++) {
        // A batch that is out of order counts too: the one before it may be the damaged one, and a read must see both.
        end = Math.max(end, this.#scan.lastOffset[row]! + 1) as Offset;
        tail.lastBatchAt = position;
        position += this.#scan.size[row]!;
        tail.extend(position, end);
      }
      if (result === SCAN_OK || result === SCAN_FULL) continue;
      const needed = this.#scan.neededBytes;
      if (result !== SCAN_PARTIAL || count < wanted || needed > fileBytes - position) return;
      if (needed > this.#chunk.length) this.#chunk = new Uint8Array(needed);
      else if (this.#scan.count === 0 && !isFirst) return;
    }
  }
}

function headAt({ file }: ForeignSegment, position: number): Uint8Array {
  const bytes = new Uint8Array(ATTRIBUTES_AT);
  return bytes.subarray(0, file.read(bytes, 0, bytes.length, position));
}
