/** Which compressed batches the scan of their request also decompresses, so that they need no handover of their own. */
import { BLOCK_WORDS, PackedBlocks } from "../../../native/unpack.ts";
import { CompressionError } from "../../core/model/compression.ts";
import type { Codec } from "../../core/model/compression.ts";
import { BATCH_HEADER_BYTES, CODEC_MASK, attributesOf } from "../../core/model/record_batch.ts";
import { blocksOf } from "../../io/codecs/packed_blocks.ts";
import { PACKED_NOW_BYTES_MAX } from "./batch_preparation.ts";
import { isOfBlocks } from "./record_inspection.ts";

/** Of one request. They decompress to at most 32 MiB, which bounds the wait of the scans behind it. */
export const UNPACKED_BATCHES_MAX = 256;
/** Clients write blocks of 32 KiB or more, so a small batch has four at most. */
const BLOCKS_MAX = 8;

let found: PackedBlocks | null = null;

/** By the header alone: a small snappy or LZ4 batch in one piece. */
export function isUnpackableInScan(records: readonly Uint8Array[]): boolean {
  if (records.length !== 1) return false;
  const batch = records[0]!;
  return batch.length > BATCH_HEADER_BYTES && batch.length <= PACKED_NOW_BYTES_MAX && isOfBlocks(codecOf(batch));
}

/** Reads only the framing of such a batch. Null: it is unusual or damaged, and the append decides. */
export function blocksForScan(batch: Uint8Array): number[] | null {
  const blocks = (found ??= new PackedBlocks());
  blocks.clear();
  try {
    blocksOf(codecOf(batch))(batch.subarray(BATCH_HEADER_BYTES), blocks);
  } catch (error) {
    if (error instanceof CompressionError) return null;
    throw error;
  }
  if (blocks.isBeyond || blocks.count > BLOCKS_MAX) return null;
  const words: number[] = [];
  for (let at = 0; at < blocks.count * BLOCK_WORDS; at++) words.push(blocks.memory[at]!);
  return words;
}

function codecOf(batch: Uint8Array): Codec {
  return (attributesOf(batch, 0) & CODEC_MASK) as Codec;
}
