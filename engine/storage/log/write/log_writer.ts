import { assert } from "../../../core/base/assert.ts";
import { INT64_MAX } from "../../../core/base/int64.ts";
import { probe } from "../../../core/base/probes.ts";
import { durabilityOf } from "../../../core/config/durability.ts";
import type { LogConfig } from "../../../core/config/log_config.ts";
import { DiskFault, KafkaError } from "../../../core/model/errors.ts";
import type { Offset, TimestampMs } from "../../../core/model/offsets.ts";
import { ignore } from "../../../io/async/wait.ts";
import type { Cancel } from "../../../io/clock.ts";
import type { Soon } from "../../../io/disk.ts";
import { inOrder, runSoon, unlessDiskFault, waitFor } from "../../../io/file_steps.ts";
import type { Steps, Stop } from "../../../io/file_steps.ts";
import type { ProducerBatch, ProducerState } from "../../producers/producer_state.ts";
import { NO_ACCOUNTS } from "../../segment/active_segment.ts";
import type { EndTransactionMarker } from "../../segment/control_record.ts";
import type { LogEnvironment } from "../../segment/log_environment.ts";
import type { StagedTail } from "../../segment/tail_writer.ts";
import type { EpochHistory } from "../epoch_history.ts";
import type { LogPolicy } from "../log_policy.ts";
import type { LogSegments } from "../log_segments.ts";
import type { GroupCommit } from "./group_commit.ts";
import type { JointCommit, JointMember } from "./joint_commit.ts";
import { jointEntryOf, prepareJointPart } from "./joint_part.ts";
import { LogAcks } from "./log_acks.ts";
import type { LogProgress } from "./log_progress.ts";
import { isWorthWriting, needsFsync, routeOf } from "./route.ts";
import { NO_PIECES, endTask, newTask } from "./write.ts";
import type { Job, Write } from "./write.ts";
import type { WriteQueue } from "./write_queue.ts";

/** Recovery takes as long to scan a batch as if it had so many more bytes. */
const BATCH_SCAN_BYTES = 2048;
/** A snapshot encodes every producer. Beyond this many, snapshots get rarer to keep their cost per byte. */
const PRODUCERS_PER_INTERVAL = 8192;

export interface LogWriterParts {
  readonly environment: LogEnvironment;
  readonly policy: LogPolicy;
  readonly queue: WriteQueue;
  readonly commit: GroupCommit;
  readonly segments: LogSegments;
  readonly producers: ProducerState;
  readonly epochs: EpochHistory;
  readonly progress: LogProgress;
  /** See RecoveryAids. */
  readonly remember: () => Steps;
  /** The log's end has moved back, and no offset has been assigned again yet. */
  readonly onUndone: (error: Error) => void;
}

/** A batch that has passed all checks, with its offsets decided. */
export interface AcceptedBatch {
  readonly records: readonly Uint8Array[];
  readonly batchBytes: number;
  readonly baseOffset: Offset;
  readonly maxTimestamp: TimestampMs;
  readonly producer: ProducerBatch;
  readonly marker: EndTransactionMarker | null;
  readonly isOfClient: boolean;
}

/**
 * Does the I/O that a log's WriteQueue asks for, one job at a time. A job that the disk completes at once and one that
 * it gives to an I/O thread both end in `#end`.
 *
 * It calls listeners and waiters only when the queue, the producers, the epochs and the segments agree again.
 */
export class LogWriter implements StagedTail, JointMember, Stop {
  readonly acks: LogAcks;
  readonly progress: LogProgress;
  /** Why it was closed. */
  reason: Error | null = null;
  readonly #parts: LogWriterParts;
  readonly #queue: WriteQueue;
  #config: LogConfig;
  #running: Job | null = null;
  /** Resolves when the running job has ended, if that did not happen at once. */
  #runningLate: Promise<void> | null = null;
  /** The epochs at the end of the last write that was queued. */
  #queuedEpochs: EpochHistory["entries"];
  /** The end of the last write that went to write-behind. */
  #heldOffset = 0;
  #hadTxnFile = false;
  #awaitsEndOfTick = false;
  #flushTimer: Cancel | null = null;
  /** What it would cost recovery to scan all that follows the last producer snapshot. */
  #unrememberedBytes: number;
  #isReleased = false;

  constructor(parts: LogWriterParts, config: LogConfig, unrememberedBytes: number) {
    this.#unrememberedBytes = unrememberedBytes;
    this.#parts = parts;
    this.#queue = parts.queue;
    this.#config = config;
    this.#queuedEpochs = parts.epochs.entries;
    this.acks = new LogAcks(parts.queue, parts.commit, durabilityOf(config).syncsBeforeAck);
    this.progress = parts.progress;
  }

  get isBusy(): boolean {
    return this.#running !== null || this.#queue.isBusy;
  }

  /** It has no work, timer or waiter. */
  get isQuiet(): boolean {
    const isDue = this.#awaitsEndOfTick || this.#flushTimer !== null;
    return this.#running === null && this.#queue.isEmpty && !isDue && !this.acks.hasWaiters;
  }

  /** Another writer continues the log. Returns the `unrememberedBytes` for it. */
  release(): number {
    assert(this.isQuiet, "a writer with work is released");
    this.#isReleased = true;
    return this.#unrememberedBytes;
  }

  configure(config: LogConfig): void {
    this.#config = config;
    this.acks.syncsBeforeAck = durabilityOf(config).syncsBeforeAck;
    this.announce();
  }

  // Staging

  /** Returns the write that has the batch. It may have been settled or undone already. */
  append(batch: AcceptedBatch): Write {
    const { baseOffset, batchBytes, maxTimestamp, producer } = batch;
    const { environment, producers } = this.#parts;
    const queue = this.#queue;
    const lastOffset = (baseOffset + producer.lastOffsetDelta) as Offset;
    queue.staged?.joint?.admit(batchBytes);
    const write = queue.staged ?? this.#open(null);
    write.segment.account(batchBytes, lastOffset, maxTimestamp);
    const aborted = producers.apply(producer, baseOffset, maxTimestamp, batch.marker, write.undo);
    if (aborted !== null) write.segment.addAborted(aborted);
    queue.stage(batch.records, batchBytes, (lastOffset + 1) as Offset, batch.isOfClient);
    this.#unrememberedBytes += batchBytes + BATCH_SCAN_BYTES;
    if (write.joint !== null) return write;
    const stagedBytes = write.to - write.from;
    if (isWorthWriting(batchBytes, stagedBytes, environment.thresholds.stagedBatchBytesMax) && !queue.isBusy) {
      probe("batch written without staging");
      const isAlone = stagedBytes === batchBytes && queue.settledOffset === write.startOffset;
      this.#queueStaged();
      // Nobody waits for it yet, and no other append of this tick is with it.
      if (isAlone && !this.#needsFsync) this.#conclude();
    }
    if (!this.#awaitsEndOfTick && (write.stage === "staged" || write.stage === "written")) {
      this.#awaitsEndOfTick = true;
      environment.tailWriter.writeAtEndOfTick(this);
    }
    return write;
  }

  /** All appends until `joint` is sealed become one write, which is part of it. */
  join(joint: JointCommit): void {
    if (this.#queue.staged?.joint === joint) return;
    this.#open(joint);
    joint.add(this);
  }

  sealed(joint: JointCommit): void {
    if (this.#queue.staged?.joint === joint) this.#queueStaged();
  }

  endTick(): void {
    this.#awaitsEndOfTick = false;
    this.#writeUnlessBusy();
  }

  /** Does not wait for the end of the tick. A part of an open joint commit stays staged. */
  writeStaged(): void {
    if (this.#queue.staged?.joint === null) this.#queueStaged();
    this.#conclude();
  }

  /** Resolves when all that has been appended is written or undone. */
  written(): Soon<void> {
    this.#queue.staged?.joint?.seal();
    this.writeStaged();
    return this.drained();
  }

  /** The end of the running job begins the next write, which is the larger for it. */
  #writeUnlessBusy(): void {
    if (this.#queue.isBusy) this.#conclude();
    else this.writeStaged();
  }

  #open(joint: JointCommit | null): Write {
    assert(!this.#isReleased, "a released writer appends");
    const segment = this.#parts.segments.newest!;
    const { endOffset } = this.#queue;
    const write: Write = {
      kind: "write",
      stage: "staged",
      startOffset: endOffset,
      endOffset,
      segment,
      pieces: NO_PIECES,
      from: segment.sizeBytes,
      to: segment.sizeBytes,
      accounts: NO_ACCOUNTS,
      route: "file",
      roundEnd: null,
      clientBytes: 0,
      joint,
      undo: { epochs: this.#queuedEpochs, producers: null },
      afterwards: null,
      error: null,
    };
    this.#queue.open(write);
    return write;
  }

  #queueStaged(): void {
    const { commit, environment, epochs, producers, remember } = this.#parts;
    const queue = this.#queue;
    const write = queue.staged!;
    if (write.to === write.from) return queue.dropEmpty();
    const intervals = Math.max(1, producers.size / PRODUCERS_PER_INTERVAL);
    const remembers = this.#unrememberedBytes > intervals * environment.unrememberedBytesMax;
    if (remembers) this.#unrememberedBytes = 0;
    // Without the snapshot, the next start scans the batches.
    const snapshot = remembers ? unlessDiskFault(remember()) : null;
    write.accounts = write.segment.accounts();
    this.#queuedEpochs = epochs.entries;
    if (write.joint === null) {
      write.afterwards = snapshot;
      queue.close();
    } else {
      // The parts of a joint commit end together, so whatever else they need is a task of its own.
      const isPrepared = !queue.isBusy && commit.isDurable && write.segment.isReservedFor(write);
      if (!isPrepared) queue.add(newTask(prepareJointPart(write, write.joint, commit), true));
      queue.close();
      if (snapshot !== null) queue.add(newTask(snapshot, false));
    }
    this.#runJobs();
  }

  // Tasks

  /**
   * Runs steps behind all that has been appended, and before all that will be. `plan` returns them. Throws or rejects
   * with what they throw, or with the fault of a write before them.
   */
  run(plan: () => Steps): Soon<void> {
    this.#queueAll();
    return this.#runTask(plan(), false);
  }

  /** Like `run`, for a `plan` that changes the segments or epochs in memory. If its steps fail, that is undone. */
  change(plan: () => Steps): Soon<void> {
    const fault = this.#queueAll()?.error;
    if (fault != null) throw fault;
    return this.#runTask(plan(), true);
  }

  /** Resolves when the jobs that are queued by now have ended, however they did. */
  drained(): Soon<void> {
    if (this.reason !== null || !this.isBusy) return this.idle();
    const last = this.#runTask(inOrder(), false);
    return last?.catch(() => (this.reason === null ? undefined : this.idle()));
  }

  /** Resolves when no job runs. After `close`, nothing touches a file from then on. */
  idle(): Soon<void> {
    return this.#runningLate?.then(() => this.idle());
  }

  #queueAll(): Write | null {
    const { staged } = this.#queue;
    if (staged?.joint === null) this.#queueStaged();
    else staged?.joint.seal();
    return staged;
  }

  #runTask(steps: Steps, isEssential: boolean): Soon<void> {
    assert(!this.#isReleased, "a released writer runs a task");
    if (this.reason !== null) throw this.reason;
    const task = newTask(steps, isEssential);
    this.#queue.add(task);
    this.#runJobs();
    if (!task.hasEnded) return (task.awaited = Promise.withResolvers()).promise;
    if (task.error !== null) throw task.error;
  }

  // Running

  #runJobs(): void {
    for (let job = this.#queue.beginNext(); job !== null; job = this.#queue.beginNext()) {
      let work: Soon<void>;
      this.#running = job;
      try {
        work = job.kind === "write" ? this.#store(job) : runSoon(job.steps, this);
      } catch (error) {
        this.#end(error);
        continue;
      }
      if (work instanceof Promise) this.#runningLate = work.then(this.#succeededLate, this.#endLate);
      else this.#end(null);
    }
  }

  #store(write: Write): Soon<void> {
    const { commit, environment, policy } = this.#parts;
    const { afterwards, from, joint, segment, to } = write;
    const allowsHolding = policy.writesBehind && this.acks.syncsBeforeAck;
    const mayHold = allowsHolding && environment.syncer.holderFor?.(from, to) != null;
    write.route = routeOf({ isJoint: joint !== null, wasShared: commit.isShared, mayHold });
    this.#hadTxnFile = segment.hasTxnFile;
    if (joint !== null) return joint.arrive(jointEntryOf(write, commit, environment));
    if (this.acks.syncsBeforeAck) write.roundEnd = commit.roundEnd;
    const writing = segment.write(write, environment, commit.isSyncingBelow(segment.baseOffset), this);
    return afterwards === null ? writing : runSoon(inOrder(waitFor(writing), afterwards), this);
  }

  readonly #succeededLate = (): void => this.#endLate(null);

  readonly #endLate = (error: unknown): void => {
    this.#runningLate = null;
    this.#end(error);
    // The fsync first, so that the device need not wait for the next write.
    this.#conclude();
    this.#runJobs();
    this.#writeUnlessBusy();
  };

  /** `error` is null if the running job has succeeded. */
  #end(error: unknown): void {
    const job = this.#running!;
    this.#running = null;
    if (this.reason !== null) {
      if (job.kind === "task") endTask(job, error ?? this.reason);
    } else if (error !== null && (job.kind === "write" || job.isEssential)) {
      this.#undo(job, error);
    } else {
      this.#queue.ended(job);
      if (job.kind === "write") this.#wrote(job);
      else endTask(job, error);
    }
  }

  #wrote(write: Write): void {
    const { commit, environment, segments } = this.#parts;
    const { endOffset, route, segment, to } = write;
    const { acks } = this;
    segment.file.verified.advanceTo(environment.clock.monotonicMs());
    segment.file.verified.add(write.from, to, endOffset);
    write.undo.producers = null;
    if (route === "memory") this.#heldOffset = endOffset;
    if (route === "journal first") this.#queue.syncedAlone(write);
    else commit.wrote(segment, endOffset, write.from, to);
    if (segment.hasTxnFile) {
      commit.touchDerived(segment.files.txnIndex);
      // An fsync of the file does not keep its name.
      if (!this.#hadTxnFile) segments.touchNames();
    }
    if (!acks.syncsBeforeAck) this.#flushLater();
    const end = acks.syncsBeforeAck ? { offset: endOffset, file: segment.file, position: to } : null;
    this.progress.wrote(end, acks.stableOffset);
    if (write.stage === "settled") acks.release();
  }

  // Settling

  get #needsFsync(): boolean {
    const { syncedOffset, writtenOffset } = this.#queue;
    return needsFsync({
      syncsBeforeAck: this.acks.syncsBeforeAck,
      isInMemory: this.#heldOffset > syncedOffset,
      unsyncedRecords: writtenOffset - syncedOffset,
      flushMessages: this.#config.flushMessages,
    });
  }

  /** Settles the writes in the stage "written", or asks for their fsync. */
  #conclude(): void {
    const { commit } = this.#parts;
    if (!this.#queue.hasWritten) return;
    if (commit.failure !== null) return this.syncFailed(commit.failure);
    const needed = this.#needsFsync;
    this.#queue.conclude(needed);
    if (needed) commit.request();
    else this.acks.release();
  }

  /** Tells the listener of a new stable offset, and only then the waiters. */
  announce(): void {
    this.progress.stableAt(this.acks.stableOffset);
    this.acks.release();
  }

  /** flush.ms: what mode "os" has written is on the device at most so much later. */
  #flushLater(): void {
    const { flushMs } = this.#config;
    if (flushMs >= INT64_MAX || this.#flushTimer !== null) return;
    this.#flushTimer = this.#parts.environment.clock.after(flushMs, () => {
      this.#flushTimer = null;
      this.#parts.commit.flush().catch(ignore);
    });
  }

  // Failures

  /** Nothing can become durable any more. */
  syncFailed(error: Error): void {
    this.#queue.fail(error);
    this.acks.rejectBeyond(0 as Offset, error);
  }

  /** Takes the log back to its written offset from memory, because the disk has just failed. */
  #undo(failed: Job, cause: unknown): void {
    const { epochs, onUndone, producers, segments } = this.#parts;
    const error = cause instanceof Error ? cause : new Error(String(cause));
    const jobs = this.#queue.undo(error);
    const undos = jobs.flatMap((job) => (job.kind === "write" ? [job.undo] : []));
    const { endOffset } = this.#queue;
    producers.rollback(undos, endOffset);
    epochs.restore(undos.at(-1)?.epochs ?? this.#queuedEpochs);
    segments.forgetUnwritten();
    if (failed.kind === "write" && error instanceof DiskFault) this.#queue.add(newTask(this.#takeBack(failed), false));
    onUndone(error);
    this.#queuedEpochs = epochs.entries;
    this.acks.rejectBeyond(endOffset, error);
    this.#cancel(jobs, error);
    if (failed.kind === "write" && !(error instanceof KafkaError)) throw error;
  }

  /** A running task ends when its current step has. */
  #cancel(jobs: readonly Job[], error: Error): void {
    for (const job of jobs) {
      if (job.kind === "write") job.joint?.abort(error);
      else if (job !== this.#running) endTask(job, error);
    }
  }

  /** Truncates what a failed write has left. If that fails too, the next write or roll truncates first. */
  *#takeBack(write: Write): Steps {
    const { commit } = this.#parts;
    const { accounts, segment } = write;
    try {
      yield* segment.takeBack(write);
      // The journal does not record that an abort marker is gone, so a crash could abort what follows it.
      if (segment.hasTxnFile || accounts.txnEntries > 0) commit.touchFile(segment.files.txnIndex);
    } catch (error) {
      if (!(error instanceof DiskFault)) throw error;
    }
    // Nor does it record the truncation, so a crash could bring those bytes back behind later batches.
    commit.touchFile(segment.files.log);
  }

  /** Rejects all who wait. The listener hears of it last. */
  close(reason: Error): void {
    if (this.reason !== null) return;
    this.reason = reason;
    this.#flushTimer?.();
    const jobs = this.#queue.undo(reason);
    this.syncFailed(reason);
    this.#cancel(jobs, reason);
    this.progress.close();
  }
}
