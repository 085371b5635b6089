import { assert } from "../../core/base/assert.ts";
import { SipHash128 } from "../../core/base/sip_hash.ts";
import type { Random } from "../../io/random.ts";
import { NO_OFFSET } from "../../core/model/offsets.ts";
import type { Offset } from "../../core/model/offsets.ts";

/** A slot: 16 bytes of hash, 8 bytes of offset. What log.cleaner.dedupe.buffer.size divides by. */
export const MAP_SLOT_BYTES = 24;

export interface OffsetMapOptions {
  /** log.cleaner.dedupe.buffer.size: what the map may take at most. */
  readonly bytesMax: number;
  /** log.cleaner.io.buffer.load.factor: the share of the slots that may be filled. */
  readonly loadFactor: number;
  /** As many keys as there can be: the map is no larger than they need. */
  readonly keysMax: number;
  readonly random: Random;
}

/**
 * OffsetMap: the last offset of each key in the dirty part of a log.
 *
 *   slot     | hash 128 bits | last offset + 1 |      0: the slot is empty
 *   probing  h0 mod slots, then on by a step from h1; the number of slots is prime
 *
 * Keys are told apart by a keyed hash: two that collide would cost a record its life, so the key is drawn
 * anew for every map and nobody can prepare for it.
 *
 * Invariants:
 *  O1  size <= capacity < slots, so that a search always meets an empty slot
 *  O2  every key whose offset is at most `latestOffset`, in the range that it was built from, is in it
 *
 * Owner: one cleaning. Memory is taken when it is made, and untouched until it is filled.
 */
export class OffsetMap {
  readonly capacity: number;
  readonly #slots: number;
  readonly #hashes: Uint32Array;
  readonly #ends: Float64Array;
  readonly #hash: SipHash128;
  #size = 0;
  #latestOffset: Offset = NO_OFFSET;

  constructor(options: OffsetMapOptions) {
    const { bytesMax, loadFactor, keysMax, random } = options;
    assert(loadFactor > 0 && loadFactor <= 1, "load factor of the offset map", loadFactor);
    const wanted = Math.ceil(keysMax / loadFactor) + 2;
    const affordable = Math.min(Math.floor(bytesMax / MAP_SLOT_BYTES), SLOTS_MAX);
    this.#slots = primeAtMost(Math.max(SLOTS_MIN, Math.min(wanted + PRIME_ROOM, affordable)));
    this.capacity = Math.min(Math.max(1, Math.floor(this.#slots * loadFactor)), this.#slots - 1);
    this.#hashes = new Uint32Array(this.#slots * 4);
    this.#ends = new Float64Array(this.#slots);
    const key = Uint32Array.from({ length: 4 }, () => random.below(2 ** 32));
    this.#hash = new SipHash128(key);
  }

  get size(): number {
    return this.#size;
  }

  get isFull(): boolean {
    return this.#size >= this.capacity;
  }

  /** Bytes that the slots take. */
  get sizeBytes(): number {
    return this.#slots * MAP_SLOT_BYTES;
  }

  /** What lies above was not looked at, and nothing is known of it. */
  get latestOffset(): Offset {
    return this.#latestOffset;
  }

  /** Everything up to `offset` has been looked at. */
  advanceTo(offset: Offset): void {
    assert(offset >= this.#latestOffset, "offset map goes back", offset, this.#latestOffset);
    this.#latestOffset = offset;
  }

  /** The key in bytes [start, end) was last seen at `offset`. The map must not be full. */
  put(bytes: Uint8Array, start: number, end: number, offset: Offset): void {
    assert(!this.isFull, "put into an offset map that is full", this.#size);
    const slot = this.#find(bytes, start, end);
    if (this.#ends[slot] === 0) {
      this.#hashes.set(this.#hash.words, slot * 4);
      this.#size++;
    }
    this.#ends[slot] = offset + 1;
  }

  /** The last offset of the key in bytes [start, end); -1 when it is not there. */
  get(bytes: Uint8Array, start: number, end: number): Offset {
    return (this.#ends[this.#find(bytes, start, end)]! - 1) as Offset;
  }

  /** The slot of the key, or the empty one where it belongs. */
  #find(bytes: Uint8Array, start: number, end: number): number {
    this.#hash.hash(bytes, start, end);
    const { words } = this.#hash;
    const hashes = this.#hashes;
    const slots = this.#slots;
    const step = 1 + (words[1]! % (slots - 1));
    let slot = words[0]! % slots;
    while (this.#ends[slot] !== 0) {
      const at = slot * 4;
      const isSame = hashes[at] === words[0] && hashes[at + 1] === words[1] &&
        hashes[at + 2] === words[2] && hashes[at + 3] === words[3];
      if (isSame) return slot;
      slot += step;
      if (slot >= slots) slot -= slots;
    }
    return slot;
  }
}

/** Prime; fewer would leave no step to probe by. */
const SLOTS_MIN = 5;
/** Kafka's bound as well: 2 GiB of slots. */
const SLOTS_MAX = Math.floor((2 ** 31 - 1) / MAP_SLOT_BYTES);
/** The distance of two primes below SLOTS_MAX is smaller. */
const PRIME_ROOM = 512;

function primeAtMost(limit: number): number {
  for (let candidate = limit; ; candidate--) if (isPrime(candidate)) return candidate;
}

function isPrime(number: number): boolean {
  if (number % 2 === 0) return number === 2;
  for (let divisor = 3; divisor * divisor <= number; divisor += 2) {
    if (number % divisor === 0) return false;
  }
  return number > 1;
}
