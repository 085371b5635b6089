/**
 * Entries sorted by key, and then by offset. All numbers are little-endian.
 *
 *   block   entry ... | u32 start of each entry | u32 end of the last entry
 *   entry   f64 offset | f64 timestamp | u32 position | u32 length (top bit: tombstone) | u32 checksum | key
 */
import { latin1Of } from "../../../io/text_bytes.ts";
import type { BinaryKey } from "../index_part.ts";
import type { RecordLocation } from "../record_location.ts";

const TIMESTAMP_AT = 8;
const POSITION_AT = 16;
const LENGTH_AT = 20;
const CHECKSUM_AT = 24;
const KEY_AT = 28;
const SLOT_BYTES = 4;
const TOMBSTONE_BIT = 1 << 31;

export function compareBytes(
  one: Uint8Array,
  start: number,
  end: number,
  other: Uint8Array,
  from: number,
  to: number,
): number {
  for (let at = start, otherAt = from; at < end && otherAt < to; at++, otherAt++) {
    if (one[at] !== other[otherAt]) return one[at]! - other[otherAt]!;
  }
  return end - start - (to - from);
}

class GrowingBuffer {
  bytes: Buffer;
  protected view: DataView;

  constructor(bytes: Buffer = Buffer.alloc(0)) {
    this.bytes = bytes;
    this.view = new DataView(bytes.buffer, bytes.byteOffset);
  }

  reserve(length: number): void {
    if (length <= this.bytes.length) return;
    const larger = Buffer.alloc(Math.max(length, 2 * this.bytes.length));
    larger.set(this.bytes);
    this.bytes = larger;
    this.view = new DataView(larger.buffer, larger.byteOffset);
  }
}

/** Reads one block after another through the same buffer. */
export class Block extends GrowingBuffer {
  count = 0;
  #base = 0;
  #slotsAt = 0;

  /** The caller has put a verified block of `length` bytes at `base`. */
  open(length: number, base = 0): void {
    const entryBytes = this.view.getUint32(base + length - SLOT_BYTES, true);
    this.#base = base;
    this.#slotsAt = base + entryBytes;
    this.count = (length - entryBytes) / SLOT_BYTES - 1;
  }

  keyStart(entry: number): number {
    return this.#start(entry) + KEY_AT;
  }

  keyEnd(entry: number): number {
    return this.#start(entry + 1);
  }

  keyOf(entry: number): BinaryKey {
    return latin1Of(this.bytes, this.keyStart(entry), this.keyEnd(entry));
  }

  compareKey(entry: number, key: Uint8Array): number {
    return compareBytes(this.bytes, this.keyStart(entry), this.keyEnd(entry), key, 0, key.length);
  }

  /** The number of entries that sort before this key and offset. */
  countBefore(key: Uint8Array, offset: number, atLeast = 0, atMost = this.count): number {
    let low = atLeast;
    for (let high = atMost; low < high;) {
      const middle = (low + high) >>> 1;
      const order = this.compareKey(middle, key);
      if (order < 0 || (order === 0 && this.view.getFloat64(this.#start(middle), true) < offset)) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** The key must not sort before the first entry. */
  latest(key: Uint8Array): RecordLocation | null {
    const entry = this.countBefore(key, Infinity) - 1;
    return this.compareKey(entry, key) === 0 ? this.locationOf(entry) : null;
  }

  locationOf(entry: number): RecordLocation {
    const { view } = this;
    const at = this.#start(entry);
    const length = view.getInt32(at + LENGTH_AT, true);
    return {
      offset: view.getFloat64(at, true),
      timestamp: view.getFloat64(at + TIMESTAMP_AT, true),
      position: view.getUint32(at + POSITION_AT, true),
      length: length & ~TOMBSTONE_BIT,
      checksum: view.getUint32(at + CHECKSUM_AT, true),
      isTombstone: length < 0,
    };
  }

  #start(entry: number): number {
    return this.#base + this.view.getUint32(this.#slotsAt + entry * SLOT_BYTES, true);
  }
}

/** Encodes blocks one after another into the first `length` bytes of its buffer. */
export class BlockWriter extends GrowingBuffer {
  length = 0;
  #blockStart = 0;
  #starts: number[] = [];

  /** Of the unfinished block. */
  get count(): number {
    return this.#starts.length;
  }

  get blockBytes(): number {
    return this.length - this.#blockStart;
  }

  add(key: Uint8Array, start: number, end: number, location: RecordLocation): void {
    const at = this.length;
    this.#starts.push(at - this.#blockStart);
    this.reserve((this.length += KEY_AT + end - start));
    const { bytes, view } = this;
    view.setFloat64(at, location.offset, true);
    view.setFloat64(at + TIMESTAMP_AT, location.timestamp, true);
    view.setUint32(at + POSITION_AT, location.position, true);
    view.setInt32(at + LENGTH_AT, location.length | (location.isTombstone ? TOMBSTONE_BIT : 0), true);
    view.setUint32(at + CHECKSUM_AT, location.checksum, true);
    for (let from = start, to = at + KEY_AT; from < end;) bytes[to++] = key[from++]!;
  }

  /** Returns where the block and the key of its first entry are, and that entry's offset. */
  finish(): { start: number; keyStart: number; keyEnd: number; offset: number } {
    const start = this.#blockStart;
    const slots = this.#starts;
    slots.push(this.blockBytes);
    this.reserve(this.length + slots.length * SLOT_BYTES);
    for (const slot of slots) {
      this.view.setUint32(this.length, slot, true);
      this.length += SLOT_BYTES;
    }
    this.#blockStart = this.length;
    this.#starts = [];
    return { start, keyStart: start + KEY_AT, keyEnd: start + slots[1]!, offset: this.view.getFloat64(start, true) };
  }

  /** The finished blocks, which are valid until the next `add`. */
  take(): Uint8Array {
    const blocks = this.bytes.subarray(0, this.length);
    this.length = this.#blockStart = 0;
    return blocks;
  }
}
