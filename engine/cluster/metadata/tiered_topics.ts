import type { Uuid } from "../../core/base/uuid.ts";
import type { MetadataImage } from "./image.ts";
import { ConfigResourceType, configKey } from "./image.ts";
import type { ImageDelta } from "./image_delta.ts";

/**
 * Whether Apache Kafka keeps old segments of the topic in remote storage. Millrace holds no replica of such a
 * topic: as the leader it would announce its first local offset as the log start, and Kafka's brokers would
 * then delete every remote segment below it.
 */
export function isTiered(image: MetadataImage, topic: string): boolean {
  const value = image.configs(ConfigResourceType.TOPIC, topic).get("remote.storage.enable");
  return value?.trim().toLowerCase() === "true";
}

/** The topics for which `delta` turned tiering on or off. */
export function changedTiering(image: MetadataImage, { base, changedConfigs }: ImageDelta): Uuid[] {
  const prefix = configKey(ConfigResourceType.TOPIC, "");
  return [...changedConfigs].flatMap((key) => {
    const topic = key.startsWith(prefix) ? image.topic(key.slice(prefix.length)) : undefined;
    if (topic === undefined) return [];
    return isTiered(image, topic.name) === isTiered(base, topic.name) ? [] : [topic.id];
  });
}

export function tieredReason(topic: string): string {
  return `${topic} uses tiered storage, which Millrace does not have, so its replicas here are offline and ` +
    "their files are kept: reassign them to Apache Kafka brokers, or turn remote.storage.enable off";
}
