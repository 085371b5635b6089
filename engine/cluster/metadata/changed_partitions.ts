import type { MetadataImage, PartitionImage, TopicImage } from "./image.ts";
import type { ImageDelta } from "./image_delta.ts";

export interface ChangedPartition {
  readonly topic: string;
  readonly index: number;
  readonly before: PartitionImage;
  readonly now: PartitionImage;
}

/** The existing partitions that `delta` changed. */
export function* changedPartitions(image: MetadataImage, delta: ImageDelta): Generator<ChangedPartition> {
  for (const id of delta.changedTopics) {
    const earlier = delta.base.topicById(id);
    if (earlier === undefined) continue;
    const topic = image.topicById(id)!;
    for (const index of changedIndexes(earlier, topic)) {
      const before = earlier.partitions[index];
      const now = topic.partitions[index]!;
      if (before === undefined || now.partitionEpoch === before.partitionEpoch) continue;
      yield { topic: topic.name, index, before, now };
    }
  }
}

/** The partitions of `now` that are new or may differ. Consecutive images share all others. */
export function changedIndexes(before: TopicImage | undefined, now: TopicImage): number[] {
  const earlier = before?.partitions ?? [];
  const indexes: number[] = [];
  for (let index = 0; index < now.partitions.length; index++) {
    if (now.partitions[index] !== earlier[index]) indexes.push(index);
  }
  return indexes;
}

/** Its new leader may lack records that were acknowledged. */
export function isUncleanElection({ before, now }: ChangedPartition): boolean {
  return now.leader >= 0 && now.leader !== before.leader && now.leaderRecoveryState === 1;
}

/** The brokers of `some` that `others` does not have. */
export function missingIn(others: readonly number[], some: readonly number[]): number[] {
  return some.filter((id) => !others.includes(id));
}
