import type { DirectoryEntry, Disk } from "../../io/disk.ts";
import { DataDirectoryError, DiskFault } from "../../core/model/errors.ts";
import { FRONTS_FILE, OFFSET_CHECKPOINT_FILES, PURGED_FILE } from "../log/checkpoint_file.ts";
import { CLEAN_SHUTDOWN_FILE } from "./clean_shutdown.ts";
import {
  BROKERS_DIRECTORY,
  JOURNAL_DIRECTORY,
  LOCK_FILE,
  LOST_AND_FOUND,
  METADATA_LOG_DIRECTORY,
  REMOTE_INDEX_DIRECTORY,
  ZNODE_LOG_DIRECTORY,
  RESERVE_FILE,
  RESTORING_DIRECTORY,
  parsePartitionDirectory,
} from "../log/directory_names.ts";
import type { PartitionDirectoryName } from "../log/directory_names.ts";
import {
  META_PROPERTIES_FILE,
  NEWEST_META_VERSION,
  metaPropertiesVersion,
  parseMetaProperties,
} from "./meta_properties.ts";
import type { MetaProperties } from "./meta_properties.ts";
import { SCRUB_NOTE_FILE } from "../segment/scrub_note.ts";
import { LOG_SUFFIX } from "../segment/segment_names.ts";
import { CLOCK_NOTE_FILE } from "./clock_note.ts";

/** A data directory as it lies there, read without a lock and without changing anything. */
export interface DirectoryState {
  /** Null: not formatted yet; then there is nothing in it that formatting could destroy. */
  readonly meta: MetaProperties | null;
  readonly partitions: readonly FoundPartition[];
}

export interface FoundPartition extends PartitionDirectoryName {
  readonly directoryName: string;
}

/** What a directory must say of itself; null where anything will do. */
export interface ExpectedIdentity {
  readonly clusterId: string | null;
  readonly nodeId: number | null;
  /** Folders of partitions do not hinder formatting: topics are made from them. */
  readonly mayAdopt?: boolean;
}

export const ANY_NODE: ExpectedIdentity = { clusterId: null, nodeId: null };

/** What replaceFile calls a file that is not in place yet. */
const TEMPORARY_SUFFIX = ".tmp";

/** A file that formatting writes, or that an interrupted formatting may leave behind. */
const FORMAT_FILES: ReadonlySet<string> = new Set([
  LOCK_FILE,
  "bootstrap.checkpoint",
  ...OFFSET_CHECKPOINT_FILES,
  CLEAN_SHUTDOWN_FILE,
  SCRUB_NOTE_FILE,
  PURGED_FILE,
  FRONTS_FILE,
  CLOCK_NOTE_FILE,
  RESERVE_FILE,
]);

/**
 * Reads what the directory is. Throws DataDirectoryError: FOREIGN (other cluster or node, a directory
 * that is no partition's, or files of something else), NEWER_FORMAT, DAMAGED; DiskFault when it cannot
 * be read.
 */
export function inspectDirectory(
  disk: Disk,
  dir: string,
  expected: ExpectedIdentity,
): DirectoryState {
  const entries = listEntries(disk, dir);
  refuseRestoring(dir, entries);
  const meta = readMeta(disk, dir);
  if (meta === null) refuseForeignFiles(disk, dir, entries, expected.mayAdopt === true);
  else checkIdentity(dir, meta, expected);
  return { meta, partitions: foundPartitions(dir, entries) };
}

/** Throws DataDirectoryError where a restore has not come to its end. */
function refuseRestoring(dir: string, entries: readonly DirectoryEntry[]): void {
  if (!entries.some(({ name }) => name === RESTORING_DIRECTORY)) return;
  const text = `${dir} is only partly restored: run \`millrace restore\` again, or call restoreDatabase again`;
  throw new DataDirectoryError("DAMAGED", text);
}

function listEntries(disk: Disk, dir: string): DirectoryEntry[] {
  try {
    return disk.listEntries(dir).filter(({ name }) => name !== LOST_AND_FOUND);
  } catch (error) {
    if (!(error instanceof DiskFault)) throw error;
    if (error.systemCode === "ENOENT") {
      throw new DataDirectoryError("FOREIGN", `${dir} does not exist`, error);
    }
    if (error.systemCode === "ENOTDIR") {
      throw new DataDirectoryError("FOREIGN", `${dir} is not a directory`, error);
    }
    throw error;
  }
}

function readMeta(disk: Disk, dir: string): MetaProperties | null {
  const path = `${dir}/${META_PROPERTIES_FILE}`;
  const bytes = disk.readAll(path);
  if (bytes === null) return null;
  const meta = parseMetaProperties(bytes);
  if (meta.ok) return meta.value;
  const version = metaPropertiesVersion(bytes);
  if (version !== null && version > NEWEST_META_VERSION) {
    throw new DataDirectoryError(
      "NEWER_FORMAT",
      `${dir} was formatted by a later release (version ${version}, this one knows up to ` +
        `${NEWEST_META_VERSION}): use that release`,
    );
  }
  throw new DataDirectoryError("DAMAGED", `${path}: ${meta.reason}`);
}

function checkIdentity(dir: string, meta: MetaProperties, expected: ExpectedIdentity): void {
  if (meta.version === 0) {
    throw new DataDirectoryError(
      "FOREIGN",
      `${dir} was formatted for ZooKeeper (version 0 of ${META_PROPERTIES_FILE}), not for KRaft`,
    );
  }
  if (expected.clusterId !== null && meta.clusterId !== expected.clusterId) {
    throw new DataDirectoryError(
      "FOREIGN",
      `${dir} belongs to cluster ${meta.clusterId}, not to ${expected.clusterId}`,
    );
  }
  if (expected.nodeId !== null && meta.nodeId !== expected.nodeId) {
    throw new DataDirectoryError(
      "FOREIGN",
      `${dir} belongs to node ${meta.nodeId}, but node.id is ${expected.nodeId}`,
    );
  }
}

/** Formatting somebody's home directory would be a poor surprise. */
function refuseForeignFiles(
  disk: Disk,
  dir: string,
  entries: readonly DirectoryEntry[],
  mayAdopt: boolean,
): void {
  const foreign = entries.filter(({ isDirectory, name }) => {
    // File managers and version control leave files such as .DS_Store and .gitkeep in an empty directory.
    if (!isDirectory && name.startsWith(".")) return false;
    if (name === BROKERS_DIRECTORY) return false; // other brokers' directories, which may be mount points
    if (FORMAT_FILES.has(name) || name.endsWith(TEMPORARY_SUFFIX)) return false;
    return name !== METADATA_LOG_DIRECTORY || holdsRecords(disk, `${dir}/${name}`);
  });
  if (foreign.length === 0) return;
  const hasMetadata = foreign.some(({ name }) => name === METADATA_LOG_DIRECTORY);
  if (foreign.every(isOfTopic) && foreign.length > Number(hasMetadata)) {
    if (mayAdopt && !hasMetadata) return;
    const first = hasMetadata ? `move ${METADATA_LOG_DIRECTORY} away and ` : "";
    const advice = `or ${first}recreate the topics with \`millrace serve --adopt\``;
    const lost = `${dir} has partition directories, but no ${META_PROPERTIES_FILE}`;
    const restore = `restore it and ${METADATA_LOG_DIRECTORY} from a backup`;
    throw new DataDirectoryError("FOREIGN", `${lost}: ${restore}, ${advice}`);
  }
  const first = foreign.map(({ name }) => name).sort()[0];
  throw new DataDirectoryError(
    "FOREIGN",
    `${dir} is not a data directory and not empty (it holds "${first}"): name another one`,
  );
}

function isOfTopic({ isDirectory, name }: DirectoryEntry): boolean {
  return isDirectory && parsePartitionDirectory(name) !== null;
}

function holdsRecords(disk: Disk, logDir: string): boolean {
  if (!disk.isDirectory(logDir)) return true; // a file of that name is nobody's formatting
  return disk.list(logDir).some((name) =>
    name.endsWith(LOG_SUFFIX) && disk.fileSize(`${logDir}/${name}`) > 0);
}

/** They are no partition's, or opened by others. */
const OTHER_DIRECTORIES: ReadonlySet<string> = new Set([
  BROKERS_DIRECTORY,
  JOURNAL_DIRECTORY,
  METADATA_LOG_DIRECTORY,
  REMOTE_INDEX_DIRECTORY,
  ZNODE_LOG_DIRECTORY,
]);

function foundPartitions(dir: string, entries: readonly DirectoryEntry[]): FoundPartition[] {
  const found: FoundPartition[] = [];
  for (const { name, isDirectory } of entries) {
    if (!isDirectory || OTHER_DIRECTORIES.has(name)) continue;
    const partition = parsePartitionDirectory(name);
    if (partition === null) {
      throw new DataDirectoryError(
        "FOREIGN",
        `${dir}/${name} is not of the form topic-partition: move it out of the data directory`,
      );
    }
    found.push({ ...partition, directoryName: name });
  }
  return found;
}
