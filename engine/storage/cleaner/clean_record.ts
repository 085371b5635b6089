import { VarintCursor } from "../../core/base/varint.ts";
import { ERASURE_HEADER } from "../erasure/erasure_record.ts";

/**
 * RecordWalk: the records of a batch after unpacking, one at a time and without an object for each; what a
 * cleaning asks of a record, and where its parts lie.
 *
 *   | length | attributes | timestampDelta | offsetDelta | keyLength | key | valueLength | ...
 *   ^ start                                ^ tailStart   key [keyStart, keyEnd)             ^ end
 */
export class RecordWalk {
  start = 0;
  end = 0;
  timestampDelta = 0;
  offsetDelta = 0;
  /** Where the part starts that does not depend on the batch's base timestamp. */
  tailStart = 0;
  /** -1: no key. */
  keyStart = 0;
  keyEnd = 0;
  hasValue = false;
  isErasure = false;
  readonly #cursor = new VarintCursor(new Uint8Array(0), 0, 0);
  #left = 0;
  #headersAt = 0;

  begin(unpacked: Uint8Array, count: number): void {
    const cursor = this.#cursor;
    cursor.bytes = unpacked;
    cursor.at = 0;
    cursor.end = unpacked.length;
    cursor.bad = false;
    this.#left = count;
    this.end = 0;
  }

  get bytes(): Uint8Array {
    return this.#cursor.bytes;
  }

  get hasKey(): boolean {
    return this.keyStart >= 0;
  }

  /** True once the walk met what is no record. */
  get isDamaged(): boolean {
    return this.#cursor.bad;
  }

  /** False: there is none left, or damage. */
  next(): boolean {
    const cursor = this.#cursor;
    if (this.#left === 0) {
      if (cursor.at !== cursor.end) cursor.bad = true;
      return false;
    }
    this.#left--;
    this.start = this.end;
    const length = cursor.readVarint();
    this.end = cursor.at + length;
    if (cursor.bad || length < 1 || this.end > cursor.end) return this.#fail();
    cursor.at += 1; // attributes: unused in every version
    this.timestampDelta = cursor.readVarlong();
    this.tailStart = cursor.at;
    this.offsetDelta = cursor.readVarint();
    const keyBytes = cursor.readVarint();
    this.keyStart = keyBytes < 0 ? -1 : cursor.at;
    this.keyEnd = cursor.at + Math.max(0, keyBytes);
    if (cursor.bad || this.keyEnd > this.end) return this.#fail();
    cursor.at = this.keyEnd;
    const valueBytes = cursor.readVarint();
    this.hasValue = valueBytes >= 0;
    if (cursor.bad || cursor.at + Math.max(0, valueBytes) > this.end) return this.#fail();
    this.#headersAt = cursor.at + Math.max(0, valueBytes);
    // As `isErasureRecord` decides. Counts and lengths are stored doubled.
    this.isErasure = !this.hasValue && cursor.bytes[cursor.at]! <= 4 && this.hasFirstHeader(ERASURE_HEADER);
    cursor.at = this.end;
    return true;
  }

  /** For a short ASCII name, and a record with fewer than 64 headers. */
  hasFirstHeader(name: string): boolean {
    const { bytes } = this.#cursor;
    const at = this.#headersAt;
    if (bytes[at] === 0 || bytes[at + 1] !== 2 * name.length || at + 2 + name.length > this.end) return false;
    for (let n = 0; n < name.length; n++) if (bytes[at + 2 + n] !== name.charCodeAt(n)) return false;
    return true;
  }

  #fail(): boolean {
    this.#cursor.bad = true;
    return false;
  }
}
