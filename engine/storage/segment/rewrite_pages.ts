/**
 * After a failed writeback, Linux keeps the pages readable and marks them clean. On ext4, writing them again is not
 * enough: their extent stays unwritten, and reads as zeros later. So they have to leave the page cache first.
 */
import { isZeros } from "../../core/base/zeros.ts";
import type { DiskFile } from "../../io/disk.ts";

/** The kernel evicts only whole folios. None crosses a multiple of this size where pages have 4 KiB. */
const FOLIO_BYTES_MAX = 2 << 20;

/**
 * Writes the file's bytes again from `from`, below which they must be durable, to at least `to`. Returns where that
 * ended. Nothing may have written to that part since its last fsync, because a dirty page cannot be evicted.
 * The caller fsyncs the file. Throws DiskFault.
 */
export function rewritePages(file: DiskFile, from: number, to: number): number {
  const sizeBytes = file.size();
  const chunk = new Uint8Array(Math.max(0, Math.min(FOLIO_BYTES_MAX, sizeBytes - from)));
  let at = from;
  do {
    const folioStart = at - (at % FOLIO_BYTES_MAX);
    const folioEnd = folioStart + FOLIO_BYTES_MAX;
    const count = at < sizeBytes ? file.read(chunk, 0, Math.min(folioEnd, sizeBytes) - at, at) : 0;
    // Preallocated space may have no blocks yet, and the disk may be full.
    const length = isZeros(chunk.subarray(to - at, count)) ? Math.min(to - at, count) : count;
    file.evict(folioStart, folioEnd);
    if (length > 0) file.write([chunk.subarray(0, length)], at);
    at = folioEnd;
  } while (at < to);
  return at;
}

/** For a file that recovery builds again, and that is too small to be worth keeping in the page cache. */
export function forgetPages(file: DiskFile): void {
  file.evict(0, file.size() + FOLIO_BYTES_MAX);
}
