import { assert } from "../../../core/base/assert.ts";

const INT32_MIN = -2147483648;

/**
 * The partition of an internal topic that holds `key` (a group, a transactional id): the absolute value of
 * the key's hash as Java computes it for a String, over UTF-16 units, modulo the partitions. The one hash
 * without a positive twin, -2^31, counts as 0.
 */
export function partitionOfKey(key: string, partitionCount: number): number {
  assert(partitionCount > 0, "a topic without partitions", partitionCount);
  let hash = 0;
  for (let index = 0; index < key.length; index++) hash = (Math.imul(hash, 31) + key.charCodeAt(index)) | 0;
  return hash === INT32_MIN ? 0 : Math.abs(hash) % partitionCount;
}
