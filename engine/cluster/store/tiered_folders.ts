/** For --adopt: which partition directories have their first records in remote storage. */
import { REMOTE_METADATA_TOPIC, isInternalTopic } from "../../core/model/topic_name.ts";
import type { Disk } from "../../io/disk.ts";
import type { LogDirectory } from "../../storage/directory/log_directory.ts";
import { partitionDirectoryName } from "../../storage/log/directory_names.ts";
import { EPOCH_CHECKPOINT_FILE, parseEpochCheckpoint } from "../../storage/log/epoch_checkpoint.ts";
import { LOG_SUFFIX } from "../../storage/segment/segment_names.ts";
import type { FoundFolder } from "../metadata/plan_adoption.ts";

/** Throws DiskFault. */
export function markTiered(
  disk: Disk,
  directory: LogDirectory,
  folders: readonly FoundFolder[],
  isTiering: boolean,
): FoundFolder[] {
  const pathOf = ({ partition, topic }: Pick<FoundFolder, "partition" | "topic">): string =>
    `${directory.dir}/${partitionDirectoryName(topic, partition)}`;
  const segmentsOf = (path: string): string[] =>
    disk
      .list(path)
      .filter((name) => name.endsWith(LOG_SUFFIX))
      .sort();
  const catalog = [...directory.partitions()]
    .filter(({ topic }) => topic === REMOTE_METADATA_TOPIC)
    .map(pathOf);
  const unlisted = new Set(folders.flatMap(({ topicId }) => topicId ?? []));
  for (const file of catalog.flatMap((path) => segmentsOf(path).map((name) => `${path}/${name}`))) {
    const bytes = Buffer.from(disk.readAll(file)!);
    for (const id of unlisted) if (bytes.includes(Buffer.from(id, "base64url"))) unlisted.delete(id);
  }
  return folders.map((folder) => {
    const { topic, topicId } = folder;
    const localStart = Number.parseInt(segmentsOf(pathOf(folder))[0] ?? "0", 10);
    if (localStart === 0 || topicId === null || isInternalTopic(topic) || topic === REMOTE_METADATA_TOPIC)
      return folder;
    if (catalog.length > 0) return { ...folder, isTiered: !unlisted.has(topicId) };
    // Only a tiered log keeps the leader epochs of records that have left the disk.
    return { ...folder, isTiered: isTiering && firstEpochStart(disk, pathOf(folder)) < localStart };
  });
}

function firstEpochStart(disk: Disk, path: string): number {
  const epochs = parseEpochCheckpoint(disk.readAll(`${path}/${EPOCH_CHECKPOINT_FILE}`) ?? new Uint8Array(0));
  return (epochs.ok ? epochs.value[0]?.startOffset : undefined) ?? Infinity;
}
