import type { Disk } from "../../io/disk.ts";
import { copy, runNow } from "../../io/file_steps.ts";
import { CLEANED_SUFFIX } from "../segment/segment_names.ts";

/**
 * If the segment file has another name, replaces it with a copy of its first `sizeBytes`, durably. Returns whether it
 * did: an open descriptor is then still that of the shared file. Throws DiskFault.
 */
export function unshare(disk: Disk, dir: string, path: string, sizeBytes = Infinity): boolean {
  if (disk.isLinked?.(path) !== true) return false;
  // Every open of a log removes files with this suffix.
  const copyPath = path + CLEANED_SUFFIX;
  const source = disk.file(path);
  const target = disk.file(copyPath);
  try {
    disk.remove(copyPath);
    runNow(copy(disk, source, target, sizeBytes));
    target.syncNow();
    disk.rename(copyPath, path);
  } catch (error) {
    disk.remove(copyPath);
    throw error;
  } finally {
    source.close();
    target.close();
  }
  disk.syncDirectory(dir);
  return true;
}
