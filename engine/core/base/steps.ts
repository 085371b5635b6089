/** Long computations as generators, which one caller runs at once and another with `Turn.finish`. */

export type Stepwise<Result = void> = Generator<void, Result, undefined>;

/** A step through many nested generators costs as much as a few cheap items. */
const ITEMS_PER_STEP = 128;

export function finishNow<Result>(steps: Iterator<unknown, Result>): Result {
  for (let step = steps.next(); ; step = steps.next()) if (step.done === true) return step.value;
}

/** For items that cost microseconds. */
export function* eachSteps<Item>(items: Iterable<Item>, visit: (item: Item, index: number) => unknown): Stepwise {
  let index = 0;
  for (const item of items) {
    visit(item, index);
    if (++index % ITEMS_PER_STEP === 0) yield;
  }
}

export function* mapSteps<Item, Result>(
  items: Iterable<Item>,
  map: (item: Item, index: number) => Result,
): Stepwise<Result[]> {
  const results: Result[] = [];
  yield* eachSteps(items, (item, index) => results.push(map(item, index)));
  return results;
}

export function* filterSteps<Item>(items: Iterable<Item>, isWanted: (item: Item) => boolean): Stepwise<Item[]> {
  const wanted: Item[] = [];
  yield* eachSteps(items, (item) => isWanted(item) && wanted.push(item));
  return wanted;
}
