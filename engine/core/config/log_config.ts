import { INT64_MAX } from "../base/int64.ts";
import type { SchemaValidation } from "./registry_configs.ts";

/**
 * What a topic can be told about its logs: Kafka's topic configs under their own names in camelCase,
 * with Kafka's defaults, and `flush.mode` and `compressed.batch.check`, which Kafka does not have. A plain
 * value: replaced as a whole when a config changes, never changed in place.
 *
 * Milliseconds and bytes; INT64_MAX stands for Kafka's Long.MAX_VALUE, "no limit"; -1 for "unlimited"
 * where Kafka says so.
 */
export interface LogConfig {
  /** Empty is legal: then only the log start offset deletes. */
  readonly cleanupPolicy: readonly CleanupPolicy[];
  readonly compressedBatchCheck: BatchCheck;
  readonly compressionType: CompressionType;
  readonly compressionGzipLevel: number;
  readonly compressionLz4Level: number;
  readonly compressionZstdLevel: number;
  readonly deleteRetentionMs: number;
  readonly fileDeleteDelayMs: number;
  readonly flushMessages: number;
  readonly flushMode: FlushMode;
  readonly flushMs: number;
  readonly indexIntervalBytes: number;
  /** -2: as `retentionBytes` and `retentionMs`. */
  readonly localRetentionBytes: number;
  readonly localRetentionMs: number;
  readonly maxCompactionLagMs: number;
  readonly maxDecompressedMessageBytes: number;
  readonly maxMessageBytes: number;
  readonly messageTimestampAfterMaxMs: number;
  readonly messageTimestampBeforeMaxMs: number;
  readonly messageTimestampType: TimestampType;
  readonly minCleanableDirtyRatio: number;
  readonly minCompactionLagMs: number;
  readonly minInsyncReplicas: number;
  readonly preallocate: boolean;
  /** -1: as the local retention. 0 in either: no delay. */
  readonly remoteCopyLagBytes: number;
  readonly remoteCopyLagMs: number;
  readonly remoteLogCopyDisable: boolean;
  readonly remoteLogDeleteOnDisable: boolean;
  readonly remoteStorageEnable: boolean;
  readonly retentionBytes: number;
  readonly retentionMs: number;
  readonly schemaRegistryManaged: boolean;
  readonly schemaValidation: SchemaValidation | null;
  readonly segmentBytes: number;
  readonly segmentIndexBytes: number;
  readonly segmentJitterMs: number;
  readonly segmentMs: number;
  readonly uncleanLeaderElectionEnable: boolean;
}

export type CleanupPolicy = "delete" | "compact";
export type CompressionType = "producer" | "uncompressed" | "gzip" | "snappy" | "lz4" | "zstd";
export type TimestampType = "CreateTime" | "LogAppendTime";

/**
 * When an append is acknowledged: "commit" after the fsync, "os" from the page cache (it then survives a crash of the
 * process, but not of the machine).
 */
export type FlushMode = "commit" | "os";

/**
 * What is looked at when a producer sends a compressed batch: its "records", as in Kafka, or its "head"
 * alone, which costs less and believes what the producer says.
 */
export type BatchCheck = "records" | "head";

export const BATCH_CHECK_CONFIG = "compressed.batch.check";

/** The default and the maximum of max.decompressed.message.bytes: the largest array in Java. */
export const DECOMPRESSED_BYTES_UNLIMITED = 2_147_483_639;

const DAY_MS = 24 * 60 * 60 * 1000;

export const LOG_CONFIG_DEFAULTS: LogConfig = {
  cleanupPolicy: ["delete"],
  compressedBatchCheck: "records",
  compressionType: "producer",
  compressionGzipLevel: -1,
  compressionLz4Level: 9,
  compressionZstdLevel: 3,
  deleteRetentionMs: DAY_MS,
  fileDeleteDelayMs: 60_000,
  flushMessages: INT64_MAX,
  flushMode: "commit",
  flushMs: INT64_MAX,
  indexIntervalBytes: 4096,
  localRetentionBytes: -2,
  localRetentionMs: -2,
  maxCompactionLagMs: INT64_MAX,
  maxDecompressedMessageBytes: DECOMPRESSED_BYTES_UNLIMITED,
  maxMessageBytes: 1_048_588,
  messageTimestampAfterMaxMs: 60 * 60 * 1000,
  messageTimestampBeforeMaxMs: INT64_MAX,
  messageTimestampType: "CreateTime",
  minCleanableDirtyRatio: 0.5,
  minCompactionLagMs: 0,
  minInsyncReplicas: 1,
  preallocate: false,
  remoteCopyLagBytes: -1,
  remoteCopyLagMs: 0,
  remoteLogCopyDisable: false,
  remoteLogDeleteOnDisable: false,
  remoteStorageEnable: false,
  retentionBytes: -1,
  retentionMs: 7 * DAY_MS,
  schemaRegistryManaged: false,
  schemaValidation: null,
  segmentBytes: 1_073_741_824,
  segmentIndexBytes: 10_485_760,
  segmentJitterMs: 0,
  segmentMs: 7 * DAY_MS,
  uncleanLeaderElectionEnable: false,
};

export function isCompacted(config: LogConfig): boolean {
  return config.cleanupPolicy.includes("compact");
}

/** Its segments are copied to remote storage, and leave the disk only after that. */
export function isOffloaded(config: LogConfig): boolean {
  return config.remoteStorageEnable && !config.remoteLogCopyDisable;
}

/** The config with the retention that applies to the local disk. As in Kafka, it applies with an empty policy too. */
export function withLocalRetention(config: LogConfig): LogConfig {
  if (!isOffloaded(config)) return config;
  const { localRetentionBytes: bytes, localRetentionMs: ms } = config;
  return {
    ...config,
    cleanupPolicy: config.cleanupPolicy.length === 0 ? ["delete"] : config.cleanupPolicy,
    retentionBytes: bytes === -2 ? config.retentionBytes : bytes,
    retentionMs: ms === -2 ? config.retentionMs : ms,
  };
}
