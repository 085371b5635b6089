import type { MetadataImage, PartitionImage, TopicImage } from "../../../cluster/metadata/image.ts";
import type { ImageDelta } from "../../../cluster/metadata/image_delta.ts";

/** What a change of the metadata means to groups. New leaders and ISRs, which are most changes, mean nothing. */
export interface TopicChanges {
  readonly created: readonly string[];
  /** By name. */
  readonly deleted: ReadonlyMap<string, TopicImage>;
  /** The topics that were created or deleted, or have more partitions or other replicas. */
  readonly affected: readonly string[];
}

/** Each protocol of each shard asks about the same delta. */
const KNOWN = new WeakMap<ImageDelta, TopicChanges>();

export function topicChangesOf(image: MetadataImage, delta: ImageDelta): TopicChanges {
  const known = KNOWN.get(delta);
  if (known !== undefined) return known;
  const deleted = new Map(Array.from(delta.deletedTopics.values(), (topic) => [topic.name, topic]));
  const created: string[] = [];
  const affected = [...deleted.keys()];
  for (const id of delta.changedTopics) {
    const before = delta.base.topicById(id);
    const { name, partitions } = image.topicById(id)!;
    if (before === undefined) created.push(name);
    if (before === undefined || !hasSameReplicas(before.partitions, partitions)) affected.push(name);
  }
  const changes = { created, deleted, affected };
  KNOWN.set(delta, changes);
  return changes;
}

function hasSameReplicas(before: readonly PartitionImage[], now: readonly PartitionImage[]): boolean {
  // A partition keeps its array of replicas unless a record names them.
  return before.length === now.length && before.every(({ replicas }, index) => replicas === now[index]!.replicas);
}
