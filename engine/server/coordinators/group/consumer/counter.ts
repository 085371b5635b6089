import { assert } from "../../../../core/base/assert.ts";

/** How often each text is there. */
export class Counter {
  readonly #counts: Map<string, number>;

  constructor(counts: ReadonlyMap<string, number> = new Map()) {
    this.#counts = new Map(counts);
  }

  get counts(): ReadonlyMap<string, number> {
    return this.#counts;
  }

  has(text: string): boolean {
    return this.#counts.has(text);
  }

  add(text: string): void {
    this.#counts.set(text, (this.#counts.get(text) ?? 0) + 1);
  }

  remove(text: string): void {
    const count = this.#counts.get(text);
    assert(count !== undefined, "what is not there cannot go", text);
    if (count === 1) this.#counts.delete(text);
    else this.#counts.set(text, count - 1);
  }
}
