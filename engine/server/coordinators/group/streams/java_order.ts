/** A table of Java's HashMap begins with so many buckets, and doubles when it is three quarters full. */
const BUCKETS_MIN = 16;

/**
 * Texts in the order in which a HashMap of Java's gives keys that were put into it in this order. Kafka works
 * partition counts out in that order, and the result may depend on it: another order could find topics that
 * Kafka created to be wrong.
 */
export function inJavaOrder<Item>(items: readonly Item[], keyOf: (item: Item) => string): Item[] {
  let buckets = BUCKETS_MIN;
  while (items.length > 0.75 * buckets) buckets *= 2;
  const bucketOf = (item: Item): number => spreadHash(keyOf(item)) & (buckets - 1);
  // A sort leaves items of one bucket as they came.
  return [...items].sort((one, other) => bucketOf(one) - bucketOf(other));
}

function spreadHash(text: string): number {
  let hash = 0;
  for (let at = 0; at < text.length; at++) hash = (Math.imul(hash, 31) + text.charCodeAt(at)) | 0;
  return hash ^ (hash >>> 16);
}
