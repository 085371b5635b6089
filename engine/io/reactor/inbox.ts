import type { SocketHandler } from "../net.ts";
import type { Slab, SlabPool } from "./slabs.ts";

interface Loan {
  readonly slab: Slab;
  /** Where its bytes end in the stream. */
  readonly end: number;
}

interface Chunk {
  readonly bytes: Uint8Array;
  /** Null: `bytes` is a copy. */
  readonly slab: Slab | null;
}

/**
 * Inbox: lends one socket's received bytes to its handler as slab views, and reclaims them. A handler without
 * `neededBytes` gets copies.
 *
 * Invariant: a loan is returned only when it lies wholly before the last `neededBytes` delivered.
 *
 * Owner: one socket.
 */
export class Inbox {
  readonly #slabs: SlabPool;
  readonly #loans: Loan[] = [];
  /** The data that arrived while delivery was suspended. */
  readonly #held: Chunk[] = [];
  #deliveredBytes = 0;

  constructor(slabs: SlabPool) {
    this.#slabs = slabs;
  }

  get isLending(): boolean {
    return this.#loans.length > 0;
  }

  get isHolding(): boolean {
    return this.#held.length > 0;
  }

  deliver(handler: SocketHandler, slab: Slab, at: number, count: number): void {
    this.#handOver(handler, this.#chunkOf(handler, slab, at, count));
  }

  hold(handler: SocketHandler, slab: Slab, at: number, count: number): void {
    this.#held.push(this.#chunkOf(handler, slab, at, count));
  }

  /** Delivers the oldest held chunk. */
  deliverHeld(handler: SocketHandler): void {
    this.#handOver(handler, this.#held.shift()!);
  }

  #chunkOf(handler: SocketHandler, slab: Slab, at: number, count: number): Chunk {
    const lends = handler.neededBytes !== undefined && this.#slabs.lend(slab);
    if (lends) return { bytes: slab.bytes!.subarray(at, at + count), slab };
    return { bytes: slab.bytes!.slice(at, at + count), slab: null };
  }

  #handOver(handler: SocketHandler, { bytes, slab }: Chunk): void {
    this.#deliveredBytes += bytes.length;
    if (slab !== null) this.#loans.push({ slab, end: this.#deliveredBytes });
    handler.onData(bytes);
  }

  /** All but the last `neededBytes` may be overwritten. */
  giveBack(neededBytes: number): void {
    const loans = this.#loans;
    while (loans.length > 0 && loans[0]!.end <= this.#deliveredBytes - neededBytes) {
      this.#slabs.giveBack(loans.shift()!.slab, false);
    }
  }

  /** Keeps the lent bytes intact for as long as any view of them is reachable. */
  keep(): void {
    for (const { slab } of this.#loans.splice(0)) this.#slabs.giveBack(slab, true);
  }

  /** The connection is closed, but its in-flight requests may still use their views. */
  close(): void {
    for (const { slab } of this.#held.splice(0)) if (slab !== null) this.#slabs.giveBack(slab, false);
    this.keep();
  }
}
