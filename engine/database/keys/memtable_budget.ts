import { stateBytes } from "../../io/memory_budget.ts";

export interface MemtableOwner {
  /** Writes its memtable to a run, if it can. */
  flushEarly(): void;
}

/** A sixteenth of the process's memory. */
const SHARE = 1 / 8;

/** Bounds the memtables of all key indexes together. Beyond the limit the largest is flushed, so nothing is refused. */
export class MemtableBudget {
  readonly #held = new Map<MemtableOwner, number>();
  #bytes = 0;

  get bytes(): number {
    return this.#bytes;
  }

  limitBytes(): number {
    return SHARE * stateBytes(null);
  }

  /** With 0, the owner is forgotten. */
  hold(owner: MemtableOwner, bytes: number): void {
    const grown = bytes - (this.#held.get(owner) ?? 0);
    this.#bytes += grown;
    if (bytes === 0) this.#held.delete(owner);
    else this.#held.set(owner, bytes);
    if (grown <= 0 || this.#bytes <= this.limitBytes()) return;
    const [largest] = this.#held.entries().reduce((most, each) => (each[1] > most[1] ? each : most));
    this.hold(largest, 0);
    largest.flushEarly();
  }
}

export const MEMTABLES = new MemtableBudget();
