import type { Uuid } from "../../core/base/uuid.ts";
import type { Disk } from "../../io/disk.ts";
import * as checkpoint from "../../storage/log/checkpoint_file.ts";
import {
  METADATA_LOG_DIRECTORY,
  ZNODE_LOG_DIRECTORY,
  parsePartitionDirectory,
} from "../../storage/log/directory_names.ts";
import { readForeignCheckpoint } from "../../storage/log/foreign_checkpoints.ts";
import { ANY_NODE, inspectDirectory } from "../../storage/directory/directory_state.ts";
import { META_PROPERTIES_FILE } from "../../storage/directory/meta_properties.ts";
import { PARTITION_METADATA_FILE, parsePartitionMetadata } from "../../storage/log/partition_metadata.ts";
import type { MetadataImage } from "../../cluster/metadata/image.ts";
import { UsageError } from "../../core/model/errors.ts";
import { hasMetadataFiles } from "../../cluster/store/lost_metadata.ts";
import { nameOf } from "./manifest.ts";
import type { SavedDirectory, SavedLog } from "./manifest.ts";
import { Overtaken } from "./unsteady.ts";
import { ENSEMBLE_ID } from "../../zookeeper/stored_znodes.ts";

export type Place = Pick<SavedLog, "topic" | "partition">;

export interface Checkpoints {
  readonly synced: checkpoint.OffsetCheckpoint;
  readonly starts: checkpoint.OffsetCheckpoint;
  readonly cleaned: checkpoint.OffsetCheckpoint;
}

/** The data directories of a node that may be running. Takes no lock, and changes nothing. */
export class LiveNode {
  readonly disk: Disk;
  readonly clusterId: string;
  readonly nodeId: number;
  /** The first directory holds the metadata log. */
  readonly directories: readonly Omit<SavedDirectory, "files">[];
  /** The partitions of the last listing whose name differs from another's only by case. */
  #twins: ReadonlySet<string> = new Set();

  /** Throws UsageError, DataDirectoryError. */
  constructor(disk: Disk, paths: readonly string[]) {
    this.disk = disk;
    const unformatted = paths.find((path) => !disk.exists(`${path}/${META_PROPERTIES_FILE}`));
    if (unformatted !== undefined) {
      throw new UsageError(`${unformatted} is not a data directory: it has no ${META_PROPERTIES_FILE}`);
    }
    const folders = [METADATA_LOG_DIRECTORY, ...(isZooKeeperAlone(disk, paths) ? [ZNODE_LOG_DIRECTORY] : [])];
    const first = paths.find((path) => folders.some((name) => hasMetadataFiles(disk, `${path}/${name}`)));
    if (first === undefined) {
      throw new UsageError(`${paths.join(", ")}: no metadata log: name all data directories of the node`);
    }
    const meta = inspectDirectory(disk, first, ANY_NODE).meta!;
    this.clusterId = meta.clusterId!;
    this.nodeId = meta.nodeId!;
    this.directories = [...new Set([first, ...paths])].map((path) => ({
      path,
      id: inspectDirectory(disk, path, meta).meta!.directoryId,
    }));
  }

  /** Throws UsageError when the node has partitions in a directory that was not named. */
  requireAll(image: MetadataImage): void {
    const missing = (image.brokers.get(this.nodeId)?.logDirs ?? []).filter(
      (id) => !this.directories.some((directory) => directory.id === id),
    );
    for (const { name, partitions } of image.topics()) {
      if (!partitions.some(({ directories }) => directories.some((id) => missing.includes(id)))) continue;
      throw new UsageError(`topic ${name} has partitions in another directory: name all of log.dirs`);
    }
  }

  /** Lists all partitions, including those that are moving between directories. */
  places(): Place[] {
    // List twice, because a partition may move into a directory that has already been listed.
    const folders = [...this.#folders(), ...this.#folders()];
    const byName = new Map(folders.map((place) => [nameOf(place), place]));
    const spellings = Map.groupBy(byName.keys(), (name) => name.toLowerCase());
    this.#twins = new Set([...spellings.values()].filter(({ length }) => length > 1).flat());
    return [...byName.values()];
  }

  /** Returns null if the partition was deleted. Throws Overtaken. */
  find(place: Place): { readonly directory: number; readonly path: string } | null {
    const paths = this.directories.map(({ path }) => `${path}/${nameOf(place)}`);
    const directory = this.directories.findIndex(({ path }) => this.#hasFolder(path, nameOf(place)));
    if (directory >= 0) return { directory, path: paths[directory]! };
    if (paths.length === 1 || !this.places().some((other) => nameOf(other) === nameOf(place))) return null;
    throw new Overtaken(`${nameOf(place)} is half-way between two directories`);
  }

  topicIdIn(folder: string): Uuid | null {
    const bytes = this.disk.readAll(`${folder}/${PARTITION_METADATA_FILE}`);
    const parsed = bytes === null ? null : parsePartitionMetadata(bytes);
    return parsed?.ok === true ? parsed.value.topicId : null;
  }

  /** Returns one entry per directory. */
  checkpoints(): Checkpoints[] {
    return this.directories.map(({ path }) => ({
      synced: readForeignCheckpoint(this.disk, `${path}/${checkpoint.RECOVERY_POINT_FILE}`),
      starts: readForeignCheckpoint(this.disk, `${path}/${checkpoint.LOG_START_FILE}`),
      cleaned: readForeignCheckpoint(this.disk, `${path}/${checkpoint.CLEANER_FILE}`),
    }));
  }

  /** Where the file system ignores case, only a listing tells a partition's directory from its twin's. */
  #hasFolder(dir: string, name: string): boolean {
    return this.disk.isDirectory(`${dir}/${name}`) && (!this.#twins.has(name) || this.disk.list(dir).includes(name));
  }

  #folders(): Place[] {
    return this.directories
      .flatMap(({ path }) => this.disk.listEntries(path))
      .flatMap((entry) => {
        const isLog = entry.isDirectory && ![METADATA_LOG_DIRECTORY, ZNODE_LOG_DIRECTORY].includes(entry.name);
        const name = isLog ? parsePartitionDirectory(entry.name) : null;
        if (name?.kind !== "live" && name?.kind !== "future") return [];
        return { topic: name.topic, partition: name.partition };
      });
  }
}

/** A single `millrace zookeeper` has no metadata log. */
function isZooKeeperAlone(disk: Disk, [path]: readonly string[]): boolean {
  return inspectDirectory(disk, path!, ANY_NODE).meta?.clusterId === ENSEMBLE_ID;
}
