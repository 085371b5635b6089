import { probe } from "../../core/base/probes.ts";
import type { Uuid } from "../../core/base/uuid.ts";
import type { Offset } from "../../core/model/offsets.ts";
import { ignore } from "../../io/async/wait.ts";
import type { Lifetime } from "../../io/async/lifetime.ts";
import type { Cancel, Clock } from "../../io/clock.ts";
import type { Appended } from "../../storage/log/append_result.ts";
import type { AckWaiter } from "../../storage/log/write/offset_waiters.ts";
import type { AckLeases, Partition } from "../../storage/partition/partition.ts";
import { grantedVersion, isRecorded } from "../metadata/ack_leases.ts";
import type { LeaseRequest } from "../metadata/ack_leases.ts";
import type { MetadataImage } from "../metadata/image.ts";

export interface LeaseHolderOptions {
  readonly nodeId: number;
  readonly clock: Clock;
  readonly lifetime: Lifetime;
  readonly image: () => MetadataImage;
  readonly brokerEpoch: () => number;
  /** The partition's ISR may have to change. */
  readonly reviewIsr: (partition: Partition) => void;
  /** `request` or `isDrained` has changed. */
  readonly onChange: () => void;
}

interface TopicLease {
  /** The first version of the request that has had this topic ever since. Null: the request lacks it. */
  sinceVersion: number | null;
  isUsable: boolean;
  /** Stands in for `usedMs` until the next review, so that a write reads no clock. */
  isUsed: boolean;
  usedMs: number;
  /** Where the records end that were acknowledged under it. */
  readonly acked: Map<Partition, Offset>;
  readonly waiting: Set<UnleasedAck>;
}

/** After this long without an `acks=1` write, a topic's partitions fail over quickly again. */
const IDLE_MS = 30_000;
const IDLE_REVIEW_MS = 1_000;
const DRAIN_REVIEW_MS = 25;
/** A suspended holder waits this long for a silent follower. Container engines kill it after 10 s. */
const DRAIN_SILENCE_MS = 4_000;
/** And this long for one that makes progress. The controlled shutdown as a whole has 30 s. */
const DRAIN_MS_MAX = 20_000;

/** An `acks=1` write that is acknowledged by its commit, or by this replica once the lease is granted. */
class UnleasedAck implements AckWaiter {
  readonly endOffset: Offset;
  readonly partition: Partition;
  readonly appended: Appended;
  readonly #waiting: Set<UnleasedAck>;
  #waiter: AckWaiter | null;

  constructor(partition: Partition, appended: Appended, waiter: AckWaiter, waiting: Set<UnleasedAck>) {
    this.endOffset = waiter.endOffset;
    this.partition = partition;
    this.appended = appended;
    this.#waiter = waiter;
    this.#waiting = waiting.add(this);
  }

  onAck(error: Error | null): void {
    const waiter = this.#waiter;
    this.#waiter = null;
    this.#waiting.delete(this);
    waiter?.onAck(error);
  }
}

/**
 * LeaseHolder: decides when this broker may acknowledge `acks=1` writes that its followers lack.
 *
 *   none -- a write --> requested -- the metadata has it --> usable -- recalled, idle or suspended --> draining
 *     ^-------------------------------- every ISR member has the acknowledged records ---------------------'
 *
 * Invariants:
 *  L1  without a usable lease, a write is acknowledged only when it is committed
 *  L2  a topic leaves the request only when every replica that could take over has what was acknowledged
 *
 * Owner: ClusterMember. Errors: none.
 */
export class LeaseHolder implements AckLeases {
  readonly #options: LeaseHolderOptions;
  readonly #leases = new Map<Uuid, TopicLease>();
  #version = 0;
  /** Null: the controller knows no leases, and moves leaders without asking. */
  #recalled: ReadonlySet<Uuid> | null = new Set();
  /** Since when this broker has wanted to give up all partitions. */
  #suspendedMs: number | null = null;
  #isDrained = true;
  #isReviewDue = false;
  #cancelReview: Cancel = ignore;

  constructor(options: LeaseHolderOptions) {
    this.#options = options;
  }

  /** For the next heartbeat. Null: the metadata has it. */
  get request(): LeaseRequest | null {
    const { brokerEpoch, image, nodeId } = this.#options;
    const topicIds = [...this.#leases].filter(([, { sinceVersion }]) => sinceVersion !== null).map(([id]) => id);
    const request = { version: this.#version, topicIds };
    return isRecorded(image(), nodeId, brokerEpoch(), request) ? null : request;
  }

  /** A handover may be waiting for this broker's next heartbeat. */
  get mayBeRecalled(): boolean {
    return this.#recalled !== null && this.#leases.size > 0;
  }

  /** While suspended: any ISR member can take over without a loss. */
  get isDrained(): boolean {
    return this.#isDrained;
  }

  acknowledge(partition: Partition, appended: Appended, waiter: AckWaiter): void {
    const lease = this.#leases.get(partition.topicId) ?? this.#begin(partition.topicId);
    lease.isUsed = true;
    if (this.#use(lease, partition, appended)) return partition.whenStored(appended, waiter);
    probe("acks=1 waits for a lease or the commit");
    partition.whenAcked(appended, "isr", new UnleasedAck(partition, appended, waiter, lease.waiting)); // L1
    if (!this.#isReviewDue) this.#reviewAfter(0);
  }

  /** Takes a heartbeat response. */
  hear(recalled: readonly Uuid[] | null): void {
    this.#recalled = recalled === null ? null : new Set(recalled);
    this.review();
  }

  /** A suspended holder returns all leases, and requests none. */
  suspend(isSuspended: boolean): void {
    if (isSuspended === (this.#suspendedMs !== null)) return;
    this.#suspendedMs = isSuspended ? this.#options.clock.monotonicMs() : null;
    this.review();
  }

  /** Called whenever the metadata may have granted a lease. */
  review(): void {
    if (this.#leases.size === 0) return;
    const { brokerEpoch, clock, image, nodeId, onChange } = this.#options;
    const nowMs = clock.monotonicMs();
    const versionBefore = this.#version;
    const granted = this.#recalled === null ? Infinity : grantedVersion(image(), nodeId, brokerEpoch());
    let isDrained = true;
    for (const [topicId, lease] of this.#leases) {
      if (lease.isUsed || lease.waiting.size > 0) lease.usedMs = nowMs;
      lease.isUsed = false;
      const isIdle = nowMs - lease.usedMs >= IDLE_MS;
      const isRecalled = this.#recalled?.has(topicId) === true;
      const isWanted = !isIdle && this.#suspendedMs === null && !isRecalled;
      if (isWanted) lease.sinceVersion ??= ++this.#version;
      lease.isUsable = isWanted && lease.sinceVersion! <= granted;
      if (lease.isUsable) this.#acknowledgeWaiting(lease);
      if (isWanted) continue;
      isDrained = this.#drain(lease, isRecalled, nowMs) && isDrained;
      if (lease.acked.size > 0) continue; // L2
      if (lease.sinceVersion !== null) this.#version++;
      lease.sinceVersion = null;
      if (isIdle) this.#leases.delete(topicId);
    }
    const isNews = this.#version !== versionBefore || isDrained !== this.#isDrained;
    this.#isDrained = isDrained;
    this.#reviewAfter(isDrained ? IDLE_REVIEW_MS : DRAIN_REVIEW_MS);
    if (isNews) onChange();
  }

  #reviewAfter(ms: number): void {
    this.#cancelReview();
    this.#isReviewDue = ms === 0;
    this.#cancelReview = this.#options.lifetime.after(ms, () => this.review());
  }

  #begin(topicId: Uuid): TopicLease {
    const lease: TopicLease = {
      sinceVersion: null,
      isUsable: false,
      isUsed: false,
      usedMs: 0,
      acked: new Map(),
      waiting: new Set(),
    };
    this.#leases.set(topicId, lease);
    return lease;
  }

  /** False: the write must not be acknowledged yet. */
  #use({ acked, isUsable }: TopicLease, partition: Partition, { endOffset }: Appended): boolean {
    if (!isUsable) return false;
    const known = acked.get(partition);
    if (known === undefined || endOffset > known) acked.set(partition, endOffset);
    return true;
  }

  #acknowledgeWaiting(lease: TopicLease): void {
    for (const ack of lease.waiting) {
      lease.waiting.delete(ack);
      this.#use(lease, ack.partition, ack.appended);
      ack.partition.whenStored(ack.appended, ack);
    }
  }

  /**
   * Forgets the partitions that need the lease no longer, and returns whether all ISR members have the records.
   * A leader that is alone in its ISR keeps the lease for what is uncommitted, so that elections wait for its return.
   * One that goes on running returns it on recall, because its successor cannot join the ISR before that.
   */
  #drain({ acked }: TopicLease, isRecalled: boolean, nowMs: number): boolean {
    const awaitsSuccessor = isRecalled && this.#suspendedMs === null;
    let isDrained = true;
    for (const [partition, ackedOffset] of acked) {
      const { leadership } = partition;
      // A failed write gives its offsets back.
      const offset = Math.min(ackedOffset, partition.log.logEndOffset) as Offset;
      if (leadership === null || partition.isGone || partition.highWatermark >= offset) acked.delete(partition);
      else if (!leadership.requireOfIsr(offset)) {
        isDrained = false;
        this.#hurry(partition, offset, nowMs);
      } else if (awaitsSuccessor || leadership.isr.length > 1) acked.delete(partition);
    }
    return isDrained;
  }

  /** A follower that lacks acknowledged records must not succeed a broker that cannot wait for it any longer. */
  #hurry(partition: Partition, offset: Offset, nowMs: number): void {
    partition.noteAwaited(offset, "isr");
    const waitedMs = nowMs - (this.#suspendedMs ?? nowMs);
    if (waitedMs < DRAIN_SILENCE_MS) return;
    partition.leadership!.giveUpOn(offset, waitedMs < DRAIN_MS_MAX ? nowMs - DRAIN_SILENCE_MS : Infinity);
    this.#options.reviewIsr(partition);
  }
}
