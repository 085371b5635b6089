import { nearestName } from "../../../core/base/spelling.ts";
import type { Cluster } from "../../../cluster/client/cluster.ts";
import type { PartitionName } from "../replicas/reassignment_file.ts";
import { nameOf } from "../replicas/reassignment_file.ts";
import { allTopics } from "./topic_names.ts";

/** Describes the named partitions that `current` (from `replicasOf`) lacks, or returns null if it has them all. */
export async function missingPartitionsText(
  cluster: Cluster,
  named: readonly PartitionName[],
  current: ReadonlyMap<string, readonly unknown[]>,
): Promise<string | null> {
  const missing = named.filter(({ partition, topic }) => current.get(topic)?.[partition] === undefined);
  if (missing.length === 0) return null;
  const known = (await allTopics(cluster)).map(({ name }) => name);
  return Array.from(
    Map.groupBy(missing, ({ topic }) => topic),
    ([topic, some]) => {
      if (current.has(topic)) return `there is no partition ${some.map(nameOf).join(", ")}`;
      const meant = nearestName(topic, known);
      return `there is no topic ${topic}${meant === null ? "" : ` (did you mean ${meant}?)`}`;
    },
  ).join("; ");
}
