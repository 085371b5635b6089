/**
 * Decides on a key that may be in any partition of its topic. It is elsewhere than its hash says if partitions were
 * added, or if another partitioner or the `partition` option placed it.
 */
import { UsageError } from "../core/model/errors.ts";
import { ConflictError } from "./conflict_error.ts";
import type { SearchKey } from "./keys/index_part.ts";
import type { RecordLocation } from "./keys/record_location.ts";

interface Named {
  readonly name: string;
}

/** One record of a key, which may be a tombstone. */
export type KeyVersion = Pick<RecordLocation, "offset" | "timestamp" | "isTombstone">;

/** A partition with its last record of the key. */
export interface KeyHolder<Target extends Named = Named> {
  readonly target: Target;
  readonly location: KeyVersion;
}

/** By timestamp, as `read` merges partitions. `routed`, where the database writes the key, wins a tie. */
export function newestOf<Holder extends KeyHolder>(holders: readonly Holder[], routed: Named): Holder | null {
  return holders.reduce<Holder | null>((newest, each) => {
    const lead = each.location.timestamp - (newest?.location.timestamp ?? -Infinity);
    return lead > 0 || (lead === 0 && each.target === routed) ? each : newest;
  }, null);
}

/**
 * The partition with the key's latest record. Partitions have no common order, and a timestamp alone proves none, so
 * this throws UsageError for a key in several unless the newest record is also where the database would write it.
 */
export function latestOf<Holder extends KeyHolder>(
  key: SearchKey,
  holders: readonly Holder[],
  routed: Named,
): Holder | null {
  const newest = newestOf(holders, routed);
  const isDeleted = holders.every(({ location }) => location.isTombstone);
  if (holders.length === 1 || isDeleted || newest?.target === routed) return newest;
  throw spreadKey(key, holders, "its latest record is not certain");
}

/** The caller may have the expected offset from one of these partitions, from before the key was deleted there. */
export function suspectsOf<Holder extends KeyHolder>(expected: number | null, holders: readonly Holder[]): Holder[] {
  if (expected === null || holders.length < 2) return [];
  if (!holders.some(({ location }) => location.offset === expected)) return [];
  return holders.filter(({ location }) => location.isTombstone && location.offset > expected);
}

/** `hidesExpected` tells whether one of `suspectsOf` has the key at the expected offset. Throws ConflictError. */
export function requireLastOffset<Target extends Named>(
  { expected, key, target }: { readonly key: SearchKey; readonly expected: number | null; readonly target: Target },
  holders: readonly KeyHolder<Target>[],
  hidesExpected: (suspect: Target) => boolean,
): void {
  const latest = latestOf(key, holders, target);
  const actual = latest === null || latest.location.isTombstone ? null : latest.location.offset;
  if (expected !== actual && expected !== latest?.location.offset) {
    const where = `key ${quoted(key)} of ${(latest?.target ?? target).name}`;
    throw new ConflictError(`the last offset of ${where} is ${actual}, not ${expected}`, actual);
  }
  if (holders.some((each) => each !== latest && (each.location.offset === expected || hidesExpected(each.target)))) {
    throw spreadKey(key, holders, `offset ${expected} may be that of an older record`);
  }
}

export function spreadKey(key: SearchKey, holders: readonly Pick<KeyHolder, "target">[], problem: string): UsageError {
  const where = holders.map(({ target }) => target.name).join(" and ");
  return new UsageError(`key ${quoted(key)} is in ${where}, so ${problem}: name a partition`);
}

function quoted(key: SearchKey): string {
  return JSON.stringify(Buffer.from(key.bytes).toString());
}
