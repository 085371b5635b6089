import type { BinaryKey, IndexPart, KeyRange, LatestOfKey } from "./index_part.ts";

export interface KeyPage {
  readonly entries: LatestOfKey[];
  /** Null if the range has no more keys. */
  readonly rest: KeyRange | null;
}

/** Looks at up to `count` keys, and returns those that exist. `parts` is oldest first. */
export function keyPage(parts: readonly IndexPart[], range: KeyRange, count: number, logStartOffset: number): KeyPage {
  const { from, isReverse, to } = range;
  const isInRange = (key: BinaryKey): boolean => (isReverse ? key >= from : to === null || key < to);
  const sources: Iterator<LatestOfKey, void>[] = [];
  const heads: LatestOfKey[] = [];
  const advance = (at: number): void => {
    const head = sources[at]!.next().value;
    if (head && isInRange(head[0])) return void (heads[at] = head);
    sources.splice(at, 1);
    heads.splice(at, 1);
  };
  for (const part of parts) advance(sources.push(part.keys(range)) - 1);
  const entries: LatestOfKey[] = [];
  for (let left = count; heads.length > 0;) {
    let next = heads[0]!;
    for (let at = 1; at < heads.length; at++) {
      if (isReverse ? heads[at]![0] >= next[0] : heads[at]![0] <= next[0]) next = heads[at]!;
    }
    const key = next[0];
    if (!next[1].isTombstone && next[1].offset >= logStartOffset) entries.push(next);
    if (--left === 0) return { entries, rest: isReverse ? { ...range, to: key } : { ...range, from: `${key}\0` } };
    for (let at = heads.length - 1; at >= 0; at--) if (heads[at]![0] === key) advance(at);
  }
  return { entries, rest: null };
}
