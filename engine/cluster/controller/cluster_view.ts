import type { Uuid } from "../../core/base/uuid.ts";
import { hasElr } from "../metadata/eligible_leaders.ts";
import type { BrokerImage, MetadataImage, PartitionImage, TopicImage } from "../metadata/image.ts";
import { ownTopicConfigs } from "../metadata/configs/topic_configs.ts";
import type { BrokerConfig } from "../../core/config/broker_config.ts";
import type { LogConfig } from "../../core/config/log_config.ts";
import type { ElectionKind } from "./election.ts";
import type { PartitionRules } from "./partition_change.ts";
import { LOST_DIRECTORY, directoryFor, isUnsettledDirectory } from "./directories.ts";
import { NO_LOGS } from "../../core/model/log_report.ts";
import type { LogsOf } from "../../core/model/log_report.ts";

/** 3.6-IV0: from then on a smaller in-sync set leaves the leader epoch alone. */
const METADATA_VERSION_OF_QUIET_SHRINKS = 12;

const NO_CONFIGS: ReadonlyMap<string, string> = new Map();

/**
 * ClusterView: the cluster as a decision sees it: the metadata, and the brokers as they will be once the
 * decision is carried out. So what follows from the death of a broker is planned with that broker dead.
 */
export class ClusterView {
  readonly image: MetadataImage;
  readonly logsOf: LogsOf;
  readonly #config: BrokerConfig;
  readonly #brokers: ReadonlyMap<number, BrokerImage>;
  #commonConfig: LogConfig | null = null;

  constructor(
    image: MetadataImage,
    config: BrokerConfig,
    logsOf: LogsOf = () => NO_LOGS,
    brokers = image.brokers,
  ) {
    this.logsOf = logsOf;
    this.image = image;
    this.#config = config;
    this.#brokers = brokers;
  }

  /** The same cluster with this broker in the place of the one of its id. */
  with(broker: BrokerImage): ClusterView {
    const brokers = new Map(this.#brokers).set(broker.id, broker);
    return new ClusterView(this.image, this.#config, this.logsOf, brokers);
  }

  without(brokerId: number): ClusterView {
    const brokers = new Map(this.#brokers);
    brokers.delete(brokerId);
    return new ClusterView(this.image, this.#config, this.logsOf, brokers);
  }

  broker(id: number): BrokerImage | undefined {
    return this.#brokers.get(id);
  }

  get brokers(): Iterable<BrokerImage> {
    return this.#brokers.values();
  }

  /** Registered, not fenced, not going down. */
  isInService(id: number): boolean {
    const broker = this.#brokers.get(id);
    return broker !== undefined && !broker.fenced && !broker.inControlledShutdown;
  }

  /** `election` null: as the topic's unclean.leader.election.enable says. */
  rulesOf(
    topic: TopicImage,
    partition: PartitionImage,
    election: ElectionKind | null = null,
  ): PartitionRules {
    const config = this.#configOf(topic);
    return {
      canLead: (id) => this.isInService(id) && this.#isOnline(id, partition),
      minIsr: Math.min(config.minInsyncReplicas, topic.partitions[0]!.replicas.length),
      hasElr: hasElr(this.image),
      election: election ?? (config.uncleanLeaderElectionEnable ? "unclean" : "online"),
      epochRisesOnShrink: this.image.metadataVersion < METADATA_VERSION_OF_QUIET_SHRINKS,
      directoryOf: (id) => directoryFor(this.#brokers.get(id)),
    };
  }

  /** A broker of before Kafka 3.7 names no directories: then it ends when its disk fails. */
  #isOnline(id: number, partition: PartitionImage): boolean {
    const directory: Uuid | undefined = partition.directories[partition.replicas.indexOf(id)];
    const online = this.#brokers.get(id)!.logDirs;
    if (directory === LOST_DIRECTORY) return false;
    return directory === undefined || online.length === 0 || isUnsettledDirectory(directory) ||
      online.includes(directory);
  }

  #configOf(topic: TopicImage): LogConfig {
    const own = ownTopicConfigs(this.image, topic);
    if (own.size > 0) return this.#config.logConfig(own);
    this.#commonConfig ??= this.#config.logConfig(NO_CONFIGS);
    return this.#commonConfig;
  }
}
