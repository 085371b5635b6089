import type { Disk } from "../../io/disk.ts";
import {
  METADATA_LOG_DIRECTORY,
  ZNODE_LOG_DIRECTORY,
  parsePartitionDirectory,
} from "../../storage/log/directory_names.ts";
import type { LogDirectories } from "../../storage/directory/log_directories.ts";
import { META_PROPERTIES_FILE } from "../../storage/directory/meta_properties.ts";
import { LOG_SUFFIX } from "../../storage/segment/segment_names.ts";
import { topicsBeforeDamage } from "../metadata/log/topics_before_damage.ts";
import type { MetadataImage } from "../metadata/image.ts";
import { DataDirectoryError } from "../../core/model/errors.ts";

const SNAPSHOT_SUFFIX = ".checkpoint";

export const LOST_METADATA_ADVICE =
  `restore ${METADATA_LOG_DIRECTORY} and ${META_PROPERTIES_FILE} from a backup, or recreate the topics from ` +
  "their directories with `millrace serve --adopt`";

/**
 * The topics with folders in a data directory whose metadata log is lost, sorted; empty if a metadata log exists, even
 * one without topics. Changes nothing.
 */
export function topicsWithoutMetadata(disk: Disk, dir: string): string[] {
  if (hasMetadataFiles(disk, `${dir}/${METADATA_LOG_DIRECTORY}`)) return [];
  if (!disk.exists(`${dir}/${META_PROPERTIES_FILE}`)) return [];
  const folders = disk.listEntries(dir).filter(({ isDirectory }) => isDirectory);
  const partitions = folders.flatMap(({ name }) => {
    const isRaftLog = name === METADATA_LOG_DIRECTORY || name === ZNODE_LOG_DIRECTORY;
    const partition = isRaftLog ? null : parsePartitionDirectory(name);
    return partition?.kind === "live" ? [partition] : [];
  });
  return sortedNames(partitions);
}

/** `path` is the directory of a metadata log. */
export function hasMetadataFiles(disk: Disk, path: string): boolean {
  return (
    disk.isDirectory(path) &&
    disk
      .list(path)
      .some(
        (name) => (name.endsWith(LOG_SUFFIX) || name.endsWith(SNAPSHOT_SUFFIX)) && disk.fileSize(`${path}/${name}`) > 0,
      )
  );
}

/** Throws DataDirectoryError unless `topics` is empty, because a new metadata log would lack them. */
export function refuseLost(dir: string, topics: readonly string[]): void {
  if (topics.length > 0) throw lost(dir, topics, "no metadata log");
}

/**
 * Throws DataDirectoryError if recovery, which truncates the metadata log at damage, would lose topics that have a
 * folder. A folder is created only after its topic is durable, so such damage is not a torn write.
 */
export function refuseDamage(
  disk: Disk,
  directory: Pick<LogDirectories, "dir" | "partitions" | "topicIdOnDisk">,
  image: MetadataImage,
): void {
  const { dir } = directory;
  const unknown = [...directory.partitions()].filter(
    ({ partition, topic }) => image.topic(topic)?.partitions[partition] === undefined,
  );
  if (unknown.length === 0) return;
  if (image.metadataVersion === 0) throw lost(dir, sortedNames(unknown), "its metadata log is empty");
  const known = topicsBeforeDamage(disk, `${dir}/${METADATA_LOG_DIRECTORY}`);
  if (known === null) return;
  const gone = unknown.filter(({ partition, topic }) => {
    const id = directory.topicIdOnDisk(topic, partition);
    return id !== null && !known.has(id);
  });
  if (gone.length > 0) throw lost(dir, sortedNames(gone), "its metadata log is damaged before its creation");
}

function lost(dir: string, [first, ...others]: readonly string[], why: string): DataDirectoryError {
  const topics = others.length === 0 ? first : `${first} and ${others.length} more`;
  const message = `${dir} has the topic ${topics}, but ${why}: ${LOST_METADATA_ADVICE}`;
  return new DataDirectoryError("DAMAGED", message);
}

function sortedNames(partitions: Iterable<{ readonly topic: string }>): string[] {
  return [...new Set(Array.from(partitions, ({ topic }) => topic))].sort();
}
