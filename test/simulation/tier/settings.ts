/** Tiered storage in the simulation: segments hold a few records each. */
export const TIERING = {
  "remote.log.storage.system.enable": "true",
  "rsm.config.storage.root": "/simulated",
  "rsm.config.chunk.size": "400",
  "rlmm.config.remote.log.metadata.topic.num.partitions": "2",
  "remote.log.manager.task.interval.ms": "300",
  "remote.log.manager.task.retry.backoff.max.ms": "1000",
};

export const TIERED = {
  "remote.storage.enable": "true",
  "internal.segment.bytes": "1000",
  "index.interval.bytes": "100",
  "local.retention.bytes": "500",
  "retention.ms": "-1",
  "file.delete.delay.ms": "10",
};

export const isOfSegment = (key: string) => !key.startsWith("millrace/");

/** Null removes an override. */
export type ConfigChanges = Readonly<Record<string, string | null>>;

export function alterations(configs: ConfigChanges): { name: string; value: string | null; configOperation: number }[] {
  return Object.entries(configs).map(([name, value]) => ({ name, value, configOperation: value === null ? 1 : 0 }));
}
