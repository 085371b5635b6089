import { SLAB_BYTES } from "../../../native/reactor.ts";
import type { ReactorCalls } from "../../../native/reactor.ts";
import { memoryAt } from "../../../native/builtins.ts";

/** So many slabs may be lent at one time: 64 MiB. What arrives beyond that is copied. */
const LENT_MAX = 256;
const SLABS_A_MAPPING = 16;

export class Slab {
  readonly id: number;
  readonly address: number;
  /** Null while the collector decides whether a view is left. */
  bytes: Uint8Array | null = null;
  /** Views that handlers still use. */
  loans = 0;
  /** A shard may still write into it. */
  isFilling = false;
  /** A view of it may be used for any time. */
  isKept = false;

  constructor(id: number, address: number) {
    this.id = id;
    this.address = address;
  }
}

/**
 * SlabPool: the memory that shards receive into. New memory for each read would cost more than the read.
 *
 *   free -> filling, with a shard -> full -> every loan returned -> free
 *                                       `--> kept: free once the collector has found no view of it
 *
 * Invariant: a slab is filled again only when nothing that was lent of it can be looked at.
 *
 * Owner: the reactor. Errors: `take` throws NativeError when the system has no memory.
 */
export class SlabPool {
  readonly #calls: Pick<ReactorCalls, "discard" | "map">;
  readonly #all: Slab[] = [];
  /** The last is the most likely to be in the processor's cache. */
  readonly #free: Slab[] = [];
  /** Free, and without pages. */
  readonly #untouched: Slab[] = [];
  readonly #kept = new FinalizationRegistry<Slab>((slab) => {
    slab.isKept = false;
    this.#lentCount--;
    this.#freeIfUnused(slab);
  });
  #lentCount = 0;
  /** So many of `#free` have not been taken since the last `trim`. */
  #unusedCount = 0;

  constructor(calls: Pick<ReactorCalls, "discard" | "map">) {
    this.#calls = calls;
  }

  byId(id: number): Slab {
    return this.#all[id]!;
  }

  /** For a shard to fill. */
  take(): Slab {
    if (this.#free.length === 0 && this.#untouched.length === 0) this.#grow();
    const slab = this.#free.pop() ?? this.#untouched.pop()!;
    this.#unusedCount = Math.min(this.#unusedCount, this.#free.length);
    slab.bytes ??= new Uint8Array(memoryAt(slab.address, SLAB_BYTES));
    slab.isFilling = true;
    return slab;
  }

  /** Its shard is done with it. */
  filled(slab: Slab): void {
    slab.isFilling = false;
    this.#freeIfUnused(slab);
  }

  /** False: too much is lent already, so copy. */
  lend(slab: Slab): boolean {
    if (slab.loans === 0 && !slab.isKept) {
      if (this.#lentCount >= LENT_MAX) return false;
      this.#lentCount++;
    }
    slab.loans++;
    return true;
  }

  /** Ends one loan. `isKept`: its view may still be used. */
  giveBack(slab: Slab, isKept: boolean): void {
    slab.isKept ||= isKept;
    if (--slab.loans === 0 && !slab.isKept) this.#lentCount--;
    this.#freeIfUnused(slab);
  }

  /**
   * Gives the system the pages of slabs that nobody took since the last call. False: none is left to trim.
   */
  trim(): boolean {
    for (const slab of this.#free.splice(0, this.#unusedCount)) {
      this.#calls.discard(slab.address, SLAB_BYTES);
      this.#untouched.push(slab);
    }
    this.#unusedCount = this.#free.length;
    return this.#free.length > 0;
  }

  #freeIfUnused(slab: Slab): void {
    if (slab.loans > 0 || slab.isFilling) return;
    if (!slab.isKept) return void this.#free.push(slab);
    this.#kept.register(slab.bytes!.buffer, slab);
    slab.bytes = null;
  }

  #grow(): void {
    const { address } = this.#calls.map(SLABS_A_MAPPING * SLAB_BYTES);
    for (let index = 0; index < SLABS_A_MAPPING; index++) {
      const slab = new Slab(this.#all.length, address + index * SLAB_BYTES);
      this.#all.push(slab);
      this.#untouched.push(slab);
    }
  }
}
