import type { Uuid } from "../../core/base/uuid.ts";
import { SlicedWork } from "../../io/async/sliced_work.ts";
import type { Clock } from "../../io/clock.ts";
import type { LogDirectories } from "../../storage/directory/log_directories.ts";

/** A partition's directory. `topicId` is null if it has none that reads. */
export interface StoredPartition {
  readonly topic: string;
  readonly partition: number;
  readonly topicId: Uuid | null;
}

/** Reads in slices, because a controller in this process has to respond meanwhile. Rejects with DiskFault. */
export async function readStoredPartitions(directory: LogDirectories, clock: Clock): Promise<StoredPartition[]> {
  const stored: StoredPartition[] = [];
  await new SlicedWork(clock).run([...directory.partitions()], ({ partition, topic }) => {
    stored.push({ topic, partition, topicId: directory.topicIdOnDisk(topic, partition) });
  });
  return stored;
}
