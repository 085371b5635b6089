/** For --adopt: which partition directories have their first records in remote storage. */
import { readInt32 } from "../../core/base/int64.ts";
import type { Uuid } from "../../core/base/uuid.ts";
import { PARTITIONS_PER_REQUEST_MAX } from "../../core/model/limits.ts";
import { REMOTE_METADATA_TOPIC, isInternalTopic } from "../../core/model/topic_name.ts";
import type { Disk } from "../../io/disk.ts";
import type { MemberDirectory } from "../../storage/directory/log_directories.ts";
import { partitionDirectoryName } from "../../storage/log/directory_names.ts";
import { EPOCH_CHECKPOINT_FILE, parseEpochCheckpoint } from "../../storage/log/epoch_checkpoint.ts";
import { LOG_SUFFIX } from "../../storage/segment/segment_names.ts";
import type { FoundFolder } from "../metadata/plans/plan_adoption.ts";
import { holderOf } from "./several_directories.ts";

type Name = Pick<FoundFolder, "partition" | "topic">;

/** Throws DiskFault. */
export function markTiered(
  members: readonly MemberDirectory[],
  folders: readonly FoundFolder[],
  isTiering: boolean,
): FoundFolder[] {
  const diskOf = (name: Name): Disk => holderOf(members, name).disk;
  const pathOf = (name: Name): string =>
    `${holderOf(members, name).directory.dir}/${partitionDirectoryName(name.topic, name.partition)}`;
  const segmentsOf = (folder: Name): string[] =>
    diskOf(folder)
      .list(pathOf(folder))
      .filter((name) => name.endsWith(LOG_SUFFIX))
      .sort();
  const catalog = members
    .flatMap(({ directory }) => [...directory.partitions()])
    .filter(({ topic }) => topic === REMOTE_METADATA_TOPIC);
  const counts = new Map(folders.flatMap(({ topicId }) => (topicId === null ? [] : [[topicId, 0]])));
  for (const folder of catalog) {
    for (const segment of segmentsOf(folder)) {
      const bytes = Buffer.from(diskOf(folder).readAll(`${pathOf(folder)}/${segment}`)!);
      for (const [id, count] of counts) counts.set(id, Math.max(count, listedPartitions(bytes, id)));
    }
  }
  return folders.map((folder) => {
    const { partition, topic, topicId } = folder;
    if (topicId === null || isInternalTopic(topic) || topic === REMOTE_METADATA_TOPIC) return folder;
    if (catalog.length > 0) return { ...folder, tieredPartitions: counts.get(topicId)! };
    // Only a tiered log keeps the leader epochs of records that have left the disk.
    const localStart = Number.parseInt(segmentsOf(folder)[0] ?? "0", 10);
    const isTiered = isTiering && firstEpochStart(diskOf(folder), pathOf(folder)) < localStart;
    return isTiered ? { ...folder, tieredPartitions: partition + 1 } : folder;
  });
}

/** Every record of the catalog has a topic ID followed by a partition number. Its segments may be damaged. */
function listedPartitions(bytes: Buffer, topicId: Uuid): number {
  const id = Buffer.from(topicId, "base64url");
  let count = 0;
  for (let at = bytes.indexOf(id); at >= 0; at = bytes.indexOf(id, at + 1)) {
    const index = readInt32(bytes, at + id.length);
    if (index < PARTITIONS_PER_REQUEST_MAX) count = Math.max(count, index + 1);
  }
  return count;
}

function firstEpochStart(disk: Disk, path: string): number {
  const epochs = parseEpochCheckpoint(disk.readAll(`${path}/${EPOCH_CHECKPOINT_FILE}`) ?? new Uint8Array(0));
  return (epochs.ok ? epochs.value[0]?.startOffset : undefined) ?? Infinity;
}
