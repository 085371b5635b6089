import type { Uuid } from "../../core/base/uuid.ts";
import type { Cancel, Clock } from "../../io/clock.ts";
import type { Disk } from "../../io/disk.ts";
import { partitionDirectoryName } from "../../storage/log/directory_names.ts";
import { isOutOfRange } from "../../storage/segment/read_plan.ts";
import { HeldBackRecords } from "../../storage/log/read_only_held_back.ts";
import { ReadOnlyLog } from "../../storage/log/read_only_log.ts";
import type { TimestampHit } from "../../storage/log/timestamp_lookup.ts";
import type { Codecs } from "../../core/model/compression.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import type { Offset, TimestampMs } from "../../core/model/offsets.ts";
import type { PartitionWaiter } from "../../storage/partition/partition.ts";
import { NO_RECORDS } from "../../storage/read/log_source.ts";
import type { Isolation, RecordsPlan } from "../../storage/read/log_source.ts";
import { journaledRuns } from "../../storage/journal/journaled_runs.ts";
import { ReadOnlyTransactions } from "../../storage/log/read_only_transactions.ts";
import type { CommitDecision } from "../../storage/log/read_only_transactions.ts";
import { ReadOnlySync } from "../../storage/log/read_only_sync.ts";
import type { MetadataImage } from "../metadata/image.ts";
import type { ForeignDirectory } from "./foreign_directory.ts";

export interface ReadOnlyOptions {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly codecs: Codecs;
  readonly directory: ForeignDirectory;
  readonly topic: string;
  readonly index: number;
  /** The getters do not look at the files: the caller uses `refresh`. */
  readonly isRefreshManual?: boolean;
  /** Reads the commit that is under way, if any. It returns the same object for as long as that commit lasts. */
  readonly decision?: () => CommitDecision | null;
}

/**
 * One partition of a data directory that is not held: its files as they are, beside whatever process
 * uses them. What a reader can ask of a Partition, without the lock and without a change to anything.
 *
 * Owner: whoever opened it. Errors: DiskFault, KafkaError (damage).
 */
export class ReadOnlyPartition {
  readonly topic: string;
  readonly topicId: Uuid;
  readonly index: number;
  readonly log: ReadOnlyLog;
  readonly isFollowing = false;
  readonly #transactions: ReadOnlyTransactions;
  readonly #heldBack: HeldBackRecords;
  readonly #isRefreshManual: boolean;
  readonly #directory: ForeignDirectory;
  readonly #waiters = new Set<PartitionWaiter>();
  readonly #decision: () => CommitDecision | null;
  #isDecisionCurrent = false;
  #stopPolling: Cancel | null = null;

  /**
   * Throws DataDirectoryError when there is no formatted data directory or the log is damaged, KafkaError
   * UNKNOWN_TOPIC_OR_PARTITION when its metadata does not have the partition.
   */
  static open(options: ReadOnlyOptions, image?: MetadataImage): ReadOnlyPartition {
    const { directory, disk, index, topic: name } = options;
    const { dir } = directory;
    const topic = (image ?? directory.image.get()).topic(name);
    const count = topic?.partitions.length ?? 0;
    if (topic === undefined || index >= count) {
      throw new KafkaError(
        ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
        topic === undefined
          ? `there is no topic ${name} in ${dir}`
          : `topic ${name} has ${count} partitions, numbered from 0: there is no partition ${index}`,
      );
    }
    const stored = directory.stored.get();
    const damage = stored.damageOf(name, index, "kill") ?? stored.removalOf(name, index, topic.id);
    if (damage !== null) throw damage;
    const folder = partitionDirectoryName(name, index);
    const journal = directory.journal.watch(topic.id, folder);
    const journaled = journaledRuns(disk, dir, `${folder}/`);
    if (journaled.size > 0) directory.journal.adoptUnreceipted(directory.sync);
    return new ReadOnlyPartition(options, topic.id, new ReadOnlyLog({
      clock: options.clock,
      checkpoints: directory.checkpoints,
      disk,
      codecs: options.codecs,
      dir,
      topic: name,
      partition: index,
      topicId: topic.id,
      journaled,
      journal,
      sync: new ReadOnlySync(directory.sync, stored.checkpoints.of(name, index).recoveryPoint),
    }));
  }

  private constructor(options: ReadOnlyOptions, topicId: Uuid, log: ReadOnlyLog) {
    this.topicId = topicId;
    this.topic = options.topic;
    this.index = options.index;
    this.log = log;
    this.#transactions = new ReadOnlyTransactions(log);
    this.#heldBack = new HeldBackRecords(log, this.#transactions);
    this.#isRefreshManual = options.isRefreshManual === true;
    this.#directory = options.directory;
    this.#decision = options.decision ?? ((): null => null);
  }

  refresh(): void {
    this.log.refresh();
    this.#isDecisionCurrent = false;
  }

  /** The end of the last whole batch. Looks at the files. */
  get highWatermark(): Offset {
    if (!this.#isRefreshManual) this.refresh();
    return this.log.logEndOffset;
  }

  get lastStableOffset(): Offset {
    if (!this.isGone) this.#applyDecision();
    return this.log.isGone ? this.log.logEndOffset : this.#transactions.lastStableOffset;
  }

  /** See ReadOnlyTransactions. */
  endAsOf(from: number, timestamp: number): { readonly end: number; readonly latest: number } {
    if (this.lastStableOffset <= from) return { end: from, latest: timestamp };
    return this.#transactions.endAsOf(from, timestamp);
  }

  /** The markers of a commit reach its partitions one by one, so another partition may show it already. */
  #applyDecision(): void {
    if (this.#isDecisionCurrent || this.#transactions.lastStableOffset === this.log.logEndOffset) return;
    const decision = this.#decision();
    // If no commit is under way, or no longer this one, the markers of the last are in the files.
    this.log.refresh();
    if (decision !== null && this.#decision() === decision) this.#transactions.commit(decision);
    else if (decision !== null) this.log.refresh();
    this.#isDecisionCurrent = true;
  }

  /** No record from here on is plain or committed. An open transaction can keep the last stable offset below it. */
  get decidedEnd(): Offset {
    return this.lastStableOffset === this.log.logEndOffset ? this.log.logEndOffset : this.#heldBack.endOffset;
  }

  /** The topic was deleted. Looks at the files. */
  get isGone(): boolean {
    if (!this.#isRefreshManual) this.refresh();
    return this.log.isGone;
  }

  /** The owner's scrub finds it. */
  reportDamage(): ErrorCode {
    return ErrorCode.CORRUPT_MESSAGE;
  }

  planRead(from: Offset, maxBytes: number, isolation: Isolation, minOneBatch: boolean): RecordsPlan {
    if (from >= this.log.logEndOffset) this.log.refresh();
    if (this.log.isGone) return { ...NO_RECORDS, errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER };
    const isCommitted = isolation === "committed";
    const plan = this.log.planRead(from, maxBytes, minOneBatch, isCommitted ? this.lastStableOffset : Infinity);
    if (isOutOfRange(plan)) return { ...NO_RECORDS, errorCode: ErrorCode.OFFSET_OUT_OF_RANGE };
    const abortedTransactions = isCommitted ? this.#transactions.abortedIn(from, plan) : null;
    return { ...NO_RECORDS, ranges: plan.ranges, byteCount: plan.byteCount, abortedTransactions };
  }

  offsetForTimestamp(timestamp: TimestampMs): TimestampHit | null | Promise<TimestampHit | null> {
    this.log.refresh();
    return this.log.offsetForTimestamp(timestamp);
  }

  /** Called at most every 20 ms, when there is more to read. Keeps the process alive meanwhile. */
  wait(waiter: PartitionWaiter): Cancel {
    this.#waiters.add(waiter);
    this.#stopPolling ??= this.#poll();
    return () => {
      this.#waiters.delete(waiter);
      if (this.#waiters.size > 0) return;
      this.#stopPolling?.();
      this.#stopPolling = null;
    };
  }

  close(): void {
    this.#stopPolling?.();
    this.#stopPolling = null;
    this.log.close();
  }

  #poll(): Cancel {
    let end = this.log.logEndOffset;
    return this.#directory.poll(() => {
      const before = end;
      end = this.#look();
      if (end === before && !this.log.isGone) return;
      for (const waiter of [...this.#waiters]) waiter.onProgress();
    });
  }

  /** A fault is for the reader, who meets it when it reads on: -1 wakes it. */
  #look(): Offset {
    try {
      this.log.refreshIfGrown();
      return this.log.logEndOffset;
    } catch (error) {
      if (error instanceof KafkaError) return -1 as Offset;
      throw error;
    }
  }
}
