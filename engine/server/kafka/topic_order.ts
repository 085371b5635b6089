/** The names of all topics in order, kept up to date by the differences between images, and only when asked for. */
import type { MetadataImage } from "../../cluster/metadata/image.ts";
import type { Clock } from "../../io/clock.ts";
import { compareText, mergeSteps, sortSteps } from "../../core/base/sort_steps.ts";
import { requestTurn } from "./turns.ts";

/** Each of these changes moves half the list, which for so few is cheaper than comparing every name. */
const SPLICED_MAX = 32;

interface Order {
  readonly topics: MetadataImage["parts"]["topicsByName"] | null;
  readonly names: readonly string[];
}

/** The latest order of each store. Updates queue up behind it, so that concurrent requests share one sort. */
const ORDERS = new WeakMap<object, Promise<Order>>();

/** The names of the topics in `image`, which is one of the store's. */
export async function topicNamesInOrder(
  { clock, store }: { readonly clock: Clock; readonly store: object },
  image: MetadataImage,
): Promise<readonly string[]> {
  const latest = ORDERS.get(store) ?? Promise.resolve({ topics: null, names: [] });
  const updated = latest.then((order) => requestTurn(clock).finish(update(order, image)));
  ORDERS.set(store, updated);
  return (await updated).names;
}

/** The index of the first of the sorted `names` that is not below `name`. */
export function placeOf(names: readonly string[], name: string): number {
  let low = 0;
  let high = names.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (names[middle]! < name) low = middle + 1;
    else high = middle;
  }
  return low;
}

function* update(order: Order, { parts: { topicsByName: topics } }: MetadataImage): Generator<void, Order, undefined> {
  if (topics === order.topics) return order;
  const added: string[] = [];
  const removed = new Set<string>();
  for (const { before, key, now } of topics.differencesFrom(order.topics)) {
    if (before === undefined) added.push(key);
    else if (now === undefined) removed.add(key);
    yield;
  }
  if (added.length + removed.size === 0) return { topics, names: order.names };
  if (added.length + removed.size <= SPLICED_MAX) {
    const names = order.names.slice();
    for (const name of removed) names.splice(placeOf(names, name), 1);
    for (const name of added) names.splice(placeOf(names, name), 0, name);
    return { topics, names };
  }
  const kept = removed.size === 0 ? order.names : order.names.filter((name) => !removed.has(name));
  return { topics, names: yield* mergeSteps(kept, yield* sortSteps(added, compareText), compareText) };
}
