import type { Cluster } from "../../../cluster/client/cluster.ts";
import {
  describeTopicPartitionsRequest,
  describeTopicPartitionsResponse,
} from "../../../core/wire/api/75_describe_topic_partitions.ts";
import { batches } from "../topics/topic_requests.ts";
import { nameOf } from "./reassignment_file.ts";

/** The replicas outside the ISR that can lead without data loss, and the last known such replicas (KIP-966). */
export interface EligibleLeaders {
  readonly elr: readonly number[];
  readonly lastKnown: readonly number[];
}

type Cursor = { readonly topicName: string; readonly partitionIndex: number } | null;

/** The result is keyed by partition name, and is empty if the broker lacks DescribeTopicPartitions. */
export async function eligibleLeaders(
  cluster: Cluster,
  topics: readonly string[],
): Promise<Map<string, EligibleLeaders>> {
  const found = new Map<string, EligibleLeaders>();
  if (cluster.versionOf(describeTopicPartitionsRequest) < 0) return found;
  // The request for each page names all its topics again.
  for (const some of batches(topics)) await addPages(found, cluster, some);
  return found;
}

async function addPages(
  found: Map<string, EligibleLeaders>,
  cluster: Cluster,
  topics: readonly string[],
): Promise<void> {
  let cursor: Cursor = null;
  do {
    const response: { readonly nextCursor: Cursor } & Awaited<ReturnType<typeof page>> = await page(
      cluster,
      topics,
      cursor,
    );
    for (const { name, partitions } of response.topics) {
      for (const { eligibleLeaderReplicas, lastKnownElr, partitionIndex } of partitions) {
        const partition = nameOf({ topic: name!, partition: partitionIndex });
        found.set(partition, { elr: eligibleLeaderReplicas ?? [], lastKnown: lastKnownElr ?? [] });
      }
    }
    cursor = response.nextCursor;
  } while (cursor !== null);
}

function page(cluster: Cluster, topics: readonly string[], cursor: Cursor) {
  return cluster.any(
    { request: describeTopicPartitionsRequest, response: describeTopicPartitionsResponse },
    { topics: topics.map((name) => ({ name })), cursor },
  );
}
