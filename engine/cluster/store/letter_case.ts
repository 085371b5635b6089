/** Keeps topics whose names differ only by case apart on a file system that ignores case, as on macOS and Windows. */
import { DataDirectoryError, DiskFault } from "../../core/model/errors.ts";
import type { LogDirectories, MemberDirectory } from "../../storage/directory/log_directories.ts";
import { META_PROPERTIES_FILE } from "../../storage/directory/meta_properties.ts";
import { partitionDirectoryName } from "../../storage/log/directory_names.ts";
import type { MetadataImage, TopicImage } from "../metadata/image.ts";
import { topicsIgnoringCase } from "../metadata/topics_ignoring_case.ts";
import type { DirectoryPlace } from "./several_directories.ts";

/** For a formatted directory. */
export function ignoresCase(place: DirectoryPlace): boolean {
  return ignoresCaseOf(place, META_PROPERTIES_FILE);
}

/** Looks up an existing file under another spelling, so it writes nothing. */
export function ignoresCaseOf({ dir, disk }: DirectoryPlace, file: string): boolean {
  const respelled = file.toUpperCase();
  try {
    return disk.exists(`${dir}/${respelled}`) && !disk.list(dir).includes(respelled);
  } catch (error) {
    if (error instanceof DiskFault) return false; // no partition is opened on a failed disk
    throw error;
  }
}

/** Throws DataDirectoryError if the partition, moved to this data directory, would take another's directory. */
export function refuseSharedMove({ directory, disk }: MemberDirectory, topic: string, index: number): void {
  const { dir } = directory;
  if (!ignoresCase({ dir, disk })) return;
  const folder = partitionDirectoryName(topic, index);
  // An open log has no directory before its first append.
  const known = Array.from(directory.partitions(), (each) => partitionDirectoryName(each.topic, each.partition));
  const other = [...known, ...disk.list(dir)].find((name) => differsByCase(name, folder));
  if (other === undefined) return;
  const what = `${folder} would share its directory with ${other}, because the file system ignores case`;
  throw new DataDirectoryError("FOREIGN", `${what}: choose another data directory`);
}

function differsByCase(one: string, other: string): boolean {
  return one !== other && one.toLowerCase() === other.toLowerCase();
}

/**
 * Decides which topic may use a partition directory that two names lead to. This node creates no such topics, but its
 * metadata may come from another machine or another controller.
 */
export class SharedFolders {
  readonly #directory: LogDirectories;
  /** Only the data directories that ignore case. */
  readonly #places: readonly DirectoryPlace[];

  constructor(directory: LogDirectories, places: readonly DirectoryPlace[]) {
    this.#directory = directory;
    this.#places = places.filter(ignoresCase);
  }

  /** Why the partition must not be opened, or null. Throws DiskFault. */
  conflict(image: MetadataImage, topic: string, index: number): DataDirectoryError | null {
    const owner = this.#otherOwner(image, topic, index);
    if (owner === null) return null;
    const what = `${partitionDirectoryName(topic, index)} would share its directory with ${owner}`;
    const advice = "move the data to a case-sensitive file system, or delete one of the two topics";
    return new DataDirectoryError("FOREIGN", `${what}, because the file system ignores case: ${advice}`);
  }

  /** Leaves out the partitions whose directory has the records of another topic. Throws DiskFault. */
  deletable(image: MetadataImage, topic: string, partitions: Iterable<number>): number[] {
    return [...partitions].filter((index) => {
      if (this.#otherOwner(image, topic, index) === null) return true;
      // A copy merged two directories under this name, so the files may belong to either topic.
      if (this.#directory.hasPartition(topic, index)) this.#directory.setAside(topic, index);
      return false;
    });
  }

  #otherOwner(image: MetadataImage, topic: string, index: number): string | null {
    if (this.#places.length === 0) return null;
    const directory = this.#directory;
    const twins = topicsIgnoringCase(image, topic).filter(({ name }) => name !== topic);
    const folderOf = (twin: TopicImage | undefined): string | null =>
      twin === undefined ? null : partitionDirectoryName(twin.name, index);
    if (directory.hasPartition(topic, index)) {
      return folderOf(twins.find(({ id }) => id === directory.topicIdOnDisk(topic, index)));
    }
    // An open log has no directory before its first append.
    const opened = twins.find(({ name }) => directory.hasPartition(name, index));
    return folderOf(opened) ?? this.#otherSpelling(partitionDirectoryName(topic, index));
  }

  /** Finds directories that no topic owns, such as one that a failed deletion left. */
  #otherSpelling(folder: string): string | null {
    const place = this.#places.find(({ dir, disk }) => disk.fault === null && disk.exists(`${dir}/${folder}`));
    return place?.disk.list(place.dir).find((name) => differsByCase(name, folder)) ?? null;
  }
}
