import { gunzipUnbounded, unzstdUnbounded } from "../../../native/builtins.ts";
import { zlib } from "../late_packages.ts";
import { checkZstdFrames } from "./zstd_frames.ts";

/**
 * gzip and zstd within the call. The runtime's own calls take half to two thirds of the time of node:zlib's
 * for a small batch (bench/micro/judge.bench.ts), but know no cap: they serve where it is known to hold.
 */

/** A stream of so many bytes that lies about its size is a moment lost, not a second. */
const BELIEVED_BYTES_MAX = 24 * 1024;
/** For lies that small streams tell of their size: after the first one none is believed. */
let believesSizes = true;

export function gunzipNow(bytes: Uint8Array, outputBytesMax: number): Uint8Array {
  const size = statedSize(bytes);
  const isFast = believesSizes && bytes.length <= BELIEVED_BYTES_MAX && size <= outputBytesMax;
  if (isFast && !hasSecondMember(bytes)) {
    try {
      const unpacked = gunzipUnbounded(bytes);
      if (unpacked.length === size) return unpacked;
    } catch {
      // Damaged, or larger than it says: told apart below.
    }
  }
  try {
    // Whole in one piece when its size is true.
    const chunkSize = Math.max(Math.min(size, outputBytesMax) + 1, CHUNK_BYTES_MIN);
    return zlib().gunzipSync(bytes, { maxOutputLength: outputBytesMax, chunkSize });
  } catch (error) {
    if (isFast && (error as { code?: string }).code === "ERR_BUFFER_TOO_LARGE") believesSizes = false;
    throw error;
  }
}

export function unzstdNow(bytes: Uint8Array, outputBytesMax: number): Uint8Array {
  if (checkZstdFrames(bytes) <= outputBytesMax) {
    return unzstdUnbounded(bytes);
  }
  return zlib().zstdDecompressSync(bytes, { maxOutputLength: outputBytesMax });
}

const CHUNK_BYTES_MIN = 1024;
/** How a member of a gzip stream begins. */
const MEMBER = Uint8Array.of(0x1f, 0x8b, 0x08);

/** The last four bytes of a gzip member are the size of what it holds, if it is true. */
export function statedSize(bytes: Uint8Array): number {
  const at = bytes.length - 4;
  if (at < 0) return 0;
  return (bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24)) >>> 0;
}

/** Or what looks like one, by chance. */
function hasSecondMember(bytes: Uint8Array): boolean {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).indexOf(MEMBER, 1) >= 0;
}
