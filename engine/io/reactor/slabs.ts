import { SLAB_BYTES } from "../../../native/reactor.ts";
import type { ReactorCalls } from "../../../native/reactor.ts";
import { memoryAt } from "../../../native/builtins.ts";
import { assert } from "../../core/base/assert.ts";
import { setPooled } from "../pins.ts";
import type { PooledBuffer } from "../pins.ts";

/** At most 64 MiB of slabs are lent at a time. Further input is copied. */
const LENT_MAX = 256;
const SLABS_A_MAPPING = 16;

export class Slab implements PooledBuffer {
  readonly byteLength = SLAB_BYTES;
  readonly id: number;
  readonly address: number;
  /** Null while the pool waits for the remaining views to be garbage collected. */
  bytes: Uint8Array | null = null;
  /** Views that handlers still use. */
  loans = 0;
  /** A shard may still write into it. */
  isFilling = false;
  /** A view of the slab may stay in use indefinitely. */
  isKept = false;
  #pins = 0;
  readonly #onUnpinned: (slab: Slab) => void;

  constructor(id: number, address: number, onUnpinned: (slab: Slab) => void) {
    this.id = id;
    this.address = address;
    this.#onUnpinned = onUnpinned;
  }

  get isInUse(): boolean {
    return this.loans > 0 || this.#pins > 0;
  }

  pin(): void {
    assert(this.isInUse || this.isFilling || this.isKept, "a view of a free slab is pinned", this.id);
    this.#pins++;
  }

  unpin(): void {
    assert(this.#pins > 0, "a slab is unpinned without a pin", this.id);
    if (--this.#pins === 0) this.#onUnpinned(this);
  }
}

/**
 * SlabPool: the receive buffers of shards. Allocating for each read would cost more than the read.
 *
 *   free -> filling, with a shard -> full -> no loan and no pin -> free
 *                                       `--> kept: free once the collector has found no view of it
 *
 * Invariant: a slab is reused only when no lent or pinned view of it can still be read.
 *
 * Owner: the reactor. Errors: `take` throws NativeError when the system has no memory.
 */
export class SlabPool {
  readonly #calls: Pick<ReactorCalls, "discard" | "map">;
  readonly #all: Slab[] = [];
  /** A stack, because the most recently freed slab is the most likely to be in the CPU cache. */
  readonly #free: Slab[] = [];
  /** Free slabs that have no physical pages. */
  readonly #untouched: Slab[] = [];
  readonly #kept = new FinalizationRegistry<Slab>((slab) => {
    slab.isKept = false;
    this.#lentCount--;
    this.#freeIfUnused(slab);
  });
  #lentCount = 0;
  /** The number of slabs in `#free` that have not been taken since the last `trim`. */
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
    assert(!slab.isInUse, "a slab is reused while it is lent or pinned", slab.id, slab.loans);
    this.#unusedCount = Math.min(this.#unusedCount, this.#free.length);
    if (slab.bytes === null) {
      slab.bytes = new Uint8Array(memoryAt(slab.address, SLAB_BYTES));
      setPooled(slab.bytes.buffer, slab);
    }
    slab.isFilling = true;
    return slab;
  }

  /** Called when the shard has stopped writing to the slab. */
  filled(slab: Slab): void {
    slab.isFilling = false;
    this.#freeIfUnused(slab);
  }

  /** Returns false at the lending limit. The caller then copies the data. */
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
    assert(slab.loans > 0, "a slab is returned without a loan", slab.id);
    slab.isKept ||= isKept;
    if (--slab.loans === 0 && !slab.isKept) this.#lentCount--;
    this.#freeIfUnused(slab);
  }

  /** Releases the pages of slabs that were unused since the last call. Returns false if none is left to trim. */
  trim(): boolean {
    for (const slab of this.#free.splice(0, this.#unusedCount)) {
      this.#calls.discard(slab.address, SLAB_BYTES);
      this.#untouched.push(slab);
    }
    this.#unusedCount = this.#free.length;
    return this.#free.length > 0;
  }

  readonly #freeIfUnused = (slab: Slab): void => {
    if (slab.isInUse || slab.isFilling) return;
    if (!slab.isKept) return void this.#free.push(slab);
    setPooled(slab.bytes!.buffer, null);
    this.#kept.register(slab.bytes!.buffer, slab);
    slab.bytes = null;
  };

  #grow(): void {
    const { address } = this.#calls.map(SLABS_A_MAPPING * SLAB_BYTES);
    for (let index = 0; index < SLABS_A_MAPPING; index++) {
      const slab = new Slab(this.#all.length, address + index * SLAB_BYTES, this.#freeIfUnused);
      this.#all.push(slab);
      this.#untouched.push(slab);
    }
  }
}
