import { xxHash32 } from "../../../native/builtins.ts";
import { BLOCK_BYTES_MAX, BLOCK_LZ4, BLOCK_SNAPPY, BLOCK_STORED } from "../../../native/unpack.ts";
import type { FindBlocks, PackedBlocks } from "../../../native/unpack.ts";
import { readInt32 } from "../../core/base/int64.ts";
import { VarintCursor } from "../../core/base/varint.ts";
import { Codec, CompressionError } from "../../core/model/compression.ts";
import { parseLz4Frame } from "./lz4_frame.ts";

/** Locates the blocks of a snappy or LZ4 stream for a block-level decoder. The finder throws CompressionError. */
export function blocksOf(codec: Codec): FindBlocks {
  return codec === Codec.snappy ? findSnappyBlocks : findLz4Blocks;
}

function findLz4Blocks(bytes: Uint8Array, blocks: PackedBlocks): void {
  const frame = parseLz4Frame(bytes, xxHash32);
  for (const { start, end, stored } of frame.blocks) {
    blocks.add(start, end, stored ? BLOCK_STORED : BLOCK_LZ4, frame.blockBytesMax);
  }
}

/** Java's stream header holds "\x82SNAPPY\0", the version and the minimum compatible version. */
const XERIAL_HEADER_BYTES = 16;
const XERIAL_MAGIC_HIGH = 0x82534e41 | 0;
const XERIAL_MAGIC_LOW = 0x50505900;

/** Accepts Java's length-prefixed chunks or librdkafka's single block. A header in mid-stream is legal. */
function findSnappyBlocks(bytes: Uint8Array, blocks: PackedBlocks): void {
  if (!startsXerial(bytes, 0)) return addSnappy(bytes, 0, bytes.length, blocks);
  let at = XERIAL_HEADER_BYTES;
  // Java's reader ignores trailing bytes that are too few for a chunk length.
  while (at + 4 <= bytes.length) {
    if (startsXerial(bytes, at)) {
      at += XERIAL_HEADER_BYTES;
      continue;
    }
    const start = at + 4;
    const end = start + readInt32(bytes, at);
    if (end < start || end > bytes.length) throw damaged("chunk longer than its stream");
    addSnappy(bytes, start, end, blocks);
    at = end;
  }
}

/** A block starts with its decompressed length. */
function addSnappy(bytes: Uint8Array, start: number, end: number, blocks: PackedBlocks): void {
  const cursor = new VarintCursor(bytes, start, end);
  const length = cursor.readUvarint();
  if (cursor.bad) throw damaged("block without a length");
  blocks.add(start, end, BLOCK_SNAPPY, Math.max(length, BLOCK_BYTES_MAX));
}

function startsXerial(bytes: Uint8Array, at: number): boolean {
  return (
    at + XERIAL_HEADER_BYTES <= bytes.length &&
    readInt32(bytes, at) === XERIAL_MAGIC_HIGH &&
    readInt32(bytes, at + 4) === XERIAL_MAGIC_LOW
  );
}

function damaged(what: string): CompressionError {
  return new CompressionError("CORRUPT", `snappy ${what}`);
}
