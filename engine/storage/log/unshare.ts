import type { Disk } from "../../io/disk.ts";
import { CLEANED_SUFFIX } from "../segment/segment_names.ts";

const COPY_BYTES = 1 << 20;

/**
 * If the segment file has another name, replaces it with a copy of its first `sizeBytes`, durably. Returns whether it
 * did: an open descriptor is then still that of the shared file. Throws DiskFault.
 */
export function unshare(disk: Disk, dir: string, path: string, sizeBytes = Infinity): boolean {
  if (disk.isLinked?.(path) !== true) return false;
  // Every open of a log removes files with this suffix.
  const copyPath = path + CLEANED_SUFFIX;
  const [source, target] = [disk.file(path), disk.file(copyPath)];
  try {
    disk.remove(copyPath);
    target.create();
    const size = Math.min(sizeBytes, source.size());
    const piece = new Uint8Array(Math.min(size, COPY_BYTES));
    for (let at = 0; at < size; at += piece.length) {
      target.write([piece.subarray(0, source.read(piece, 0, Math.min(piece.length, size - at), at))], at);
    }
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
