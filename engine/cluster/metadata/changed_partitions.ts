import type { MetadataImage, PartitionImage } from "./image.ts";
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
    const { name: topic, partitions } = image.topicById(id)!;
    for (const [index, before] of delta.base.topicById(id)?.partitions.entries() ?? []) {
      const now = partitions[index]!;
      if (now.partitionEpoch !== before.partitionEpoch) yield { topic, index, before, now };
    }
  }
}

/** Its new leader may lack records that were acknowledged. */
export function isUncleanElection({ before, now }: ChangedPartition): boolean {
  return now.leader >= 0 && now.leader !== before.leader && now.leaderRecoveryState === 1;
}

/** The brokers of `some` that `others` does not have. */
export function missingIn(others: readonly number[], some: readonly number[]): number[] {
  return some.filter((id) => !others.includes(id));
}
