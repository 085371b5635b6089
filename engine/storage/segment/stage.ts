import { assert } from "../../core/base/assert.ts";
import { IN_PLACE_BYTES_MAX, IN_PLACE_BYTES_MIN, STAGE_BUFFER_BYTES } from "./stage_pool.ts";
import type { StagePool } from "./stage_pool.ts";

/**
 * Stage: the batches of one write. Small ones are copied together, the others wait where they arrived.
 *
 *   | #closed: pieces | the open run: in place, or copied into a buffer of the pool |
 *
 * Owner: an ActiveSegment while it is filled, then the write, which calls `release`.
 */
export class Stage {
  readonly #pool: StagePool;
  #closed: Uint8Array[] | null = null;
  #buffers: Uint8Array[] | null = null;
  #inPlace: readonly Uint8Array[] | null = null;
  #buffer: Uint8Array | null = null;
  #openBytes = 0;

  constructor(pool: StagePool) {
    this.#pool = pool;
  }

  /** False: the open run has no room for it. */
  add(pieces: readonly Uint8Array[], batchBytes: number): boolean {
    const at = this.#openBytes;
    if (at === 0) {
      this.#inPlace = pieces;
    } else if (this.#inPlace !== null && batchBytes >= IN_PLACE_BYTES_MIN) {
      if (at + batchBytes > IN_PLACE_BYTES_MAX) return false;
      this.#inPlace = [...this.#inPlace, ...pieces];
    } else {
      const buffer = at + batchBytes > STAGE_BUFFER_BYTES ? null : this.#buffer ?? this.#takeBuffer();
      if (buffer === null) return false;
      const end = copyInto(buffer, pieces, at);
      assert(end === at + batchBytes, "pieces of another size than accounted", end - at, batchBytes);
    }
    this.#openBytes += batchBytes;
    return true;
  }

  /** Takes any batch, without a copy. */
  keep(pieces: readonly Uint8Array[]): void {
    const closed = this.#closed ??= [];
    for (const piece of this.#open) closed.push(piece);
    for (const piece of pieces) closed.push(piece);
    this.#inPlace = this.#buffer = null;
    this.#openBytes = 0;
  }

  get pieces(): readonly Uint8Array[] {
    if (this.#closed === null) return this.#open;
    return this.#openBytes === 0 ? this.#closed : [...this.#closed, ...this.#open];
  }

  /** Nobody looks at its pieces any more. */
  release(): void {
    if (this.#buffers !== null) for (const buffer of this.#buffers) this.#pool.give(buffer);
    this.#buffers = null;
  }

  get #open(): readonly Uint8Array[] {
    return this.#inPlace ?? (this.#buffer === null ? NO_PIECES : [this.#buffer.subarray(0, this.#openBytes)]);
  }

  #takeBuffer(): Uint8Array | null {
    const buffer = this.#pool.take();
    if (buffer === null) return null;
    (this.#buffers ??= []).push(buffer);
    copyInto(buffer, this.#inPlace!, 0);
    this.#inPlace = null;
    return (this.#buffer = buffer);
  }
}

const NO_PIECES: readonly Uint8Array[] = [];

function copyInto(target: Uint8Array, pieces: readonly Uint8Array[], at: number): number {
  let to = at;
  for (const piece of pieces) {
    target.set(piece, to);
    to += piece.length;
  }
  return to;
}
