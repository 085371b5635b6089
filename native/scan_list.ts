/** The batches of one request or frame, laid out for one job of an I/O thread. */
import { assert } from "../engine/core/base/assert.ts";
import { addressOfView } from "./builtins.ts";
import { WALK_WORDS } from "./record_walk.ts";
import type { RecordWalk } from "./record_walk.ts";
import type { BatchScan } from "./scan.ts";
import { takeScan } from "./shim_native.ts";
import { BLOCK_WORDS } from "./unpack.ts";

/** As `struct scan_row` in io_threads.c. */
const ROW_WORDS = 19;
const REASON_AT = 16;
const PIECE_COUNT_AT = 17;
const UNPACKING_AT = 18;
/** As `struct unpacking`. */
const WALK_REASON_AT = WALK_WORDS;
const BLOCK_COUNT_AT = WALK_WORDS + 1;
const BLOCKS_AT = WALK_WORDS + 2;

export interface ScannedBatch {
  /** Has the effect and the result of Native.scanBatch. */
  readInto(out: BatchScan): number;
  /** For a valid batch, the same for Native.unpackAndWalk. Null or absent: the thread has not decompressed it. */
  readWalkInto?(out: RecordWalk): number | null;
}

/**
 * The batches that a scan also decompresses, by their index, each with the words of its PackedBlocks. Such a batch is
 * in one piece, and the positions of its blocks count from the end of its header.
 */
export type BlocksByBatch = ReadonlyMap<number, readonly number[]>;

class ScanRow implements ScannedBatch {
  /** Keeps the batch from being garbage collected while the thread reads it. */
  readonly pieces: readonly Uint8Array[];
  readonly #words: Float64Array;
  readonly #at: number;
  readonly #flags: number;

  constructor(pieces: readonly Uint8Array[], words: Float64Array, at: number, flags: number) {
    this.pieces = pieces;
    this.#words = words;
    this.#at = at;
    this.#flags = flags;
  }

  readInto(out: BatchScan): number {
    return takeScan(this.#words, this.#at, out, this.#words[this.#at + REASON_AT]!, this.#flags);
  }

  readWalkInto(out: RecordWalk): number | null {
    const at = this.#words[this.#at + UNPACKING_AT]!;
    if (at === 0) return null;
    out.memory.set(this.#words.subarray(at, at + WALK_WORDS));
    return this.#words[at + WALK_REASON_AT]!;
  }
}

export interface ScanList {
  /** The job's only piece. */
  readonly table: Uint8Array;
  /** In the order of the batches. They are valid once the job is done. */
  readonly results: readonly ScannedBatch[];
  readonly bytes: number;
}

export function scanListOf(
  batches: readonly (readonly Uint8Array[])[],
  flags: number,
  unpacked?: BlocksByBatch,
): ScanList {
  let word = ROW_WORDS * batches.length;
  let wordCount = word;
  for (const pieces of batches) wordCount += 2 * pieces.length;
  if (unpacked !== undefined) for (const blocks of unpacked.values()) wordCount += BLOCKS_AT + blocks.length;
  const memory = new ArrayBuffer(8 * wordCount);
  const words = new Float64Array(memory);
  const results: ScannedBatch[] = [];
  let bytes = 0;
  for (const pieces of batches) {
    const at = ROW_WORDS * results.length;
    for (const piece of pieces) {
      if (piece.length === 0) continue;
      words[word++] = addressOfView(piece);
      words[word++] = piece.length;
      words[at + PIECE_COUNT_AT]!++;
      bytes += piece.length;
    }
    results.push(new ScanRow(pieces, words, at, flags));
  }
  if (unpacked !== undefined) addUnpackings(words, word, unpacked);
  return { table: new Uint8Array(memory), results, bytes };
}

function addUnpackings(words: Float64Array, from: number, unpacked: BlocksByBatch): void {
  let at = from;
  for (const [index, blocks] of unpacked) {
    assert(words[ROW_WORDS * index + PIECE_COUNT_AT] === 1, "a batch to decompress is not in one piece", index);
    words[ROW_WORDS * index + UNPACKING_AT] = at;
    words[at + BLOCK_COUNT_AT] = blocks.length / BLOCK_WORDS;
    at += BLOCKS_AT;
    for (const value of blocks) words[at++] = value;
  }
}
