import { ZERO_UUID } from "../../core/base/uuid.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import { ConnectionLost } from "./connection_lost.ts";
import { refuseError } from "./coordinators.ts";
import type { Cluster } from "./cluster.ts";
import { describeQuorumRequest, describeQuorumResponse } from "../../core/wire/api/55_describe_quorum.ts";
import { describeClusterRequest, describeClusterResponse } from "../../core/wire/api/60_describe_cluster.ts";
import type { ValueOf } from "../../core/wire/schema.ts";

const METADATA_TOPIC = "__cluster_metadata";

type DescribedPartition = ValueOf<typeof describeQuorumResponse>["topics"][number]["partitions"][number];

/** The endpoint types of DescribeCluster. A listener answers only for its own type. */
const BROKERS = 1;
const CONTROLLERS = 2;

export async function describeCluster(cluster: Pick<Cluster, "any">, isController = false) {
  const about = await cluster.any(
    { request: describeClusterRequest, response: describeClusterResponse },
    { includeClusterAuthorizedOperations: false, endpointType: isController ? CONTROLLERS : BROKERS },
  );
  refuseError(about.errorCode, "the cluster", about.errorMessage);
  return about;
}

/** Describes the voters and observers of the metadata log. */
export async function describeQuorum(cluster: Pick<Cluster, "any">) {
  return { clusterId: (await describeCluster(cluster)).clusterId, ...(await describeVoters(cluster)) };
}

/** The same through a controller's listener. Only the active controller describes the voters. */
export async function describeQuorumAtController(cluster: Cluster): Promise<DescribedQuorum> {
  const { brokers, clusterId, controllerId } = await describeCluster(cluster, true);
  const leader = brokers.find(({ brokerId }) => brokerId === controllerId);
  if (leader === undefined || brokers.length === 1) return { clusterId, ...(await describeVoters(cluster)) };
  cluster.learn(controllerId, leader.host, leader.port);
  const client = await cluster.broker(controllerId);
  return { clusterId, ...(await describeVoters({ any: (call, value) => client.call(call, value) })) };
}

/** The part of `describeQuorum` that the active controller's own listener serves too. */
export async function describeVoters(cluster: Pick<Cluster, "any">) {
  const response = await cluster.any(
    { request: describeQuorumRequest, response: describeQuorumResponse },
    { topics: [{ topicName: METADATA_TOPIC, partitions: [{ partitionIndex: 0 }] }] },
  );
  refuseError(response.errorCode, "the quorum", response.errorMessage);
  const partition = response.topics[0]!.partitions[0]!;
  refuseError(partition.errorCode, "the quorum", partition.errorMessage);
  const endpoints = new Map(
    response.nodes.map(({ listeners, nodeId }) => [
      nodeId,
      listeners.map(({ host, name, port }) => `${name}://${host.includes(":") ? `[${host}]` : host}:${port}`),
    ]),
  );
  const viewOf = (replica: DescribedPartition["observers"][number]) => ({
    id: replica.replicaId,
    directoryId: replica.replicaDirectoryId,
    endpoints: endpoints.get(replica.replicaId) ?? [],
    logEndOffset: replica.logEndOffset,
    lastFetchTimestamp: replica.lastFetchTimestamp,
    lastCaughtUpTimestamp: replica.lastCaughtUpTimestamp,
  });
  return {
    leaderId: partition.leaderId,
    leaderEpoch: partition.leaderEpoch,
    highWatermark: partition.highWatermark,
    voters: partition.currentVoters.map(viewOf),
    observers: partition.observers.map(viewOf),
    ...(response.znodeVoters.length > 0 && { znodeVoters: response.znodeVoters }),
    ...(response.impairedBrokers.length > 0 && { impairedBrokers: response.impairedBrokers }),
    ...(response.sickBrokers.length > 0 && { sickBrokers: response.sickBrokers }),
  };
}

export type DescribedQuorum = Awaited<ReturnType<typeof describeQuorum>>;
export type DescribedVoters = Awaited<ReturnType<typeof describeVoters>>;

/** A voter fetches several times a second. */
const SILENCE_MS_MAX = 5_000;

/** Whether the voter is the leader or has recently fetched from it. */
export function isFollowing(quorum: DescribedVoters, voter: DescribedQuorum["voters"][number]): boolean {
  const leader = quorum.voters.find(({ id }) => id === quorum.leaderId);
  return leader !== undefined && leader.lastFetchTimestamp - voter.lastFetchTimestamp < SILENCE_MS_MAX;
}

/** Whether the voter is the leader or has recently had all of its log. */
export function isCaughtUp(quorum: DescribedVoters, voter: DescribedVoters["voters"][number]): boolean {
  return isFollowing(quorum, { ...voter, lastFetchTimestamp: voter.lastCaughtUpTimestamp });
}

/** Whether the voters are statically configured (kraft.version 0). */
export function hasFixedVoters({ voters }: DescribedQuorum): boolean {
  return voters.some(({ directoryId }) => directoryId === ZERO_UUID);
}

const TRANSIENT_ERRORS: readonly ErrorCode[] = [
  ErrorCode.NOT_CONTROLLER,
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
  ErrorCode.REQUEST_TIMED_OUT,
];

/** Whether the error is transient: a node is down, or a controller failover or a voter change is in progress. */
export function isTransient(error: unknown): error is Error {
  return error instanceof ConnectionLost || (error instanceof KafkaError && TRANSIENT_ERRORS.includes(error.errorCode));
}
