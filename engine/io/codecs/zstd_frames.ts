import { CompressionError } from "../../core/model/compression.ts";

/**
 * Validates that zstd data consists only of complete frames. The runtime's decoder tolerates truncation and skips other
 * data, but Kafka's consumers reject both.
 *
 *   frame: magic 28 B5 2F FD | descriptor 1 | [window 1] | [dictionary id] | [content size] | blocks
 *          | [checksum 4]
 *   block: 3 bytes little-endian: last 1 bit, type 2 bits, size 21 bits | as many bytes (of type 1: one)
 *   skippable frame: 5? 2A 4D 18 | size 4 | as many bytes
 */
const MAGIC = 0xfd2fb528;
const SKIPPABLE_MAGIC = 0x184d2a50;
const SINGLE_SEGMENT = 0x20;
const CHECKSUM = 0x04;
const DICTIONARY_ID_BYTES = [0, 1, 2, 4] as const;
const CONTENT_SIZE_BYTES = [0, 2, 4, 8] as const;
const BLOCK_HEADER_BYTES = 3;
const REPEATED_BYTE = 1;
const COMPRESSED = 2;
const UNPACKED_BLOCK_BYTES_MAX = 128 * 1024;

/** The scan position, and an upper bound on the decompressed size of the blocks before it. */
interface FrameWalk {
  at: number;
  unpackedBytesMax: number;
}

/** Returns an upper bound on the decompressed size, from block headers alone. @throws CompressionError "CORRUPT" */
export function checkZstdFrames(bytes: Uint8Array): number {
  const walk: FrameWalk = { at: 0, unpackedBytesMax: 0 };
  while (walk.at < bytes.length) {
    const magic = uint32(bytes, walk.at);
    if (magic === MAGIC) skipFrame(bytes, walk);
    else if ((magic & ~0xf) === SKIPPABLE_MAGIC) walk.at += 8 + uint32(bytes, walk.at + 4);
    else throw new CompressionError("CORRUPT", "no zstd frame where one should begin");
    if (walk.at > bytes.length) throw truncatedError();
  }
  return walk.unpackedBytesMax;
}

function skipFrame(bytes: Uint8Array, walk: FrameWalk): void {
  const descriptorAt = walk.at + 4;
  const descriptor = byteAt(bytes, descriptorAt);
  const isSingle = (descriptor & SINGLE_SEGMENT) !== 0;
  const sizeKind = descriptor >> 6;
  const sizeBytes = sizeKind === 0 && isSingle ? 1 : CONTENT_SIZE_BYTES[sizeKind]!;
  let at = descriptorAt + 1 + (isSingle ? 0 : 1) + DICTIONARY_ID_BYTES[descriptor & 3]! + sizeBytes;
  for (let isLast = false; !isLast;) {
    const header = byteAt(bytes, at) | (byteAt(bytes, at + 1) << 8) | (byteAt(bytes, at + 2) << 16);
    isLast = (header & 1) === 1;
    const type = (header >> 1) & 3;
    at += BLOCK_HEADER_BYTES + (type === REPEATED_BYTE ? 1 : header >> 3);
    walk.unpackedBytesMax += type === COMPRESSED ? UNPACKED_BLOCK_BYTES_MAX : header >> 3;
  }
  walk.at = at + ((descriptor & CHECKSUM) === 0 ? 0 : 4);
}

function uint32(bytes: Uint8Array, at: number): number {
  return (
    (byteAt(bytes, at) |
      (byteAt(bytes, at + 1) << 8) |
      (byteAt(bytes, at + 2) << 16) |
      (byteAt(bytes, at + 3) << 24)) >>>
    0
  );
}

function byteAt(bytes: Uint8Array, at: number): number {
  const byte = bytes[at];
  if (byte === undefined) throw truncatedError();
  return byte;
}

function truncatedError(): CompressionError {
  return new CompressionError("CORRUPT", "the zstd frame is truncated");
}
