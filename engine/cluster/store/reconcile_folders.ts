import type { Uuid } from "../../core/base/uuid.ts";
import type { Logger } from "../../io/logger.ts";
import type { LogDirectories } from "../../storage/directory/log_directories.ts";
import type { MetadataImage } from "../metadata/image.ts";

/**
 * At the start: compares the partition directories with the metadata. It deletes only those of the topics in
 * `deletedIds`, which is asked only if the metadata does not know a directory. Throws DiskFault.
 */
export function reconcileFolders(
  directory: LogDirectories,
  image: MetadataImage,
  nodeId: number,
  deletedIds: () => ReadonlySet<Uuid>,
): void {
  let deleted: ReadonlySet<Uuid> | null = null;
  for (const { topic, partition } of [...directory.partitions()]) {
    if (image.topic(topic)?.partitions[partition] !== undefined) continue;
    deleted ??= deletedIds();
    const topicId = deleted.size === 0 ? null : directory.topicIdOnDisk(topic, partition);
    const isDeleted = topicId !== null && deleted.has(topicId) && image.topicById(topicId) === undefined;
    if (isDeleted) directory.deleteLogs(topic, [partition]);
    else directory.setAside(topic, partition);
  }
  directory.reconcile((name, index) => {
    const topic = image.topic(name);
    const at = topic?.partitions[index]?.replicas.indexOf(nodeId) ?? -1;
    return at < 0 ? null : { topicId: topic!.id, directoryId: topic!.partitions[index]!.directories[at] };
  });
}

/** In a cluster, where the other replicas have the records. */
export function warnOfLostFolders(directory: LogDirectories, logger: Logger): void {
  for (const folder of directory.lostFolders) {
    logger.warn("a partition directory that the checkpoints name is gone: the replica starts empty", { folder });
  }
}
