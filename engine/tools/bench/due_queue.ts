import { assert } from "../../core/base/assert.ts";

/** So far a broker may be behind the rate on one connection before the run gives up. */
const DUE_MAX = 1 << 20;

/**
 * DueQueue: the requests of one connection, from the moment at which they are due to their answer.
 *
 *   answered | under way | offered |
 *          tail        sent      head
 *
 * Invariants: tail <= sent <= head; a request's time stays until it is answered. Numbers only grow.
 */
export class DueQueue {
  #times = new Float64Array(64);
  #tail = 0;
  #sent = 0;
  #head = 0;

  get offered(): number {
    return this.#head - this.#sent;
  }

  get underWay(): number {
    return this.#sent - this.#tail;
  }

  /** Number of the next request to be sent. */
  get nextSent(): number {
    return this.#sent;
  }

  /** Number of the next request to be answered. */
  get nextAnswered(): number {
    return this.#tail;
  }

  /** False: there are more than anybody will wait for. */
  offer(dueMs: number): boolean {
    if (this.#head - this.#tail === this.#times.length && !this.#grow()) return false;
    this.#times[this.#head++ & (this.#times.length - 1)] = dueMs;
    return true;
  }

  /** When the next one was due. In a closed loop (NaN) that is now. */
  send(nowMs: number): number {
    assert(this.#sent < this.#head, "nothing to send");
    const slot = this.#sent++ & (this.#times.length - 1);
    if (Number.isNaN(this.#times[slot])) this.#times[slot] = nowMs;
    return this.#times[slot]!;
  }

  /** When the one that is answered now was due. */
  answer(): number {
    assert(this.#tail < this.#sent, "an answer to nothing");
    return this.#times[this.#tail++ & (this.#times.length - 1)]!;
  }

  /** What is offered and not sent will not be: `drop` hears when each was due. */
  dropOffered(drop: (dueMs: number) => void = () => {}): void {
    for (let at = this.#sent; at < this.#head; at++) drop(this.#times[at & (this.#times.length - 1)]!);
    this.#head = this.#sent;
  }

  #grow(): boolean {
    if (this.#times.length >= DUE_MAX) return false;
    const grown = new Float64Array(this.#times.length * 2);
    for (let at = this.#tail; at < this.#head; at++) {
      grown[at & (grown.length - 1)] = this.#times[at & (this.#times.length - 1)]!;
    }
    this.#times = grown;
    return true;
  }
}
