import { MIN_ISR_CONFIG } from "../metadata/eligible_leaders.ts";
import type { MetadataImage, PartitionImage, TopicImage } from "../metadata/image.ts";
import { ConfigResourceType } from "../metadata/image.ts";
import { ownTopicConfigs } from "../metadata/topic_configs.ts";

/**
 * Whether the cluster takes records as before without this broker. A full disk refuses them; who hands over
 * to others does more harm than that where these are too few, or nobody could be read from.
 */
export function canDoWithout(image: MetadataImage, nodeId: number): boolean {
  for (const topic of image.topics()) {
    const minIsr = minIsrOf(image, topic);
    const own = topic.partitions.filter(({ replicas }) => replicas.includes(nodeId));
    if (!own.every((partition) => hasEnoughOthers(partition, nodeId, minIsr))) return false;
  }
  return true;
}

function hasEnoughOthers({ isr, leader, replicas }: PartitionImage, nodeId: number, minIsr: number): boolean {
  if (!isr.includes(nodeId)) return leader >= 0;
  return isr.length > Math.max(1, Math.min(minIsr, replicas.length));
}

export function minIsrOf(image: MetadataImage, topic: TopicImage): number {
  const text = ownTopicConfigs(image, topic).get(MIN_ISR_CONFIG) ??
    image.configs(ConfigResourceType.BROKER, "").get(MIN_ISR_CONFIG);
  return Number(text ?? 1);
}
