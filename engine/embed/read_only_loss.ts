import { lossText } from "../cluster/store/lost_partitions.ts";
import type { ReadOnlyPartition } from "../cluster/store/read_only_partition.ts";
import type { Disk } from "../io/disk.ts";
import { SILENT_LOGGER } from "../io/logger.ts";
import type { Logger } from "../io/logger.ts";
import { readLostNote } from "../storage/directory/lost_note.ts";
import { DirectoryCheckpoints } from "../storage/log/directory_checkpoints.ts";
import { warnProgram } from "./warnings.ts";

export function warnIfLost(disk: Disk, dir: string, source: ReadOnlyPartition, logger: Logger): void {
  const loss = lossOf(disk, dir, source);
  if (loss !== null) warnProgram(logger, loss);
}

/** Null unless a partition that is opened read-only had records, and has no directory. */
export function lossOf(disk: Disk, dir: string, source: ReadOnlyPartition): string | null {
  const { index, log, topic, topicId } = source;
  if (disk.exists(log.dir)) return null;
  const isNoted = readLostNote(disk, dir).some((lost) => lost.topicId === topicId && lost.partition === index);
  const { highWatermark, recoveryPoint } = new DirectoryCheckpoints(disk, dir, SILENT_LOGGER).of(topic, index);
  if (!isNoted && Math.max(highWatermark ?? 0, recoveryPoint) === 0) return null;
  return lossText(dir, { topic, partition: index });
}
