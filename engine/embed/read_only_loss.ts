import { lossText } from "../cluster/store/lost_partitions.ts";
import type { ReadOnlyPartition } from "../cluster/store/read_only_partition.ts";
import type { Logger } from "../io/logger.ts";
import { readLostNote } from "../storage/directory/lost_note.ts";
import { warnProgram } from "./warnings.ts";
import type { ForeignDirectory } from "../cluster/store/foreign_directory.ts";

export function warnIfLost(directory: ForeignDirectory, source: ReadOnlyPartition, logger: Logger): void {
  const loss = lossOf(directory, source);
  if (loss !== null) warnProgram(logger, loss);
}

/** Null unless a partition that is opened read-only had records, and has no directory. */
export function lossOf({ dir, stored }: ForeignDirectory, source: ReadOnlyPartition): string | null {
  const { index, log, topic, topicId } = source;
  const { disk } = log;
  if (disk.exists(log.dir)) return null;
  const isNoted = readLostNote(disk, dir).some((lost) => lost.topicId === topicId && lost.partition === index);
  const { highWatermark, recoveryPoint } = stored.get().checkpoints.of(topic, index);
  if (!isNoted && Math.max(highWatermark ?? 0, recoveryPoint) === 0) return null;
  return lossText(dir, { topic, partition: index });
}
