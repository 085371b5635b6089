const SIZE_MIN = 2 * 1024;
/** What is missing of a request after a read of this size goes into the buffers of receive_pool.ts. */
const SIZE_MAX = 256 * 1024;

/**
 * ReceiveMemory: where the bytes of one connection are read to, again and again. New memory for each read
 * costs more than the read.
 *
 *   before   |-- done with --|-- needed --|  |
 *   bytes    |-- needed --|-- room ----------|
 *                         at
 *
 * Invariants:
 *  M1  what is needed is never written over: where both arrays hold some of it, a new one is made
 *  M2  an array that is left for a new one is half full, so that few bytes hold little memory
 *
 * Owner: one connection, and never another: no mistake shows one client's bytes to the next.
 */
export class ReceiveMemory {
  bytes: Uint8Array;
  at = 0;
  #before: Uint8Array | null = null;

  constructor(size: number) {
    this.bytes = new Uint8Array(size);
  }

  /** For a connection that needs about so much at one time. */
  static sizeFor(neededBytes: number): number {
    return Math.min(SIZE_MAX, Math.max(SIZE_MIN, 4 * neededBytes));
  }

  /** `neededBytes`: of the last that came, by whatever way. Returns the room behind `at`. */
  makeRoom(neededBytes: number): number {
    const { bytes } = this;
    if (neededBytes === 0) this.at = 0;
    else if (this.at > bytes.length / 2) {
      const free = neededBytes <= this.at ? this.#before : null;
      this.bytes = free ?? new Uint8Array(bytes.length);
      this.#before = bytes;
      this.at = 0;
    }
    return bytes.length - this.at;
  }

  /** So many were read into the room. */
  take(count: number): Uint8Array {
    this.at += count;
    return this.bytes.subarray(this.at - count, this.at);
  }
}
