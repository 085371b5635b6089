/**
 * A hash table from (owner, pattern) to 32 bits, where a pattern is a literal name or a prefix. It uses two flat arrays
 * because maps of objects and strings cost twenty CPU cache misses per lookup (bench/micro/acl.bench.ts).
 *
 *   slots    | hash, index | 0, 0 | hash, index | ...       open addressing, at most half full
 *   entries  | 0 | owner, literal bits, prefix bits, length, characters (two per word) | ...
 *
 * An entry whose bits are all 0 counts as absent, and is dropped at the next rehash.
 *
 * Owner: an AclIndex. Concurrency: none. Errors: none.
 */
export class PatternTable {
  #slots = new Int32Array(2 * SLOTS_MIN);
  #entries = new Int32Array(1);
  /** A 16-bit view of `#entries`. */
  #characters = new Uint16Array(this.#entries.buffer);
  #end = 1;
  #count = 0;

  get(owner: number, name: string, kind: PatternKind): number {
    return this.#bitsAt(this.#find(hashOf(owner, name), owner, name, name.length), kind);
  }

  /**
   * Returns the union of the bits of all patterns that subsume the pattern (`name`, `kind`). `lengths` holds the
   * `lengthBit` of each of the owner's prefixes.
   */
  covering(owner: number, name: string, kind: PatternKind, lengths: number): number {
    const end = name.length;
    let bits = 0;
    let hash = firstHash(owner);
    for (let length = 1; length <= end; length++) {
      hash = nextHash(hash, name.charCodeAt(length - 1));
      if (length < end && (lengths & lengthBit(length)) === 0) continue;
      const place = this.#find(hash, owner, name, length);
      bits |= this.#bitsAt(place, START) | (length === end ? this.#bitsAt(place, kind) : 0);
    }
    return bits;
  }

  set(owner: number, name: string, kind: PatternKind, bits: number): void {
    const hash = hashOf(owner, name);
    let place = this.#find(hash, owner, name, name.length);
    if (place === 0) {
      const size = sizeOf(name.length);
      if (4 * this.#count >= this.#slots.length || this.#end + size > this.#entries.length) this.#rehash(size);
      place = this.#take(hash, size);
      this.#entries[place + OWNER] = owner;
      this.#entries[place + LENGTH] = name.length;
      const first = 2 * (place + NAME);
      for (let at = 0; at < name.length; at++) this.#characters[first + at] = name.charCodeAt(at);
    }
    this.#entries[place + kind] = bits;
  }

  #bitsAt(place: number, kind: PatternKind): number {
    return place === 0 ? 0 : this.#entries[place + kind]!;
  }

  /** Returns the index of the entry for the first `length` characters of `name`, or 0. */
  #find(hash: number, owner: number, name: string, length: number): number {
    const slots = this.#slots;
    const mask = slots.length - 2;
    for (let slot = spread(hash) & mask; ; slot = (slot + 2) & mask) {
      const place = slots[slot + 1]!;
      if (place === 0 || (slots[slot] === hash && this.#isOf(place, owner, name, length))) return place;
    }
  }

  #isOf(place: number, owner: number, name: string, length: number): boolean {
    if (this.#entries[place + OWNER] !== owner || this.#entries[place + LENGTH] !== length) return false;
    const first = 2 * (place + NAME);
    for (let at = 0; at < length; at++) {
      if (this.#characters[first + at] !== name.charCodeAt(at)) return false;
    }
    return true;
  }

  /** Allocates a slot and an entry of `size` words. */
  #take(hash: number, size: number): number {
    const mask = this.#slots.length - 2;
    let slot = spread(hash) & mask;
    while (this.#slots[slot + 1] !== 0) slot = (slot + 2) & mask;
    const place = this.#end;
    this.#slots[slot] = hash;
    this.#slots[slot + 1] = place;
    this.#end += size;
    this.#count++;
    return place;
  }

  /** Rehashes into arrays with twice the space for the live entries plus a new one of `size` words. */
  #rehash(size: number): void {
    const slots = this.#slots;
    const entries = this.#entries;
    const keptSlots: number[] = [];
    let words = size;
    for (let slot = 0; slot < slots.length; slot += 2) {
      const place = slots[slot + 1]!;
      if ((this.#bitsAt(place, WHOLE) | this.#bitsAt(place, START)) === 0) continue;
      keptSlots.push(slot);
      words += sizeOf(entries[place + LENGTH]!);
    }
    this.#slots = new Int32Array(2 * 2 ** Math.ceil(Math.log2(Math.max(SLOTS_MIN, 4 * keptSlots.length))));
    this.#entries = new Int32Array(2 * words);
    this.#characters = new Uint16Array(this.#entries.buffer);
    this.#end = 1;
    this.#count = 0;
    for (const slot of keptSlots) {
      const from = slots[slot + 1]!;
      const length = sizeOf(entries[from + LENGTH]!);
      const to = this.#take(slots[slot]!, length);
      // A view of each entry would cost more than copying its few words.
      for (let at = 0; at < length; at++) this.#entries[to + at] = entries[from + at]!;
    }
  }
}

const SLOTS_MIN = 8;
/** The fields of an entry. */
const OWNER = 0;
export const WHOLE = 1;
export const START = 2;
const LENGTH = 3;
const NAME = 4;

export type PatternKind = typeof WHOLE | typeof START;

/** Lengths that differ by 32 share a bit, which only costs an extra lookup. */
export function lengthBit(length: number): number {
  return 1 << (length & 31);
}

function sizeOf(length: number): number {
  return NAME + Math.ceil(length / 2);
}

function firstHash(owner: number): number {
  return Math.imul(owner + 1, 0x9e3779b1);
}

/** A step of FNV-1a. */
function nextHash(hash: number, character: number): number {
  return Math.imul(hash ^ character, 0x01000193);
}

function hashOf(owner: number, name: string): number {
  let hash = firstHash(owner);
  for (let at = 0; at < name.length; at++) hash = nextHash(hash, name.charCodeAt(at));
  return hash;
}

function spread(hash: number): number {
  return hash ^ (hash >>> 15);
}
