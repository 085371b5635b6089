import { AUTHORIZER_CONFIGS } from "./broker_config_authorizer.ts";
import { CLEANER_CONFIGS } from "./broker_config_cleaner.ts";
import { DISK_CONFIGS } from "./broker_config_disks.ts";
import { COORDINATOR_CONFIGS } from "./broker_config_coordinators.ts";
import { define } from "./broker_config_definition.ts";
import type { BrokerConfigDefinition, BrokerConfigRest } from "./broker_config_definition.ts";
import { inertBrokerConfigs, listenerSettingOf } from "./broker_config_inert.ts";
import { LONG_MAX_TEXT, atLeast, listOf } from "./config_definition.ts";
import type { ConfigType } from "./config_definition.ts";
import { DEAD_LETTER_CONFIGS } from "./dead_letter_config.ts";
import { QUOTA_CONFIGS } from "./broker_config_quotas.ts";
import { MACHINE_CONFIGS } from "./machine_config.ts";
import { PARTITION_LIMIT_CONFIGS } from "./partition_limits.ts";
import { REBALANCE_CONFIGS } from "./rebalance_config.ts";
import { TOPIC_CONFIGS } from "./topic_config.ts";
import { MEMORY_CONFIGS } from "./broker_config_memory.ts";

/** A broker config that is the default of a topic config: its check and its sentence. */
function topicDefault<Name extends string, Type extends ConfigType>(
  name: Name,
  type: Type,
  topicConfig: string,
  rest: BrokerConfigRest & { readonly fallback?: string | null } = {},
): BrokerConfigDefinition<Name, Type> {
  const topic = TOPIC_CONFIGS.get(topicConfig)!;
  const fallback = rest.fallback === undefined ? topic.fallback : rest.fallback;
  const documentation = `Default of the topic config ${topicConfig}. ${topic.documentation}`;
  return define(name, type, fallback, documentation, {
    check: rest.check ?? topic.check ?? undefined,
    update: rest.update ?? "cluster-wide",
  });
}

const UNSET = { fallback: null } as const;
const HOURS = "Used when the config in milliseconds is not set.";

/** The broker configs that this broker honours, by Kafka's names; `flush.mode` and `compressed.batch.check` are ours. */
const DEFINITIONS = [
  ...AUTHORIZER_CONFIGS,
  ...CLEANER_CONFIGS,
  ...COORDINATOR_CONFIGS,
  ...DEAD_LETTER_CONFIGS,
  ...DISK_CONFIGS,
  ...MEMORY_CONFIGS,
  ...QUOTA_CONFIGS,
  ...MACHINE_CONFIGS,
  ...PARTITION_LIMIT_CONFIGS,
  ...REBALANCE_CONFIGS,
  define("advertised.listeners", "list", null, "The addresses advertised to clients; by default the one that a client reached."),
  define("auto.create.topics.enable", "boolean", "true", "Create a topic when a client first asks for it."),
  define("broker.id", "int", null, "The older name of node.id.", { check: atLeast(0) }),
  define("broker.rack", "string", null, "The rack that the broker reports to clients."),
  topicDefault("compressed.batch.check", "string", "compressed.batch.check"),
  topicDefault("compression.gzip.level", "int", "compression.gzip.level"),
  topicDefault("compression.lz4.level", "int", "compression.lz4.level"),
  topicDefault("compression.type", "string", "compression.type"),
  topicDefault("compression.zstd.level", "int", "compression.zstd.level"),
  define("connections.max.idle.ms", "long", "600000", "An idle connection is closed after this time; -1 disables the timeout."),
  define("controller.listener.enable", "boolean", "false", "Millrace only: open the controller listener and start as a cluster member, even if no other controller is configured."),
  define("controller.listener.names", "list", "", "The names of the listeners that controllers use. A single node does not open them."),
  define("controller.quorum.auto.grow.enable", "boolean", "false", "Millrace only: make joining nodes voters and replicas of the internal topics, up to three of each."),
  define("controller.quorum.voters", "list", "", "All controllers as id@host:port.", { check: listOf() }),
  define("default.replication.factor", "int", "1", "The default replication factor of new topics."),
  define("delete.topic.enable", "boolean", "true", "Allow topics to be deleted."),
  define("fast.failover.enable", "boolean", "true", "Millrace only: treat a node as failed as soon as its port refuses connections, without waiting for a timeout."),
  define("fetch.max.bytes", "int", "57671680", "The maximum size of a fetch response, in bytes.", { check: atLeast(1024) }),
  topicDefault("flush.mode", "string", "flush.mode"),
  define("listener.security.protocol.map", "string", "PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL", "Maps each listener name to PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL.", { update: "per-broker" }),
  define("listeners", "list", "PLAINTEXT://127.0.0.1:9092", "The addresses to listen on, as NAME://host:port.", { update: "per-broker" }),
  topicDefault("log.cleaner.delete.retention.ms", "long", "delete.retention.ms"),
  topicDefault("log.cleaner.max.compaction.lag.ms", "long", "max.compaction.lag.ms"),
  topicDefault("log.cleaner.min.cleanable.ratio", "double", "min.cleanable.dirty.ratio"),
  topicDefault("log.cleaner.min.compaction.lag.ms", "long", "min.compaction.lag.ms"),
  topicDefault("log.cleanup.policy", "list", "cleanup.policy"),
  define("log.dir", "list", null, "The data directory, when log.dirs is not set.", { check: listOf() }),
  define("log.dirs", "list", null, "The data directories. A new partition goes to the one with the fewest partitions.", { check: listOf() }),
  topicDefault("log.flush.interval.messages", "long", "flush.messages"),
  topicDefault("log.flush.interval.ms", "long", "flush.ms", UNSET),
  define("log.flush.offset.checkpoint.interval.ms", "int", "60000", "How often indexes and recovery points are saved, in milliseconds.", { check: atLeast(0) }),
  define("log.flush.scheduler.interval.ms", "long", LONG_MAX_TEXT, "Default of the topic config flush.ms, if log.flush.interval.ms is not set."),
  define("log.flush.start.offset.checkpoint.interval.ms", "int", "60000", "How often log start offsets are written, in milliseconds.", { check: atLeast(0) }),
  topicDefault("log.index.interval.bytes", "int", "index.interval.bytes"),
  topicDefault("log.index.size.max.bytes", "int", "segment.index.bytes"),
  define("log.initial.task.delay.ms", "long", "30000", "How long background work on logs waits after the start.", { check: atLeast(0), internal: true }),
  topicDefault("log.local.retention.bytes", "long", "local.retention.bytes"),
  topicDefault("log.local.retention.ms", "long", "local.retention.ms"),
  topicDefault("log.message.timestamp.after.max.ms", "long", "message.timestamp.after.max.ms"),
  topicDefault("log.message.timestamp.before.max.ms", "long", "message.timestamp.before.max.ms"),
  topicDefault("log.message.timestamp.type", "string", "message.timestamp.type"),
  topicDefault("log.preallocate", "boolean", "preallocate"),
  topicDefault("log.remote.copy.lag.bytes", "long", "remote.copy.lag.bytes"),
  topicDefault("log.remote.copy.lag.ms", "long", "remote.copy.lag.ms"),
  topicDefault("log.retention.bytes", "long", "retention.bytes"),
  define("log.retention.check.interval.ms", "long", "300000", "How often retention is enforced, in milliseconds.", { check: atLeast(1) }),
  define("log.retention.hours", "int", "168", `Default of the topic config retention.ms, in hours. ${HOURS}`),
  define("log.retention.minutes", "int", null, `Default of the topic config retention.ms, in minutes. ${HOURS}`),
  topicDefault("log.retention.ms", "long", "retention.ms", UNSET),
  define("log.roll.hours", "int", "168", `Default of the topic config segment.ms, in hours. ${HOURS}`, { check: atLeast(1) }),
  define("log.roll.jitter.hours", "int", "0", `Default of the topic config segment.jitter.ms, in hours. ${HOURS}`, { check: atLeast(0) }),
  topicDefault("log.roll.jitter.ms", "long", "segment.jitter.ms", UNSET),
  topicDefault("log.roll.ms", "long", "segment.ms", UNSET),
  topicDefault("log.segment.bytes", "int", "segment.bytes"),
  topicDefault("log.segment.delete.delay.ms", "long", "file.delete.delay.ms"),
  define("max.connection.creation.rate", "int", "2147483647", "The maximum number of new connections per second. Further connections wait.", { check: atLeast(0), update: "cluster-wide" }),
  define("max.connections", "int", "2147483647", "The maximum number of connections. Further connections wait until others close.", { check: atLeast(0), update: "cluster-wide" }),
  define("max.connections.per.ip", "int", "2147483647", "The maximum number of connections from one address. Further connections are closed.", { check: atLeast(0), update: "cluster-wide" }),
  define("max.connections.per.ip.overrides", "string", "", "Connection limits for individual addresses, as address:count pairs.", { update: "cluster-wide" }),
  topicDefault("max.decompressed.message.bytes", "int", "max.decompressed.message.bytes"),
  define("max.incremental.fetch.session.cache.slots", "int", "1000", "The maximum number of cached fetch sessions.", { check: atLeast(0) }),
  define("max.request.partition.size.limit", "int", "2000", "The maximum number of partitions in one DescribeTopicPartitions response.", { check: atLeast(1) }),
  topicDefault("message.max.bytes", "int", "max.message.bytes"),
  define("metadata.log.dir", "string", null, "The directory of the metadata log, which need not be in log.dirs. Defaults to the first of log.dirs."),
  define("metadata.log.max.record.bytes.between.snapshots", "long", "20971520", "Bytes of metadata records after which a snapshot is written.", { check: atLeast(1) }),
  define("metadata.log.max.snapshot.interval.ms", "long", "3600000", "The maximum time between a metadata change and the next snapshot; 0 disables time-based snapshots.", { check: atLeast(0) }),
  define("metadata.log.segment.bytes", "int", "1073741824", "The size of one segment of the metadata log.", { check: atLeast(8_388_608) }),
  define("metadata.log.segment.ms", "long", "604800000", "The age at which a segment of the metadata log is closed."),
  define("metadata.max.retention.bytes", "long", "104857600", "Bytes of metadata log and snapshots that are kept."),
  define("metadata.max.retention.ms", "long", "604800000", "How long metadata log and snapshots are kept."),
  topicDefault("min.insync.replicas", "int", "min.insync.replicas"),
  define("node.id", "int", "1", "The ID of this node, unique in its cluster.", { check: atLeast(0) }),
  define("num.io.threads", "int", "8", "Threads per data directory for batch validation and file operations. If set, they do every write and the event loop does none.", { check: atLeast(1), update: "cluster-wide" }),
  define("num.network.threads", "int", "3", "Threads that handle socket I/O and TLS under load. If not set, the number depends on the CPU count.", { check: atLeast(1), update: "cluster-wide" }),
  define("num.partitions", "int", "1", "The default partition count of new topics.", { check: atLeast(1) }),
  define("process.roles", "list", "broker,controller", "What this process is: a broker, a controller, or both.", { check: listOf("broker", "controller") }),
  define("producer.id.expiration.check.interval.ms", "int", "600000", "How often to check for expired producer ids.", { check: atLeast(1), internal: true }),
  define("producer.id.expiration.ms", "int", "86400000", "How long the state of an idle producer is kept, in milliseconds.", { check: atLeast(1), update: "cluster-wide" }),
  define("replica.high.watermark.checkpoint.interval.ms", "long", "5000", "How often high watermarks and recovery points are written, in milliseconds."),
  define("replica.stream.enable", "boolean", "true", "Millrace only: leaders stream appends to in-sync followers. If false, this node replicates by fetches only."),
  define("sick.broker.avoidance.enable", "boolean", "true", "Millrace only: take a broker that is much slower than its peers out of ISRs and leadership until it keeps pace."),
  define("socket.listen.backlog.size", "int", "512", "The length of the accept queue, subject to the operating system's limit.", { check: atLeast(1) }),
  define("socket.receive.buffer.bytes", "int", "-1", "SO_RCVBUF of a connection; -1 uses the OS default."),
  define("socket.request.max.bytes", "int", "104857600", "The largest request; a longer one closes the connection.", { check: atLeast(1) }),
  define("socket.send.buffer.bytes", "int", "262144", "SO_SNDBUF of a connection; -1 uses the OS default."),
  define("telemetry.max.bytes", "int", "1048576", "The maximum size of one metrics push from a client, in bytes.", { check: atLeast(1) }),
  topicDefault("unclean.leader.election.enable", "boolean", "unclean.leader.election.enable"),
] as const;

type Definition = (typeof DEFINITIONS)[number];

export type NumberConfigName = Extract<Definition, { type: "int" | "long" | "short" | "double" }>["name"];
export type FlagConfigName = Extract<Definition, { type: "boolean" }>["name"];
export type TextConfigName = Extract<Definition, { type: "string" }>["name"];
export type ListConfigName = Extract<Definition, { type: "list" }>["name"];

/** By name, in alphabetical order. */
export const BROKER_CONFIGS: ReadonlyMap<string, BrokerConfigDefinition> = new Map(
  sortedByName(DEFINITIONS).map((definition) => [definition.name, definition]),
);

/**
 * Configs whose absence would be a danger or a surprise: why they are refused when they hold anything
 * but what the pattern allows.
 */
export const REFUSED_BROKER_CONFIGS: ReadonlyMap<string, { allowed: RegExp; reason: string }> = new Map([
  ["create.topic.policy.class.name", { allowed: /^$/, reason: "Java classes cannot be loaded" }],
  ["alter.config.policy.class.name", { allowed: /^$/, reason: "Java classes cannot be loaded" }],
  ["client.quota.callback.class", { allowed: /^$/, reason: "Java classes cannot be loaded" }],
  ["cordoned.log.dirs", { allowed: /^$/, reason: "only a whole running broker can be cordoned: use `millrace rebalance --drain`" }],
]);

let known: ReadonlyMap<string, BrokerConfigDefinition> | null = null;

/** Every broker config that Kafka 4.4 knows, honoured here or not, by name in alphabetical order. */
export function knownBrokerConfigs(): ReadonlyMap<string, BrokerConfigDefinition> {
  return (known ??= new Map(
    sortedByName([...DEFINITIONS, ...inertBrokerConfigs().values()])
      .map((definition) => [definition.name, definition]),
  ));
}

/** Honoured as listener.name.NAME.CONFIG as well. */
const LISTENER_CONFIGS: ReadonlySet<string> = new Set(["max.connection.creation.rate", "max.connections"]);

/** The config of this name if this broker honours it. */
export function findServedConfig(name: string): BrokerConfigDefinition | undefined {
  const isOfListener = LISTENER_CONFIGS.has(listenerSettingOf(name) ?? "");
  return isOfListener ? findBrokerConfig(name) : BROKER_CONFIGS.get(name);
}

/** The config of this name; a listener's own setting is like the setting of all listeners. */
export function findBrokerConfig(name: string): BrokerConfigDefinition | undefined {
  const own = BROKER_CONFIGS.get(name) ?? inertBrokerConfigs().get(name);
  if (own !== undefined) return own;
  const general = knownBrokerConfigs().get(listenerSettingOf(name) ?? "");
  return general === undefined ? undefined : { ...general, name, fallback: null, update: "per-broker" };
}

function sortedByName(definitions: readonly BrokerConfigDefinition[]): BrokerConfigDefinition[] {
  return [...definitions].sort((one, other) => (one.name < other.name ? -1 : 1));
}
