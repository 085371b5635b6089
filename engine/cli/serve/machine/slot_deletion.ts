/** Deletes what a removed broker has written, and nothing else. */
import { readdirSync, rmSync, rmdirSync, statSync } from "node:fs";
import { BOOTSTRAP_FILE } from "../../../cluster/metadata/log/format.ts";
import type { Disk } from "../../../io/disk.ts";
import { CLEAN_SHUTDOWN_FILE } from "../../../storage/directory/clean_shutdown.ts";
import { slotDirectory } from "../../../storage/directory/machine_directory.ts";
import { META_PROPERTIES_FILE } from "../../../storage/directory/meta_properties.ts";
import {
  BROKERS_DIRECTORY,
  KEPT_JOURNAL_PREFIX,
  LOCK_FILE,
  LOST_AND_FOUND,
  MEMBER_STATE_FILE,
  METADATA_LOG_DIRECTORY,
  REMOTE_INDEX_DIRECTORY,
  parsePartitionDirectory,
} from "../../../storage/log/directory_names.ts";

const BOOKKEEPING: ReadonlySet<string> = new Set([
  BOOTSTRAP_FILE,
  CLEAN_SHUTDOWN_FILE,
  LOCK_FILE,
  MEMBER_STATE_FILE,
  METADATA_LOG_DIRECTORY,
  REMOTE_INDEX_DIRECTORY,
]);

/** Partitions that are not deleted, and a damaged journal, may have the only copy of their records. */
function isDisposable(name: string): boolean {
  if (name.startsWith(KEPT_JOURNAL_PREFIX) || name === BROKERS_DIRECTORY) return false;
  const plain = name.replace(/\.tmp$/, "");
  if (BOOKKEEPING.has(plain) || /^millrace\.[a-z]+$|^[a-z-]+-offset-checkpoint$/.test(plain)) return true;
  return parsePartitionDirectory(name)?.kind === "delete";
}

/**
 * The caller has checked the directory's ID. meta.properties goes last, so a directory without it has nothing of the
 * broker's. Returns a warning if something is left.
 */
export function emptySlot(disk: Disk, dir: string, slot: number): string | null {
  const own = slotDirectory(dir, slot);
  if (!disk.isDirectory(own)) return null;
  if (disk.exists(`${own}/${META_PROPERTIES_FILE}`)) {
    const canRename = statSync(own).dev === statSync(dir).dev;
    for (const name of readdirSync(own)) {
      const isStray = parsePartitionDirectory(name)?.kind === "stray";
      if (isDisposable(name)) rmSync(`${own}/${name}`, { recursive: true });
      else if (isStray && canRename) disk.rename(`${own}/${name}`, `${dir}/${name}`);
    }
    disk.syncDirectory(dir);
    disk.syncDirectory(own);
    disk.remove(`${own}/${META_PROPERTIES_FILE}`);
    disk.syncDirectory(own);
  }
  const left = readdirSync(own).filter((name) => name !== LOST_AND_FOUND);
  if (left.length > 0) return `the broker in ${own} is removed, but not ${left.sort().join(", ")}: move or delete that`;
  removeIfEmpty(own);
  return null;
}

export function removeIfEmpty(dir: string): void {
  try {
    rmdirSync(dir);
  } catch {
    // Mount points and symbolic links are the operator's.
  }
}
