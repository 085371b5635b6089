import type { BinaryKey, IndexPart, KeyRange, KeyWalk, LatestOfKey } from "./index_part.ts";
import type { RecordLocation } from "./record_location.ts";

/** A listing begins with a page of at most this size, and its later ones are larger. */
export const SHORT_PAGE_KEYS = 128;

export interface KeyPage {
  readonly entries: LatestOfKey[];
  /** Null if the range has no more keys. */
  readonly rest: KeyRange | null;
}

/** Gets a key's latest location. */
export type KeyFilter = (key: BinaryKey, location: RecordLocation) => boolean;

/** Looks at up to `count` keys, and returns those that are wanted. `parts` is oldest first. */
export function keyPage(parts: readonly IndexPart[], range: KeyRange, count: number, isWanted: KeyFilter): KeyPage {
  const { isReverse } = range;
  /** The walk whose key is next comes last. Of two with the same key, that is the one of the newer part. */
  const queue: QueuedWalk[] = [];
  for (let age = 0; age < parts.length; age++) {
    const walk = parts[age]!.keys(range, count <= SHORT_PAGE_KEYS);
    if (walk === null || !isInRange(walk.key, range)) continue;
    queue.push({ walk, age });
    sink(queue, isReverse);
  }
  const entries: LatestOfKey[] = [];
  for (let left = count; queue.length > 0;) {
    const key = queue[queue.length - 1]!.walk.key!;
    const location = advance(queue, range);
    if (isWanted(key, location)) entries.push([key, location]);
    if (--left === 0) return { entries, rest: isReverse ? { ...range, to: key } : { ...range, from: `${key}\0` } };
    while (queue.length > 0 && queue[queue.length - 1]!.walk.key === key) advance(queue, range);
  }
  return { entries, rest: null };
}

interface QueuedWalk {
  readonly walk: KeyWalk;
  readonly age: number;
}

/** A walk starts inside the near end, so only the far end is compared. */
function isInRange(key: BinaryKey | null, { from, isReverse, to }: KeyRange): boolean {
  return key !== null && (isReverse ? key >= from : to === null || key < to);
}

function advance(queue: QueuedWalk[], range: KeyRange): RecordLocation {
  const { walk } = queue[queue.length - 1]!;
  const location = walk.take();
  if (isInRange(walk.key, range)) sink(queue, range.isReverse);
  else queue.pop();
  return location;
}

/** Moves the last walk to its place. */
function sink(queue: QueuedWalk[], isReverse: boolean): void {
  let at = queue.length - 1;
  const moved = queue[at]!;
  const key = moved.walk.key!;
  for (; at > 0; at--) {
    const { age, walk } = queue[at - 1]!;
    if (walk.key === key ? moved.age > age : key < walk.key! !== isReverse) break;
    queue[at] = queue[at - 1]!;
  }
  queue[at] = moved;
}
