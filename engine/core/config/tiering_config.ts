/** The tiered storage config rules that every node needs, even with tiered storage disabled. */
import type { LogConfig } from "./log_config.ts";

export const TIERING_CONFIG = "remote.log.storage.system.enable";

/** These are defined in `broker_config_inert.ts`, but take effect when tiered storage is enabled. */
export const TIERING_CONFIGS = [
  TIERING_CONFIG,
  "follower.fetch.last.tiered.offset.enable",
  "remote.fetch.max.wait.ms",
  "remote.list.offsets.request.timeout.ms",
  "remote.log.manager.copier.thread.pool.size",
  "remote.log.manager.copy.max.bytes.per.second",
  "remote.log.manager.fetch.max.bytes.per.second",
  "remote.log.manager.task.interval.ms",
  "remote.log.manager.task.retry.backoff.max.ms",
  "remote.log.manager.task.retry.backoff.ms",
  "remote.log.reader.threads",
] as const;

export type TieringConfigName = (typeof TIERING_CONFIGS)[number];

/** Plugin configs may hold secrets, so they are never described to clients. */
export function isPluginConfig(name: string): boolean {
  return name.startsWith("rsm.config.") || name.startsWith("rlmm.config.");
}

/** Validates a topic config change by Kafka's tiering rules. Returns the reason for rejecting it, or null. */
export function tieringRefusal(before: LogConfig | null, after: LogConfig, isOn: boolean): string | null {
  const wasTiered = before?.remoteStorageEnable === true;
  if (!after.remoteStorageEnable) {
    if (!wasTiered || after.remoteLogDeleteOnDisable) return null;
    return (
      "To turn remote.storage.enable off, set remote.log.delete.on.disable=true, which deletes the " +
      "remote data. To keep that readable, set remote.log.copy.disable=true instead."
    );
  }
  if (!isOn && !wasTiered) {
    return (
      "Invalid value true for configuration remote.storage.enable: tiered storage is off: " +
      `start every node with --remote, or with ${TIERING_CONFIG}=true`
    );
  }
  if (after.cleanupPolicy.includes("compact")) return "A compacted topic cannot have remote.storage.enable=true.";
  const { localRetentionBytes, localRetentionMs, remoteLogCopyDisable, retentionBytes, retentionMs } = after;
  return (
    localRefusal("ms", localRetentionMs, retentionMs, remoteLogCopyDisable) ??
    localRefusal("bytes", localRetentionBytes, retentionBytes, remoteLogCopyDisable) ??
    copyLagRefusal(after, "bytes") ??
    copyLagRefusal(after, "ms")
  );
}

/** A copy lag must not exceed the local retention (KIP-1241). `prefix` turns topic config names into the broker's. */
export function copyLagRefusal(config: LogConfig, unit: "bytes" | "ms", prefix: "" | "log." = ""): string | null {
  const [lag, own, whole] =
    unit === "ms"
      ? [config.remoteCopyLagMs, config.localRetentionMs, config.retentionMs]
      : [config.remoteCopyLagBytes, config.localRetentionBytes, config.retentionBytes];
  const local = own === -2 ? whole : own;
  if (local < 0 || lag <= local) return null;
  const rule = `Value must not exceed ${prefix}local.retention.${unit} (effective value: ${local})`;
  return `Invalid value ${lag} for configuration ${prefix}remote.copy.lag.${unit}: ${rule}`;
}

function localRefusal(unit: string, local: number, whole: number, isReadOnly: boolean): string | null {
  if (local === -2 || local === whole) return null;
  const own = `local.retention.${unit}=${local}`;
  const limit = `retention.${unit}=${whole}`;
  if (isReadOnly) return `With remote.log.copy.disable=true, ${own} must be -2 or equal to ${limit}.`;
  return whole >= 0 && (local === -1 || local > whole) ? `${own} must not be more than ${limit}.` : null;
}
