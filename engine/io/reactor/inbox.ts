import type { SocketHandler } from "../net.ts";
import type { Slab, SlabPool } from "./slabs.ts";

interface Loan {
  readonly slab: Slab;
  /** Where its bytes end in the stream. */
  readonly end: number;
}

/**
 * Inbox: hands what one socket receives to its handler, as views of slabs, and takes them back. A handler
 * that does not tell what it needs gets copies.
 *
 * Invariant: a loan is returned only when the handler's `neededBytes` has left it behind.
 *
 * Owner: one socket.
 */
export class Inbox {
  readonly #slabs: SlabPool;
  readonly #loans: Loan[] = [];
  /** Copies of what arrived while the handler was not to be called. */
  readonly #held: Uint8Array[] = [];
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
    this.#deliveredBytes += count;
    const lends = handler.neededBytes !== undefined && this.#slabs.lend(slab);
    if (lends) this.#loans.push({ slab, end: this.#deliveredBytes });
    handler.onData(lends ? slab.bytes!.subarray(at, at + count) : slab.bytes!.slice(at, at + count));
  }

  hold(slab: Slab, at: number, count: number): void {
    this.#held.push(slab.bytes!.slice(at, at + count));
  }

  /** The oldest of what is held. */
  deliverHeld(handler: SocketHandler): void {
    const bytes = this.#held.shift()!;
    this.#deliveredBytes += bytes.length;
    handler.onData(bytes);
  }

  /** All but the last `neededBytes` may be overwritten. */
  giveBack(neededBytes: number): void {
    const loans = this.#loans;
    while (loans.length > 0 && loans[0]!.end <= this.#deliveredBytes - neededBytes) {
      this.#slabs.giveBack(loans.shift()!.slab, false);
    }
  }

  /** What is lent now stays as it is, for as long as anybody has a view of it. */
  keep(): void {
    for (const { slab } of this.#loans.splice(0)) this.#slabs.giveBack(slab, true);
  }

  /** The connection is gone, but its requests may still be at work. */
  close(): void {
    this.#held.length = 0;
    this.keep();
  }
}
