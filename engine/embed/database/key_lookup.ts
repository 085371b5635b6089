/**
 * Finds a key in any partition of its topic. It is elsewhere than its hash says if partitions were added, or if another
 * partitioner or the `partition` option placed it.
 */
import { UsageError } from "../../core/model/errors.ts";
import type { SearchKey } from "./keys/index_part.ts";
import type { RecordLocation } from "./keys/record_location.ts";
import type { OpenPartition } from "./open_partition.ts";

/** A partition with its last record of the key. */
export interface KeyHolder {
  readonly target: OpenPartition;
  readonly location: RecordLocation;
}

/** Looks only at committed records. */
export async function holdersOf(key: SearchKey, targets: readonly OpenPartition[]): Promise<KeyHolder[]> {
  const holders: KeyHolder[] = [];
  for (const target of targets) {
    target.refresh();
    const found = target.withIndex((index) => index.locate(key));
    const location = found instanceof Promise ? await found : found;
    if (location !== null) holders.push({ target, location });
  }
  return holders;
}

/** By timestamp, as `read` merges partitions. `routed`, where the database writes the key, wins a tie. */
export function newestOf(holders: readonly KeyHolder[], routed: OpenPartition): KeyHolder | null {
  return holders.reduce<KeyHolder | null>((newest, each) => {
    const lead = each.location.timestamp - (newest?.location.timestamp ?? -Infinity);
    return lead > 0 || (lead === 0 && each.target === routed) ? each : newest;
  }, null);
}

/**
 * The partition with the key's latest record. Partitions have no common order, and a timestamp alone proves none, so
 * this throws UsageError for a key in several unless the newest record is also where the database would write it.
 */
export function latestOf(key: SearchKey, holders: readonly KeyHolder[], routed: OpenPartition): KeyHolder | null {
  const newest = newestOf(holders, routed);
  const isDeleted = holders.every(({ location }) => location.isTombstone);
  if (holders.length === 1 || isDeleted || newest?.target === routed) return newest;
  throw spreadKey(key, holders, "its latest record is not certain");
}

export function spreadKey(key: SearchKey, holders: readonly KeyHolder[], problem: string): UsageError {
  const where = holders.map(({ target }) => target.name).join(" and ");
  return new UsageError(`key ${quoted(key)} is in ${where}, so ${problem}: name a partition`);
}

export function quoted(key: SearchKey): string {
  return JSON.stringify(Buffer.from(key.bytes).toString());
}
