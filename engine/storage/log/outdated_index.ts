import type { Disk } from "../../io/disk.ts";
import { KEY_INDEX_FILE } from "./directory_names.ts";

/**
 * Call it before a log gets records again from another replica. They may be ones that were purged here, and only a key
 * index that is built anew finds their erasures. Rejects with DiskFault.
 */
export async function discardKeyIndex(disk: Disk, dir: string): Promise<void> {
  const path = `${dir}/${KEY_INDEX_FILE}`;
  if ((await disk.statSoon(path)) === null) return;
  await disk.removeLater(path);
  await disk.syncDirectoryLater(dir);
}
