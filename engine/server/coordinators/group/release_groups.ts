import type { Clock } from "../../../io/clock.ts";

/** Each costs microseconds, but fifty shards may be unloaded in the same tick. */
const RELEASED_AT_ONCE = 100;

/** Releases the groups of an unloaded shard, a few in each tick. Its ShardClock fires no timer meanwhile. */
export function releaseGroups<Item>(clock: Clock, left: Item[], release: (item: Item) => void): void {
  for (const item of left.splice(-RELEASED_AT_ONCE)) release(item);
  if (left.length > 0) clock.atEndOfTick(() => releaseGroups(clock, left, release));
}
