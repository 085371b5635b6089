/** Keeps backups and restores from mixing up topics whose names differ only by case. */
import type { MetadataImage } from "../../cluster/metadata/image.ts";
import { topicsIgnoringCase } from "../../cluster/metadata/topics_ignoring_case.ts";
import { ignoresCaseOf } from "../../cluster/store/letter_case.ts";
import type { DirectoryPlace } from "../../cluster/store/several_directories.ts";
import { DataDirectoryError, UsageError } from "../../core/model/errors.ts";
import { LOCK_FILE, METADATA_LOG_DIRECTORY, ZNODE_LOG_DIRECTORY } from "../../storage/log/directory_names.ts";
import type { LiveNode } from "./live_node.ts";
import { nameOf } from "./manifest.ts";
import type { SavedLog } from "./manifest.ts";

/** A merged directory would be left out of the backup, like that of a deleted topic. Throws DataDirectoryError. */
export function refuseMergedFolders(node: LiveNode, image: MetadataImage, logs: Iterable<SavedLog>): void {
  for (const log of logs) {
    const owner = topicsIgnoringCase(image, log.topic).find(({ id, name }) => id === log.topicId && name !== log.topic);
    const { path } = node.directories[log.directory]!;
    // The name also leads to the directory of a topic that was recreated in another case during the backup.
    if (owner === undefined || !node.disk.list(path).includes(nameOf(log))) continue;
    const what = `${path}/${nameOf(log)} has the records of topic ${owner.name}, whose name differs only by case`;
    throw new DataDirectoryError("DAMAGED", `${what}: back up the original on a case-sensitive file system`);
  }
}

/** `places` must be locked, because the lock file shows whether they ignore case. Throws UsageError. */
export function refuseSharedFolders(logs: readonly SavedLog[], places: readonly DirectoryPlace[]): void {
  for (const [at, place] of places.entries()) {
    if (!ignoresCaseOf(place, LOCK_FILE)) continue;
    const own = logs.filter(({ directory }) => (directory < places.length ? directory : 0) === at).map(nameOf);
    const folders = [...(at === 0 ? [METADATA_LOG_DIRECTORY, ZNODE_LOG_DIRECTORY] : []), ...own];
    const shared = [...Map.groupBy(folders, (name) => name.toLowerCase()).values()].find(({ length }) => length > 1);
    if (shared === undefined) continue;
    const what = `${shared.sort().join(" and ")} would share a directory in ${place.dir}`;
    throw new UsageError(`${what}, because the file system ignores case: restore to a case-sensitive file system`);
  }
}
