/** The library deletes nothing by time unless the program has set a retention. */
import type { BrokerConfig } from "../core/config/broker_config.ts";
import type { ConfigValues } from "../database/options.ts";

const RETENTION_PROPERTIES = ["log.retention.ms", "log.retention.minutes", "log.retention.hours"] as const;
const INT32_MAX = 2 ** 31 - 1;

/** For a topic that the program creates, so that it also keeps its records under `millrace serve` or Kafka. */
export const KEEP_RECORDS = { "retention.ms": "-1" } as const;

export function setsRetention(properties: ConfigValues | undefined): boolean {
  return RETENTION_PROPERTIES.some((name) => properties?.[name] !== undefined);
}

/** The same for every way to open a directory, because the first one's properties stay in force. */
export function retentionDefaults(properties: ConfigValues | undefined): ConfigValues {
  return { "offsets.retention.minutes": INT32_MAX, ...(!setsRetention(properties) && { "log.retention.ms": -1 }) };
}

export function keepsRecords(config: BrokerConfig): boolean {
  return config.effectiveText("log.retention.ms") === "-1";
}
