import { didYouMean } from "../base/spelling.ts";
import type { ConfigDefinition, ConfigValue } from "./config_definition.ts";
import {
  LONG_MAX_TEXT,
  atLeast,
  between,
  listOf,
  oneOf,
  parseConfigValue,
} from "./config_definition.ts";
import { DEAD_LETTER_TOPIC_CONFIG } from "./dead_letter_config.ts";
import { BATCH_CHECK_CONFIG, DECOMPRESSED_BYTES_UNLIMITED } from "./log_config.ts";
import type {
  BatchCheck,
  CleanupPolicy,
  CompressionType,
  FlushMode,
  LogConfig,
  TimestampType,
} from "./log_config.ts";
import { REGISTRY_MANAGED_CONFIG, STRATEGY_NAMES, VALIDATION_CONFIGS, schemaValidationOf } from "./registry_configs.ts";

/**
 * Every config that a topic of Kafka 4.4 can carry, and some that are ours. Each one is
 * honoured - `honoured` says by whom and how: nothing is merely reported back.
 */
export interface TopicConfigDefinition extends ConfigDefinition {
  /** Broker configs that give the default, the first one set wins; the unit converts to ms. */
  readonly synonyms: readonly BrokerSynonym[];
  readonly honoured: string;
  /** Not described unless it is set. */
  readonly internal: boolean;
}

export interface BrokerSynonym {
  readonly name: string;
  readonly unitMs: number;
}

/** The topic config that chooses between durability before the answer and trust in the page cache. */
export const FLUSH_MODE_CONFIG = "flush.mode";

/** The least that `segment.bytes` may be. */
export const SEGMENT_BYTES_MIN = 1_048_576;

const HOUR_MS = 3_600_000;
const MINUTE_MS = 60_000;

const NOTHING_TO_REPLICATE = "one node: there is no replication traffic to slow down";

const MESSAGES = "log append checks";
const ROLL = "log segment roll";
const RETENTION = "log retention";
const COMPACTION = "log compaction";
const INDEXES = "log indexes";
const TIERING = "tiered storage";

type Rest = Partial<Pick<TopicConfigDefinition, "synonyms" | "check" | "internal">>;

function define(
  name: string,
  type: ConfigDefinition["type"],
  fallback: string | null,
  honoured: string,
  documentation: string,
  rest: Rest = {},
): TopicConfigDefinition {
  const { synonyms = [], check = null, internal = false } = rest;
  return { name, type, fallback, check, documentation, synonyms, honoured, internal };
}

function broker(name: string, unitMs = 1): BrokerSynonym {
  return { name, unitMs };
}

/** -1 or a level between 1 and 9, as gzip has them. */
function gzipLevel(value: ConfigValue): string | null {
  return value === -1 ? null : between(1, 9)(value);
}

/** "partition:broker" pairs, or a star for all. */
function throttledReplicas(value: ConfigValue): string | null {
  const entries = value as readonly string[];
  const fine = entries.every((entry) => entry === "*" || /^\d+:\d+$/.test(entry));
  return fine ? null : "Entries must be [partitionId]:[brokerId], or *";
}

const DEFINITIONS: readonly TopicConfigDefinition[] = [
  define("cleanup.policy", "list", "delete", "log retention and log compaction",
    "How old data is removed: \"delete\" by retention, \"compact\" by key, both, or never when empty.",
    { check: listOf("compact", "delete"), synonyms: [broker("log.cleanup.policy")] }),
  define(BATCH_CHECK_CONFIG, "string", "records", "produce path",
    "Validation of compressed batches: \"records\" checks every record, \"head\" trusts the header.",
    { check: oneOf("records", "head"), synonyms: [broker(BATCH_CHECK_CONFIG)] }),
  define("compression.gzip.level", "int", "-1", "produce path, when it recompresses",
    "The gzip level for compression.type=gzip; -1 is the codec's own default.",
    { check: gzipLevel, synonyms: [broker("compression.gzip.level")] }),
  define("compression.lz4.level", "int", "9", "without effect: lz4 is compressed in one way",
    "The lz4 level for compression.type=lz4.",
    { check: between(1, 17), synonyms: [broker("compression.lz4.level")] }),
  define("compression.type", "string", "producer", "produce path: batches in another codec are rewritten",
    "The codec in which batches are stored; \"producer\" keeps the producer's codec.",
    {
      check: oneOf("uncompressed", "zstd", "lz4", "snappy", "gzip", "producer"),
      synonyms: [broker("compression.type")],
    }),
  define("compression.zstd.level", "int", "3", "produce path, when it recompresses",
    "The zstd level for compression.type=zstd.",
    { check: between(-131_072, 22), synonyms: [broker("compression.zstd.level")] }),
  ...Object.entries(VALIDATION_CONFIGS).flatMap(([side, { enable, strategy }]) => [
    define(enable, "boolean", "false", "produce path",
      `Reject records whose ${side} has no schema id that is registered for this topic.`,
      { internal: true }),
    define(strategy, "string", "TopicNameStrategy", "produce path",
      `The subject under which the schema of a ${side} must be registered.`,
      { check: oneOf(...STRATEGY_NAMES), internal: true }),
  ]),
  define("delete.retention.ms", "long", "86400000", COMPACTION,
    "How long a tombstone in a compacted topic stays readable, in milliseconds.",
    { check: atLeast(0), synonyms: [broker("log.cleaner.delete.retention.ms")] }),
  define(DEAD_LETTER_TOPIC_CONFIG, "boolean", "false", "share groups",
    "Allow share groups to use this topic as their dead-letter queue."),
  define("file.delete.delay.ms", "long", "60000", "log segment deletion",
    "How long a removed segment's files stay on disk before they are deleted, in milliseconds.",
    { check: atLeast(0), synonyms: [broker("log.segment.delete.delay.ms")] }),
  define("flush.messages", "long", LONG_MAX_TEXT, "log flush: in mode \"os\", a sync after so many records",
    "Fsync the log after this many records.",
    { check: atLeast(1), synonyms: [broker("log.flush.interval.messages")] }),
  define(FLUSH_MODE_CONFIG, "string", "commit", "log flush",
    "When an append is acknowledged: \"commit\" after an fsync, \"os\" once the page cache has it.",
    { check: oneOf("commit", "os"), synonyms: [broker(FLUSH_MODE_CONFIG)] }),
  define("flush.ms", "long", LONG_MAX_TEXT, "log flush: in mode \"os\", a sync after so long",
    "Fsync the log when its oldest unsynced record is this old, in milliseconds.",
    {
      check: atLeast(0),
      synonyms: [broker("log.flush.interval.ms"), broker("log.flush.scheduler.interval.ms")],
    }),
  define("follower.replication.throttled.replicas", "list", "", NOTHING_TO_REPLICATE,
    "Replicas whose followers are subject to the replication quota, as partition:broker pairs or *.",
    { check: throttledReplicas }),
  define("index.interval.bytes", "int", "4096", INDEXES,
    "Bytes of log between two index entries.",
    { check: atLeast(0), synonyms: [broker("log.index.interval.bytes")] }),
  define("internal.segment.bytes", "int", null, ROLL,
    "Overrides segment.bytes without its lower bound; for tests.",
    { check: atLeast(1), internal: true }),
  define("leader.replication.throttled.replicas", "list", "", NOTHING_TO_REPLICATE,
    "Replicas whose leaders are subject to the replication quota, as partition:broker pairs or *.",
    { check: throttledReplicas }),
  define("local.retention.bytes", "long", "-2", TIERING,
    "Bytes of a tiered partition that stay on the local disk; -2 follows retention.bytes.",
    { check: atLeast(-2), synonyms: [broker("log.local.retention.bytes")] }),
  define("local.retention.ms", "long", "-2", TIERING,
    "How long data of a tiered partition stays on the local disk; -2 follows retention.ms.",
    { check: atLeast(-2), synonyms: [broker("log.local.retention.ms")] }),
  define("max.compaction.lag.ms", "long", LONG_MAX_TEXT, COMPACTION,
    "The longest time that a record may wait for compaction, in milliseconds.",
    {
      check: atLeast(1),
      synonyms: [broker("log.cleaner.max.compaction.lag.ms")],
    }),
  define("max.decompressed.message.bytes", "int", String(DECOMPRESSED_BYTES_UNLIMITED), MESSAGES,
    "The largest record that the topic accepts in a compressed batch, in bytes after decompression.",
    {
      check: between(1, DECOMPRESSED_BYTES_UNLIMITED),
      synonyms: [broker("max.decompressed.message.bytes")],
    }),
  define("max.message.bytes", "int", "1048588", MESSAGES,
    "The largest batch that the topic accepts, in bytes after compression.",
    { check: atLeast(0), synonyms: [broker("message.max.bytes")] }),
  define("message.timestamp.after.max.ms", "long", "3600000", MESSAGES,
    "How far a record's timestamp may be ahead of the broker's clock, in milliseconds.",
    { check: atLeast(0), synonyms: [broker("log.message.timestamp.after.max.ms")] }),
  define("message.timestamp.before.max.ms", "long", LONG_MAX_TEXT, MESSAGES,
    "How far a record's timestamp may be behind the broker's clock, in milliseconds.",
    { check: atLeast(0), synonyms: [broker("log.message.timestamp.before.max.ms")] }),
  define("message.timestamp.type", "string", "CreateTime", MESSAGES,
    "Which clock sets record timestamps: the producer's (CreateTime) or the broker's (LogAppendTime).",
    {
      check: oneOf("CreateTime", "LogAppendTime"),
      synonyms: [broker("log.message.timestamp.type")],
    }),
  define("min.cleanable.dirty.ratio", "double", "0.5", COMPACTION,
    "The fraction of uncompacted bytes at which a log becomes eligible for compaction.",
    { check: between(0, 1), synonyms: [broker("log.cleaner.min.cleanable.ratio")] }),
  define("min.compaction.lag.ms", "long", "0", COMPACTION,
    "The shortest time that a record stays uncompacted, in milliseconds.",
    { check: atLeast(0), synonyms: [broker("log.cleaner.min.compaction.lag.ms")] }),
  define("min.insync.replicas", "int", "1", "capped at the replication factor, as Kafka does: one",
    "The minimum number of in-sync replicas for a write with acks=all to succeed.",
    { check: atLeast(1), synonyms: [broker("min.insync.replicas")] }),
  define("preallocate", "boolean", "false", "log segment files",
    "Allocate a segment's full size when it is created.",
    { synonyms: [broker("log.preallocate")] }),
  define("remote.copy.lag.bytes", "long", "-1", TIERING,
    "Delays a segment's upload until this many bytes follow it or remote.copy.lag.ms has passed; " +
      "-1 follows local.retention.bytes.",
    { check: atLeast(-1), synonyms: [broker("log.remote.copy.lag.bytes")] }),
  define("remote.copy.lag.ms", "long", "0", TIERING,
    "Delays a segment's upload until its newest record is this old; 0 uploads at once, " +
      "-1 follows local.retention.ms.",
    { check: atLeast(-1), synonyms: [broker("log.remote.copy.lag.ms")] }),
  define("remote.log.copy.disable", "boolean", "false", TIERING,
    "Stops copying segments of a tiered topic to the remote storage."),
  define("remote.log.delete.on.disable", "boolean", "false", TIERING,
    "Deletes a tiered topic's remote data when tiering is turned off."),
  define("remote.storage.enable", "boolean", "false", TIERING,
    "Keeps old segments of the topic in a remote storage."),
  define("retention.bytes", "long", "-1", RETENTION,
    "The partition size above which the oldest segments are deleted; -1 for no limit.",
    { synonyms: [broker("log.retention.bytes")] }),
  define("retention.ms", "long", "604800000", RETENTION,
    "How long data is kept, in milliseconds; -1 for no limit.",
    {
      check: atLeast(-1),
      synonyms: [
        broker("log.retention.ms"),
        broker("log.retention.minutes", MINUTE_MS),
        broker("log.retention.hours", HOUR_MS),
      ],
    }),
  define(REGISTRY_MANAGED_CONFIG, "boolean", "false", "log append checks and topic changes",
    "Only for _schemas: the built-in schema registry is its only writer, and it cannot be deleted.",
    { internal: true }),
  define("segment.bytes", "int", "1073741824", ROLL,
    "The size at which a segment is rolled, in bytes.",
    { check: atLeast(SEGMENT_BYTES_MIN), synonyms: [broker("log.segment.bytes")] }),
  define("segment.index.bytes", "int", "10485760", INDEXES,
    "The maximum size of a segment's index, in bytes.",
    { check: atLeast(4), synonyms: [broker("log.index.size.max.bytes")] }),
  define("segment.jitter.ms", "long", "0", ROLL,
    "Random jitter subtracted from segment.ms, so that segments do not all roll at once.",
    {
      check: atLeast(0),
      synonyms: [broker("log.roll.jitter.ms"), broker("log.roll.jitter.hours", HOUR_MS)],
    }),
  define("segment.ms", "long", "604800000", ROLL,
    "The age at which a segment is closed even if it is not full, in milliseconds.",
    { check: atLeast(1), synonyms: [broker("log.roll.ms"), broker("log.roll.hours", HOUR_MS)] }),
  define("unclean.leader.election.enable", "boolean", "false", "one replica: it alone can lead",
    "Allow an out-of-sync replica to become leader, which can lose acknowledged records.",
    { synonyms: [broker("unclean.leader.election.enable")] }),
];

/** By name, in the alphabetical order in which Kafka describes them. */
export const TOPIC_CONFIGS: ReadonlyMap<string, TopicConfigDefinition> = new Map(
  DEFINITIONS.map((definition) => [definition.name, definition]),
);

const MIN_LAG = "min.compaction.lag.ms";
const MAX_LAG = "max.compaction.lag.ms";

/**
 * Why these configs cannot be a topic's, or null. `values` holds all that would be set, `changed` the
 * names that the request is about: what contradicts a value that is `inherited` from
 * the broker is refused only there, so that a topic stays alterable when Kafka configured it or the broker's
 * value became another one.
 */
export function topicConfigsInvalidReason(
  values: ReadonlyMap<string, string>,
  changed: Iterable<string>,
  inherited: (definition: TopicConfigDefinition) => string | null = ({ fallback }) => fallback,
): string | null {
  const names = [...changed];
  const parsed = new Map<string, ConfigValue>();
  for (const [name, text] of values) {
    const definition = TOPIC_CONFIGS.get(name);
    if (definition === undefined) {
      return `Unknown topic config name: ${name}${didYouMean(name, TOPIC_CONFIGS.keys())}`;
    }
    const result = parseConfigValue(definition, text);
    if (!result.ok) return result.reason;
    parsed.set(name, result.value);
  }
  const lag = (name: string) => parsed.get(name) ?? Number(inherited(TOPIC_CONFIGS.get(name)!));
  const isAboutLags = names.some((name) => name === MIN_LAG || name === MAX_LAG);
  if ((isAboutLags || (parsed.has(MIN_LAG) && parsed.has(MAX_LAG))) && lag(MIN_LAG) > lag(MAX_LAG)) {
    return `conflict topic config setting ${MIN_LAG} (${lag(MIN_LAG)}) > ${MAX_LAG} (${lag(MAX_LAG)})`;
  }
  return null;
}

/** What replaces a stored value that cannot be used. The default could delete what that value was meant to keep. */
export const DELETES_NOTHING: ReadonlyMap<string, string> = new Map([
  ["cleanup.policy", ""],
  ["delete.retention.ms", LONG_MAX_TEXT],
  ["local.retention.bytes", "-1"],
  ["local.retention.ms", "-1"],
  [MIN_LAG, LONG_MAX_TEXT],
  ["retention.bytes", "-1"],
  ["retention.ms", "-1"],
]);

/** Where a topic's effective values come from, as text. */
export interface TopicConfigSource {
  /** The value of `name`: the topic's own, else its broker synonym's converted to ms, else the default. */
  effective(definition: TopicConfigDefinition): string | null;
}

/**
 * The log's view of a topic's effective configs. Values come from the metadata log or from a checked
 * server.properties; one that does not parse - written by a newer broker - counts as its default,
 * or as its entry in DELETES_NOTHING.
 */
export function toLogConfig(source: TopicConfigSource): LogConfig {
  const value = (name: string): ConfigValue | null => {
    const definition = TOPIC_CONFIGS.get(name)!;
    for (const text of [source.effective(definition), DELETES_NOTHING.get(name) ?? definition.fallback]) {
      const parsed = text === null ? null : parseConfigValue(definition, text);
      if (parsed?.ok === true) return parsed.value;
    }
    return null;
  };
  const number = (name: string) => value(name) as number;
  return {
    cleanupPolicy: value("cleanup.policy") as readonly CleanupPolicy[],
    compressedBatchCheck: value(BATCH_CHECK_CONFIG) as BatchCheck,
    compressionType: value("compression.type") as CompressionType,
    compressionGzipLevel: number("compression.gzip.level"),
    compressionLz4Level: number("compression.lz4.level"),
    compressionZstdLevel: number("compression.zstd.level"),
    deleteRetentionMs: number("delete.retention.ms"),
    fileDeleteDelayMs: number("file.delete.delay.ms"),
    flushMessages: number("flush.messages"),
    flushMode: value(FLUSH_MODE_CONFIG) as FlushMode,
    flushMs: number("flush.ms"),
    indexIntervalBytes: number("index.interval.bytes"),
    localRetentionBytes: number("local.retention.bytes"),
    localRetentionMs: number("local.retention.ms"),
    maxCompactionLagMs: number("max.compaction.lag.ms"),
    maxDecompressedMessageBytes: number("max.decompressed.message.bytes"),
    maxMessageBytes: number("max.message.bytes"),
    messageTimestampAfterMaxMs: number("message.timestamp.after.max.ms"),
    messageTimestampBeforeMaxMs: number("message.timestamp.before.max.ms"),
    messageTimestampType: value("message.timestamp.type") as TimestampType,
    minCleanableDirtyRatio: number("min.cleanable.dirty.ratio"),
    minCompactionLagMs: number("min.compaction.lag.ms"),
    minInsyncReplicas: number("min.insync.replicas"),
    preallocate: value("preallocate") as boolean,
    remoteCopyLagBytes: number("remote.copy.lag.bytes"),
    remoteCopyLagMs: number("remote.copy.lag.ms"),
    remoteLogCopyDisable: value("remote.log.copy.disable") as boolean,
    remoteLogDeleteOnDisable: value("remote.log.delete.on.disable") as boolean,
    remoteStorageEnable: value("remote.storage.enable") as boolean,
    retentionBytes: number("retention.bytes"),
    retentionMs: number("retention.ms"),
    schemaRegistryManaged: value(REGISTRY_MANAGED_CONFIG) as boolean,
    schemaValidation: schemaValidationOf(value),
    segmentBytes: (value("internal.segment.bytes") as number | null) ?? number("segment.bytes"),
    segmentIndexBytes: number("segment.index.bytes"),
    segmentJitterMs: number("segment.jitter.ms"),
    segmentMs: number("segment.ms"),
    uncleanLeaderElectionEnable: value("unclean.leader.election.enable") as boolean,
  };
}
