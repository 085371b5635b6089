import type { Cluster } from "../../../cluster/client/cluster.ts";
import { refuseError } from "../../../cluster/client/coordinators.ts";
import { findErrorMessage } from "../../../cluster/client/error_message.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { UsageError } from "../../../core/model/errors.ts";
import { metadataRequest, metadataResponse } from "../../../core/wire/api/03_metadata.ts";
import { electLeadersRequest, electLeadersResponse } from "../../../core/wire/api/43_elect_leaders.ts";
import {
  alterPartitionReassignmentsRequest,
  alterPartitionReassignmentsResponse,
} from "../../../core/wire/api/45_alter_partition_reassignments.ts";
import {
  listPartitionReassignmentsRequest,
  listPartitionReassignmentsResponse,
} from "../../../core/wire/api/46_list_partition_reassignments.ts";
import type { PartitionName } from "./reassignment_file.ts";
import { byName } from "./reassignment_file.ts";

const REFUSALS_SHOWN_MAX = 3;

const TIMEOUT_MS = 30_000;

/** A reassignment in progress. `replicas` holds both the old and the new replicas. */
export interface Reassignment extends PartitionName {
  readonly replicas: readonly number[];
  readonly addingReplicas: readonly number[];
  readonly removingReplicas: readonly number[];
}

/** Lists all reassignments in the cluster, sorted by topic and partition. */
export async function currentReassignments(cluster: Cluster): Promise<Reassignment[]> {
  const response = await cluster.any(
    { request: listPartitionReassignmentsRequest, response: listPartitionReassignmentsResponse },
    { timeoutMs: TIMEOUT_MS, topics: null },
  );
  refuseError(response.errorCode, "the reassignments", response.errorMessage);
  return response.topics
    .flatMap(({ name, partitions }) =>
      partitions.map(({ addingReplicas, partitionIndex, removingReplicas, replicas }) => ({
        topic: name,
        partition: partitionIndex,
        replicas,
        addingReplicas,
        removingReplicas,
      })),
    )
    .sort(byName);
}

/** Null replicas cancel a reassignment. Throws a UsageError that names every rejected partition. */
export async function reassign(
  cluster: Cluster,
  wanted: readonly (PartitionName & { readonly replicas: readonly number[] | null })[],
  allowReplicationFactorChange: boolean,
): Promise<void> {
  const response = await cluster.any(
    { request: alterPartitionReassignmentsRequest, response: alterPartitionReassignmentsResponse },
    {
      timeoutMs: TIMEOUT_MS,
      allowReplicationFactorChange,
      topics: [...Map.groupBy(wanted, ({ topic }) => topic)].map(([name, some]) => ({
        name,
        partitions: some.map(({ partition, replicas }) => ({ partitionIndex: partition, replicas })),
      })),
    },
  );
  refuseError(response.errorCode, "the reassignment", response.errorMessage);
  const refused = response.responses.flatMap(({ name, partitions }) =>
    partitions
      .filter(({ errorCode }) => errorCode !== ErrorCode.NONE)
      .map(
        ({ errorCode, errorMessage, partitionIndex }) =>
          `${name}-${partitionIndex}: ${errorMessage || findErrorMessage(errorCode)}`,
      ),
  );
  if (refused.length === 0) return;
  const more = refused.length > REFUSALS_SHOWN_MAX ? [`and ${refused.length - REFUSALS_SHOWN_MAX} more`] : [];
  throw new UsageError(`the cluster refused ${[...refused.slice(0, REFUSALS_SHOWN_MAX), ...more].join("; ")}`);
}

/** Ignores partitions for which the election is not needed or not possible. */
export async function electLeaders(
  cluster: Cluster,
  kind: "preferred" | "unclean",
  partitions: readonly PartitionName[],
): Promise<void> {
  const topicPartitions = Array.from(
    Map.groupBy(partitions, ({ topic }) => topic),
    ([topic, some]) => ({ topic, partitions: some.map(({ partition }) => partition) }),
  );
  const { errorCode } = await cluster.any(
    { request: electLeadersRequest, response: electLeadersResponse },
    { electionType: kind === "preferred" ? 0 : 1, topicPartitions, timeoutMs: TIMEOUT_MS },
  );
  refuseError(errorCode, "the election");
}

/** Returns each partition's replicas by topic, omitting topics that do not exist. */
export async function replicasOf(
  cluster: Cluster,
  topics: readonly string[],
): Promise<Map<string, readonly (readonly number[])[]>> {
  const response = await cluster.any(
    { request: metadataRequest, response: metadataResponse },
    { topics: [...new Set(topics)].map((name) => ({ name })), allowAutoTopicCreation: false },
  );
  const found = new Map<string, readonly (readonly number[])[]>();
  for (const { errorCode, name, partitions } of response.topics) {
    if (errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION || name === null) continue;
    refuseError(errorCode, `topic ${name}`);
    const replicas: (readonly number[])[] = [];
    for (const { partitionIndex, replicaNodes } of partitions) replicas[partitionIndex] = replicaNodes;
    found.set(name, replicas);
  }
  return found;
}

export async function allPartitions(cluster: Pick<Cluster, "any">, names: readonly string[] | null = null) {
  const { topics } = await cluster.any(
    { request: metadataRequest, response: metadataResponse },
    { topics: names?.map((name) => ({ name })) ?? null, allowAutoTopicCreation: false },
  );
  return topics.flatMap(({ name, partitions }) =>
    partitions.map((each) => ({
      topic: name!,
      partition: each.partitionIndex,
      leader: each.leaderId,
      replicas: each.replicaNodes,
      isr: each.isrNodes,
    })),
  );
}
