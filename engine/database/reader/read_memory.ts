import type { TakeField } from "../../core/model/records.ts";
import { BLOCK_BYTES } from "../../io/small_arrays.ts";
import { plainTextOf } from "../../io/text_bytes.ts";

/**
 * Fields up to this size are copied out of the read buffer. The runtime allocates such small typed arrays on its own
 * heap, which is cheaper than a view of external memory.
 */
const COPIED_BYTES_MAX = 1000;

/**
 * The buffer for consecutive reads. It is reused unless a view of it was handed out, because allocating a buffer costs
 * more than reading into it (bench/micro/embed.bench.ts).
 */
export class ReadMemory {
  readonly #copy: TakeField;
  #bytes = new Uint8Array(0);
  #isHeld = false;
  /** A copy of #blockSource[#blockStart, #blockEnd), which the small fields in there share. */
  #block: ArrayBufferLike = new ArrayBuffer(0);
  #blockSource: Uint8Array | null = null;
  #blockStart = 0;
  #blockEnd = 0;

  constructor(copy: TakeField) {
    this.#copy = copy;
  }

  /** Invalidates the previously returned buffer. Fields extracted from it stay valid. */
  readonly allocate = (byteCount: number): Uint8Array => {
    this.#blockSource = null;
    if (this.#isHeld || this.#bytes.length < byteCount) {
      this.#bytes = new Uint8Array(byteCount);
      this.#isHeld = false;
    }
    return this.#bytes.length === byteCount ? this.#bytes : this.#bytes.subarray(0, byteCount);
  };

  /** Extracts a field that stays valid after later reads. */
  readonly field: TakeField = (bytes, start, end) => {
    if (end - start <= COPIED_BYTES_MAX) {
      return BLOCK_BYTES === 0 ? this.#copy(bytes, start, end) : this.#inBlock(bytes, start, end);
    }
    this.#isHeld = true;
    return bytes.subarray(start, end);
  };

  /** Like `field`, but a short text comes as a string, which saves its copy. */
  readonly textOrField: TakeField<string> = (bytes, start, end) =>
    (end - start <= COPIED_BYTES_MAX ? plainTextOf(bytes, start, end) : null) ?? this.field(bytes, start, end);

  #inBlock(bytes: Uint8Array, start: number, end: number): Uint8Array {
    if (bytes !== this.#blockSource || start < this.#blockStart || end > this.#blockEnd) {
      this.#blockSource = bytes;
      this.#blockStart = start;
      this.#blockEnd = Math.min(bytes.length, start + BLOCK_BYTES);
      this.#block = this.#copy(bytes, start, this.#blockEnd).buffer;
    }
    return new Uint8Array(this.#block, start - this.#blockStart, end - start);
  }
}
