import type { Uuid } from "../../../../core/base/uuid.ts";
import type { MetadataImage } from "../../../../cluster/metadata/image.ts";

/** What groups ask of the cluster's metadata. A MetadataImage is one. */
export type Topics = Pick<MetadataImage, "topic" | "topicById" | "topics" | "brokers" | "position">;

/** Ids of those of the named topics that exist. */
export function existingIds(names: Iterable<string>, topics: Topics): Set<Uuid> {
  const ids = new Set<Uuid>();
  for (const name of names) {
    const topic = topics.topic(name);
    if (topic !== undefined) ids.add(topic.id);
  }
  return ids;
}
