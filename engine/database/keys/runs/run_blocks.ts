import type { Block } from "./block.ts";
import { BlockCache } from "./block_cache.ts";
import type { Fences } from "./fences.ts";
import type { RunStore } from "./run_store.ts";

/** Reads the blocks of one run, from the shared cache where it has them. Its methods throw as RunStore.read. */
export class RunBlocks {
  readonly fences: Fences;
  readonly #store: RunStore;
  /** By block. */
  readonly #cacheAddresses: Float64Array;

  constructor(store: RunStore, fences: Fences) {
    this.fences = fences;
    this.#store = store;
    this.#cacheAddresses = new Float64Array(fences.count);
  }

  /** The block in the cache itself, which is valid until the next read of any run. Null if it is not there. */
  cached(index: number): Block | null {
    const cache = BlockCache.shared;
    const start = cache.startOf(this.#cacheAddresses[index]!);
    if (start < 0) return null;
    cache.block.open(this.fences.locationOf(index).length, start);
    return cache.block;
  }

  /** Long scans do not fill the cache, because they would flush it. */
  readInto(block: Block, index: number, fillsCache: boolean): void {
    const extent = this.fences.locationOf(index);
    const { length } = extent;
    const address = this.#cacheAddresses[index]!;
    const start = address === 0 ? -1 : BlockCache.shared.startOf(address);
    block.reserve(length);
    if (start >= 0) BlockCache.shared.bytes.copy(block.bytes, 0, start, start + length);
    else this.#store.read(extent, block.bytes);
    if (start < 0 && fillsCache) this.#cacheAddresses[index] = BlockCache.shared.add(block.bytes.subarray(0, length));
    block.open(length);
  }
}
