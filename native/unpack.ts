import type { RecordWalk } from "./record_walk.ts";

/** What `unpackAndWalk` tells beside the reasons of a walk: a block is not what its codec writes. */
export const BLOCK_DAMAGED = 100;
/** Likewise: more comes out than was wanted, or there are too many blocks. */
export const UNPACKS_TO_MORE = 101;

export const BLOCK_STORED = 0;
export const BLOCK_SNAPPY = 1;
export const BLOCK_LZ4 = 2;

/** The most that a block may unpack to here: as the largest of LZ4's. */
export const BLOCK_BYTES_MAX = 4 * 1024 * 1024;
/** ROOM in unpack.c. */
export const UNPACK_ROOM_BYTES = BLOCK_BYTES_MAX + 32;
const BLOCKS_MAX = 4096;
const BLOCK_WORDS = 4;

/** Where the blocks of a compressed batch lie: what its framing says, without the framing. */
export class PackedBlocks {
  /** Start, end, kind and the most bytes of each: what native code is handed. */
  readonly memory: Float64Array = new Float64Array(BLOCKS_MAX * BLOCK_WORDS);
  count = 0;
  /** There were more, or one that is too large: the batch has to be unpacked in another way. */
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

/** Finds the blocks in the compressed records of a batch; throws when there are none that make sense. */
export type FindBlocks = (bytes: Uint8Array, blocks: PackedBlocks) => void;

/** One batch for the threads that unpack: see UnpackThreads. */
export interface UnpackJob {
  /** Its compressed records, in the pieces in which they came. */
  readonly packed: readonly Uint8Array[];
  /** Started; what the thread found is in it when `done` is called. */
  readonly walk: RecordWalk;
  /** Is given the joined pieces. What it throws goes to `failed`. */
  readonly findBlocks: FindBlocks;
  /** SCAN_OK, a reason of the walk, BLOCK_DAMAGED, or UNPACKS_TO_MORE: another way is needed. */
  done(reason: number): void;
  failed(error: unknown): void;
}
