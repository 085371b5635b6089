import type { TakeField } from "../core/model/records.ts";

/**
 * Fields up to this size are copied out of what was read: the runtime keeps typed arrays of so many bytes in
 * its own heap, where one costs less than a view of other memory.
 */
const COPIED_BYTES_MAX = 1000;

/**
 * ReadMemory: where one read after the other puts its bytes.
 *
 * The same memory serves again for as long as nobody holds a view of it: memory that is new costs more than
 * to read into it (bench/micro/embed.bench.ts).
 */
export class ReadMemory {
  readonly #copy: TakeField;
  #bytes = new Uint8Array(0);
  #isHeld = false;

  constructor(copy: TakeField) {
    this.#copy = copy;
  }

  /** What `room` gave before is over, but for the fields taken of it. */
  room(byteCount: number): Uint8Array {
    if (this.#isHeld || this.#bytes.length < byteCount) {
      this.#bytes = new Uint8Array(byteCount);
      this.#isHeld = false;
    }
    return this.#bytes.length === byteCount ? this.#bytes : this.#bytes.subarray(0, byteCount);
  }

  /** A field for good. */
  readonly field: TakeField = (bytes, start, end) => {
    if (end - start <= COPIED_BYTES_MAX) return this.#copy(bytes, start, end);
    this.#isHeld = true;
    return bytes.subarray(start, end);
  };
}
