/** The library deletes nothing by time unless the program has set a retention. */
import type { TopicRequest } from "../cluster/metadata/plans/plan_topics.ts";
import type { BrokerConfig } from "../core/config/broker_config.ts";
import { isInternalTopic } from "../core/model/topic_name.ts";
import type { ConfigValues } from "../database/options.ts";

const RETENTION_PROPERTIES = ["log.retention.ms", "log.retention.minutes", "log.retention.hours"] as const;
const INT32_MAX = 2 ** 31 - 1;

/** For a topic that the program creates, so that it also keeps its records under `millrace serve` or Kafka. */
export const KEEP_RECORDS = { "retention.ms": "-1" } as const;

export function keepingRecords(request: TopicRequest): TopicRequest {
  const kept = Object.entries(KEEP_RECORDS).filter(([key]) => request.configs.every(({ name }) => name !== key));
  if (isInternalTopic(request.name)) return request;
  return { ...request, configs: [...request.configs, ...kept.map(([name, value]) => ({ name, value }))] };
}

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
