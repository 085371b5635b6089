import { UsageError } from "../../../core/model/errors.ts";
import { hashKey } from "./key_hash.ts";
import type { HashSeed } from "./key_hash.ts";
import { LOCATION_WORDS, readLocation, writeLocation } from "./record_location.ts";
import type { RecordLocation } from "./record_location.ts";

const KEY_AT = LOCATION_WORDS;
const KEY_LENGTH = LOCATION_WORDS + 1;
const HASH = LOCATION_WORDS + 2;
const IS_TOMBSTONE = LOCATION_WORDS + 3;
const ENTRY_WORDS = LOCATION_WORDS + 4;
export const ENTRY_BYTES = 4 * ENTRY_WORDS;
export const SLOT_BYTES = 4;

const KEYS_MAX = 16_000_000;
const KEY_BYTES_MAX = 1 << 30;
const GROWTH = 1.5;
const SLOTS_MIN = 16;

/**
 * A hash table from key to the location of its latest record. It lives in three typed arrays, so that the garbage
 * collector has nothing to trace and a checkpoint is a copy. Entries are numbered in order of insertion, and never
 * removed.
 */
export class KeyTable {
  readonly seed: HashSeed;
  #words: Uint32Array;
  #doubles: Float64Array;
  #keys: Uint8Array;
  /** Open addressing, at most half full. A slot holds an entry's number plus one. */
  #slots: Uint32Array;
  #count: number;
  #keyBytes: number;

  /** With a count, the caller fills `contents`. */
  constructor(seed: HashSeed, count = 0, keyBytes = 0, slotCount = SLOTS_MIN) {
    this.seed = seed;
    this.#count = count;
    this.#keyBytes = keyBytes;
    this.#words = new Uint32Array(roomFor(count) * ENTRY_WORDS);
    this.#doubles = new Float64Array(this.#words.buffer);
    this.#keys = new Uint8Array(roomFor(keyBytes));
    this.#slots = new Uint32Array(slotCount);
  }

  get count(): number {
    return this.#count;
  }

  /** Views of the table's three arrays. */
  get contents(): readonly [entries: Uint8Array, keys: Uint8Array, slots: Uint8Array] {
    const entries = new Uint8Array(this.#words.buffer, 0, this.#count * ENTRY_BYTES);
    return [entries, this.#keys.subarray(0, this.#keyBytes), new Uint8Array(this.#slots.buffer)];
  }

  /** Returns the key's entry, or -1. */
  find(key: Uint8Array): number {
    return this.#slots[this.#slotOf(key, 0, key.length, hashKey(key, 0, key.length, this.seed) >>> 0)]! - 1;
  }

  /** Returns the key's entry. A new one has the number that `count` had before. */
  findOrAdd(bytes: Uint8Array, start: number, end: number): number {
    const hash = hashKey(bytes, start, end, this.seed) >>> 0;
    const slot = this.#slotOf(bytes, start, end, hash);
    if (this.#slots[slot] !== 0) return this.#slots[slot]! - 1;
    this.#makeRoom(end - start);
    const [words, keys, at] = [this.#words, this.#keys, this.#count * ENTRY_WORDS];
    words[at + KEY_AT] = this.#keyBytes;
    words[at + KEY_LENGTH] = end - start;
    words[at + HASH] = hash;
    for (let from = start, to = this.#keyBytes; from < end;) keys[to++] = bytes[from++]!;
    this.#keyBytes += end - start;
    this.#slots[slot] = ++this.#count;
    if (2 * this.#count > this.#slots.length) this.#rehash();
    return this.#count - 1;
  }

  locationOf(entry: number): RecordLocation {
    return readLocation(this.#words, this.#doubles, entry * ENTRY_WORDS);
  }

  isTombstone(entry: number): boolean {
    return this.#words[entry * ENTRY_WORDS + IS_TOMBSTONE] === 1;
  }

  set(entry: number, location: RecordLocation, isTombstone: boolean): void {
    writeLocation(this.#words, this.#doubles, entry * ENTRY_WORDS, location);
    this.#words[entry * ENTRY_WORDS + IS_TOMBSTONE] = Number(isTombstone);
  }

  #rehash(): void {
    const slots = new Uint32Array(2 ** Math.ceil(Math.log2(2 * this.#count + SLOTS_MIN)));
    const [words, mask] = [this.#words, slots.length - 1];
    for (let entry = 0; entry < this.#count; entry++) {
      let slot = words[entry * ENTRY_WORDS + HASH]! & mask;
      while (slots[slot] !== 0) slot = (slot + 1) & mask;
      slots[slot] = entry + 1;
    }
    this.#slots = slots;
  }

  /** The slot that holds the key, or the free one where it belongs. */
  #slotOf(bytes: Uint8Array, start: number, end: number, hash: number): number {
    const slots = this.#slots;
    const words = this.#words;
    const keys = this.#keys;
    const mask = slots.length - 1;
    for (let slot = hash & mask; ; slot = (slot + 1) & mask) {
      if (slots[slot] === 0) return slot;
      const at = (slots[slot]! - 1) * ENTRY_WORDS;
      if (words[at + HASH] !== hash || words[at + KEY_LENGTH] !== end - start) continue;
      let from = start;
      for (let own = words[at + KEY_AT]!; from < end && keys[own] === bytes[from]; own++) from++;
      if (from === end) return slot;
    }
  }

  #makeRoom(keyLength: number): void {
    if (this.#count === KEYS_MAX || this.#keyBytes + keyLength > KEY_BYTES_MAX) {
      const limit = `${KEYS_MAX} keys and ${KEY_BYTES_MAX} bytes of keys`;
      throw new UsageError(`the key index holds at most ${limit} per partition: use a topic with more partitions`);
    }
    if (this.#count * ENTRY_WORDS === this.#words.length) {
      const words = new Uint32Array(roomFor(this.#count) * ENTRY_WORDS);
      words.set(this.#words);
      [this.#words, this.#doubles] = [words, new Float64Array(words.buffer)];
    }
    if (this.#keyBytes + keyLength > this.#keys.length) {
      const keys = new Uint8Array(roomFor(this.#keyBytes + keyLength));
      keys.set(this.#keys);
      this.#keys = keys;
    }
  }
}

function roomFor(count: number): number {
  return Math.ceil(count * GROWTH) + 16;
}
