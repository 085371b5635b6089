/** The rules for `_schemas` while it belongs to the built-in schema registry. */
import type { LogConfig } from "../../core/config/log_config.ts";
import { REGISTRY_MANAGED_CONFIG, RELEASE_ADVICE } from "../../core/config/registry_configs.ts";
import { SCHEMAS_TOPIC } from "../../core/model/topic_name.ts";
import { configUnknownToKafka } from "./configs/topic_configs.ts";
import type { MetadataImage } from "./image.ts";

export function isRegistryTopic(image: MetadataImage, name: string): boolean {
  const topic = name === SCHEMAS_TOPIC ? image.topic(name) : undefined;
  return (
    topic !== undefined && configUnknownToKafka(image, topic, REGISTRY_MANAGED_CONFIG)?.trim().toLowerCase() === "true"
  );
}

/** Why the topic can neither be deleted nor get more partitions, or null. */
export function registryTopicRefusal(image: MetadataImage, name: string): string | null {
  if (!isRegistryTopic(image, name)) return null;
  return `${name} holds the schema registry's schemas, without which messages cannot be decoded. ${RELEASE_ADVICE}`;
}

/** Why a topic cannot have this config, or null. */
export function registryConfigRefusal(topic: string, config: LogConfig, partitionCount: number): string | null {
  if (!config.schemaRegistryManaged) return null;
  if (topic !== SCHEMAS_TOPIC) return `${REGISTRY_MANAGED_CONFIG} is only for the topic ${SCHEMAS_TOPIC}.`;
  if (partitionCount !== 1) return `The schema registry needs ${topic} to have one partition, not ${partitionCount}.`;
  if (!config.cleanupPolicy.includes("delete")) return null;
  return `The schema registry needs cleanup.policy=compact on ${topic}: retention would delete schemas.`;
}
