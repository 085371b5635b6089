import type { Offset } from "../../core/model/offsets.ts";
import type { Disk } from "../../io/disk.ts";
import { copy, runSoon } from "../../io/file_steps.ts";
import { PARTITION_METADATA_FILE } from "../log/partition_metadata.ts";
import { listForTruncation } from "../log/recovery_files.ts";
import { LOG_SUFFIX, segmentPath } from "../segment/segment_names.ts";

/**
 * Before a closed log is truncated at `offset`: puts every segment with records from there on into the new
 * folder `to`. Later segments are moved, newest first, so that a crash leaves no hole.
 * Rejects with DiskFault.
 */
export async function keepSegments(disk: Disk, dir: string, to: string, offset: Offset): Promise<void> {
  const bases = listForTruncation(disk, dir).segments.map(({ baseOffset }) => baseOffset);
  const holder = bases.findLast((base) => base <= offset) ?? bases[0];
  if (holder === undefined) return;
  await disk.makeDirectorySoon(to);
  try {
    await disk.syncDirectoryLater(to.slice(0, to.lastIndexOf("/")));
    const identity = disk.readAll(`${dir}/${PARTITION_METADATA_FILE}`);
    if (identity !== null) await disk.replaceFileLater(`${to}/${PARTITION_METADATA_FILE}`, identity);
    await copyFile(disk, segmentPath(dir, holder, LOG_SUFFIX), segmentPath(to, holder, LOG_SUFFIX));
  } catch (error) {
    await disk.removeLater(to); // it has only copies so far, and the retry needs the space
    throw error;
  }
  await disk.syncDirectoryLater(to);
  for (const base of bases.filter((each) => each > holder).reverse()) {
    await disk.renameSoon(segmentPath(dir, base, LOG_SUFFIX), segmentPath(to, base, LOG_SUFFIX));
    await disk.syncDirectoryLater(to);
    await disk.syncDirectoryLater(dir);
  }
}

/** The copy is fsynced, but not its name. Rejects with DiskFault. */
export async function copyFile(disk: Disk, from: string, to: string): Promise<void> {
  const source = disk.file(from);
  const target = disk.file(to);
  try {
    await runSoon(copy(disk, source, target));
    await target.sync();
  } finally {
    source.close();
    target.close();
  }
}
