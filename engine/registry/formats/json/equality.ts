/** Whether two parsed schemas make the same demands, for places where neither a wider nor a narrower one is safe. */
import type { Budget } from "../limits.ts";

/** These follow from other keywords, or demand nothing. */
const IGNORED = new Set(["impliedTypes", "evaluatesAlone", "hasDefault"]);

/** Serves one comparison. */
export class Equality {
  readonly #budget: Budget;
  /** A pair that is still being compared counts as equal, which ends recursion. */
  readonly #equal = new Map<object, Set<object>>();

  constructor(budget: Budget) {
    this.#budget = budget;
  }

  holds(first: object, second: object): boolean {
    const assumed: [Set<object>, object][] = [];
    const pairs: [unknown, unknown][] = [[first, second]];
    for (const [one, other] of pairs) {
      this.#budget.spend(1);
      if (typeof one === "string") this.#budget.spendOnText(one.length);
      if (one === other) continue;
      if (isObject(one) && isObject(other)) {
        const known = this.#equal.get(one) ?? new Set<object>();
        if (known.has(other)) continue;
        const ours = partsOf(one);
        const theirs = partsOf(other);
        this.#budget.spend(ours.size + theirs.size);
        if (ours.size === theirs.size) {
          this.#equal.set(one, known.add(other));
          assumed.push([known, other]);
          for (const [key, part] of ours) pairs.push([part, theirs.get(key)]);
          continue;
        }
      }
      for (const [known, each] of assumed) known.delete(each);
      return false;
    }
    return true;
  }
}

function isObject(value: unknown): value is object {
  return typeof value === "object" && value !== null;
}

function partsOf(value: object): ReadonlyMap<unknown, unknown> {
  if (value instanceof Map) return value as ReadonlyMap<unknown, unknown>;
  if (value instanceof Set) return new Map((value as ReadonlySet<unknown>).entries());
  return new Map<unknown, unknown>(Object.entries(value).filter(([key]) => !IGNORED.has(key)));
}
