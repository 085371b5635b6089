import { DiskFault } from "../../core/model/errors.ts";
import type { Disk } from "../../io/disk.ts";

/** A device writes a sector completely or not at all. Appends to a segment rely on that too. */
const SECTOR_BYTES = 512;
const READS_MAX = 100;

/**
 * Changes a file from `stored` to `next` with one fsync, where replacing it would take a new file, a rename and two.
 * Resolves to false if that cannot be atomic, or has failed without latching the disk: the caller then replaces it.
 */
export async function overwriteSector(
  disk: Disk,
  path: string,
  stored: Uint8Array,
  next: Uint8Array,
): Promise<boolean> {
  const start = changedSector(stored, next);
  if (start === null) return false;
  const file = disk.file(path);
  try {
    // An operator may have put another file there, and one sector of ours would corrupt it.
    const found = new Uint8Array(stored.length + 1);
    const count = file.readCached(found, 0, found.length, 0);
    if (count !== stored.length || Buffer.compare(found.subarray(0, count), stored) !== 0) return false;
    await file.writeSoon([next.subarray(start, start + SECTOR_BYTES)], start);
    await file.sync();
    return true;
  } catch (error) {
    if (error instanceof DiskFault && disk.fault === null) return false;
    throw error;
  } finally {
    file.close();
  }
}

/**
 * Reads a file that another process may be overwriting. The kernel does not order a read and a write, so one read can
 * mix the digits of two offsets. Throws DiskFault.
 */
export function readUntorn(disk: Disk, path: string): Uint8Array | null {
  let bytes = disk.readAll(path);
  // An fsync lies between two writes, so a few reads suffice.
  for (let left = READS_MAX; bytes !== null && left > 0; left--) {
    const again = disk.readAll(path);
    if (again !== null && Buffer.compare(bytes, again) === 0) break;
    bytes = again;
  }
  return bytes;
}

/** Where the one sector begins in which the two differ. Null if their lengths differ, or several sectors. */
export function changedSector(stored: Uint8Array, next: Uint8Array): number | null {
  if (stored.length !== next.length) return null;
  let found: number | null = null;
  const bytes = Buffer.from(next.buffer, next.byteOffset, next.length);
  for (let start = 0; start < next.length; start += SECTOR_BYTES) {
    const end = Math.min(next.length, start + SECTOR_BYTES);
    if (bytes.compare(stored, start, end, start, end) === 0) continue;
    if (found !== null) return null;
    found = start;
  }
  return found ?? 0;
}
