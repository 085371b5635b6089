import { PARTITIONS_PER_REQUEST_MAX } from "../../../core/model/limits.ts";
import { partitionOfKey } from "./key_partition.ts";

/** Key hashes are below this bound, so using it as the partition count yields the hash itself. */
const HASHES = 2 ** 31;

export interface PlacedKey {
  readonly key: string;
  readonly partition: number;
}

/**
 * Infers an internal topic's partition count from the placement of its keys, because with another count the coordinator
 * would look in the wrong partitions. Prefers the configured count, then the smallest that fits. Partitions up to
 * `highest` are known to exist.
 *
 *   hash % count = partition, so the count divides every hash - partition, and their common divisor
 */
export function partitionCountOf(placed: Iterable<PlacedKey>, highest: number, configured: number): number {
  let common = 0;
  for (const { key, partition } of placed) {
    common = greatestCommonDivisor(partitionOfKey(key, HASHES) - partition, common);
  }
  const most = Math.max(configured, highest + 1);
  if (common === 0 || common % most === 0) return most;
  for (let count = highest + 1; count <= PARTITIONS_PER_REQUEST_MAX; count++) {
    if (common % count === 0) return count;
  }
  return most;
}

function greatestCommonDivisor(one: number, other: number): number {
  let a = Math.abs(one);
  let b = other;
  while (b !== 0) [a, b] = [b, a % b];
  return a;
}
