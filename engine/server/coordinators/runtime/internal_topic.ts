import type { BrokerConfig } from "../../../core/config/broker_config.ts";
import type { Codec } from "../../../core/model/compression.ts";
import { codecName } from "../../../core/model/compression.ts";
import { SEGMENT_BYTES_MIN } from "../../../core/config/topic_config.ts";

/** A topic that only coordinators write, and how it comes to be. */
export interface InternalTopic {
  readonly name: string;
  /** How many partitions it is created with. */
  partitionCount(config: BrokerConfig): number;
  /** Of a cluster with several brokers. */
  replicationFactor(config: BrokerConfig): number;
  /** The configs that it is created with; those of Kafka. `isAlone`: one replica has to be enough. */
  configs(
    config: BrokerConfig,
    isAlone: boolean,
  ): readonly { readonly name: string; readonly value: string }[];
  /** What the batches of its coordinator are packed with. */
  codec(config: BrokerConfig): Codec;
  /** How long a write may take before whoever waits for it is told so. */
  writeTimeoutMs(config: BrokerConfig): number;
}

/** Apache Kafka has no setting for it; this is the default of the other two coordinators. */
const TRANSACTION_WRITE_TIMEOUT_MS = 5_000;

/** Committed offsets and groups. */
export const OFFSETS_TOPIC: InternalTopic = {
  name: "__consumer_offsets",
  partitionCount: (config) => config.number("offsets.topic.num.partitions"),
  replicationFactor: (config) => config.number("offsets.topic.replication.factor"),
  configs: (config) => [
    { name: "compression.type", value: "producer" },
    { name: "cleanup.policy", value: "compact" },
    segmentBytes(config.number("offsets.topic.segment.bytes")),
  ],
  codec: (config) => codecOf(config.number("offsets.topic.compression.codec")),
  writeTimeoutMs: (config) => config.number("offsets.commit.timeout.ms"),
};

/** Transactional ids. */
export const TRANSACTION_STATE_TOPIC: InternalTopic = {
  name: "__transaction_state",
  partitionCount: (config) => config.number("transaction.state.log.num.partitions"),
  replicationFactor: (config) => config.number("transaction.state.log.replication.factor"),
  configs: (config, isAlone) => [
    { name: "compression.type", value: "uncompressed" },
    { name: "cleanup.policy", value: "compact" },
    inSyncMin(isAlone ? 1 : config.number("transaction.state.log.min.isr")),
    { name: "unclean.leader.election.enable", value: "false" },
    segmentBytes(config.number("transaction.state.log.segment.bytes")),
  ],
  codec: () => 0,
  writeTimeoutMs: () => TRANSACTION_WRITE_TIMEOUT_MS,
};

/** What share groups have done with the records of partitions. */
export const SHARE_STATE_TOPIC: InternalTopic = {
  name: "__share_group_state",
  partitionCount: (config) => config.number("share.coordinator.state.topic.num.partitions"),
  replicationFactor: (config) => config.number("share.coordinator.state.topic.replication.factor"),
  configs: (config, isAlone) => [
    { name: "cleanup.policy", value: "delete" },
    { name: "compression.type", value: "producer" },
    segmentBytes(config.number("share.coordinator.state.topic.segment.bytes")),
    { name: "retention.ms", value: "-1" },
    inSyncMin(isAlone ? 1 : config.number("share.coordinator.state.topic.min.isr")),
  ],
  codec: (config) => codecOf(config.number("share.coordinator.state.topic.compression.codec")),
  writeTimeoutMs: (config) => config.number("share.coordinator.write.timeout.ms"),
};

/** Kafka's default of two would refuse every write of a node that is alone. */
function inSyncMin(replicas: number) {
  return { name: "min.insync.replicas", value: String(replicas) };
}

/** Kafka takes less for these topics, and then cannot create them. */
function segmentBytes(bytes: number) {
  return { name: "segment.bytes", value: String(Math.max(SEGMENT_BYTES_MIN, bytes)) };
}

/** A number that names no codec is one that Kafka refuses at its start; here it means none. */
function codecOf(number: number): Codec {
  return codecName(number) === null ? 0 : (number as Codec);
}
