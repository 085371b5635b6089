import type { Soon } from "../../io/disk.ts";
import type { OpenPartition } from "../open_partition.ts";
import type { FetchedRecord } from "../records.ts";
import { SearchKey, bytesOf } from "./index_part.ts";
import type { LatestOfKey } from "./index_part.ts";
import type { FetchWish } from "./record_fetcher.ts";

/** Reads the record that the index has named, or the key's current one if that was overwritten and compacted since. */
export function latestRecordOf(target: OpenPartition, entry: LatestOfKey, wish: FetchWish): Soon<FetchedRecord | null> {
  const fetched = target.index?.fetch(entry[1], wish) ?? null;
  if (!(fetched instanceof Promise)) return fetched ?? currentRecordOf(target, entry);
  // If `dropIndex` has interrupted the read, the lookup succeeds. It meets any other error again.
  return fetched.catch(() => null).then((record) => record ?? currentRecordOf(target, entry));
}

function currentRecordOf(target: OpenPartition, [key]: LatestOfKey): Soon<FetchedRecord | null> {
  target.refresh();
  return target.withIndex((index) => index.latest(new SearchKey(bytesOf(key)), false));
}
