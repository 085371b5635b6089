import { assert } from "../../core/base/assert.ts";
import type { DiskFile, Soon } from "../../io/disk.ts";
import { andThen, attempt } from "../../io/file_steps.ts";
import type { FileTail } from "../../io/file_tail.ts";

export const CHUNK_BYTES = 32 * 1024;

/** What a tail needs of its WriteBehind. */
export interface TailOwner {
  takeChunk(): Uint8Array;
  /** Called once these chunks are written to the file. */
  wrote(tail: HeldTail, chunks: readonly Uint8Array[]): void;
}

/**
 * HeldTail: the end of one segment file, in chunks that are aligned to positions in the file.
 *
 *   file     | written ......... | reserved ....................... |
 *   chunks                 | ... from | ....... | .... to      |
 *
 * Owner: a WriteBehind. Concurrency: one write at a time; bytes may be added meanwhile.
 */
export class HeldTail implements FileTail {
  readonly file: DiskFile;
  from: number;
  to: number;
  /** The error of the last write, if it failed. */
  fault: unknown = null;
  /** The number of consecutive sweeps that found `fault` set. */
  failedSweeps = 0;
  readonly chunks: Uint8Array[] = [];
  readonly #owner: TailOwner;
  /** Where the first chunk begins. */
  #base: number;
  #writing: Promise<void> | null = null;

  constructor(owner: TailOwner, file: DiskFile, position: number) {
    this.#owner = owner;
    this.file = file;
    this.from = this.to = position;
    this.#base = position - (position % CHUNK_BYTES);
  }

  get isWriting(): boolean {
    return this.#writing !== null;
  }

  add(piece: Uint8Array): void {
    for (let done = 0; done < piece.length;) {
      const at = (this.to - this.#base) | 0;
      const chunk = (this.chunks[(at / CHUNK_BYTES) | 0] ??= this.#owner.takeChunk());
      const count = Math.min(piece.length - done, CHUNK_BYTES - (at % CHUNK_BYTES));
      chunk.set(count === piece.length ? piece : piece.subarray(done, done + count), at % CHUNK_BYTES);
      done += count;
      this.to += count;
    }
  }

  viewAt(position: number, length: number): Uint8Array {
    assert(position >= this.from && position + length <= this.to, "a read outside the tail", position, length);
    const at = (position - this.#base) | 0;
    const start = at % CHUNK_BYTES;
    const chunk = this.chunks[(at / CHUNK_BYTES) | 0]!;
    return start === 0 && length >= CHUNK_BYTES ? chunk : chunk.subarray(start, start + length);
  }

  piecesUpTo(end: number): Uint8Array[] {
    const pieces: Uint8Array[] = [];
    for (let at = this.from; at < end; at += pieces.at(-1)!.length) pieces.push(this.viewAt(at, end - at));
    return pieces;
  }

  writeOut(end: number = this.to): Soon<void> {
    if (this.from >= end || this.file.tail !== this) return;
    if (this.#writing !== null) return this.#writing.then(() => this.writeOut(end));
    const writing = attempt(
      () => andThen(this.file.writeSoon(this.piecesUpTo(end), this.from, true), () => this.#wrote(end)),
      (error) => {
        this.#writing = null;
        this.fault = error;
        throw error;
      },
    );
    if (writing instanceof Promise) this.#writing = writing;
    return writing;
  }

  #wrote(end: number): void {
    this.#writing = this.fault = null;
    this.failedSweeps = 0;
    this.from = end;
    const count = end === this.to ? this.chunks.length : Math.floor((end - this.#base) / CHUNK_BYTES);
    this.#base += count * CHUNK_BYTES;
    this.#owner.wrote(this, this.chunks.splice(0, count));
  }
}
