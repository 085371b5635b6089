import { isOffloaded } from "../../core/config/log_config.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import type { Offset } from "../../core/model/offsets.ts";
import type { Log } from "../../storage/log/log.ts";
import { enforceAndTell } from "../../storage/log/told_retention.ts";
import type { Partition } from "../../storage/partition/partition.ts";
import type { SealedSegment } from "../../storage/segment/sealed_segment.ts";
import type { Catalog } from "./catalog.ts";
import {
  earlierEpochs,
  firstStoredOffset,
  obsoleteSegments,
  remoteBytes,
  startAfterRetention,
} from "./plans.ts";
import type { TieredLog } from "./plans.ts";
import type { PartitionId, RemoteSegment } from "./remote_segment.ts";
import type { AgreedSegment, SegmentList } from "./segment_list.ts";
import type { TierContext } from "./tier_context.ts";
import { deleteSegments, uploadSegment } from "./upload.ts";

/** A sealed segment that remote storage lacks, wholly or in part. */
interface Uncopied {
  readonly local: SealedSegment;
  readonly nextOffset: Offset;
}

/**
 * TieredReplica: keeps one replica in step with remote storage.
 *
 *   every replica   reads the catalog -> deletes local segments that are copied and past local retention
 *   the leader      applies retention -> copies sealed segments, oldest first -> deletes obsolete copies
 *
 * Invariant: the leader acts only on a catalog that it has read in its own leader epoch.
 *
 * Owner: the Tier, which runs one pass at a time. Errors: promises reject with KafkaError.
 */
export class TieredReplica {
  readonly id: PartitionId;
  readonly partition: Partition;
  /** As of the leader's last pass. */
  remoteBytes = 0;
  readonly #context: TierContext;
  readonly #catalog: Catalog;
  /** Copies of this process that failed. */
  #abandoned: RemoteSegment[] = [];
  /**
   * Whether tiering may have been turned off since remote storage was last emptied. Without it, a deposed
   * leader that has not heard of tiering being turned on would delete its successor's copies.
   */
  #mayHaveCopies = true;

  constructor(context: TierContext, catalog: Catalog, partition: Partition) {
    this.#context = context;
    this.#catalog = catalog;
    this.partition = partition;
    this.id = { topic: partition.topic, topicId: partition.topicId, index: partition.index };
  }

  get log(): Log {
    return this.partition.log;
  }

  get view(): TieredLog {
    const { epochs, localStartOffset, logEndOffset, logStartOffset } = this.log;
    return { epochs: epochs.entries, localStartOffset, logEndOffset, logStartOffset };
  }

  /** Of sealed segments, on the leader. */
  get lagBytes(): number {
    if (!this.partition.isLed || !isOffloaded(this.log.config)) return 0;
    return this.#uncopied().reduce((sum, { local }) => sum + local.readableBytes, 0);
  }

  get hasSegmentToCopy(): boolean {
    return this.#nextToCopy() !== null;
  }

  find(offset: Offset): AgreedSegment | null {
    return this.#catalog.listOf(this.id).find(offset, this.view);
  }

  /** Reads the catalog, and corrects what the log believes of its remote part. */
  async refresh(): Promise<SegmentList> {
    const { isLed, leaderEpoch, log } = this.partition;
    const list = await this.#catalog.refresh(this.id);
    if (log !== this.log || !log.isOpen || !log.config.remoteStorageEnable) return list;
    for (let earlier; (earlier = earlierEpochs(list, this.view)).length > 0;) log.extendEpochs(earlier);
    if (isLed && this.#leads(leaderEpoch)) {
      this.#moveStart(firstStoredOffset(list, this.view), "remote storage has no earlier segment");
    }
    log.copiedUpTo = list.copiedUpTo(log.localStartOffset, this.view);
    return list;
  }

  /** Copies for at most `copyingMs`, so that retention has its turn. */
  async pass(copyingMs: number): Promise<void> {
    const { clock } = this.#context;
    const { isLed, leaderEpoch } = this.partition;
    if (!this.log.config.remoteStorageEnable) return this.#deleteAll();
    this.#mayHaveCopies = true;
    const list = await this.refresh();
    await this.#deleteLocal();
    const leads = (): boolean => isLed && this.#leads(leaderEpoch) && this.log.config.remoteStorageEnable;
    if (leads()) this.#applyRetention(list);
    // First, so that a store that is away leaves one failed copy in the catalog, not one per attempt.
    await this.#deleteAbandoned();
    const untilMs = clock.monotonicMs() + copyingMs;
    for (let next; leads() && (next = this.#nextToCopy()) !== null && clock.monotonicMs() <= untilMs;) {
      await this.#copy(next, leads);
      await this.refresh();
      await this.#deleteLocal();
    }
    if (!leads()) return;
    this.remoteBytes = remoteBytes(list, this.view);
    const { copiedUpTo, logStartOffset } = this.log;
    const isStale = (segment: RemoteSegment): boolean => this.#catalog.isStale(segment);
    const obsolete = obsoleteSegments(list, { leaderEpoch, logStartOffset, copiedUpTo, isStale });
    if (obsolete.length === 0) return;
    await this.#context.host.persistLogStarts();
    await deleteSegments(this.#context, this.#catalog, this.id, obsolete);
  }

  #leads(leaderEpoch: number): boolean {
    return this.partition.isLed && this.partition.leaderEpoch === leaderEpoch;
  }

  #uncopied(): Uncopied[] {
    const { copiedUpTo, logStartOffset, readableSegments, sealedSegments } = this.log;
    return sealedSegments
      .map((local, at) => ({ local, nextOffset: readableSegments[at + 1]!.baseOffset }))
      .filter(({ nextOffset }) => nextOffset > Math.max(copiedUpTo, logStartOffset));
  }

  /** Only below the last stable offset: no election and no open transaction changes what is there. */
  #nextToCopy(): Uncopied | null {
    if (!this.partition.isLed || !isOffloaded(this.log.config)) return null;
    const [first] = this.#uncopied();
    return first !== undefined && first.nextOffset <= this.partition.lastStableOffset ? first : null;
  }

  async #copy(uncopied: Uncopied, leads: () => boolean): Promise<void> {
    const { log } = this;
    const requireLeading = (): void => {
      this.#context.requireRunning();
      if (leads() && log === this.log && log.sealedSegments.includes(uncopied.local)) return;
      throw new KafkaError(
        ErrorCode.NOT_LEADER_OR_FOLLOWER,
        "the partition changed while a segment was copied",
      );
    };
    const abandon = (segment: RemoteSegment): void => void this.#abandoned.push(segment);
    await uploadSegment(this.#context, this.#catalog, {
      ...uncopied,
      partition: this.id,
      log,
      requireLeading,
      abandon,
    });
  }

  async #deleteAbandoned(): Promise<void> {
    await deleteSegments(this.#context, this.#catalog, this.id, this.#abandoned);
    this.#abandoned = [];
  }

  async #deleteLocal(): Promise<void> {
    const { clock, logger } = this.#context;
    for (let isMoreDue = true; isMoreDue && this.log.isOpen && !this.#context.isStopped;) {
      await this.log.deletionSync;
      isMoreDue = await enforceAndTell(this.log, logger, clock.wallMs(), this.partition.highWatermark, 1);
    }
  }

  #applyRetention(list: SegmentList): void {
    const { activeBytes, config } = this.log;
    if (!config.cleanupPolicy.includes("delete")) return;
    const uncopiedBytes = this.#uncopied().reduce((sum, { local }) => sum + local.readableBytes, activeBytes);
    const retention = { ...config, uncopiedBytes, nowMs: this.#context.clock.wallMs() };
    this.#moveStart(startAfterRetention(list, this.view, retention), "retention");
  }

  #moveStart(wanted: Offset, reason: string): void {
    const logStartOffset = Math.min(wanted, this.partition.highWatermark) as Offset;
    if (logStartOffset <= this.log.logStartOffset) return;
    this.partition.deleteRecordsBefore(logStartOffset);
    const fields = { topic: this.id.topic, partition: this.id.index, reason, logStartOffset };
    this.#context.logger.info("the start of a tiered log has moved", fields);
  }

  /** remote.log.delete.on.disable */
  async #deleteAll(): Promise<void> {
    const { isLed, leaderEpoch } = this.partition;
    await this.#deleteAbandoned();
    if (!isLed || !this.#mayHaveCopies) return;
    const { all } = await this.#catalog.refresh(this.id);
    if (!this.#leads(leaderEpoch) || this.log.config.remoteStorageEnable) return;
    await deleteSegments(this.#context, this.#catalog, this.id, all);
    this.#mayHaveCopies = false;
    this.remoteBytes = 0;
  }
}
