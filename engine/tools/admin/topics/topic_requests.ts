/** Keeps a command's requests small and few in a cluster with many topics. */
import type { TopicPlace } from "../../../cluster/client/cluster.ts";

/** Well within what a broker describes, and what Kafka's controller changes, for one request. */
const TOPICS_AT_ONCE = 1_000;

export type TopicLookup = (name: string) => Promise<TopicPlace>;

export function* batches<Item>(topics: readonly Item[]): Generator<Item[]> {
  for (let at = 0; at < topics.length; at += TOPICS_AT_ONCE) yield topics.slice(at, at + TOPICS_AT_ONCE);
}

/** For a loop over partitions, because each Metadata response lists all partitions of the topic. */
export function oncePerTopic(lookUp: TopicLookup): TopicLookup {
  const known = new Map<string, Promise<TopicPlace>>();
  return (name) => {
    if (!known.has(name)) known.set(name, lookUp(name));
    return known.get(name)!;
  };
}
