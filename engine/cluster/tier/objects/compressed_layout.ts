/**
 * A segment compressed by Aiven's plugin. It is split at a fixed size, regardless of batches, and each part is one zstd
 * frame. Its indexes are not compressed, and hold uncompressed positions. Pure.
 *
 * The manifest has the frames' sizes as base64 of zstd of these big-endian fields:
 *
 *   count 4 | [base 4 | width 1 | size - base, of `width` bytes, for all but the last] | last size 4
 */
import { ErrorCode } from "../../../core/model/error_code.ts";
import { KafkaError } from "../../../core/model/errors.ts";
import { unzstdNow } from "../../../io/codecs/unpack_now.ts";
import type { ByteRange } from "../../../io/object_store.ts";
import { damaged, jsonOf } from "./object_layout.ts";

export interface FrameTable {
  /** The uncompressed sizes of the segment and of each frame but the last. */
  readonly segmentBytes: number;
  readonly frameBytes: number;
  /** Where each frame starts in the object, and where the last one ends. */
  readonly positions: Float64Array;
}

export interface Frame extends ByteRange {
  readonly original: ByteRange;
}

/** A frame is decompressed in memory. The plugin advises 4 MiB. */
const FRAME_BYTES_MAX = 256 * 1024 * 1024;
const FRAMES_MAX = 2 * 1024 * 1024;
const SIZES_AT = 9;

/** Null: the segment is not compressed. Throws KafkaError. */
export function parseFrameTable(key: string, manifest: Uint8Array, segmentBytes: number): FrameTable | null {
  const { chunkIndex, compression } = jsonOf(key, manifest);
  if (compression !== true || segmentBytes === 0) return null;
  const { originalChunkSize, originalFileSize, transformedChunks } = chunkIndex ?? {};
  if (originalFileSize !== segmentBytes || typeof transformedChunks !== "string") throw damaged(key);
  const frameBytes = Number.isInteger(originalChunkSize) ? Math.min(originalChunkSize as number, segmentBytes) : 0;
  if (frameBytes <= 0) throw damaged(key);
  const count = Math.ceil(segmentBytes / frameBytes);
  if (frameBytes > FRAME_BYTES_MAX || count > FRAMES_MAX) {
    const text = `${key}: Millrace cannot read a segment that is compressed in chunks of ${frameBytes} bytes`;
    throw new KafkaError(ErrorCode.KAFKA_STORAGE_ERROR, text);
  }
  const encoded = decompress(key, Buffer.from(transformedChunks, "base64"), SIZES_AT + 4 * count);
  const sizes = decodeSizes(Buffer.from(encoded), count);
  // zstd adds less than this to what it cannot compress.
  const sizeMax = frameBytes + frameBytes / 128 + 128;
  if (sizes === null || sizes.some((size) => size === 0 || size > sizeMax)) throw damaged(key);
  const positions = new Float64Array(count + 1);
  for (const [at, size] of sizes.entries()) positions[at + 1] = positions[at]! + size;
  return { segmentBytes, frameBytes, positions };
}

function decodeSizes(bytes: Buffer, count: number): number[] | null {
  if (bytes.length < 8 || bytes.readUInt32BE(0) !== count) return null;
  const last = bytes.readUInt32BE(bytes.length - 4);
  if (count === 1) return bytes.length === 8 ? [last] : null;
  const base = bytes.readUInt32BE(4);
  const width = bytes[8] ?? 0;
  if (width < 1 || width > 4 || bytes.length !== SIZES_AT + (count - 1) * width + 4) return null;
  return Array.from({ length: count }, (_, at) =>
    at === count - 1 ? last : base + bytes.readUIntBE(SIZES_AT + at * width, width),
  );
}

/** The frames that hold this range of the original. */
export function framesFor({ frameBytes, positions, segmentBytes }: FrameTable, range: ByteRange): Frame[] {
  const frames: Frame[] = [];
  for (let at = Math.floor(range.position / frameBytes); at * frameBytes < range.position + range.length; at++) {
    const original = { position: at * frameBytes, length: Math.min(frameBytes, segmentBytes - at * frameBytes) };
    frames.push({ position: positions[at]!, length: positions[at + 1]! - positions[at]!, original });
  }
  return frames;
}

/** Throws KafkaError. */
export function decompress(key: string, bytes: Uint8Array, bytesMax: number): Uint8Array {
  try {
    return unzstdNow(bytes, bytesMax);
  } catch {
    throw damaged(key);
  }
}
