import { assert } from "../../core/base/assert.ts";
import type { Uuid } from "../../core/base/uuid.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import { Impairment } from "../../core/model/impairment.ts";
import { isCompacted } from "../../core/config/log_config.ts";
import type { LogConfig } from "../../core/config/log_config.ts";
import type { Offset, TimestampMs } from "../../core/model/offsets.ts";
import { ignore } from "../../io/async/wait.ts";
import type { Soon } from "../../io/disk.ts";
import { andThen, attempt } from "../../io/file_steps.ts";
import type { ClosingPace } from "./closing_pace.ts";
import type { EpochHistory } from "./epoch_history.ts";
import { finishRecovery } from "./finish_recovery.ts";
import type { LogEnvironment } from "../segment/log_environment.ts";
import { abortedTransactions, recordByTime } from "./log_reader.ts";
import { segmentSettings } from "./log_segments.ts";
import type { LogSegments, SegmentView } from "./log_segments.ts";
import { LogCompaction } from "./log_compaction.ts";
import { LogCore } from "./log_core.ts";
import { LogDamage } from "./log_damage.ts";
import { LogFront } from "./log_front.ts";
import { LogRetention } from "./log_retention.ts";
import type { LogPreview } from "./log_survey.ts";
import { LogTiering } from "./log_tiering.ts";
import { LogUpkeep } from "./log_upkeep.ts";
import type { FrontCheckpoint, ReplicaCheckpoints } from "./log_parts.ts";
import type { LogPolicy } from "./log_policy.ts";
import type { ProducerState } from "../producers/producer_state.ts";
import { OUT_OF_RANGE } from "../segment/read_plan.ts";
import { PendingRead } from "../segment/pending_read.ts";
import { DamagedSegment } from "../segment/segment_lookup.ts";
import type { OutOfRange, ReadPlan } from "../segment/read_plan.ts";
import { planRead } from "./read_planner.ts";
import { recoverLog } from "./recovery.ts";
import type { RecoveredLog, RecoveryReport } from "./recovery.ts";
import type { ReadableSegment } from "../segment/segment.ts";
import type { SealedSegment } from "../segment/sealed_segment.ts";
import type { TimestampHit } from "./timestamp_lookup.ts";
import type { AbortedTransaction } from "../segment/txn_index.ts";
import type { Evidence } from "./verdict.ts";
import { findBatchRange } from "./batch_range.ts";
import type { BatchRange } from "./batch_range.ts";
import type { LogAppender } from "./write/log_appender.ts";
import type { LogProgress } from "./write/log_progress.ts";
import type { AckWaiter } from "./write/offset_waiters.ts";
import type { RunEnd } from "./run_end.ts";

export interface LogOptions {
  readonly environment: LogEnvironment;
  /** `<data directory>/<topic>-<partition>`. Need not exist: it is made at the first append. */
  readonly dir: string;
  readonly topic: string;
  readonly partition: number;
  readonly topicId: Uuid;
  readonly config: LogConfig;
  readonly policy: LogPolicy;
  readonly runEnd: RunEnd;
  /** From the checkpoint files; 0 when they do not name this log. */
  readonly recoveryPoint: Offset;
  readonly logStartOffset: Offset;
  /** Absent: the caller has reached the verdict itself, and the log ends at its first invalid batch. */
  readonly evidence?: Evidence;
  /** Everything below it is known to be on the device. Absent: this process wrote the files, and saw no fsync fail. */
  readonly fsyncedOffset?: number;
  /** Read shortly before, so that opening need not visit every sealed segment. */
  readonly preview?: LogPreview | undefined;
  /** A compaction went over it, whatever its config says today. */
  readonly wasCompacted?: boolean;
  /** Compaction has left no gap from this offset on, as far as its checkpoint tells. Absent: not known. */
  readonly compactedBelow?: number;
  /** Absent: nobody else has a replica, so no gap is taken for a loss. */
  readonly replica?: ReplicaCheckpoints;
  /** Of a single node. */
  readonly frontCheckpoint?: FrontCheckpoint;
  /** `logStartOffset` holds even if the first segment begins later: see LogFront. */
  readonly isStartKnown?: boolean;
  /** See LogCompaction. Absent: 0. */
  readonly purgedBelow?: Offset;
  /**
   * A scan after an unclean stop starts at the front of this log, whatever happens, and finds its epochs
   * there: so the file of a later epoch can wait for the clean stop.
   */
  readonly isScannedWhole?: boolean;
}

/** Lets a data directory keep track of the few logs that have changed. */
export interface LogWatcher {
  activated(log: Log): void;
  closed(log: Log): void;
}

/**
 * Log: the records of one partition on one disk.
 *
 *   segments   | sealed | sealed |        active        | stage |
 *   offsets    logStartOffset    syncedOffset  writtenOffset  logEndOffset
 *                 readable up to stableOffset ^ (commit) or ^ (os)
 *
 * Invariants:
 *  L1  logStartOffset <= syncedOffset <= writtenOffset <= logEndOffset
 *  L2  offsets are decided, and producers checked, in the order of the calls, before anything is awaited
 *  L3  an append is settled only when written (os) or synced (commit), the stable offset having moved
 *  L4  after a failed write the log is as if what was not written had never been appended
 *  L5  the recovery point never passes the synced offset, whatever the mode
 *  L6  segments follow each other: each starts where the one before ends
 *  L7  a tiered log may start before its first segment, and deletes none that remote storage lacks
 *  L8  the start of a replica moves only by retention, DeleteRecords or its leader, and not because files are gone
 *  L9  an idle log has no write path, is durable to its end, and changes only after its watcher has heard of it
 *
 * Owner: one per partition and process. Concurrency: decisions are synchronous; the files follow in the same
 * order, through the queue. Errors: appends are refused with a code; DiskFault and KafkaError from reading
 * and flushing.
 */
export class Log {
  readonly topic: string;
  readonly partition: number;
  readonly topicId: Uuid;
  readonly dir: string;
  /** What opening found and did. */
  readonly recovery: RecoveryReport;
  readonly front: LogFront;

  readonly #core: LogCore;
  #config: LogConfig;
  readonly #producers: ProducerState;
  readonly #epochs: EpochHistory;
  #retention: LogRetention | null = null;
  #compaction: LogCompaction | null = null;
  #damage: LogDamage | null = null;
  #tiering: LogTiering | null = null;
  #state: "active" | "idle" | "closing" | "closed" = "active";
  #watcher: LogWatcher | null = null;

  private constructor(options: LogOptions, recovered: RecoveredLog) {
    this.#config = options.config;
    this.dir = options.dir;
    this.topic = options.topic;
    this.partition = options.partition;
    this.topicId = options.topicId;
    this.recovery = recovered.report;
    this.#producers = recovered.producers;
    this.#epochs = recovered.epochs;
    const core = this.#core = new LogCore(this, options, recovered);
    finishRecovery(recovered, options, core);
    this.front = new LogFront(core, options.isStartKnown);
    if ((options.purgedBelow ?? 0) > 0) this.#compaction = new LogCompaction(core, options.purgedBelow);
  }

  /**
   * Opens and recovers; synchronous. Throws DiskFault, or DataDirectoryError for a damaged log or one in a
   * format that is not read.
   */
  static open(options: LogOptions): Log {
    const settings = segmentSettings(options.config);
    const compacted = isCompacted(options.config) || options.wasCompacted === true;
    const kind = { isCompacted: compacted, isTiered: options.config.remoteStorageEnable };
    return new Log(options, recoverLog({ ...options, ...kind, isRaft: options.policy.isRaft, settings }));
  }

  // Parts. Most are made at their first use, because a node may have a hundred thousand logs.

  get #environment(): LogEnvironment {
    return this.#core.environment;
  }

  get #segments(): LogSegments {
    return this.#core.segments;
  }

  get retention(): LogRetention {
    return this.#retention ??= new LogRetention(this.#core, this);
  }

  get compaction(): LogCompaction {
    return this.#compaction ??= new LogCompaction(this.#core);
  }

  get damage(): LogDamage {
    return this.#damage ??= new LogDamage(this.#core);
  }

  get tiering(): LogTiering {
    return this.#tiering ??= new LogTiering(this.#core);
  }

  get upkeep(): LogUpkeep {
    return new LogUpkeep(this.#core);
  }

  /** Not to be kept across a wait: a log that becomes idle gets another. */
  get appender(): LogAppender {
    return this.#core.path.appender;
  }

  get progress(): LogProgress {
    return this.#core.progress;
  }

  // Activity

  /** There is one watcher, which starts with an active log. */
  watch(watcher: LogWatcher): void {
    assert(this.#watcher === null && this.#state === "active", "a log is watched too late", this.dir);
    this.#watcher = watcher;
    watcher.activated(this);
  }

  get isIdle(): boolean {
    return this.#state === "idle";
  }

  /** Comes with every change of an offset, the files, the producers or the config. */
  activate(): void {
    if (this.#state !== "idle") return;
    this.#state = "active";
    this.#retention?.forgetOutlook();
    this.#watcher?.activated(this);
  }

  /** False: it has work under way, or files that are not fsynced. */
  becomeIdle(): boolean {
    if (!this.isOpen || !this.#core.isQuiet) return false;
    this.#core.releasePath();
    this.#state = "idle";
    this.closeIdleFiles();
    return true;
  }

  /** A log that is not tidy was written lately, and will likely need its descriptors again. */
  closeIdleFiles(): void {
    if (this.isIdle && this.upkeep.isTidy) this.#segments.closeIdleFiles();
  }

  // State

  /** Of its log directory. */
  get disk(): LogEnvironment["disk"] {
    return this.#environment.disk;
  }

  /** Of its log directory. */
  get background(): LogEnvironment["background"] {
    return this.#environment.background;
  }

  /** Of its log directory. */
  get backlog(): LogEnvironment["backlog"] {
    return this.#environment.backlog;
  }

  /** The time by which records, and the state that this log stores, expire. */
  get expiryMs(): TimestampMs {
    return this.#environment.expiry.earliestMs();
  }

  get config(): LogConfig {
    return this.#config;
  }

  get epochs(): EpochHistory {
    return this.#epochs;
  }

  get producers(): ProducerState {
    return this.#producers;
  }

  get logStartOffset(): Offset {
    return this.#core.logStartOffset;
  }

  /** Records below it are only in remote storage. */
  get localStartOffset(): Offset {
    if (!this.#config.remoteStorageEnable) return this.#core.logStartOffset;
    return Math.max(this.#core.logStartOffset, this.#segments.all[0]?.baseOffset ?? 0) as Offset;
  }

  /** The next offset to hand out. */
  get logEndOffset(): Offset {
    return this.#core.endOffset;
  }

  /** Everything below can be read: from its file, or from that file's tail in memory. */
  get writtenOffset(): Offset {
    return this.#core.writtenOffset;
  }

  /** Everything below is on the device. */
  get syncedOffset(): Offset {
    return this.#core.syncedOffset;
  }

  /** For the checkpoint: a scan after an unclean stop starts at the segment that holds it. */
  get recoveryPoint(): Offset {
    const { recoveryPoint } = this.#core;
    // A follower replaces its empty segment if the first batch begins earlier, and a crash then leaves neither.
    return this.#environment.hasPeers && recoveryPoint <= this.#core.logStartOffset ? 0 as Offset : recoveryPoint;
  }

  /** How far a single replica's high watermark may go: written in mode "os", synced in "commit". */
  get stableOffset(): Offset {
    return this.#core.stableOffset;
  }

  /** First offset of the oldest transaction whose end readers cannot see yet, or null. */
  get firstUnstableOffset(): Offset | null {
    return this.#producers.firstUnstableOffset;
  }

  get sizeBytes(): number {
    return this.#segments.sizeBytes;
  }

  /** Of the segment that still grows. */
  get activeBytes(): number {
    return this.#segments.newest?.sizeBytes ?? 0;
  }

  get segments(): readonly SegmentView[] {
    return this.#segments.views;
  }

  /** Ascending; the last is the active one. Another array when their set has changed. */
  get readableSegments(): readonly ReadableSegment[] {
    return this.#segments.all;
  }

  /** False until the first append of a log that has no files yet has made them. */
  get isOnDisk(): boolean {
    return this.#segments.active !== null;
  }

  /** Write-behind has some of its readable records. */
  get isPartlyInMemory(): boolean {
    return this.#segments.active?.isPartlyInMemory === true;
  }

  get isOpen(): boolean {
    return this.#state === "active" || this.#state === "idle";
  }

  /** Why another replica should lead instead of this one. */
  get impairment(): Impairment {
    const { gate, stall } = this.#environment;
    if (stall.isStalled) return Impairment.DISK_STALLED;
    if (gate.reason !== null) return Impairment.DISK_FULL;
    return this.isDamaged ? Impairment.DAMAGED : Impairment.NONE;
  }

  /** Records above the log start are known to be corrupt or missing. */
  get isDamaged(): boolean {
    if (this.front.missingBelow !== null) return true;
    const known = this.#damage?.known ?? [];
    return known.some(({ ranges }) => ranges.some(({ to }) => to > this.#core.logStartOffset));
  }

  /** The disk keeps it from storing records that it was given. */
  get isBlocked(): boolean {
    const { gate, stall } = this.#environment;
    if (stall.isStalled && this.stableOffset < this.logEndOffset) return true;
    return gate.isExhausted && this.#core.pathInUse?.appender.hasRefusedCopy === true;
  }

  configure(config: LogConfig): void {
    this.activate();
    if (!config.remoteStorageEnable) {
      this.#tiering?.forgetCopies();
      this.#core.moveStart(this.localStartOffset);
    }
    this.#config = config;
    this.#segments.configure(config);
    this.#core.pathInUse?.writer.configure(config);
  }

  // Writing

  /** Writes what is staged now instead of at the end of the tick. */
  writeStaged(): void {
    this.#core.pathInUse?.writer.writeStaged();
  }

  /** When all that was appended is written or rejected: the log needs none of its arrays any more. */
  written(): Soon<void> {
    return this.#core.pathInUse?.writer.written();
  }

  /** Resolves when the stable offset has reached the end as it is now. Rejects as an append does. */
  settled(): Promise<void> {
    const { queue, writer } = this.#core;
    return writer.acks.promiseFor(this.logEndOffset, queue.writeUpTo(this.logEndOffset));
  }

  /** Like Appended.whenSettled, for records that the log has now. */
  whenSettled(waiter: AckWaiter): void {
    this.#core.writer.acks.wait(waiter, null);
  }

  // Segments

  /**
   * Gives a log that is empty beyond offset 0 an empty segment, whose name is all that tells the next start
   * (ours or Apache Kafka's) where the log goes on. Resolves when it is durable. Rejects with a DiskFault.
   */
  async persistEmptyStart(): Promise<void> {
    if (this.#segments.newest !== null || this.logEndOffset === 0) return;
    this.#core.changes++;
    await andThen(this.#core.path.roller.start(this.logEndOffset), () => this.#core.commit.flush());
  }

  /** Starts a new segment; nothing when the newest one is empty. Fails with a DiskFault. */
  roll(): Soon<void> {
    assert(this.isOpen, "rolling a log that is closed", this.dir);
    return this.activeBytes > 0 ? this.#core.rollAtEnd() : this.#core.writer.drained();
  }

  // Reading

  /**
   * The bytes for a fetch at `from`: no batch that ends at or beyond `upTo`. Reads no more than batch
   * headers near both ends, and never waits for the disk. Throws DiskFault and KafkaError (damage).
   */
  planRead(from: Offset, upTo: Offset, maxBytes: number, minOneBatch: boolean): ReadPlan | OutOfRange | PendingRead {
    try {
      return this.#plan(from, upTo, maxBytes, minOneBatch);
    } catch (error) {
      if (error instanceof PendingRead) return error;
      throw error;
    }
  }

  #plan(from: Offset, upTo: Offset, maxBytes: number, minOneBatch: boolean): ReadPlan | OutOfRange {
    if (from < this.localStartOffset || from > this.logEndOffset) return OUT_OF_RANGE;
    const bound = Math.min(upTo, this.#core.writtenOffset) as Offset;
    // A read of nothing, as for a follower that diverges, must not fail on missing or damaged records.
    const isNothing = from >= bound || (maxBytes === 0 && !minOneBatch);
    if (isNothing) return { ranges: [], byteCount: 0, startOffset: from, endOffset: from };
    this.front.requirePresent(from);
    const segments = this.damage.intactFrom(from);
    return planRead(segments, this.#environment.scanner, {
      from,
      upTo: bound,
      maxBytes,
      minOneBatch,
      known: this.progress.committedPosition,
      mayWait: false,
      opener: this.#environment.disk.hasThreads ? this.#environment.disk : undefined,
    });
  }

  /** Written batches from exactly `from` on. See findBatchRange. */
  batchRange(from: Offset, maxBytes: number, previous: BatchRange | null): BatchRange | null {
    const request = { from, upTo: this.#core.writtenOffset, maxBytes, previous };
    return findBatchRange(this.damage.intactFrom(from), this.#environment.scanner, request);
  }

  /** Of the producer snapshots, ascending. */
  get snapshotOffsets(): readonly Offset[] {
    return this.#segments.snapshotOffsets;
  }

  /** Aborted transactions that overlap [from, upTo). */
  abortedTransactions(from: Offset, upTo: Offset): AbortedTransaction[] {
    return abortedTransactions(this.#segments, from, upTo);
  }

  /**
   * The first record below `upTo` whose timestamp is at or after `timestamp`. A promise when its batch
   * is compressed and must be unpacked.
   */
  offsetForTimestamp(
    timestamp: TimestampMs,
    upTo: Offset,
  ): TimestampHit | null | Promise<TimestampHit | null> {
    return this.#recordByTime(upTo, timestamp);
  }

  /** The first record below `upTo` among those with the largest timestamp. */
  offsetOfMaxTimestamp(upTo: Offset): TimestampHit | null | Promise<TimestampHit | null> {
    return this.#recordByTime(upTo, "largest");
  }

  #recordByTime(
    upTo: Offset,
    timestamp: TimestampMs | "largest",
  ): TimestampHit | null | Promise<TimestampHit | null> {
    const bound = Math.min(upTo, this.#core.writtenOffset) as Offset;
    const from = this.localStartOffset;
    this.front.requirePresent(from);
    const failed = (error: unknown): never => {
      if (error instanceof DamagedSegment) this.damage.suspect(error.baseOffset, true);
      throw error;
    };
    return attempt(() => recordByTime(this.#environment, this.#segments, from, bound, timestamp), failed);
  }

  // Deleting

  /**
   * Moves the log start offset up to `offset`, which the caller keeps at or below the high watermark; the
   * disk space follows with the next retention. Returns the log start offset.
   */
  deleteRecordsBefore(offset: Offset): Offset {
    assert(offset <= this.stableOffset, "records beyond the high watermark deleted", offset);
    this.#core.moveStart(offset);
    return this.#core.logStartOffset;
  }

  // Compaction

  /** Segments that do not grow any more, ascending; another array when their set has changed. */
  get sealedSegments(): readonly SealedSegment[] {
    return this.#segments.sealed;
  }

  /** Whether a record at or after `offset` may have made the cleaner remove an older one, since the log was opened. */
  isCompactedBeyond(offset: number): boolean {
    return this.compaction.reachedOffset > offset;
  }

  /** Where the segment starts that still grows. */
  get activeBaseOffset(): Offset {
    return this.#segments.active?.baseOffset ?? this.logEndOffset;
  }

  // Durability and the end

  /** Everything appended so far is durable when this resolves. Rejects with a DiskFault. */
  flush(): Promise<void> {
    if (this.isIdle) return Promise.resolve();
    return andThen(this.written(), () => this.#core.commit.flush()) as Promise<void>;
  }

  /**
   * Sync, trim, snapshot: after this the directory needs no scan. Appends are refused from the call on.
   * Rejects with the DiskFault that prevented it; the log is closed all the same.
   */
  async close(pace?: ClosingPace): Promise<void> {
    assert(this.isOpen, "closing a log that is closed", this.dir);
    const core = this.#core;
    if (core.pathInUse === null && core.isQuiet && this.upkeep.isTidy && !core.epochFileLags) {
      this.#release(() => CLOSED);
      return this.closeFiles();
    }
    const { aids, commit, epochFile, writer } = core.path;
    void this.written();
    this.#state = "closing";
    try {
      await this.#quiet();
      if (pace !== undefined) await pace.inTurn();
      await writer.run(() => epochFile.storeIfLagging());
      const hasFiles = !this.upkeep.isTidy && this.#segments.active !== null;
      if (hasFiles) {
        if (pace !== undefined) await pace.inTurn();
        await writer.run(() => aids.trim());
        this.#segments.hurryDeletions();
      }
      await this.#segments.ended();
      if (pace !== undefined) await pace.together();
      await commit.flush();
      if (hasFiles) {
        if (pace !== undefined) await pace.inTurn();
        await writer.run(() => aids.keepProducers(this.logStartOffset, true));
        if (pace !== undefined) await pace.together();
        await commit.flush();
      }
      if (pace !== undefined) await pace.inTurn();
    } catch (error) {
      // A full disk can still sync. Else a journal would keep this log's bytes, and never be retired.
      commit.touchDirectory(this.dir);
      await commit.flush().catch(ignore);
      throw error;
    } finally {
      this.#release(() => CLOSED);
      if (writer.isBusy) await writer.idle();
      this.closeFiles();
    }
  }

  async #quiet(): Promise<void> {
    await this.#core.pathInUse?.writer.idle();
    await this.#segments.ended();
    await attempt(() => this.#segments.active?.writeOut(), ignore);
  }

  /** Of a log that was withdrawn or discarded: resolves when no thread changes a name in its directory. */
  quiet(): Soon<void> {
    const isAtWork = this.#core.pathInUse?.writer.isBusy === true || !this.#segments.isQuiet;
    if (isAtWork || this.isPartlyInMemory) return this.#quiet();
  }

  /** Lets go of everything without a word: what waits is rejected, nothing is written any more. */
  discard(): void {
    this.withdraw();
    this.closeFiles();
  }

  /**
   * Like `discard`, for a log that is deleted: ranges handed out stay readable until `closeFiles`, which is
   * due when the files go. The caller tells by `movedTo` where they are meanwhile. Many logs may share
   * one `reason`, which takes longer to make than all the rest.
   */
  withdraw(reason?: KafkaError): void {
    if (this.#state === "closed") return;
    this.#core.pathInUse?.commit.forgetAll();
    this.#release(() => reason ?? new KafkaError(
      ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
      `${this.topic}-${this.partition} was deleted`,
    ));
  }

  movedTo(dir: string): void {
    this.#segments.movedTo(dir);
  }

  closeFiles(): void {
    assert(this.#state === "closed", "files of an open log closed", this.dir);
    this.#segments.close();
    this.#core.pathInUse?.files.close();
  }

  #release(reason: () => KafkaError): void {
    this.#state = "closed";
    this.#watcher?.closed(this);
    this.#core.close(reason);
  }
}

/** One for all logs: to make an error takes a twentieth of the time that a short log needs to close. */
const CLOSED = new KafkaError(ErrorCode.NOT_LEADER_OR_FOLLOWER, "the log was closed");
