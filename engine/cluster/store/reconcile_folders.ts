import type { Uuid } from "../../core/base/uuid.ts";
import type { Logger } from "../../io/logger.ts";
import type { LogDirectories } from "../../storage/directory/log_directories.ts";
import type { MetadataImage } from "../metadata/image.ts";
import { DiskFault } from "../../core/model/errors.ts";
import { readLostNote } from "../../storage/directory/lost_note.ts";
import type { Log } from "../../storage/log/log.ts";
import { isTiered } from "../metadata/configs/tiered_topics.ts";
import type { DirectoryPlace } from "./several_directories.ts";
import { isRebuilt } from "../../storage/directory/log_verdicts.ts";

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

/** After `reconcileFolders`. Only other replicas can make up for a lost directory. */
export function resolveLostFolders(directory: LogDirectories, node: StartingNode, logger: Logger): void {
  const { dir, disk, image, peers } = node;
  if (peers === null) {
    const noted = readLostNote(disk, dir).filter(({ topic, topicId }) => image.topic(topic)?.id === topicId);
    return directory.refuseLost(noted.filter(({ topic }) => !isTiered(image, topic) && !isRebuilt(topic)));
  }
  for (const folder of directory.lostFolders) {
    logger.warn("a partition directory that the checkpoints name is gone: the replica starts empty", { folder });
  }
}

interface StartingNode extends DirectoryPlace {
  readonly image: MetadataImage;
  readonly peers: object | null;
}

/** Whether an open log with records has lost its directory. */
export function isRemoved(log: Log): boolean {
  try {
    return log.isOnDisk && log.logEndOffset > 0 && log.disk.fault === null && !log.disk.exists(log.dir);
  } catch (error) {
    if (error instanceof DiskFault) return false; // a failed stat is no evidence of a removal
    throw error;
  }
}
