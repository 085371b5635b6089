/** A merge sort as a generator, so that its caller can yield to the event loop (`Turn.finish`). */

/** The items that one step sorts or merges. */
const ITEMS_PER_STEP = 1_024;

type Compare<Item> = (one: Item, other: Item) => number;

/** By UTF-16 code units, as Java and `Array.sort` order strings. */
export function compareText(one: string, other: string): number {
  return one < other ? -1 : Number(one > other);
}

/** Returns a sorted copy. Equal items keep their order. */
export function* sortSteps<Item>(items: readonly Item[], compare: Compare<Item>): Generator<void, Item[], undefined> {
  if (items.length <= ITEMS_PER_STEP) {
    yield;
    return items.toSorted(compare);
  }
  const middle = items.length >> 1;
  const left = yield* sortSteps(items.slice(0, middle), compare);
  const right = yield* sortSteps(items.slice(middle), compare);
  return yield* mergeSteps(left, right, compare);
}

/** Both lists must be sorted. */
export function* mergeSteps<Item>(
  left: readonly Item[],
  right: readonly Item[],
  compare: Compare<Item>,
): Generator<void, Item[], undefined> {
  const merged: Item[] = [];
  let inLeft = 0;
  let inRight = 0;
  while (inLeft < left.length && inRight < right.length) {
    merged.push(compare(left[inLeft]!, right[inRight]!) <= 0 ? left[inLeft++]! : right[inRight++]!);
    if (merged.length % ITEMS_PER_STEP === 0) yield;
  }
  return merged.concat(left.slice(inLeft), right.slice(inRight));
}
