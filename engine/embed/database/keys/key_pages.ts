import type { BinaryKey, IndexPart, KeyRange } from "./index_part.ts";

export interface KeyPage {
  readonly keys: BinaryKey[];
  /** Null if the range has no more keys. */
  readonly rest: KeyRange | null;
}

/** Looks at up to `count` keys, and returns those that exist. `parts` is oldest first. */
export function keyPage(parts: readonly IndexPart[], range: KeyRange, count: number, logStartOffset: number): KeyPage {
  const { from, isReverse, to } = range;
  const sources = parts.map((part) => part.keys(range));
  const heads = sources.map((source) => source.next().value ?? null);
  const keys: BinaryKey[] = [];
  for (let left = count; ;) {
    let next = null;
    for (const head of heads) {
      if (head !== null && (next === null || (isReverse ? head[0] >= next[0] : head[0] <= next[0]))) next = head;
    }
    if (next === null || next[0] < from || (to !== null && next[0] >= to)) return { keys, rest: null };
    const [key, { isTombstone, offset }] = next;
    if (!isTombstone && offset >= logStartOffset) keys.push(key);
    if (--left === 0) return { keys, rest: isReverse ? { ...range, to: key } : { ...range, from: `${key}\0` } };
    for (let at = 0; at < heads.length; at++) if (heads[at]?.[0] === key) heads[at] = sources[at]!.next().value ?? null;
  }
}
