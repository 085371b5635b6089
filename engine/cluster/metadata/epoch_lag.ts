/**
 * Partition epochs are counted by each node as it replays the log, so a snapshot with a wrong count stays
 * wrong. Snapshots of early releases lack the increments of ClearElrRecord.
 */
import type { Uuid } from "../../core/base/uuid.ts";
import type { MetadataImage } from "./image.ts";
import { partitionRecord } from "./image_records.ts";
import type { MetadataRecord } from "./records.ts";

export interface EpochLag {
  readonly topicId: Uuid;
  readonly partitionIndex: number;
  /** How much too low the partition epoch is. */
  readonly lag: number;
}

/** The partitions whose epoch is lower in `own` than in `reference`, an image at the same offset. */
export function epochLags(own: MetadataImage, reference: MetadataImage): EpochLag[] {
  return [...own.topics()].flatMap(({ id: topicId, partitions }) =>
    partitions.flatMap(({ partitionEpoch }, partitionIndex) => {
      const right = reference.topicById(topicId)?.partitions[partitionIndex];
      const lag = (right?.partitionEpoch ?? 0) - partitionEpoch;
      return lag > 0 ? [{ topicId, partitionIndex, lag }] : [];
    }),
  );
}

/** Records that raise these epochs in `image`, which may be later than the one they were found in. */
export function epochCorrections(image: MetadataImage, lags: readonly EpochLag[]): MetadataRecord[] {
  return lags.flatMap(({ lag, partitionIndex, topicId }) => {
    const partition = image.topicById(topicId)?.partitions[partitionIndex];
    if (partition === undefined) return [];
    const corrected = { ...partition, partitionEpoch: partition.partitionEpoch + lag };
    return [partitionRecord(topicId, partitionIndex, corrected, image.metadataVersion)];
  });
}
