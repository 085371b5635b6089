/** The rules for `_schemas` while it belongs to the built-in schema registry. */
import { REGISTRY_MANAGED_CONFIG, RELEASE_ADVICE } from "../../core/config/registry_configs.ts";
import { FLUSH_MODE_CONFIG } from "../../core/config/topic_config.ts";
import { SCHEMAS_TOPIC } from "../../core/model/topic_name.ts";
import { configUnknownToKafka } from "./configs/topic_configs.ts";
import type { MetadataImage } from "./image.ts";

/** An id that retention, a power cut or an unclean election took from the log would be assigned again. */
export const SCHEMAS_CONFIGS: ReadonlyMap<string, string> = new Map([
  [REGISTRY_MANAGED_CONFIG, "true"],
  ["cleanup.policy", "compact"],
  [FLUSH_MODE_CONFIG, "commit"],
  ["unclean.leader.election.enable", "false"],
]);

function plain(value: string | undefined): string | undefined {
  return value?.trim().toLowerCase();
}

export function isRegistryTopic(image: MetadataImage, name: string): boolean {
  const topic = name === SCHEMAS_TOPIC ? image.topic(name) : undefined;
  return topic !== undefined && plain(configUnknownToKafka(image, topic, REGISTRY_MANAGED_CONFIG)) === "true";
}

/** Why the topic can neither be deleted nor get more partitions, or null. */
export function registryTopicRefusal(image: MetadataImage, name: string): string | null {
  if (!isRegistryTopic(image, name)) return null;
  return `${name} holds the schema registry's schemas, without which messages cannot be decoded. ${RELEASE_ADVICE}`;
}

/** Why a topic cannot have these configs of its own, or null. The brokers' defaults do not count: they can change. */
export function registryConfigRefusal(
  topic: string,
  own: ReadonlyMap<string, string>,
  partitions: number,
): string | null {
  if (plain(own.get(REGISTRY_MANAGED_CONFIG)) !== "true") return null;
  if (topic !== SCHEMAS_TOPIC) return `${REGISTRY_MANAGED_CONFIG} is only for the topic ${SCHEMAS_TOPIC}.`;
  if (partitions !== 1) return `The schema registry needs ${topic} to have one partition, not ${partitions}.`;
  const missing = [...SCHEMAS_CONFIGS].filter(([name, value]) => plain(own.get(name)) !== value);
  if (missing.length === 0) return null;
  const needed = missing.map((pair) => pair.join("=")).join(" and ");
  return `The schema registry needs ${needed} on ${topic}, or it could lose schemas.`;
}
