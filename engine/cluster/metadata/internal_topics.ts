/** Why a change would break an internal topic, or null. Apache Kafka allows these changes. */
import { harmfulConfigs, stateKeptIn } from "../../core/config/internal_topic_config.ts";
import type { LogConfig } from "../../core/config/log_config.ts";
import { REMOTE_METADATA_TOPIC } from "../../core/model/topic_name.ts";
import type { TopicImage } from "./image.ts";
import type { PlanContext } from "./plans/plan.ts";
import { isTiered } from "./configs/tiered_topics.ts";

export function internalGrowthRefusal(topic: string): string | null {
  const state = stateKeptIn(topic);
  if (state === null) return null;
  return (
    `Partitions cannot be added to ${topic}: ${state} are placed by the number of partitions, ` +
    "and would no longer be found."
  );
}

/** An internal topic holds state about other topics, so it may be deleted with the last of them. */
export function internalDeletionRefusal(
  { config, image }: PlanContext,
  topic: string,
  isDeletedToo: (other: TopicImage) => boolean,
): string | null {
  const state = stateKeptIn(topic);
  if (state === null) return null;
  const others = [...image.topics()].filter(({ name }) => stateKeptIn(name) === null);
  if (topic !== REMOTE_METADATA_TOPIC) {
    if (others.every(isDeletedToo)) return null;
    return `${topic} cannot be deleted while other topics exist: ${state} would be lost.`;
  }
  // The objects of deleted topics are found through it too.
  if (!config.isTiering && !others.some(({ name }) => isTiered(image, name))) return null;
  return `${topic} cannot be deleted while tiered storage is in use: ${state} would be lost.`;
}

/** Rejects only newly harmful configs, so that existing ones block neither other changes nor a stepwise repair. */
export function internalConfigRefusal(topic: string, before: LogConfig, after: LogConfig): string | null {
  const known = harmfulConfigs(topic, before);
  const added = harmfulConfigs(topic, after).find((each) => !known.includes(each));
  return added === undefined ? null : `${topic} cannot have ${added}: ${stateKeptIn(topic)} would be lost.`;
}
