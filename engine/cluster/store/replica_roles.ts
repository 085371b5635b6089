import type { Clock } from "../../io/clock.ts";
import type { BrokerImage, MetadataImage, PartitionImage } from "../metadata/image.ts";
import type { Offset } from "../../core/model/offsets.ts";
import type { Partition } from "../../storage/partition/partition.ts";
import type { Replication } from "../replication/replication.ts";

export interface ReplicaRolesOptions {
  readonly nodeId: number;
  readonly clock: Clock;
  /** replica.lag.time.max.ms */
  readonly lagMsMax: number;
  readonly replication: Replication;
  readonly image: () => MetadataImage;
  /** As the last run left it; null: it did not say. */
  readonly checkpointedHighWatermark: (topic: string, index: number) => Offset | null;
}

/** What this broker is for each partition of its cluster: leader, follower, or nothing. */
export class ReplicaRoles {
  readonly #options: ReplicaRolesOptions;
  /** Led as the only replica since this process began. */
  readonly #alone = new WeakSet<Partition>();

  constructor(options: ReplicaRolesOptions) {
    this.#options = options;
  }

  isHere({ replicas }: PartitionImage): boolean {
    return replicas.includes(this.#options.nodeId);
  }

  /** Each new image may say something else of a partition; said twice it changes nothing. */
  take(partition: Partition, state: PartitionImage): void {
    const { nodeId, replication } = this.#options;
    const { index, topicId } = partition;
    if (state.leader === nodeId) return this.#lead(partition, state);
    partition.follow(state.leaderEpoch, this.#recalledHighWatermark(partition));
    if (state.leader < 0) return replication.forget(partition);
    const now = () => this.#options.image().topicById(topicId)?.partitions[index];
    const isInSync = () => now()?.isr.includes(nodeId) === true;
    replication.follow(partition, state.leader, isInSync);
  }

  /** A broker fetches before it is in service, and says no more of partitions where nothing is written. */
  followBrokers(before: MetadataImage, now: MetadataImage): void {
    const isBack = ({ fenced, id }: BrokerImage) => !fenced && before.brokers.get(id)?.fenced !== false;
    const hasLeft = (old: BrokerImage): boolean =>
      !old.fenced && !old.inControlledShutdown && !this.#isEligible(old.id, old.epoch);
    if (now.brokers.values().some(isBack) || before.brokers.values().some(hasLeft)) {
      this.#options.replication.lookAtAll();
    }
  }

  letGo(partition: Partition): void {
    this.#options.replication.forget(partition);
  }

  stop(): void {
    this.#options.replication.stop();
  }

  #lead(partition: Partition, { isr, leaderEpoch, partitionEpoch, replicas }: PartitionImage): void {
    const { clock, lagMsMax, nodeId, replication } = this.#options;
    if (replicas.length === 1) {
      replication.forget(partition);
      this.#alone.add(partition);
      partition.becomeLeader(leaderEpoch);
      return;
    }
    partition.lead(leaderEpoch, {
      nodeId, clock, lagMsMax, isr, partitionEpoch, replicas,
      minIsr: Math.min(partition.log.config.minInsyncReplicas, replicas.length),
      isEligible: (id, epoch) => this.#isEligible(id, epoch),
      highWatermark: this.#recalledHighWatermark(partition),
      onOutsider: () => replication.look(partition),
    });
    replication.lead(partition);
  }

  /**
   * A process that ended before it wrote down what was committed does not know: what its log ends with may be
   * nowhere else. Null: all that is there, because no other replica had to have it.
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
