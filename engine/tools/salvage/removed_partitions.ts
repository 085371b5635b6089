import { isTiered } from "../../cluster/metadata/configs/tiered_topics.ts";
import type { Disk } from "../../io/disk.ts";
import { SILENT_LOGGER } from "../../io/logger.ts";
import { readLostNote } from "../../storage/directory/lost_note.ts";
import { DirectoryCheckpoints } from "../../storage/log/directory_checkpoints.ts";
import { partitionDirectoryName } from "../../storage/log/directory_names.ts";
import { LogDamaged } from "../../storage/log/verdict.ts";
import type { Finding } from "./recover_directory.ts";
import { imageIn } from "./stored_image.ts";
import type { Problem } from "../inspect/check_report.ts";
import { isRebuilt, removalDamage } from "../../storage/directory/log_verdicts.ts";

/**
 * The partitions of a single node that had records in `dir`, and have no directory. None, unless `nodeDirs` are all of
 * its data directories, because an operator may move a partition between them.
 */
export function removedPartitions(disk: Disk, dir: string, nodeDirs: readonly string[]): Finding[] {
  const isThere = (topic: string, partition: number): boolean =>
    nodeDirs.some((each) => disk.exists(`${each}/${partitionDirectoryName(topic, partition)}`));
  const checkpoints = new DirectoryCheckpoints(disk, dir, SILENT_LOGGER);
  const named = checkpoints.missing(isThere);
  const noted = readLostNote(disk, dir).filter(({ partition, topic }) => !isThere(topic, partition));
  const image = named.length + noted.length === 0 ? null : imageIn(disk, nodeDirs);
  if (image?.brokers.size !== 1 || image.brokers.values().some(({ logDirs }) => logDirs.length > nodeDirs.length))
    return [];
  const removed = new Map<string, Finding>();
  for (const { partition, topic } of [
    ...named,
    ...noted.filter((lost) => image.topic(lost.topic)?.id === lost.topicId && !isTiered(image, lost.topic)),
  ]) {
    if (image.topic(topic)?.partitions[partition] === undefined || isRebuilt(topic)) continue;
    const path = `${dir}/${partitionDirectoryName(topic, partition)}`;
    const found = new LogDamaged(path, removalDamage(checkpoints.of(topic, partition)), nodeDirs);
    removed.set(path, { topic, partition, found, salvaged: null });
  }
  return [...removed.values()];
}

export function removalProblems(disk: Disk, dir: string, nodeDirs: readonly string[]): Problem[] {
  const removed = removedPartitions(disk, dir, nodeDirs);
  return removed.map(({ found }) => ({ severity: "error", path: found.dir, message: found.message }));
}
