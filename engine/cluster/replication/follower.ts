import { probe } from "../../core/base/probes.ts";
import type { Lifetime } from "../../io/async/lifetime.ts";
import { assert } from "../../core/base/assert.ts";
import type { Uuid } from "../../core/base/uuid.ts";
import { ignore } from "../../io/async/wait.ts";
import type { Disk, Soon } from "../../io/disk.ts";
import type { ScannedBatches } from "../../io/batch_scanner.ts";
import { andThen } from "../../io/file_steps.ts";
import type { EpochHistory } from "../../storage/log/epoch_history.ts";
import type { Log } from "../../storage/log/log.ts";
import type { CopyRate } from "../metadata/configs/copy_rate.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { DiskFault, KafkaError } from "../../core/model/errors.ts";
import type { LeaderEpoch, Offset } from "../../core/model/offsets.ts";
import type { Partition, PartitionWaiter } from "../../storage/partition/partition.ts";
import { damageText, epochOfCopied, isInOrder, isNextBatch } from "./batch_order.ts";
import type { Batches, Delivery, FollowedPartition, Source } from "./followed_partition.ts";
import type { RemoteStart } from "../../storage/log/remote_start.ts";
import type { LinkSource } from "../../storage/directory/linked_folder.ts";
import type { TieredLeader } from "../../storage/partition/remote_part.ts";
import { MAGIC_V2, baseOffsetOf, lastOffsetOf, magicOf, recordsCountOf } from "../../core/model/record_batch.ts";
import type { Cancel } from "../../io/clock.ts";
import { INT64_MAX } from "../../core/base/int64.ts";
import { isCompacted } from "../../core/config/log_config.ts";
import { durabilityOf } from "../../core/config/durability.ts";

/** The truncation operations of the data directory. */
export interface LogTruncator {
  truncationNeedsRepair(log: Log, offset: Offset, committed: Offset): Promise<boolean>;
  /** With `losesCommitted`, the truncated segments are kept in a stray directory. */
  truncateLog(log: Log, offset: Offset, losesCommitted: boolean): Promise<Log>;
  restartLog(log: Log, offset: Offset, remote?: RemoteStart): Promise<Log>;
  linkLog(log: Log, source: LinkSource, isWanted: () => boolean): Promise<Log>;
  /** Reopens the log after one of the other operations has failed. Throws DiskFault. */
  reopenLog(log: Log): Log;
}

/** What the latest metadata says of this replica. */
export interface Standing {
  /** Whether it is in the ISR. */
  readonly isInSync: () => boolean;
  /** See `LastKnown.absent`. Its high watermark is only that of its last checkpoint. */
  readonly wasAbsent: () => boolean;
  /** See `isExtraReplica`. */
  readonly isExtra: () => boolean;
}

export interface FollowerOptions extends Standing {
  readonly partition: Partition;
  readonly leaderId: number;
  readonly truncator: LogTruncator;
  /** Throttles a replica that is outside the ISR. */
  readonly rate: CopyRate;
  readonly nowMs: () => number;
  /** Stops with the broker's replication. */
  readonly lifetime: Lifetime;
  /** The backoff before a retry on a full disk. */
  readonly backoffMs: number;
}

/** Limits a throttle delay, so that a rate change takes effect soon. */
const THROTTLE_MS_MAX = 1_000;
/** Enough to verify and repair a segment by default. The leader may need this replica to commit. */
const REPAIR_WAIT_MS_MAX = 60_000;

/** A partition's follower state for one leader and one epoch. */
export class Follower implements FollowedPartition {
  readonly leaderId: number;
  readonly leaderEpoch: LeaderEpoch;
  readonly #options: FollowerOptions;
  readonly #partition: Partition;
  /** The high watermark that the leader last reported in this epoch. */
  #leaderHighWatermark = -1 as Offset;
  #repairDeadlineMs: number | null = null;
  #isThrottled = false;
  /** When the volume has had room for the last copy. */
  #copyDueMs = 0;

  constructor(options: FollowerOptions) {
    this.#options = options;
    this.#partition = options.partition;
    this.leaderId = options.leaderId;
    this.leaderEpoch = options.partition.leaderEpoch;
  }

  get topic(): string {
    return this.#partition.topic;
  }

  get topicId(): Uuid {
    return this.#partition.topicId;
  }

  get index(): number {
    return this.#partition.index;
  }

  get epochs(): EpochHistory {
    return this.#partition.log.epochs;
  }

  get logEndOffset(): Offset {
    return this.#partition.log.logEndOffset;
  }

  get logStartOffset(): Offset {
    return this.#partition.log.logStartOffset;
  }

  get highWatermark(): Offset {
    return this.#partition.highWatermark;
  }

  get durableOffset(): Offset {
    return this.#partition.log.stableOffset;
  }

  get isStreamable(): boolean {
    return this.#options.isInSync() && !this.#syncsByCount;
  }

  /** The ack of some appends then waits for an fsync that the stable offset does not show. */
  get #syncsByCount(): boolean {
    const { config } = this.#partition.log;
    return config.flushMessages < INT64_MAX && !durabilityOf(config).syncsBeforeAck;
  }

  get disk(): Disk {
    return this.#partition.log.disk;
  }

  get isBehind(): boolean {
    return this.logEndOffset < this.#leaderHighWatermark && !this.#options.isInSync();
  }

  get isThrottled(): boolean {
    return this.#isThrottled;
  }

  isFollowing(leaderEpoch: LeaderEpoch): boolean {
    const partition = this.#partition;
    return partition.isFollowing && !partition.isGone && partition.leaderEpoch === leaderEpoch;
  }

  take(delivery: Delivery, batches: Batches, scanned: ScannedBatches, source: Source): Promise<void> | null {
    assert(this.isFollowing(this.leaderEpoch), "records of a past leader epoch", this.topic, this.index);
    const { endBatch, firstBatch, highWatermark, logStartOffset, recordBytes } = delivery;
    const isStreamed = source === "stream";
    if (isStreamed && this.#syncsByCount) throw needsFetch();
    const lagBefore = this.#leaderHighWatermark - this.logEndOffset;
    const startOffset = this.logEndOffset;
    this.#leaderHighWatermark = highWatermark;
    if (recordBytes > 0) this.#options.rate.copied(this, recordBytes);
    if (recordBytes > 0 && (isStreamed || !this.isBehind)) this.#partition.log.background.noteAck();
    let settled: Promise<void> | null = null;
    let at = firstBatch;
    for (; at < endBatch; at++) {
      const batch = batches[at]!;
      const firstChunk = batch[0]!;
      if (!isNextBatch(firstChunk, this) || this.#mayHidePurge(firstChunk)) {
        if (isStreamed) throw needsFetch();
        const verdict = this.#examine(firstChunk, batches[at + 1]?.[0], at === firstBatch, delivery);
        if (verdict === "stop") break;
        if (verdict !== "append") return verdict;
      }
      const appended = this.#partition.replicate(batch, scanned?.[at]);
      if (isStreamed) {
        // A stream watches the stable offset, and needs no promise.
        if (appended.ok) continue;
        throw needsFetch();
      }
      if (!appended.ok && appended.errorCode === ErrorCode.CORRUPT_MESSAGE) break;
      if (!appended.ok) {
        // Retention deletes only below the high watermark, and is what ends a full disk.
        this.#partition.followOffsets(highWatermark, logStartOffset);
        throw new KafkaError(appended.errorCode, appended.message);
      }
      ({ settled } = appended);
    }
    if (at === firstBatch && recordBytes > 0) {
      throw new KafkaError(ErrorCode.CORRUPT_MESSAGE, damageText(this.logEndOffset));
    }
    this.#partition.followOffsets(highWatermark, logStartOffset);
    if (settled === null) return null;
    if (this.#yieldsToAcks) {
      // New records are the producers' load. Only the gain on them is charged, so the copy always ends.
      const gain = (lagBefore - (highWatermark - this.logEndOffset)) / (this.logEndOffset - startOffset);
      const bytes = Math.round(recordBytes * Math.min(1, gain));
      if (bytes > 0) this.#copyDueMs = this.#partition.log.background.charge(bytes, settled);
    }
    return this.#beforeNextFetch(settled, delivery);
  }

  get #yieldsToAcks(): boolean {
    return this.isBehind && this.#options.isExtra() && this.#partition.log.background.isPacing;
  }

  /** How long the next fetch waits for the throttle, or for the volume. */
  get #msAhead(): number {
    const { nowMs, rate } = this.#options;
    return Math.max(rate.msAhead(this), this.#yieldsToAcks ? this.#copyDueMs - nowMs() : 0);
  }

  /** Evaluates a fetched batch that does not simply continue the log. After a promise, the batch is fetched again. */
  #examine(
    firstChunk: Uint8Array,
    next: Uint8Array | undefined,
    isFirst: boolean,
    leader: Delivery,
  ): "append" | "stop" | Promise<void> {
    // A newer leader took over while the response was in flight, and its history may differ (KAFKA-18723).
    if (epochOfCopied(firstChunk, 0) > this.leaderEpoch) return "stop";
    const baseOffset = baseOffsetOf(firstChunk, 0);
    if (isFirst && this.#endsInside(baseOffset, leader)) return this.beginAnew(leader.logStartOffset);
    if (isFirst && this.#endsInGap(firstChunk)) return this.truncate(baseOffset, leader.logStartOffset);
    if (!isInOrder(firstChunk, next, isFirst, this)) return "stop";
    if (!this.#mayHidePurge(firstChunk)) return "append";
    if (!isFirst) return "stop";
    // The high watermark covers the gaps that follow, so that a long copy writes the checkpoint once.
    const below = Math.max(leader.highWatermark, lastOffsetOf(firstChunk, 0) + 1) as Offset;
    return this.#partition.log.compaction.notePurge(below);
  }

  /**
   * The next fetch acknowledges everything below its offset. So a replica in the ISR, or about to join it, fetches only
   * when its records are durable. One that lags waits only until they are written.
   */
  #beforeNextFetch(settled: Promise<void>, { highWatermark, logStartOffset }: Delivery): Promise<void> | null {
    const counts = !this.isBehind;
    // A volume that cannot keep up would collect gigabytes of dirty pages, and its fsyncs would take minutes.
    if (!counts && this.#partition.log.disk.volume.estimate.queuedWindows > 0) {
      return settled.then(() => this.#throttle(), ignore);
    }
    if (!counts) {
      settled.catch(ignore); // the disk has latched, and the next append says so
      const isAhead = this.#msAhead > 0;
      return andThen(this.written(), () => (isAhead ? this.#throttle() : undefined)) ?? null;
    }
    return settled.then(() => this.#partition.followOffsets(highWatermark, logStartOffset));
  }

  watch(waiter: PartitionWaiter): Cancel {
    return this.#partition.wait(waiter);
  }

  written(): Soon<void> {
    return this.#partition.log.written();
  }

  pendingWrites(): Promise<void> | null {
    const { log } = this.#partition;
    return log.stableOffset >= log.logEndOffset || this.isBehind ? null : log.settled();
  }

  /**
   * This log ends at the leader's start, inside the leader's first batch. It has diverged below that offset, where the
   * leader has deleted all records and cannot detect that.
   */
  #endsInside(baseOffset: number, leader: Delivery): boolean {
    const { log } = this.#partition;
    return baseOffset < log.logEndOffset && log.logEndOffset === leader.logStartOffset && log.sizeBytes > 0;
  }

  /** The leader's compaction has removed records in or before this batch, of which this log has no note yet. */
  #mayHidePurge(firstChunk: Uint8Array): boolean {
    const { compaction, config, logEndOffset } = this.#partition.log;
    if (!isCompacted(config) || magicOf(firstChunk, 0) !== MAGIC_V2) return false;
    const nextOffset = lastOffsetOf(firstChunk, 0) + 1;
    return nextOffset - logEndOffset > recordsCountOf(firstChunk, 0) && nextOffset > compaction.purgedBelow;
  }

  /** This log ends inside an empty batch, with which the leader's salvage has replaced several lost ones. */
  #endsInGap(firstChunk: Uint8Array): boolean {
    if (baseOffsetOf(firstChunk, 0) >= this.logEndOffset || magicOf(firstChunk, 0) !== MAGIC_V2) return false;
    const isEmpty = recordsCountOf(firstChunk, 0) === 0 && this.#partition.log.sizeBytes > 0;
    return isEmpty && lastOffsetOf(firstChunk, 0) >= this.logEndOffset && !this.#options.isInSync();
  }

  async #throttle(): Promise<void> {
    const { isInSync, lifetime } = this.#options;
    while (this.isFollowing(this.leaderEpoch) && !isInSync() && !lifetime.isStopped) {
      const ms = this.#msAhead;
      if (ms === 0) return;
      this.#isThrottled = true;
      await lifetime.sleep(Math.min(ms, THROTTLE_MS_MAX));
      this.#isThrottled = false;
    }
  }

  async truncate(offset: Offset, leaderStart: Offset): Promise<void> {
    const { log } = this.#partition;
    if (offset >= log.logEndOffset) return;
    // A topic that allows unclean elections has accepted such losses.
    const from = Math.max(offset, log.front.missingBelow ?? log.localStartOffset) as Offset;
    const mayBeCommitted = from < this.highWatermark || this.#options.wasAbsent();
    const losesCommitted = mayBeCommitted && !log.config.uncleanLeaderElectionEnable;
    if (offset < from) {
      return this.#replace(async (truncator) =>
        truncator.restartLog(losesCommitted ? await truncator.truncateLog(log, from, true) : log, leaderStart),
      );
    }
    // What the leader has deleted needs no repair, and would get none.
    const { highWatermark } = this;
    this.#partition.followOffsets(highWatermark, Math.min(leaderStart, highWatermark, offset) as Offset);
    await this.#requireIntact(log, offset);
    probe("follower truncates");
    if (log.isPartlyInMemory) probe("truncation under a held tail");
    return this.#replace((truncator) => truncator.truncateLog(log, offset, losesCommitted));
  }

  /**
   * The recovery after a truncation ends the log at damage. This replica would stay electable without
   * committed records, of which it may have the last good copy. The fetcher tries again after a rejection.
   */
  async #requireIntact(log: Log, offset: Offset): Promise<void> {
    const { truncator, nowMs } = this.#options;
    const needsRepair = await truncator.truncationNeedsRepair(log, offset, this.highWatermark);
    const isCurrent = this.isFollowing(this.leaderEpoch) && this.#partition.log === log;
    if (!isCurrent || offset < log.localStartOffset) {
      throw new KafkaError(ErrorCode.NOT_LEADER_OR_FOLLOWER, "the partition changed before its truncation");
    }
    if (!needsRepair || nowMs() >= (this.#repairDeadlineMs ??= nowMs() + REPAIR_WAIT_MS_MAX)) return;
    const reason = "this replica is damaged: the truncation waits for the repair";
    throw new KafkaError(ErrorCode.KAFKA_STORAGE_ERROR, reason);
  }

  beginAnew(offset: Offset): Promise<void> {
    probe("follower restarts its log");
    return this.#replace((truncator) => truncator.restartLog(this.#partition.log, offset));
  }

  async beginFromRemote(leader: TieredLeader): Promise<void> {
    const { log, remote } = this.#partition;
    if (remote === null || !log.config.remoteStorageEnable) {
      throw new KafkaError(ErrorCode.OFFSET_MOVED_TO_TIERED_STORAGE, "the topic is not tiered here yet");
    }
    const start = await remote.startBehind(leader);
    probe("follower starts behind remote segments");
    const isCurrent = this.isFollowing(this.leaderEpoch) && this.#partition.log === log;
    if (!isCurrent || !log.config.remoteStorageEnable) return;
    return this.#replace((truncator) => truncator.restartLog(log, start.localStartOffset, start));
  }

  /** `log` is this partition's, and has no files. */
  async beginWithLinks(log: Log, source: LinkSource): Promise<void> {
    const isWanted = (): boolean => this.isFollowing(this.leaderEpoch) && this.#partition.log === log;
    if (!isWanted()) throw new KafkaError(ErrorCode.NOT_LEADER_OR_FOLLOWER, "the partition has changed");
    await this.#replace((truncator) => truncator.linkLog(log, source, isWanted));
  }

  async #replace(truncate: (truncator: LogTruncator) => Promise<Log>): Promise<void> {
    const partition = this.#partition;
    assert(partition.isFollowing, "a leader's log is truncated", partition.topic, partition.index);
    const { truncator } = this.#options;
    let log: Log;
    try {
      log = await truncate(truncator);
    } catch (error) {
      if (error instanceof DiskFault && !partition.log.isOpen) await this.#reopen();
      throw error;
    }
    if (!log.isOpen) throw new KafkaError(ErrorCode.NOT_LEADER_OR_FOLLOWER, "deleted meanwhile");
    partition.replaceLog(log);
  }

  /** Reopens the log that a failed truncation closed. The log is consistent, and the truncation is retried later. */
  async #reopen(): Promise<void> {
    const partition = this.#partition;
    const { backoffMs, lifetime } = this.#options;
    while (!partition.isRetired && !lifetime.isStopped) {
      try {
        return partition.replaceLog(this.#options.truncator.reopenLog(partition.log));
      } catch (error) {
        if (!(error instanceof DiskFault)) throw error;
        await lifetime.sleep(backoffMs);
      }
    }
  }
}

/** The fetcher finds out what is wrong, and reports it. */
function needsFetch(): KafkaError {
  return new KafkaError(ErrorCode.INVALID_RECORD, "the frame cannot be appended");
}
