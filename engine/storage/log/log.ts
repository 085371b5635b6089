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
import { EpochFile } from "./epoch_file.ts";
import type { EpochHistory } from "./epoch_history.ts";
import { finishRecovery } from "./finish_recovery.ts";
import type { LogEnvironment } from "../segment/log_environment.ts";
import { abortedTransactions, recordByTime } from "./log_reader.ts";
import { LogSegments, segmentSettings } from "./log_segments.ts";
import type { SegmentView } from "./log_segments.ts";
import { LogCompaction } from "./log_compaction.ts";
import { LogDamage } from "./log_damage.ts";
import { LogFront } from "./log_front.ts";
import { LogRetention } from "./log_retention.ts";
import { LogTiering } from "./log_tiering.ts";
import { LogUpkeep } from "./log_upkeep.ts";
import type { LogParts, ReplicaCheckpoints } from "./log_parts.ts";
import type { LogPolicy } from "./log_policy.ts";
import { PartitionFiles } from "./partition_files.ts";
import type { ProducerState } from "../producers/producer_state.ts";
import { OUT_OF_RANGE } from "../segment/read_plan.ts";
import type { OutOfRange, ReadPlan } from "../segment/read_plan.ts";
import { planRead } from "./read_planner.ts";
import { recoverLog } from "./recovery.ts";
import type { RecoveredLog, RecoveryReport } from "./recovery.ts";
import { RecoveryAids } from "./recovery_aids.ts";
import type { ReadableSegment } from "../segment/segment.ts";
import type { SealedSegment } from "../segment/sealed_segment.ts";
import type { TimestampHit } from "./timestamp_lookup.ts";
import type { AbortedTransaction } from "../segment/txn_index.ts";
import type { Evidence } from "./verdict.ts";
import { findBatchRange } from "./batch_range.ts";
import type { BatchRange } from "./batch_range.ts";
import { GroupCommit } from "./write/group_commit.ts";
import { LogAppender } from "./write/log_appender.ts";
import type { LogProgress } from "./write/log_progress.ts";
import { LogRoller } from "./write/log_roller.ts";
import { LogWriter } from "./write/log_writer.ts";
import type { AckWaiter } from "./write/offset_waiters.ts";
import { WriteQueue } from "./write/write_queue.ts";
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
  /** A compaction went over it, whatever its config says today. */
  readonly wasCompacted?: boolean;
  /** Compaction has left no gap from this offset on, as far as its checkpoint tells. Absent: not known. */
  readonly compactedBelow?: number;
  /** Absent: nobody else has a replica, so no gap is taken for a loss. */
  readonly replica?: ReplicaCheckpoints;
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
  readonly appender: LogAppender;
  readonly progress: LogProgress;
  readonly retention: LogRetention;
  readonly compaction: LogCompaction;
  readonly damage: LogDamage;
  readonly front: LogFront;
  readonly tiering: LogTiering;
  readonly upkeep: LogUpkeep;

  readonly #parts: LogParts;
  readonly #environment: LogEnvironment;
  #config: LogConfig;
  readonly #commit: GroupCommit;
  readonly #producers: ProducerState;
  readonly #epochs: EpochHistory;
  readonly #segments: LogSegments;
  readonly #files: PartitionFiles;
  readonly #epochFile: EpochFile;
  readonly #aids: RecoveryAids;
  readonly #roller: LogRoller;
  readonly #queue: WriteQueue;
  readonly #writer: LogWriter;
  #logStartOffset: Offset;
  #state: "open" | "closing" | "closed" = "open";
  #onUndone: ((error: Error) => void) | null = null;

  private constructor(options: LogOptions, recovered: RecoveredLog) {
    const { config, dir, environment } = options;
    this.#environment = environment;
    this.#config = config;
    this.dir = dir;
    this.topic = options.topic;
    this.partition = options.partition;
    this.topicId = options.topicId;
    this.recovery = recovered.report;
    this.#producers = recovered.producers;
    this.#epochs = recovered.epochs;
    this.#logStartOffset = recovered.logStartOffset;
    const endOffset = recovered.logEndOffset;
    const isClean = options.runEnd === "clean" && recovered.scannedLogs.length === 0;
    const recoveryPoint = isClean ? endOffset : Math.min(options.recoveryPoint, endOffset) as Offset;
    const syncedOffset = Math.max(recovered.logStartOffset, recoveryPoint) as Offset;
    this.#queue = new WriteQueue(environment.backlog, syncedOffset, endOffset);
    this.#commit = new GroupCommit({
      syncer: environment.syncer,
      topicId: options.topicId,
      queue: this.#queue,
      // The start may rest on a file name that is not durable yet, so it does not count here.
      recoveryPoint: recovered.active === null ? 0 as Offset : recoveryPoint,
      usesJournal: options.policy.usesJournal,
      onSynced: () => this.#writer.announce(),
      onFailed: (error) => this.#writer.syncFailed(error),
    });
    this.#segments = new LogSegments({ ...recovered, ...options, commit: this.#commit });
    this.#files = new PartitionFiles(environment.disk, dir, this.topicId, this.#commit);
    this.#epochFile = new EpochFile(this.#epochs, this.#files);
    finishRecovery(recovered, options, { commit: this.#commit, files: this.#files, epochFile: this.#epochFile });
    this.#writer = new LogWriter({
      environment,
      policy: options.policy,
      queue: this.#queue,
      commit: this.#commit,
      segments: this.#segments,
      producers: this.#producers,
      epochs: this.#epochs,
      remember: () => this.#aids.remember(),
      onUndone: (error) => this.#undone(error),
    }, config);
    this.#aids = new RecoveryAids({
      dir,
      replayBytesMax: environment.thresholds.shortLogBytesMax,
      syncer: environment.syncer,
      commit: this.#commit,
      writer: this.#writer,
      segments: this.#segments,
      snapshots: recovered.snapshots,
      producers: this.#producers,
      epochFile: this.#epochFile,
    });
    this.#parts = {
      log: this,
      environment,
      segments: this.#segments,
      epochFile: this.#epochFile,
      files: this.#files,
      aids: this.#aids,
      queue: this.#queue,
      commit: this.#commit,
      writer: this.#writer,
      policy: options.policy,
      isScannedWhole: options.isScannedWhole === true,
      replica: options.replica ?? null,
      changes: recovered.scannedLogs.length > 0 ? 1 : 0,
      rollAtEnd: () => this.#roller.rollTo(this.logEndOffset),
      moveStart: (offset) => this.#moveStart(offset),
    };
    this.#roller = new LogRoller(this.#parts);
    this.appender = new LogAppender(this.#parts, this.#roller);
    this.progress = this.#writer.progress;
    this.tiering = new LogTiering(this.#parts);
    this.front = new LogFront(this.#parts, options.isStartKnown);
    this.retention = new LogRetention(this.#parts, this.tiering, this.front);
    this.compaction = new LogCompaction(this.#parts, options.purgedBelow);
    this.damage = new LogDamage(this.#parts);
    this.upkeep = new LogUpkeep(this.#parts);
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

  // State

  /** Of its log directory. */
  get disk(): LogEnvironment["disk"] {
    return this.#environment.disk;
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
    return this.#logStartOffset;
  }

  /** Records below it are only in remote storage. */
  get localStartOffset(): Offset {
    if (!this.#config.remoteStorageEnable) return this.#logStartOffset;
    return Math.max(this.#logStartOffset, this.#segments.all[0]?.baseOffset ?? 0) as Offset;
  }

  /** The next offset to hand out. */
  get logEndOffset(): Offset {
    return this.#queue.endOffset;
  }

  /** Everything below can be read: from its file, or from that file's tail in memory. */
  get writtenOffset(): Offset {
    return this.#queue.writtenOffset;
  }

  /** Everything below is on the device. */
  get syncedOffset(): Offset {
    return this.#commit.syncedOffset;
  }

  /** For the checkpoint: a scan after an unclean stop starts at the segment that holds it. */
  get recoveryPoint(): Offset {
    const { recoveryPoint } = this.#commit;
    // A follower replaces its empty segment if the first batch begins earlier, and a crash then leaves neither.
    return this.#environment.hasPeers && recoveryPoint <= this.#logStartOffset ? 0 as Offset : recoveryPoint;
  }

  /** How far a single replica's high watermark may go: written in mode "os", synced in "commit". */
  get stableOffset(): Offset {
    return this.#writer.acks.stableOffset;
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
    return this.#state === "open";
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
    return this.damage.known.some(({ ranges }) => ranges.some(({ to }) => to > this.#logStartOffset));
  }

  /** The disk keeps it from storing records that it was given. */
  get isBlocked(): boolean {
    const { gate, stall } = this.#environment;
    if (stall.isStalled && this.stableOffset < this.logEndOffset) return true;
    return gate.isExhausted && this.appender.hasRefusedCopy;
  }

  configure(config: LogConfig): void {
    if (!config.remoteStorageEnable) {
      this.tiering.forgetCopies();
      this.#moveStart(this.localStartOffset);
    }
    this.#config = config;
    this.#segments.configure(config);
    this.#writer.configure(config);
  }

  /** Called when a failed write has taken the log's end back, before any offset is assigned again. One listener. */
  onUndone(listener: (error: Error) => void): void {
    this.#onUndone = listener;
  }

  #undone(error: Error): void {
    // The undo may have brought back epochs from before the log's start.
    if (this.#logStartOffset > 0) this.#epochs.truncateFromStart(this.#logStartOffset);
    this.#onUndone?.(error);
  }

  // Writing

  /** Writes what is staged now instead of at the end of the tick. */
  writeStaged(): void {
    this.#writer.writeStaged();
  }

  /** When all that was appended is written or rejected: the log needs none of its arrays any more. */
  written(): Soon<void> {
    return this.#writer.written();
  }

  /** Resolves when the stable offset has reached the end as it is now. Rejects as an append does. */
  settled(): Promise<void> {
    return this.#writer.acks.promiseFor(this.logEndOffset, this.#queue.writeUpTo(this.logEndOffset));
  }

  /** Like Appended.whenSettled, for records that the log has now. */
  whenSettled(waiter: AckWaiter): void {
    this.#writer.acks.wait(waiter, null);
  }

  // Segments

  /**
   * Gives a log that is empty beyond offset 0 an empty segment, whose name is all that tells the next start
   * (ours or Apache Kafka's) where the log goes on. Resolves when it is durable. Rejects with a DiskFault.
   */
  async persistEmptyStart(): Promise<void> {
    if (this.#segments.newest !== null || this.logEndOffset === 0) return;
    this.#parts.changes++;
    await andThen(this.#roller.start(this.logEndOffset), () => this.#commit.flush());
  }

  /** Starts a new segment; nothing when the newest one is empty. Fails with a DiskFault. */
  roll(): Soon<void> {
    assert(this.#state === "open", "rolling a log that is closed", this.dir);
    return this.activeBytes > 0 ? this.#roller.rollTo(this.logEndOffset) : this.#writer.drained();
  }

  // Reading

  /**
   * The bytes for a fetch at `from`: no batch that ends at or beyond `upTo`. Reads no more than batch
   * headers near both ends. Throws DiskFault, KafkaError (damage), and PendingRead unless it `mayWait`.
   */
  planRead(
    from: Offset,
    upTo: Offset,
    maxBytes: number,
    minOneBatch: boolean,
    mayWait = true,
  ): ReadPlan | OutOfRange {
    if (from < this.localStartOffset || from > this.logEndOffset) return OUT_OF_RANGE;
    const bound = Math.min(upTo, this.#queue.writtenOffset) as Offset;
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
      mayWait,
      opener: mayWait || !this.#environment.disk.hasThreads ? undefined : this.#environment.disk,
    });
  }

  /** Written batches from exactly `from` on. See findBatchRange. */
  batchRange(from: Offset, maxBytes: number, previous: BatchRange | null): BatchRange | null {
    const request = { from, upTo: this.#queue.writtenOffset, maxBytes, previous };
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
    const bound = Math.min(upTo, this.#queue.writtenOffset) as Offset;
    const from = this.localStartOffset;
    this.front.requirePresent(from);
    return recordByTime(this.#environment, this.#segments, from, bound, timestamp);
  }

  // Deleting

  /**
   * Moves the log start offset up to `offset`, which the caller keeps at or below the high watermark; the
   * disk space follows with the next retention. Returns the log start offset.
   */
  deleteRecordsBefore(offset: Offset): Offset {
    assert(offset <= this.stableOffset, "records beyond the high watermark deleted", offset);
    this.#moveStart(offset);
    return this.#logStartOffset;
  }

  #moveStart(offset: Offset): void {
    if (offset <= this.#logStartOffset) return;
    this.#logStartOffset = offset;
    // An older history with the same epochs is not wrong, only longer, and cut when it is read: its file
    // need not follow before the stop. To replace it takes two syncs, which others would wait for.
    if (this.#epochs.truncateFromStart(offset)) this.#epochFile.lags = true;
    this.progress.startMoved();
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
    return andThen(this.written(), () => this.#commit.flush()) as Promise<void>;
  }

  /**
   * Sync, trim, snapshot: after this the directory needs no scan. Appends are refused from the call on.
   * Rejects with the DiskFault that prevented it; the log is closed all the same.
   */
  async close(): Promise<void> {
    assert(this.#state === "open", "closing a log that is closed", this.dir);
    void this.written();
    this.#state = "closing";
    try {
      await this.#quiet();
      await this.#writer.run(() => this.#epochFile.storeIfLagging());
      const hasFiles = !this.upkeep.isTidy && this.#segments.active !== null;
      if (hasFiles) {
        await this.#writer.run(() => this.#aids.trim());
        this.#segments.hurryDeletions();
      }
      await this.#segments.ended();
      await this.#commit.flush();
      if (hasFiles) {
        await this.#writer.run(() => this.#aids.keepProducers(this.#logStartOffset, true));
        await this.#commit.flush();
      }
    } catch (error) {
      // A full disk can still sync. Else a journal would keep this log's bytes, and never be retired.
      this.#commit.touchDirectory(this.dir);
      await this.#commit.flush().catch(ignore);
      throw error;
    } finally {
      this.#release(CLOSED);
      if (this.#writer.isBusy) await this.#writer.idle();
      this.closeFiles();
    }
  }

  async #quiet(): Promise<void> {
    await this.#writer.idle();
    await this.#segments.ended();
    await attempt(() => this.#segments.active?.writeOut(), ignore);
  }

  /** Of a log that was withdrawn or discarded: resolves when no thread changes a name in its directory. */
  quiet(): Soon<void> {
    const isAtWork = this.#writer.isBusy || this.#segments.retention !== null || this.#segments.isSwapping;
    if (isAtWork || this.isPartlyInMemory) return this.#quiet();
  }

  /** Lets go of everything without a word: what waits is rejected, nothing is written any more. */
  discard(): void {
    this.withdraw();
    this.closeFiles();
  }

  /**
   * Like `discard`, for a log that is deleted: ranges handed out stay readable until `closeFiles`, which is
   * due when the files go. The caller tells by `movedTo` where they are meanwhile.
   */
  withdraw(): void {
    if (this.#state === "closed") return;
    this.#commit.forgetAll();
    this.#release(new KafkaError(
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
    this.#files.close();
  }

  #release(reason: KafkaError): void {
    this.#state = "closed";
    this.#commit.fail(reason);
    this.#segments.stop();
    this.#writer.close(reason);
  }
}

/** One for all logs: to make an error takes a twentieth of the time that a short log needs to close. */
const CLOSED = new KafkaError(ErrorCode.NOT_LEADER_OR_FOLLOWER, "the log was closed");
