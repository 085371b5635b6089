import type { RecordWalk } from "./record_walk.ts";

/** The result of `unpackAndWalk` for a corrupt block. */
export const BLOCK_DAMAGED = 100;
/** The result when the output exceeds the limit or there are too many blocks. */
export const UNPACKS_TO_MORE = 101;

export const BLOCK_STORED = 0;
export const BLOCK_SNAPPY = 1;
export const BLOCK_LZ4 = 2;

/** The maximum decompressed size of a block, which is LZ4's largest block size. */
export const BLOCK_BYTES_MAX = 4 * 1024 * 1024;
/** ROOM in unpack.c. */
export const UNPACK_ROOM_BYTES = BLOCK_BYTES_MAX + 32;
const BLOCKS_MAX = 4096;
export const BLOCK_WORDS = 4;

/** The block positions of a compressed batch, parsed from its framing. */
export class PackedBlocks {
  /** Each block's start, end, kind and maximum decompressed size, for native code. */
  readonly memory: Float64Array = new Float64Array(BLOCKS_MAX * BLOCK_WORDS);
  count = 0;
  /** There are too many blocks or one is too large, so the batch needs the fallback decoder. */
  isBeyond = false;

  clear(): void {
    this.count = 0;
    this.isBeyond = false;
  }

  add(start: number, end: number, kind: number, bytesMax: number): void {
    if (this.count === BLOCKS_MAX || bytesMax > BLOCK_BYTES_MAX) {
      this.isBeyond = true;
      return;
    }
    const at = this.count++ * BLOCK_WORDS;
    this.memory[at] = start;
    this.memory[at + 1] = end;
    this.memory[at + 2] = kind;
    this.memory[at + 3] = bytesMax;
  }
}

/** Locates the blocks in a batch's compressed records. Throws if the framing is invalid. */
export type FindBlocks = (bytes: Uint8Array, blocks: PackedBlocks) => void;

/** One batch for UnpackThreads to decompress. */
export interface UnpackJob {
  /** The compressed records, in the chunks in which they were received. */
  readonly packed: readonly Uint8Array[];
  /** The caller starts the walk. It holds the results when `done` is called. */
  readonly walk: RecordWalk;
  /** Receives the concatenated chunks. Its exceptions go to `failed`. */
  readonly findBlocks: FindBlocks;
  /** Receives SCAN_OK, a scan error, BLOCK_DAMAGED, or UNPACKS_TO_MORE if the fallback decoder is needed. */
  done(reason: number): void;
  failed(error: unknown): void;
}
