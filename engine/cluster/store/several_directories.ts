import { shellWords } from "../../core/base/shell_words.ts";
import type { Uuid } from "../../core/base/uuid.ts";
import type { Clock } from "../../io/clock.ts";
import type { Disk } from "../../io/disk.ts";
import type { Random } from "../../io/random.ts";
import { METADATA_LOG_DIRECTORY } from "../../storage/log/directory_names.ts";
import { LogDirectories } from "../../storage/directory/log_directories.ts";
import type { MemberDirectory } from "../../storage/directory/log_directories.ts";
import type { LogDirectory } from "../../storage/directory/log_directory.ts";
import { META_PROPERTIES_FILE } from "../../storage/directory/meta_properties.ts";
import type { MetaProperties } from "../../storage/directory/meta_properties.ts";
import { directoryIdOf, formatFurther } from "../metadata/log/format.ts";
import type { MetadataImage } from "../metadata/image.ts";
import type { PlaceOf } from "../metadata/plans/place_replicas.ts";
import type { RegisteredDirectories } from "../metadata/plans/plan_broker.ts";
import { DataDirectoryError, DiskFault } from "../../core/model/errors.ts";
import { hasMetadataFiles } from "./lost_metadata.ts";

/** A data directory in addition to the first, which has the metadata log. */
export interface DirectoryPlace {
  readonly dir: string;
  /** Each directory has its own Disk, because a fault latches the whole object. */
  readonly disk: Disk;
}

/** A broker's data directories, as it reports them to the cluster. */
export interface BrokerDirectories {
  /** The ids of the directories that may hold partitions. The broker registers these. */
  readonly ids: readonly Uuid[];
  readonly placeOf: PlaceOf;
  /** The ids of the directories that accept no more writes. */
  readonly failedIds: () => readonly Uuid[];
  /** `failedIds` reports the faults of their disks. */
  readonly places: readonly DirectoryPlace[];
}

export interface NodeIdentity {
  readonly clusterId: string;
  readonly nodeId: number;
  readonly directoryId: Uuid;
}

/** Throws DataDirectoryError when the metadata log is not in the first directory, `dir`. Changes nothing. */
export function refuseMisplaced(dir: string, others: readonly DirectoryPlace[]): void {
  for (const other of others) {
    if (!hasMetadataLog(other)) continue;
    const advice = "name its directory first in log.dirs, or in metadata.log.dir";
    throw new DataDirectoryError("FOREIGN", `the metadata log is in ${other.dir}, not in ${dir}: ${advice}`);
  }
}

/** An unreadable directory is skipped (held_directories.ts). */
function hasMetadataLog({ dir, disk }: DirectoryPlace): boolean {
  try {
    return hasMetadataFiles(disk, `${dir}/${METADATA_LOG_DIRECTORY}`);
  } catch (error) {
    if (!(error instanceof DiskFault)) throw error;
    return false;
  }
}

/** The directory with this partition's folder, which must exist. */
export function holderOf(
  members: readonly MemberDirectory[],
  { partition, topic }: { readonly topic: string; readonly partition: number },
): MemberDirectory {
  return members.find(({ directory }) => directory.hasPartition(topic, partition))!;
}

/** Null if none of them is formatted. */
export function firstMeta(members: readonly MemberDirectory[]): MetaProperties | null {
  return members.find(({ directory }) => directory.meta !== null)?.directory.meta ?? null;
}

/** Throws DataDirectoryError when the first directory is new and others are not: its disk is missing. */
export function refuseNewFirst(first: LogDirectory, others: readonly MemberDirectory[]): void {
  const known = others.find(({ directory }) => directory.meta !== null)?.directory;
  if (first.meta !== null || known === undefined) return;
  const why = `${first.dir} is new, but ${known.dir} has data of cluster ${known.meta!.clusterId}`;
  const advice =
    "mount the disk with the metadata log, or name its directory first in log.dirs. If that disk is lost, " +
    `add --join HOST:PORT --replace ${known.meta!.nodeId} in a cluster; ` +
    "on a single node, recreate the topics with `millrace serve --adopt`";
  throw new DataDirectoryError("FOREIGN", `${why}: ${advice}`);
}

/**
 * Throws DataDirectoryError for an unformatted directory. A cluster broker does not format one at startup: it may be
 * the mount point of a missing disk, whose replicas would all be copied into it.
 */
export function refuseNew(firstDir: string, others: readonly MemberDirectory[]): void {
  const unformatted = others.find(({ directory }) => directory.meta === null);
  if (unformatted === undefined) return;
  const advice = `mount its disk, or if it is a new one, ${formatAdvice(firstDir, unformatted)}`;
  throw new DataDirectoryError("FOREIGN", `${unformatted.directory.dir} is not formatted: ${advice}`);
}

function formatAdvice(firstDir: string, { directory }: MemberDirectory): string {
  return `run \`millrace format --ignore-formatted ${shellWords([firstDir, directory.dir])}\``;
}

/**
 * Returns the directories that the metadata uses but the configuration lacks; call it before any write. Throws
 * DataDirectoryError if a new directory may be the mount point of such a missing disk.
 */
export function missingDirectories(
  image: MetadataImage,
  { directoryId, nodeId }: NodeIdentity,
  firstDir: string,
  others: readonly MemberDirectory[],
): Uuid[] {
  const present = new Set([directoryId, ...others.map(({ directory }) => directory.meta?.directoryId)]);
  const gone = (image.brokers.get(nodeId)?.logDirs ?? []).filter((id) => !present.has(id));
  if (gone.length === 0) return [];
  const needed = new Set<Uuid>();
  for (const { partitions } of image.topics()) {
    for (const { directories, replicas } of partitions) {
      const id = directories[replicas.indexOf(nodeId)];
      if (id !== undefined) needed.add(id);
    }
  }
  const missing = gone.filter((id) => needed.has(id));
  const unformatted = others.find(({ directory }) => directory.meta === null);
  if (missing.length > 0 && unformatted !== undefined) {
    const lost = `the directory with directory.id=${missing[0]} is missing`;
    const why = `${unformatted.directory.dir} is empty, and ${lost}`;
    const advice = `mount its disk, or if that is lost, ${formatAdvice(firstDir, unformatted)}`;
    throw new DataDirectoryError("FOREIGN", `${why}: ${advice}`);
  }
  return missing;
}

/** Formats new directories and passes the ids of all to `directories`. */
export function identifyDirectories(
  directories: LogDirectories,
  others: readonly MemberDirectory[],
  identity: NodeIdentity,
  missing: readonly Uuid[],
  options: { readonly clock: Clock; readonly random: Random },
): RegisteredDirectories {
  const { clock, random } = options;
  const ids = [
    identity.directoryId,
    ...others.map(({ directory, disk }) => {
      const parts = { clock, random, disk, dir: directory.dir, ...identity };
      directory.meta ??= formatFurther(parts);
      return directoryIdOf(directory.meta, parts);
    }),
  ];
  const double = ids.findIndex((id, at) => ids.indexOf(id) !== at);
  if (double > 0) {
    const { dir } = others[double - 1]!.directory;
    const why = `${dir} is a copy of another directory in log.dirs: both have directory.id=${ids[double]}`;
    throw new DataDirectoryError("FOREIGN", `${why} in ${META_PROPERTIES_FILE}`);
  }
  directories.identify(ids, missing);
  const placeOf: PlaceOf = (topic, partition, named) => directories.resolvePlace(topic, partition, named);
  return { ids: [...ids.slice(directories.isFirstApart ? 1 : 0), ...missing], placeOf };
}
