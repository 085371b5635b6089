import type { Uuid } from "../../../core/base/uuid.ts";
import type { MetadataImage, TopicImage } from "../image.ts";
import { ConfigResourceType, configKey } from "../image.ts";
import type { ImageDelta } from "../image_delta.ts";

/**
 * A node without tiered storage holds no replica of such a topic: as the leader it would announce its first
 * local offset as the log start, and other brokers would then delete every remote segment below it.
 */
export function isTiered(image: MetadataImage, topic: string): boolean {
  return isOn(image, topic, "remote.storage.enable");
}

/** Topics that are tiered, or whose remote segments must be deleted because tiering is off. */
export function topicsWithCopies(image: MetadataImage): TopicImage[] {
  return [...image.configResources()].flatMap(({ name, type }) => {
    if (type !== ConfigResourceType.TOPIC) return [];
    const hasCopies = isTiered(image, name) || isOn(image, name, "remote.log.delete.on.disable");
    return hasCopies ? (image.topic(name) ?? []) : [];
  });
}

function isOn(image: MetadataImage, topic: string, config: string): boolean {
  return image.configs(ConfigResourceType.TOPIC, topic).get(config)?.trim().toLowerCase() === "true";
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
  return (
    `${topic} uses tiered storage, which is off on this broker, so its replicas here are offline and ` +
    "their files are kept: start it with --remote, or reassign them"
  );
}

/**
 * A partition that is recovered from the store begins at the next multiple of this leader epoch. That is
 * above every epoch that the store or a client knows, and tells an empty leader that it has a history.
 */
export const RECOVERY_EPOCHS = 1_000_000;

export function recoveriesOf(partitions: readonly { readonly leaderEpoch: number }[]): number {
  const highest = partitions.reduce((most, { leaderEpoch }) => Math.max(most, leaderEpoch), 0);
  return Math.floor(highest / RECOVERY_EPOCHS);
}
