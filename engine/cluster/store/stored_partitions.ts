import type { Uuid } from "../../core/base/uuid.ts";
import { Turn } from "../../io/async/turn.ts";
import type { Clock } from "../../io/clock.ts";
import type { LogDirectories } from "../../storage/directory/log_directories.ts";

/** A partition's directory. `topicId` is null if it has none that reads. */
export interface StoredPartition {
  readonly topic: string;
  readonly partition: number;
  readonly topicId: Uuid | null;
}

/** Reads in slices, because a controller in this process has to respond meanwhile. Rejects with DiskFault. */
export function readStoredPartitions(directory: LogDirectories, clock: Clock): Promise<StoredPartition[]> {
  return new Turn(clock).map([...directory.partitions()], ({ partition, topic }) => ({
    topic,
    partition,
    topicId: directory.topicIdOnDisk(topic, partition),
  }));
}
