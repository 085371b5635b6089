import { PARTITIONS_PER_REQUEST_MAX } from "../../../core/model/limits.ts";
import { partitionOfKey } from "./key_partition.ts";

/** Hashes of keys are below: modulo this they are themselves. */
const HASHES = 2 ** 31;

export interface PlacedKey {
  readonly key: string;
  readonly partition: number;
}

/**
 * How many partitions an internal topic had, by where its keys lie: with another count its coordinator would
 * look for them elsewhere. The configured count, if that fits; else the least that fits. Partitions up to
 * `highest` are there.
 *
 *   hash % count = partition, so the count divides every hash - partition, and their common divisor
 */
export function partitionCountOf(
  placed: Iterable<PlacedKey>,
  highest: number,
  configured: number,
): number {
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
  let [a, b] = [Math.abs(one), other];
  while (b !== 0) [a, b] = [b, a % b];
  return a;
}
