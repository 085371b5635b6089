import { assert } from "../../core/base/assert.ts";
import { probe } from "../../core/base/probes.ts";
import { INT64_MAX } from "../../core/base/int64.ts";
import { durabilityOf } from "../../core/config/durability.ts";
import { ignore } from "../../io/async/wait.ts";
import type { Cancel } from "../../io/clock.ts";
import type { Soon } from "../../io/disk.ts";
import type { Steps } from "../../io/file_steps.ts";
import { DiskFault } from "../../core/model/errors.ts";
import type { LogConfig } from "../../core/config/log_config.ts";
import type { Offset, TimestampMs } from "../../core/model/offsets.ts";
import { SETTLED } from "./append_result.ts";
import type { ActiveSegment, SegmentWrite } from "../segment/active_segment.ts";
import type { EndTransactionMarker } from "../segment/control_record.ts";
import type { EpochHistory } from "./epoch_history.ts";
import { WriteGroup } from "./group_commit.ts";
import type { GroupCommit } from "./group_commit.ts";
import type { LogEnvironment } from "../segment/log_environment.ts";
import type { LogSegments } from "./log_segments.ts";
import type { ProducerBatch, ProducerState } from "../producers/producer_state.ts";
import type { KnownPosition } from "./read_planner.ts";
import { unattended } from "./step_queue.ts";
import type { StepQueue } from "./step_queue.ts";
import type { StagedTail } from "../segment/tail_writer.ts";
import type { TailSource } from "../segment/syncer.ts";
import type { JointCommit, JointMember } from "./joint_commit.ts";
import { writeJointly } from "./joint_write.ts";

const NOWHERE: KnownPosition = { offset: -1 as Offset, file: null, position: 0 };

/** Small batches share a write at the end of the tick, up to so many bytes (bench/load, produce-16k). */
const STAGED_BYTES_MAX = 512 * 1024;

/** Scanning takes so much for a batch, as if it had so many bytes more to be checked. */
const BATCH_SCAN_BYTES = 2048;
/** A snapshot encodes every producer. Beyond this many, snapshots get rarer to keep their cost per byte. */
const PRODUCERS_PER_INTERVAL = 8192;

export interface LogTailOptions {
  readonly environment: LogEnvironment;
  readonly config: LogConfig;
  readonly segments: LogSegments;
  readonly commit: GroupCommit;
  readonly producers: ProducerState;
  readonly epochs: EpochHistory;
  readonly endOffset: Offset;
  readonly queue: StepQueue;
  readonly tails: TailSource;
  /** See RecoveryAids. */
  readonly remember: () => Steps;
}

/** One write of the active segment, and the state of the log at its end. */
interface TailWrite {
  readonly segment: ActiveSegment;
  readonly part: SegmentWrite;
  readonly endOffset: Offset;
  readonly epochs: EpochHistory["entries"];
  readonly remember: Steps | null;
  readonly joint: JointCommit | null;
  group: WriteGroup | null;
  /** It was not done when its job was given. */
  isLate: boolean;
  fault: DiskFault | null;
}

/** A batch that was accepted, with its offsets decided. */
export interface AcceptedBatch {
  readonly records: readonly Uint8Array[];
  readonly batchBytes: number;
  readonly baseOffset: Offset;
  readonly maxTimestamp: TimestampMs;
  readonly producer: ProducerBatch;
  readonly marker: EndTransactionMarker | null;
}

/**
 * LogTail: the writing end of a log: batches are staged, written, settled or undone here.
 *
 *   accepted -> staged -- end of the tick --> queued -> written -> settled (os)
 *            `-> large: queued at once                   `-> synced -> settled (commit)
 *
 * While a write is with an I/O thread, everything that comes is staged for the next one. In an open
 * JointCommit, everything is staged until that is sealed, and becomes durable before it is written.
 *
 * Invariants:
 *  T1  what is written in one tick is settled together; a job that fails rejects all that is not written
 *  T2  the stable offset has moved, and the listener has heard of it, when a group is resolved
 *  T3  after a failed job, producers, epochs, segments and endOffset are as at the write before
 *  T4  the stable offset never goes back, whatever happens to the configuration
 *
 * Owner: one Log. Concurrency: the log's queue runs one job at a time. Errors: DiskFault as a value.
 */
export class LogTail implements StagedTail, JointMember {
  onUndone: ((error: Error) => void) | null = null;
  readonly #environment: LogEnvironment;
  readonly #segments: LogSegments;
  readonly #commit: GroupCommit;
  readonly #producers: ProducerState;
  readonly #epochs: EpochHistory;
  readonly #queue: StepQueue;
  readonly #tails: TailSource;
  readonly #remember: () => Steps;
  #config: LogConfig;
  #endOffset: Offset;
  /** Epochs as of the last write. */
  #writtenEpochs: EpochHistory["entries"];
  /** No epoch that an undone write brings back starts below it. */
  #startOffset = 0 as Offset;
  /** Mode "os" may have shown what a change to "commit" must not hide again (T4). */
  #stableFloor: Offset;
  #lastStable: Offset;
  #sharesCommits = false;
  /** The appends that are staged. */
  #group: WriteGroup | null = null;
  /** The open commit to which the staged appends belong. */
  #joint: JointCommit | null = null;
  /** Oldest first. */
  readonly #writes: TailWrite[] = [];
  #unwrittenBytes = 0;
  /** Those of this tick that are written: its end settles them or sends them to be synced (T1). */
  #written: WriteGroup | null = null;
  #lastWritten: WriteGroup | null = null;
  #isRegistered = false;
  #isClosed = false;
  /** Where recent written offsets lie, oldest first: the stable offset will be one of them. */
  #marks: KnownPosition[] = [];
  #known: KnownPosition = NOWHERE;
  #listener: (() => void) | null = null;
  #flushTimer: Cancel | null = null;
  /** What a scan of all since the last `remember` would cost. */
  #unrememberedBytes = 0;

  constructor(options: LogTailOptions) {
    this.#environment = options.environment;
    this.#config = options.config;
    this.#segments = options.segments;
    this.#commit = options.commit;
    this.#producers = options.producers;
    this.#epochs = options.epochs;
    this.#queue = options.queue;
    this.#tails = options.tails;
    this.#remember = options.remember;
    this.#writtenEpochs = options.epochs.entries;
    this.#endOffset = options.endOffset;
    this.#stableFloor = options.commit.syncedOffset;
    this.#lastStable = this.stableOffset;
    this.#producers.onHighWatermark(this.#lastStable);
  }

  get endOffset(): Offset {
    return this.#endOffset;
  }

  get stableOffset(): Offset {
    if (!durabilityOf(this.#config).syncsBeforeAck) return this.#commit.writtenOffset;
    return Math.max(this.#commit.syncedOffset, this.#stableFloor) as Offset;
  }

  /**
   * Other replicas decide from now on what is committed: readers see as far as `commitTo` says, and the
   * listener hears of every write, since who follows reads what is written.
   */
  shareCommits(): void {
    this.#sharesCommits = true;
  }

  get sharesCommits(): boolean {
    return this.#sharesCommits;
  }

  /** This replica is the only one again. */
  commitAlone(): void {
    this.#sharesCommits = false;
    this.commitTo(this.#lastStable);
  }

  /** Where the committed offset lies, when that is known. */
  get stablePosition(): KnownPosition {
    return this.#known;
  }

  set listener(listener: (() => void) | null) {
    this.#listener = listener;
  }

  configure(config: LogConfig): void {
    // Mode "os" would acknowledge what is only in memory.
    if (this.#segments.active?.file.tail != null) this.#settleWritten();
    const before = this.stableOffset;
    this.#config = config;
    if (before > this.#stableFloor) this.#stableFloor = before;
    this.stableMayHaveMoved();
  }

  /** Takes the batch in: stages it, or writes it with all that is staged. Null: it is settled already. */
  append(batch: AcceptedBatch): WriteGroup | DiskFault | null {
    const segment = this.#segments.newest!;
    const { batchBytes, marker, maxTimestamp, producer, records } = batch;
    const lastOffset = (batch.baseOffset + producer.lastOffsetDelta) as Offset;
    if (this.#joint?.isAppending === false && !this.#joint.accepts(batchBytes)) this.#joint.seal();
    segment.account(batchBytes, lastOffset, maxTimestamp);
    this.#unrememberedBytes += batchBytes + BATCH_SCAN_BYTES;
    this.#countUnwritten(batchBytes);
    const aborted = this.#producers.apply(producer, batch.baseOffset, maxTimestamp, marker);
    if (aborted !== null) segment.addAborted(aborted);
    this.#endOffset = (lastOffset + 1) as Offset;
    segment.stage(records);
    if (this.#joint !== null) {
      this.#joint.count(batchBytes);
      return (this.#group ??= new WriteGroup());
    }
    const { stagedBatchBytesMax } = this.#environment.thresholds;
    const isStaged = batchBytes < stagedBatchBytesMax && segment.stagedBytes <= STAGED_BYTES_MAX;
    if (isStaged || this.#writes.length > 0) return this.#atEndOfTick(this.#group ??= new WriteGroup());
    const write = this.#write();
    probe("batch written without staging");
    if (write.fault !== null) return write.fault;
    if (write.isLate) return (write.group ??= new WriteGroup());
    if (this.#written === null) {
      if (!this.#wantsSync) return null;
      this.#addWritten(new WriteGroup());
    }
    return this.#atEndOfTick(this.#lastWritten!);
  }

  get joint(): JointCommit | null {
    return this.#joint;
  }

  join(joint: JointCommit): void {
    if (this.#joint === joint) return;
    assert(this.#joint === null && !this.#segments.newest!.hasStaged, "a log joins a commit with staged batches");
    (this.#joint = joint).add(this);
  }

  sealJoint(): void {
    const joint = this.#joint;
    this.#joint = null;
    if (joint !== null && this.#segments.newest!.hasStaged) this.#write(joint);
  }

  #atEndOfTick(group: WriteGroup): WriteGroup {
    if (!this.#isRegistered) {
      this.#isRegistered = true;
      this.#environment.tailWriter.writeAtEndOfTick(this);
    }
    return group;
  }

  /** When the batch that ends before `endOffset`, appended earlier, is settled. */
  settledOnce(endOffset: Offset): Promise<void> {
    if (endOffset <= this.#commit.syncedOffset) return SETTLED;
    const waiting = this.#commit.groupCovering(endOffset);
    if (waiting !== null) return waiting.promise;
    const group = endOffset <= this.#commit.writtenOffset
      ? this.#lastWritten
      : this.#writes.find((write) => write.endOffset >= endOffset)?.group ?? this.#group;
    if (group !== null) return group.promise;
    if (!durabilityOf(this.#config).syncsBeforeAck) return SETTLED;
    return this.#commit.flush();
  }

  /** Called by the tail writer, once for each time that this log asked. */
  endTick(): void {
    this.#isRegistered = false;
    // The end of a write that is under way begins the next, which is the larger for it.
    if (this.#writes.length === 0) this.writeStaged();
    else this.#settleWritten();
  }

  /**
   * Writes the stage and settles the group: at the end of the tick, or earlier for whoever will not wait
   * for that. The tail writer comes all the same: a thousand early writes in one tick ask it once.
   */
  writeStaged(): void {
    if (this.#isClosed) return;
    if (this.#joint === null && this.#segments.newest?.hasStaged === true) this.#write();
    this.#settleWritten();
  }

  #settleWritten(): void {
    const group = this.#written;
    if (group === null) return;
    this.#written = null;
    this.#lastWritten = null;
    if (!this.#wantsSync) return group.resolve();
    group.endOffset = this.#commit.writtenOffset;
    this.#commit.wait(group);
  }

  /**
   * Runs the steps behind all that was appended, and before all that will be; if they fail, that is undone.
   * `plan` changes what is in memory and returns them. Throws or rejects with a DiskFault.
   */
  change(plan: () => Steps): Soon<void> {
    this.#joint?.seal();
    // The appends of this write are settled at the end of the tick: more may go to the next segment.
    const fault = this.#segments.newest?.hasStaged === true ? this.#write().fault : null;
    if (fault !== null) throw fault;
    return this.#queue.run(this.#orUndo(plan()));
  }

  *#orUndo(steps: Steps): Steps {
    try {
      yield* steps;
    } catch (error) {
      this.#undo(error);
      throw error;
    }
  }

  /** Whether what is written must be synced before it is acknowledged. */
  get #wantsSync(): boolean {
    if (durabilityOf(this.#config).syncsBeforeAck || this.#segments.active?.file.tail != null) return true;
    const unsynced = this.#commit.writtenOffset - this.#commit.syncedOffset;
    return unsynced >= this.#config.flushMessages;
  }

  /** Queues what is staged. On a fault everything unwritten is undone, and its groups rejected. */
  #write(joint: JointCommit | null = null): TailWrite {
    const segment = this.#segments.newest!;
    const intervals = Math.max(1, this.#producers.size / PRODUCERS_PER_INTERVAL);
    const remembers = this.#unrememberedBytes > intervals * this.#environment.unrememberedBytesMax;
    if (remembers) this.#unrememberedBytes = 0;
    const write: TailWrite = {
      segment,
      part: segment.takeStaged(),
      endOffset: this.#endOffset,
      epochs: this.#epochs.entries,
      remember: remembers && joint === null ? this.#remember() : null,
      joint,
      group: this.#group,
      isLate: false,
      fault: null,
    };
    this.#group = null;
    const writing = this.#begin(write);
    if (writing === null) {
      this.#producers.settle();
      this.#wrote(write);
      return write;
    }
    this.#producers.mark();
    this.#writes.push(write);
    const job = this.#queue.run(this.#steps(write, writing));
    write.isLate = job instanceof Promise;
    unattended(job);
    // As a job of its own, it cannot delay one part of the commit.
    if (remembers && joint !== null) unattended(this.#queue.run(this.#remember()));
    return write;
  }

  /** Null: it is written already. */
  #begin({ joint, part, remember, segment }: TailWrite): Steps | null {
    if (joint !== null) return writeJointly(joint, this.#commit, segment, part);
    const isFirst = !this.#queue.isBusy && remember === null;
    const journal = this.#commit.isJournaled ? this.#tails : null;
    const isDeviceBusy = this.#commit.isSyncingBelow(segment.baseOffset);
    return isFirst ? segment.beginWrite(part, journal, isDeviceBusy) : segment.write(part, journal, isDeviceBusy);
  }

  *#steps(write: TailWrite, writing: Steps): Steps {
    const { segment } = write;
    const { hasTxnFile } = segment;
    try {
      yield* writing;
    } catch (error) {
      this.#undo(error);
      if (!(error instanceof DiskFault)) throw error;
      write.fault = error;
      return yield* this.#takeBack(write);
    }
    // A sync of the file does not keep its name.
    if (segment.hasTxnFile && !hasTxnFile) this.#segments.touchNames();
    try {
      if (write.remember !== null) yield* write.remember;
    } catch (error) {
      // The batches are written. Without room for more the next start scans them.
      if (!(error instanceof DiskFault)) throw error;
    }
    this.#writes.shift();
    this.#producers.settleMark();
    if (write.joint === null) this.#wrote(write);
    else this.#wroteDurable(write);
    if (!write.isLate) return;
    this.#settleWritten();
    if (this.#writes.length === 0) this.writeStaged();
  }

  #wrote({ endOffset, epochs, group, part, segment }: TailWrite): void {
    this.#countUnwritten(part.from - part.to);
    // No later write of this tick takes them along when it fails.
    if (group !== null) this.#addWritten(group);
    this.#writtenEpochs = epochs;
    this.#commit.wrote(segment.file, endOffset, part.from, part.to);
    if (segment.hasTxnFile) this.#commit.touchDerived(segment.files.txnIndex);
    if (!durabilityOf(this.#config).syncsBeforeAck) {
      this.stableMayHaveMoved();
      this.#flushLater();
    } else {
      this.#marks.push({ offset: endOffset, file: segment.file, position: part.to });
      if (this.#sharesCommits) this.#listener?.();
    }
  }

  #wroteDurable({ endOffset, epochs, group, part, segment }: TailWrite): void {
    this.#countUnwritten(part.from - part.to);
    this.#writtenEpochs = epochs;
    this.#commit.wroteDurable(endOffset);
    if (segment.hasTxnFile) this.#commit.touchDerived(segment.files.txnIndex);
    this.#marks.push({ offset: endOffset, file: segment.file, position: part.to });
    this.stableMayHaveMoved();
    group?.resolve();
  }

  #countUnwritten(bytes: number): void {
    this.#unwrittenBytes += bytes;
    this.#environment.tailWriter.unwrittenBytes += bytes;
  }

  #addWritten(group: WriteGroup): void {
    if (this.#lastWritten === null) this.#written = group;
    else this.#lastWritten.next = group;
    this.#lastWritten = group;
  }

  /** Back to the last written byte (T3). */
  #undo(cause: unknown): void {
    const reason = cause instanceof Error ? cause : new Error(String(cause));
    this.#queue.cancel(cause);
    this.#rejectUnwritten(reason);
    this.#endOffset = this.#commit.writtenOffset;
    this.#producers.rollback();
    this.#epochs.restore(this.#writtenEpochs);
    if (this.#startOffset > 0) this.#epochs.truncateFromStart(this.#startOffset);
    this.#segments.forgetUnwritten();
    this.onUndone?.(reason);
  }

  #rejectUnwritten(reason: Error): void {
    const writes = this.#writes.splice(0);
    const open = this.#joint;
    this.#joint = null;
    for (const { group } of writes) group?.reject(reason);
    for (const { joint } of writes) joint?.abort(reason);
    open?.abort(reason);
    this.#group?.reject(reason);
    this.#group = null;
    this.#countUnwritten(-this.#unwrittenBytes);
  }

  *#takeBack({ part, segment }: TailWrite): Steps {
    try {
      yield* segment.takeBack(part);
      // No journal tells of an aborted transaction whose marker is taken back: a crash could abort what
      // followed. Its file is there, or the cut had failed.
      if (segment.hasTxnFile || part.accounts.txnEntries > 0) this.#commit.touchFile(segment.files.txnIndex);
    } catch (error) {
      // The cut itself failed: nothing is written before it succeeds.
      if (!(error instanceof DiskFault)) throw error;
    }
    // Nor of the cut: what a crash brought back could follow on the next batches.
    this.#commit.touchFile(segment.file);
  }

  stableMayHaveMoved(): void {
    const stable = this.stableOffset;
    if (stable <= this.#lastStable) return;
    this.#lastStable = stable;
    if (!this.#sharesCommits) this.commitTo(stable);
    this.#listener?.();
  }

  /** Readers see all below: transactions that end there have ended for them. */
  commitTo(highWatermark: Offset): void {
    while (this.#marks.length > 0 && this.#marks[0]!.offset <= highWatermark) {
      this.#known = this.#marks.shift()!;
    }
    this.#producers.onHighWatermark(highWatermark);
  }

  /** The log's start moved: whoever reads may have to hear of it. */
  tellListener(): void {
    this.#listener?.();
  }

  /** An undone write must not bring back epochs from before the log's start. */
  startMoved(offset: Offset): void {
    this.#startOffset = offset;
  }

  /** Rejects what waits for its write. The listener hears of it as of the last thing. */
  close(reason: Error): void {
    this.#isClosed = true;
    this.#flushTimer?.();
    this.#queue.stop(reason);
    this.#rejectUnwritten(reason);
    this.#written?.reject(reason);
    this.#written = null;
    this.#lastWritten = null;
    const listener = this.#listener;
    this.#listener = null;
    listener?.();
  }

  /** flush.ms: what mode "os" wrote is on the device at most so much later. */
  #flushLater(): void {
    const { flushMs } = this.#config;
    if (flushMs >= INT64_MAX || this.#flushTimer !== null) return;
    this.#flushTimer = this.#environment.clock.after(flushMs, () => {
      this.#flushTimer = null;
      if (!this.#isClosed) this.#commit.flush().catch(ignore);
    });
  }
}
