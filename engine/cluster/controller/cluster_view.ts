import { effectiveMinIsr } from "../../core/model/min_isr.ts";
import type { Uuid } from "../../core/base/uuid.ts";
import { leaseEpoch } from "../metadata/ack_leases.ts";
import { hasElr } from "../metadata/eligible_leaders.ts";
import type { BrokerImage, MetadataImage, PartitionImage, TopicImage } from "../metadata/image.ts";
import { ownTopicConfigs } from "../metadata/configs/topic_configs.ts";
import type { BrokerConfig } from "../../core/config/broker_config.ts";
import type { LogConfig } from "../../core/config/log_config.ts";
import type { ElectionKind } from "./election.ts";
import type { PartitionRules } from "./partition_change.ts";
import { LOST_DIRECTORY, directoryFor, isUndecidedDirectory } from "./directories.ts";
import { NO_LOGS } from "../../core/model/log_report.ts";
import type { LogsOf } from "../../core/model/log_report.ts";
import { failureUnitsOf } from "../metadata/plans/failure_domains.ts";

/** From 3.6-IV0 on, an ISR shrink does not bump the leader epoch. */
const METADATA_VERSION_OF_QUIET_SHRINKS = 12;

/** What the controller has heard from the brokers. */
export interface Reports {
  /** Absent: no broker has reported its logs. */
  readonly logsOf?: LogsOf | undefined;
  /** Whether this controller has had a heartbeat from a broker. Absent: from all. */
  readonly hasReported?: ((brokerId: number) => boolean) | undefined;
}

/**
 * ClusterView: the metadata, with the brokers as they will be once a decision is applied. For example, the consequences
 * of fencing a broker are planned with that broker already fenced.
 */
export class ClusterView {
  readonly image: MetadataImage;
  readonly logsOf: LogsOf;
  readonly hasReported: (brokerId: number) => boolean;
  readonly #config: BrokerConfig;
  readonly #brokers: ReadonlyMap<number, BrokerImage>;
  #last: { readonly topic: TopicImage; readonly config: LogConfig } | null = null;
  #machines: ReadonlyMap<number, number> | null = null;

  constructor(image: MetadataImage, config: BrokerConfig, reports: Reports = {}, brokers = image.brokers) {
    const { hasReported = () => true, logsOf = () => NO_LOGS } = reports;
    this.hasReported = hasReported;
    this.logsOf = (topicId, index, isFenced = (id) => brokers.get(id)?.fenced === true) =>
      logsOf(topicId, index, isFenced);
    this.image = image;
    this.#config = config;
    this.#brokers = brokers;
  }

  /** Returns a view in which these replace the brokers with the same ids. */
  with(...changed: BrokerImage[]): ClusterView {
    const brokers = new Map(this.#brokers);
    for (const broker of changed) brokers.set(broker.id, broker);
    return new ClusterView(this.image, this.#config, this, brokers);
  }

  without(brokerId: number): ClusterView {
    const brokers = new Map(this.#brokers);
    brokers.delete(brokerId);
    return new ClusterView(this.image, this.#config, this, brokers);
  }

  broker(id: number): BrokerImage | undefined {
    return this.#brokers.get(id);
  }

  get brokers(): Iterable<BrokerImage> {
    return this.#brokers.values();
  }

  /** Whether the broker is registered, unfenced and not in controlled shutdown. */
  isInService(id: number): boolean {
    const broker = this.#brokers.get(id);
    return broker !== undefined && !broker.fenced && !broker.inControlledShutdown;
  }

  /** `election` null: as the topic's unclean.leader.election.enable says. */
  rulesOf(topic: TopicImage, partition: PartitionImage, election: ElectionKind | null = null): PartitionRules {
    const config = this.#configOf(topic);
    return {
      canLead: (id) => this.isInService(id) && this.#isOnline(id, partition),
      minIsr: effectiveMinIsr(config.minInsyncReplicas, partition),
      hasElr: hasElr(this.image),
      election: election ?? (config.uncleanLeaderElectionEnable ? "unclean" : "online"),
      isAwaited: (id) => this.#hasStoppedWithLease(id, topic.id),
      hasReported: this.hasReported,
      machineOf: (id) => (this.#machines ??= failureUnitsOf(this.#brokers)).get(id) ?? id,
      epochRisesOnShrink: this.image.metadataVersion < METADATA_VERSION_OF_QUIET_SHRINKS,
      directoryOf: (id) => directoryFor(this.#brokers.get(id)),
    };
  }

  /** After a crash or a session timeout, the next leader is any eligible replica, as in Kafka. */
  #hasStoppedWithLease(brokerId: number, topicId: Uuid): boolean {
    const epoch = leaseEpoch(this.image, { brokerId, topicId });
    const broker = this.#brokers.get(brokerId);
    return epoch !== null && (broker?.epoch !== epoch || broker.inControlledShutdown);
  }

  /** Brokers before Kafka 3.7 register no directories, so their replicas count as online. */
  #isOnline(id: number, partition: PartitionImage): boolean {
    const directory: Uuid | undefined = partition.directories[partition.replicas.indexOf(id)];
    const online = this.#brokers.get(id)!.logDirs;
    if (directory === online[0]) return true;
    if (directory === LOST_DIRECTORY) return false;
    return (
      directory === undefined || online.length === 0 || isUndecidedDirectory(directory) || online.includes(directory)
    );
  }

  /** Consecutive partitions mostly belong to one topic, and parsing its configs costs more than an election. */
  #configOf(topic: TopicImage): LogConfig {
    if (this.#last?.topic === topic) return this.#last.config;
    const config = this.#config.logConfig(ownTopicConfigs(this.image, topic));
    this.#last = { topic, config };
    return config;
  }
}
