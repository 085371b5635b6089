import type { DiskFile } from "../../engine/io/disk.ts";
import { FADVISE_DONTNEED, loadNative } from "../../native/native.ts";

/** A simulated file has `dropCache`. */
type CachedFile = DiskFile & { dropCache?(position: number, length: number): void };

/** Evicts the clean pages of a range. Length 0 means to the end of the file. */
export function dropCache(file: CachedFile, position: number, length: number): void {
  if (file.dropCache !== undefined) return file.dropCache(position, length);
  loadNative().fadvise(file.borrow(), position, length, FADVISE_DONTNEED);
  file.giveBack();
}
