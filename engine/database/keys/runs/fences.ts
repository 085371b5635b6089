import { Block } from "./block.ts";
import type { Extent, RunStore } from "./run_store.ts";

/** As many as a number holds exactly. */
const ABBREVIATED_BYTES = 6;
/** A program that looks up only a few keys would spend more on the abbreviations than they save. */
const SEARCHES_BEFORE_ABBREVIATING = 16;

/** The first key and offset of each block of a run, with the block's extent as their location. */
export class Fences extends Block {
  /** The bytes of each key after the prefix that all share. A search in them has far fewer CPU cache misses. */
  #abbreviations: Float64Array | null = null;
  #searches = 0;
  readonly #prefix: Uint8Array;

  /** Throws as RunStore.read. */
  constructor(store: RunStore, extent: Extent) {
    super(Buffer.alloc(extent.length));
    store.read(extent, this.bytes);
    this.open(extent.length);
    this.#prefix = this.#sharedPrefix();
  }

  /** The block that has the last entry before this key and offset, or -1. */
  blockBefore(key: Uint8Array, offset: number): number {
    if (this.#abbreviations === null && this.#searches++ < SEARCHES_BEFORE_ABBREVIATING) {
      return this.countBefore(key, offset) - 1;
    }
    const abbreviations = (this.#abbreviations ??= this.#abbreviateAll());
    const prefix = this.#prefix;
    for (let at = 0; at < prefix.length; at++) {
      if (at === key.length || key[at]! < prefix[at]!) return -1;
      if (key[at]! > prefix[at]!) return this.count - 1;
    }
    const short = abbreviate(key, prefix.length, key.length);
    const low = countBelow(abbreviations, short);
    const isTied = low < this.count && abbreviations[low] === short;
    return (isTied ? this.countBefore(key, offset, low, countBelow(abbreviations, short + 1)) : low) - 1;
  }

  #abbreviateAll(): Float64Array {
    return new Float64Array(this.count).map((_, entry) =>
      abbreviate(this.bytes, this.keyStart(entry) + this.#prefix.length, this.keyEnd(entry)),
    );
  }

  #sharedPrefix(): Uint8Array {
    const [first, last] = [0, this.count - 1].map((entry) =>
      this.bytes.subarray(this.keyStart(entry), this.keyEnd(entry)),
    );
    const differsAt = first!.findIndex((byte, at) => byte !== last![at]);
    return differsAt < 0 ? first! : first!.subarray(0, differsAt);
  }
}

function countBelow(abbreviations: Float64Array, short: number): number {
  let low = 0;
  for (let high = abbreviations.length; low < high;) {
    const middle = (low + high) >>> 1;
    if (abbreviations[middle]! < short) low = middle + 1;
    else high = middle;
  }
  return low;
}

function abbreviate(bytes: Uint8Array, start: number, end: number): number {
  let short = 0;
  for (let at = start; at < start + ABBREVIATED_BYTES; at++) short = short * 256 + (at < end ? bytes[at]! : 0);
  return short;
}
