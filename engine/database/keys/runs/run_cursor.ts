import type { BinaryKey } from "../index_part.ts";
import type { RecordLocation } from "../record_location.ts";
import { Block } from "./block.ts";
import type { Fences } from "./fences.ts";
import type { RunBlocks } from "./run_blocks.ts";

/** A place among the entries of a run. Each move returns whether it is on an entry, and throws as RunStore.read. */
export class RunCursor {
  readonly block = new Block();
  entry = -1;
  fillsCache = false;
  readonly #blocks: RunBlocks;
  readonly #fences: Fences;
  #blockIndex = -1;
  #bufferedIndex = -1;

  constructor(blocks: RunBlocks) {
    this.#blocks = blocks;
    this.#fences = blocks.fences;
  }

  get key(): BinaryKey {
    return this.block.keyOf(this.entry);
  }

  get location(): RecordLocation {
    return this.block.locationOf(this.entry);
  }

  isOn(key: Uint8Array): boolean {
    return this.block.compareKey(this.entry, key) === 0;
  }

  /** Moves to the last entry before this key and offset, with one read at most. */
  seekBefore(key: Uint8Array, offset: number): boolean {
    if (!this.#enter(this.#fences.blockBefore(key, offset))) return false;
    this.entry = this.block.countBefore(key, offset) - 1;
    return true;
  }

  /** Moves to the first entry at or after this key and offset. */
  seek(key: Uint8Array, offset: number): boolean {
    this.seekBefore(key, offset);
    return this.next();
  }

  seekLast(): boolean {
    return this.seekEndOf(this.#fences.count - 1);
  }

  next(): boolean {
    if (this.#blockIndex >= 0 && ++this.entry < this.block.count) return true;
    this.entry = 0;
    return this.#enter(this.#blockIndex + 1);
  }

  previous(): boolean {
    return --this.entry >= 0 || this.seekEndOf(this.#blockIndex - 1);
  }

  seekEndOf(index: number): boolean {
    if (!this.#enter(index)) return false;
    this.entry = this.block.count - 1;
    return true;
  }

  #enter(index: number): boolean {
    this.#blockIndex = index;
    if (index < 0 || index >= this.#fences.count) return false;
    if (index === this.#bufferedIndex) return true;
    this.#bufferedIndex = -1;
    this.#blocks.readInto(this.block, index, this.fillsCache);
    this.#bufferedIndex = index;
    return true;
  }
}
