import type { Clock } from "../../io/clock.ts";
import { Turn, endOfTick } from "../../io/async/turn.ts";
import { TURN_MS_MAX } from "../net/broker_limits.ts";

/**
 * The items, each once, told apart by `keyOf`. For requests whose answers say much about each name: one that
 * repeats a name would have an answer of any size made of it.
 */
export function once<Item>(items: readonly Item[], keyOf: (item: Item) => unknown = (item) => item): Item[] {
  const seen = new Set<unknown>();
  return items.filter((item) => {
    const key = keyOf(item);
    if (seen.has(key)) return false;
    seen.add(key);
    return true;
  });
}

/**
 * Groups that are asked about, those that are asked for everything once: who names partitions gets no more
 * than was named; "everything", repeated, has no such bound.
 */
export function everythingOnce<Asked extends { readonly groupId: string; readonly topics: object | null }>(
  groups: readonly Asked[],
): Asked[] {
  return once(groups, (asked) => (asked.topics === null ? asked.groupId : asked));
}

/** For a request that may name thousands of things, each of which may cost a look at the disk. */
export function requestTurn(clock: Clock): Turn {
  return new Turn(clock, TURN_MS_MAX);
}

/** `once` for lists that may be as long as the cluster is large. */
export async function onceInTurns<Item>(
  clock: Clock,
  items: Iterable<Item>,
  keyOf: (item: Item) => unknown,
): Promise<Item[]> {
  const seen = new Set<unknown>();
  const first: Item[] = [];
  await requestTurn(clock).each(items, (item) => {
    if (seen.size < seen.add(keyOf(item)).size) first.push(item);
  });
  return first;
}

/** Groups that are taken up in one turn: each costs some tens of microseconds. */
const GROUPS_PER_TURN = 32;

/**
 * Does something for each group and waits for all together, since each may wait for the disk; others have
 * their turn after every few. An administrator asks for all groups there are in one request.
 */
export async function forGroups<Group, Result>(
  clock: Clock,
  groups: readonly Group[],
  work: (group: Group) => Promise<Result>,
): Promise<Result[]> {
  const results: Promise<Result>[] = [];
  for (const group of groups) {
    results.push(work(group));
    if (results.length % GROUPS_PER_TURN !== 0) continue;
    await endOfTick(clock);
  }
  return Promise.all(results);
}
