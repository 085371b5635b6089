/** Warns when the default retention, which nobody has chosen, first deletes records of an embedded log. */
import { ownTopicConfigs } from "../cluster/metadata/configs/topic_configs.ts";
import type { Store } from "../cluster/store/store.ts";
import type { BrokerConfig } from "../core/config/broker_config.ts";
import type { Logger } from "../io/logger.ts";
import { onRetentionByTime } from "../storage/log/logged_retention.ts";
import { warnProgram } from "./warnings.ts";

export const RETENTION_PROPERTIES = ["log.retention.ms", "log.retention.minutes", "log.retention.hours"] as const;

const WATCHED = new WeakSet<Store>();

export function watchDefaultRetention(store: Store, logger: Logger): void {
  if (WATCHED.has(store)) return;
  WATCHED.add(store);
  const warned = new Set<string>();
  onRetentionByTime(store.disk, ({ topic: name }) => {
    const topic = store.image.topic(name);
    if (topic === undefined || warned.has(name) || isRetentionSet(store.config)) return;
    const own = ownTopicConfigs(store.image, topic);
    if (own.has("retention.ms") || own.has("local.retention.ms")) return;
    warned.add(name);
    const advice = 'to keep records, open it with config: { "retention.ms": -1 }; any retention.ms ends this warning';
    warnProgram(logger, `records of topic ${name} were deleted after seven days, the default retention: ${advice}`);
  });
}

function isRetentionSet(config: BrokerConfig): boolean {
  return RETENTION_PROPERTIES.some((name) => config.isSetAnywhere(name));
}
