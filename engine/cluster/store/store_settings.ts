import type { DirectorySettings } from "../../storage/directory/directory_upkeep.ts";
import { DIRECTORY_SETTINGS_DEFAULTS } from "../../storage/directory/directory_upkeep.ts";
import type { CleanerSettings } from "../../storage/cleaner/log_cleaner.ts";
import type { ScrubSettings } from "../../storage/scrub/scrub_settings.ts";
import type { EndpointImage } from "../metadata/image.ts";
import type { BrokerConfig } from "../../core/config/broker_config.ts";
import { SECURITY_PROTOCOLS } from "../../core/config/listener_security.ts";
import type { MetadataLogSettings } from "../raft/log/log_files.ts";
import { slicesOf } from "../metadata/slices.ts";
import type { Tuning } from "./tuning.ts";
import { memoryBudget } from "../../io/memory_budget.ts";

/** Configs of the broker in the terms of the floors below. */
export function directorySettings(config: BrokerConfig): DirectorySettings {
  return {
    ...DIRECTORY_SETTINGS_DEFAULTS,
    retentionCheckIntervalMs: config.number("log.retention.check.interval.ms"),
    retentionFirstCheckMs: config.number("log.initial.task.delay.ms"),
    recoveryPointIntervalMs: config.number("log.flush.offset.checkpoint.interval.ms"),
    logStartIntervalMs: config.number("log.flush.start.offset.checkpoint.interval.ms"),
    highWatermarkIntervalMs: config.number("replica.high.watermark.checkpoint.interval.ms"),
    producerExpirationIntervalMs: config.number("producer.id.expiration.check.interval.ms"),
    fileDeleteDelayMs: config.number("log.segment.delete.delay.ms"),
    stallTimeoutMs: config.number("log.flush.stall.timeout.ms"),
    cleaner: cleanerSettings(config),
    scrub: scrubSettings(config),
  };
}

export function scrubSettings(config: BrokerConfig): ScrubSettings {
  return {
    intervalMs: config.number("log.scrub.interval.ms"),
    bytesPerSecondMax: config.number("log.scrub.max.bytes.per.second"),
  };
}

export function cleanerSettings(config: BrokerConfig): CleanerSettings {
  return {
    enabled: config.flag("log.cleaner.enable"),
    threads: config.number("log.cleaner.threads"),
    backoffMs: config.number("log.cleaner.backoff.ms"),
    ioBytesPerSecond: config.number("log.cleaner.io.max.bytes.per.second"),
    dedupeBufferBytes: dedupeBufferBytes(config),
    loadFactor: config.number("log.cleaner.io.buffer.load.factor"),
    ioBufferBytes: config.number("log.cleaner.io.buffer.size"),
  };
}

/** Each data directory has a cleaner. A size that the operator has set wins over the memory budget. */
function dedupeBufferBytes(config: BrokerConfig): number {
  const name = "log.cleaner.dedupe.buffer.size";
  const share = Math.floor(memoryBudget(config).dedupeBytes / Math.max(1, config.dataDirectories.length));
  return config.isSetAnywhere(name) ? config.number(name) : Math.min(config.number(name), share);
}

export function metadataLogSettings(config: BrokerConfig, tuning?: Tuning): MetadataLogSettings {
  return {
    applyBytes: slicesOf(tuning).applyBytes,
    segmentBytes: config.number("metadata.log.segment.bytes"),
    segmentMs: config.number("metadata.log.segment.ms"),
    snapshotBytes: config.number("metadata.log.max.record.bytes.between.snapshots"),
    snapshotIntervalMs: config.number("metadata.log.max.snapshot.interval.ms"),
    retentionBytes: config.number("metadata.max.retention.bytes"),
    retentionMs: config.number("metadata.max.retention.ms"),
    yieldsToLargeChanges: true,
  };
}

/**
 * What the registration says of this node's listeners. Where a node is alone, clients are told where they
 * reached it, and this is for the record: a Kafka that opens the directory registers anew. In a cluster
 * others find the node by this.
 */
export function registeredEndpoints(config: BrokerConfig, hostName = "localhost"): EndpointImage[] {
  const { advertised, listeners, security } = config.listeners;
  return listeners.map((listener) => {
    const { host, name, port } = advertised.get(listener.name) ?? listener;
    const securityProtocol = SECURITY_PROTOCOLS.indexOf(security.get(name)?.protocol ?? "PLAINTEXT");
    return { name, host: host === "" ? hostName : host, port, securityProtocol };
  });
}
