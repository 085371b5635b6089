import { assert } from "../../../../core/base/assert.ts";
import { SparseMap } from "../../../../core/base/sparse_map.ts";

/** How often each text is there. */
export class Counter extends SparseMap<string, number> {
  constructor(counts: Iterable<readonly [string, number]> = []) {
    super();
    for (const [text, count] of counts) this.set(text, count);
  }

  get counts(): ReadonlyMap<string, number> {
    return this.entries;
  }

  has(text: string): boolean {
    return this.entries.has(text);
  }

  add(text: string): void {
    this.set(text, (this.get(text) ?? 0) + 1);
  }

  remove(text: string): void {
    const count = this.get(text);
    assert(count !== undefined, "what is not there cannot go", text);
    if (count === 1) this.delete(text);
    else this.set(text, count - 1);
  }
}
