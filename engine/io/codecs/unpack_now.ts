import { gunzipUnbounded, unzstdUnbounded } from "../../../native/builtins.ts";
import { zlib } from "../late_packages.ts";
import { checkZstdFrames } from "./zstd_frames.ts";

/**
 * Synchronous gzip and zstd decompression. For a small batch the runtime's built-ins take half to two thirds of
 * node:zlib's time (bench/micro/judge.bench.ts). They have no output limit, so they get only bounded input.
 */

/** Up to this size, a stream that understates its decompressed size blocks for well under a second. */
const TRUSTED_BYTES_MAX = 24 * 1024;
/** Cleared for good once a small stream has understated its size and exceeded the output limit. */
let trustsSizes = true;

export function gunzipNow(bytes: Uint8Array, outputBytesMax: number): Uint8Array {
  const size = statedSize(bytes);
  const isFast = trustsSizes && bytes.length <= TRUSTED_BYTES_MAX && size <= outputBytesMax;
  if (isFast && !hasSecondMember(bytes)) {
    try {
      const unpacked = gunzipUnbounded(bytes);
      if (unpacked.length === size) return unpacked;
    } catch {
      // node:zlib below distinguishes a corrupt stream from an oversized one.
    }
  }
  try {
    // The output fits in one chunk if the declared size is correct.
    const chunkSize = Math.max(Math.min(size, outputBytesMax) + 1, CHUNK_BYTES_MIN);
    return zlib().gunzipSync(bytes, { maxOutputLength: outputBytesMax, chunkSize });
  } catch (error) {
    if (isFast && (error as { code?: string }).code === "ERR_BUFFER_TOO_LARGE") trustsSizes = false;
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

/** The last four bytes of a gzip member declare its decompressed size, which may be false. */
export function statedSize(bytes: Uint8Array): number {
  const at = bytes.length - 4;
  if (at < 0) return 0;
  return (bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24)) >>> 0;
}

/** May return a false positive, because compressed data can contain the magic. */
function hasSecondMember(bytes: Uint8Array): boolean {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).indexOf(MEMBER, 1) >= 0;
}
