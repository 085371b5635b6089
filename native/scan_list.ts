/** The batches of one request or frame, laid out for one job of an I/O thread. */
import { addressOfView } from "./builtins.ts";
import type { BatchScan } from "./scan.ts";
import { takeScan } from "./shim_native.ts";

/** As `struct scan_row` in io_threads.c. */
const ROW_WORDS = 18;
const REASON_AT = 16;
const PIECE_COUNT_AT = 17;

export interface ScannedBatch {
  /** Has the effect and the result of Native.scanBatch. */
  readInto(out: BatchScan): number;
}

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
}

export interface ScanList {
  /** The job's only piece. */
  readonly table: Uint8Array;
  /** In the order of the batches. They are valid once the job is done. */
  readonly results: readonly ScannedBatch[];
  readonly bytes: number;
}

export function scanListOf(batches: readonly (readonly Uint8Array[])[], flags: number): ScanList {
  let word = ROW_WORDS * batches.length;
  let pieceCount = 0;
  for (const pieces of batches) pieceCount += pieces.length;
  const memory = new ArrayBuffer(8 * (word + 2 * pieceCount));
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
  return { table: new Uint8Array(memory), results, bytes };
}
