/** Java's HashMap starts with this many buckets, and doubles when it is three quarters full. */
const BUCKETS_MIN = 16;

/**
 * Sorts items into the iteration order of a Java HashMap filled in the given order. Kafka derives partition counts in
 * that order and the result may depend on it, so another order could reject topics that Kafka created.
 */
export function inJavaOrder<Item>(items: readonly Item[], keyOf: (item: Item) => string): Item[] {
  let buckets = BUCKETS_MIN;
  while (items.length > 0.75 * buckets) buckets *= 2;
  const bucketOf = (item: Item): number => spreadHash(keyOf(item)) & (buckets - 1);
  // The sort is stable, so each bucket keeps insertion order.
  return [...items].sort((one, other) => bucketOf(one) - bucketOf(other));
}

function spreadHash(text: string): number {
  let hash = 0;
  for (let at = 0; at < text.length; at++) hash = (Math.imul(hash, 31) + text.charCodeAt(at)) | 0;
  return hash ^ (hash >>> 16);
}
