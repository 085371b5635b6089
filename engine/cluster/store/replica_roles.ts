import { effectiveMinIsr } from "../../core/model/min_isr.ts";
import { probe } from "../../core/base/probes.ts";
import type { Clock } from "../../io/clock.ts";
import { isExtraReplica } from "../metadata/extra_replica.ts";
import type { BrokerImage, MetadataImage, PartitionImage } from "../metadata/image.ts";
import type { Offset } from "../../core/model/offsets.ts";
import type { Problem } from "../../core/model/problem.ts";
import type { AckLeases, Partition, Successor } from "../../storage/partition/partition.ts";
import type { Replication } from "../replication/replication.ts";
import { parseLastKnown } from "../metadata/last_known.ts";

export interface ReplicaRolesOptions {
  readonly nodeId: number;
  readonly clock: Clock;
  /** replica.lag.time.max.ms */
  readonly lagMsMax: number;
  readonly replication: Replication;
  readonly leases: AckLeases;
  readonly image: () => MetadataImage;
  /** The high watermark that the last run checkpointed, or null. */
  readonly checkpointedHighWatermark: (topic: string, index: number) => Offset | null;
}

/** The follower that names a successor. */
export interface Witness {
  readonly brokerId: number;
  readonly brokerEpoch: number;
}

/** Clients that are told of an epoch reject all earlier ones, so an implausible one must not reach them. */
const SUCCESSOR_EPOCHS_MAX = 16;
/** By then the metadata has confirmed a successor, unless this broker gets none or the follower was wrong. */
const CONFIRMATION_MS = 5_000;

/** Applies this broker's role for each partition: leader, follower, or none. */
export class ReplicaRoles {
  readonly #options: ReplicaRolesOptions;
  /** Partitions that this process has led as their only replica. */
  readonly #alone = new WeakSet<Partition>();
  /** Partitions that have yielded to a successor, until the metadata has a later epoch. */
  readonly #yields = new Map<Partition, { readonly witnessId: number; readonly atMs: number }>();

  constructor(options: ReplicaRolesOptions) {
    this.#options = options;
  }

  isHere({ replicas }: PartitionImage): boolean {
    return replicas.includes(this.#options.nodeId);
  }

  /** Applies the partition's state from a new image. It is idempotent. */
  take(partition: Partition, state: PartitionImage): void {
    const { nodeId, replication } = this.#options;
    const { index, topicId } = partition;
    if (partition.successor !== null && state.leaderEpoch === partition.leaderEpoch) return;
    this.#yields.delete(partition);
    if (state.leader === nodeId) return this.#lead(partition, state);
    partition.follow(state.leaderEpoch, this.#recalledHighWatermark(partition));
    // A broker in controlled shutdown cannot rejoin an ISR, and its fetches would only slow the handover.
    const isLeaving = !state.isr.includes(nodeId) && this.#options.image().brokers.get(nodeId)?.inControlledShutdown;
    if (state.leader < 0 || isLeaving === true) return replication.forget(partition);
    const now = () => this.#options.image().topicById(topicId)?.partitions[index];
    const isInSync = () => now()?.isr.includes(nodeId) === true;
    const wasAbsent = (): boolean => parseLastKnown(now()?.lastKnownElr ?? []).absent.includes(nodeId);
    replication.follow(partition, state, { isInSync, wasAbsent, isExtra: () => isExtraReplica(now(), nodeId) });
  }

  /** A sick leader is slow to apply metadata, and its clients would wait meanwhile. */
  yieldTo(partition: Partition, successor: Successor, { brokerEpoch, brokerId }: Witness): void {
    const { leaderEpoch, leadership } = partition;
    const epochsAhead = successor.leaderEpoch - leaderEpoch;
    if (leadership === null || epochsAhead <= 0 || epochsAhead > SUCCESSOR_EPOCHS_MAX) return;
    const isRegistered = this.#options.image().brokers.get(brokerId)?.epoch === brokerEpoch;
    if (!isRegistered || !leadership.hasFollower(brokerId) || !leadership.hasFollower(successor.leaderId)) return;
    probe("a leader learns of its successor from a follower");
    partition.yieldTo(successor);
    this.#yields.set(partition, { witnessId: brokerId, atMs: this.#options.clock.monotonicMs() });
    this.#options.replication.forget(partition);
  }

  /** Rechecks the ISRs: a broker fetches before it is unfenced, and its later fetches omit idle partitions. */
  followBrokers(before: MetadataImage, now: MetadataImage): void {
    this.#options.replication.sickPeers?.followBrokers(before, now);
    const isBack = ({ fenced, id }: BrokerImage) => !fenced && before.brokers.get(id)?.fenced !== false;
    const hasLeft = (old: BrokerImage): boolean =>
      !old.fenced && !old.inControlledShutdown && !this.#isEligible(old.id, old.epoch);
    if (now.brokers.values().some(isBack) || before.brokers.values().some(hasLeft)) {
      this.#options.replication.lookAtAll();
    }
  }

  letGo(partition: Partition): void {
    this.#yields.delete(partition);
    this.#options.replication.forget(partition);
  }

  *problems(): Generator<Problem, void, undefined> {
    const { clock, replication } = this.#options;
    yield* replication.problems();
    for (const [{ index, successor, topic }, { atMs, witnessId }] of this.#yields) {
      if (successor === null || clock.monotonicMs() - atMs < CONFIRMATION_MS) continue;
      const reason =
        `broker ${witnessId} reported that broker ${successor.leaderId} now leads this partition, but no metadata ` +
        "confirms that: repair this broker's connection to the controller or, if that works, restart this broker";
      yield { kind: "leader_unconfirmed", reason, topic, partition: index };
    }
  }

  stop(): void {
    this.#options.replication.stop();
  }

  #lead(partition: Partition, state: PartitionImage): void {
    const { addingReplicas, eligibleLeaderReplicas, isr, leaderEpoch, partitionEpoch, replicas } = state;
    const { clock, lagMsMax, leases, nodeId, replication } = this.#options;
    if (replicas.length === 1) {
      replication.forget(partition);
      this.#alone.add(partition);
      partition.becomeLeader(leaderEpoch);
      return;
    }
    // Kafka's controllers count the new replicas too, and an eligible leader replica must not miss a commit.
    const counted = eligibleLeaderReplicas.length > 0 ? { replicas, addingReplicas: [] } : state;
    partition.lead(leaderEpoch, {
      nodeId,
      clock,
      lagMsMax,
      isr,
      eligibleLeaderReplicas,
      partitionEpoch,
      replicas,
      addingReplicas,
      leases,
      watch: replication.sickPeers ?? undefined,
      minIsr: effectiveMinIsr(partition.log.config.minInsyncReplicas, counted),
      isEligible: (id, epoch) => this.#isEligible(id, epoch),
      highWatermark: this.#recalledHighWatermark(partition),
      onOutsider: () => replication.look(partition),
    });
    replication.lead(partition);
  }

  /**
   * Without a checkpoint the high watermark is unknown, and the log's tail may be unreplicated. Null means that the
   * whole log is committed, because this was the only replica.
   */
  #recalledHighWatermark(partition: Partition): Offset | null {
    if (this.#alone.has(partition)) return null;
    const { index, log, topic } = partition;
    return this.#options.checkpointedHighWatermark(topic, index) ?? log.logStartOffset;
  }

  #isEligible(brokerId: number, brokerEpoch: number): boolean {
    const broker = this.#options.image().brokers.get(brokerId);
    if (broker === undefined || broker.fenced || broker.inControlledShutdown) return false;
    return brokerEpoch === -1 || broker.epoch === brokerEpoch;
  }
}
