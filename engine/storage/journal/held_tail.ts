import { assert } from "../../core/base/assert.ts";
import type { DiskFile, Soon } from "../../io/disk.ts";
import { andThen, attempt } from "../../io/file_steps.ts";
import type { FileTail } from "../segment/segment_file.ts";
import { CHUNK_BYTES } from "./tail_memory.ts";
import type { Chunk, TailBuffer, TailMemory } from "./tail_memory.ts";

/** What a tail needs of its WriteBehind. */
export interface TailOwner {
  readonly memory: TailMemory;
  /** The file has all that the tail held. */
  emptied(tail: HeldTail): void;
}

/** Bytes [position, end) of the file, which lie in `bytes` from `at` on. It is one user of its buffer. */
interface Extent {
  readonly position: number;
  end: number;
  readonly bytes: Uint8Array;
  readonly at: number;
  readonly buffer: TailBuffer;
}

/**
 * HeldTail: the end of one segment file. Large batches stay in the buffers in which they were received, and small ones
 * are copied into chunks.
 *
 *   file      | written ......... | reserved ....................... |
 *   extents                | ... from | ..... | . | ....... to
 *
 * Owner: a WriteBehind. Concurrency: one write at a time; bytes may be added meanwhile.
 */
export class HeldTail implements FileTail {
  readonly file: DiskFile;
  from: number;
  to: number;
  /** The journal has the bytes below it. */
  durableTo = 0;
  /** The error of the last write, if it failed. */
  fault: unknown = null;
  /** The number of consecutive sweeps that found `fault` set. */
  failedSweeps = 0;
  readonly #owner: TailOwner;
  readonly #extents: Extent[] = [];
  /** The chunk that is being filled, for as long as an extent uses it. */
  #chunk: Chunk | null = null;
  #pinnedTo = 0;
  #writing: Promise<void> | null = null;
  #isDropped = false;

  constructor(owner: TailOwner, file: DiskFile, position: number) {
    this.#owner = owner;
    this.file = file;
    this.from = this.to = position;
  }

  get isWriting(): boolean {
    return this.#writing !== null;
  }

  get pinsBuffers(): boolean {
    return this.#pinnedTo > this.from;
  }

  add(piece: Uint8Array): void {
    const buffer = this.#owner.memory.pin(piece);
    if (buffer === null) return this.#copy(piece);
    this.#extents.push({ position: this.to, end: this.to + piece.length, bytes: piece, at: 0, buffer });
    this.#pinnedTo = this.to += piece.length;
  }

  #copy(piece: Uint8Array): void {
    for (let done = 0; done < piece.length;) {
      if (this.#chunk === null || this.#chunk.usedBytes === CHUNK_BYTES) this.#chunk = this.#owner.memory.takeChunk();
      const chunk = this.#chunk;
      const { bytes, usedBytes: at } = chunk;
      const count = Math.min(piece.length - done, CHUNK_BYTES - at);
      bytes.set(count === piece.length ? piece : piece.subarray(done, done + count), at);
      const last = this.#extents.at(-1);
      if (last?.buffer === chunk) last.end += count;
      else {
        this.#extents.push({ position: this.to, end: this.to + count, bytes, at, buffer: chunk });
        chunk.users++;
      }
      chunk.usedBytes += count;
      done += count;
      this.to += count;
    }
  }

  viewAt(position: number, length: number): Uint8Array {
    assert(position >= this.from && position + length <= this.to, "a read outside the tail", position, length);
    const extent = this.#extentAt(position);
    const start = extent.at + position - extent.position;
    const count = Math.min(length, extent.end - position);
    return count === extent.bytes.length ? extent.bytes : extent.bytes.subarray(start, start + count);
  }

  #extentAt(position: number): Extent {
    const extents = this.#extents;
    let low = 0;
    let high = extents.length - 1;
    // Followers and the journal read what was added last.
    if (extents[high]!.position <= position) return extents[high]!;
    while (low < high) {
      const middle = (low + high) >> 1;
      if (extents[middle]!.end <= position) low = middle + 1;
      else high = middle;
    }
    return extents[low]!;
  }

  piecesUpTo(end: number): Uint8Array[] {
    const pieces: Uint8Array[] = [];
    for (let at = this.from; at < end; at += pieces.at(-1)!.length) pieces.push(this.viewAt(at, end - at));
    return pieces;
  }

  writeOut(end: number = this.to): Soon<void> {
    if (this.from >= end || this.#isDropped) return;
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

  /** Frees its buffers, once no thread reads them. Nobody may use the tail afterwards. */
  drop(): void {
    this.#isDropped = true;
    const free = (): void => this.#freeUpTo(Infinity);
    if (this.#writing === null) free();
    else void this.#writing.then(free, free);
  }

  #wrote(end: number): void {
    this.#writing = this.fault = null;
    this.failedSweeps = 0;
    this.from = end;
    this.#freeUpTo(end);
    if (end === this.to && !this.#isDropped) this.#owner.emptied(this);
  }

  #freeUpTo(end: number): void {
    const extents = this.#extents;
    let count = 0;
    for (; count < extents.length && extents[count]!.end <= end; count++) {
      this.#owner.memory.release(extents[count]!.buffer);
    }
    extents.splice(0, count);
    if (this.#chunk?.users === 0) this.#chunk = null;
  }
}
