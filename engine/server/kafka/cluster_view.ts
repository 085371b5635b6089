import type { BrokerImage, MetadataImage, PartitionImage, TopicImage } from "../../cluster/metadata/image.ts";
import type { Partition, Successor } from "../../storage/partition/partition.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import type { LeaderEpoch } from "../../core/model/offsets.ts";
import { NO_EPOCH } from "../../core/model/offsets.ts";
import type { Call, Services } from "./call.ts";

/** What several handlers tell about this node and its partitions. */

/** A broker in the terms of answers that name some. */
export interface NodeAnswer {
  readonly nodeId: number;
  readonly host: string;
  readonly port: number;
  readonly rack: string | null;
}

/** This node as clients of one listener reach it. */
export function thisNode(call: Call): NodeAnswer {
  const { host, port } = call.caller.endpoint;
  const { config, nodeId } = call.services.store;
  return { nodeId, host, port, rack: config.text("broker.rack") };
}

/** The brokers that clients of this listener can reach, by their ids; those out of service when asked for. */
export function nodesInService(call: Call, withFenced = false): NodeAnswer[] {
  const { image, nodeId } = call.services.store;
  const nodes: NodeAnswer[] = [];
  for (const broker of [...image.brokers.values()].sort((one, other) => one.id - other.id)) {
    const isTold = withFenced || !broker.fenced;
    const node = broker.id === nodeId ? thisNode(call) : isTold ? nodeOf(call, broker) : null;
    if (node !== null) nodes.push(node);
  }
  return nodes;
}

/** Those of them that lead something. */
export function leadersOf(call: Call, ids: ReadonlySet<number>): readonly NodeAnswer[] {
  return ids.size === 0 ? [] : nodesInService(call).filter(({ nodeId }) => ids.has(nodeId));
}

/**
 * By the listener that the client came by: another one may lead it nowhere. Null: the broker has none of
 * that name.
 */
function nodeOf(call: Call, { endpoints, id, rack }: BrokerImage): NodeAnswer | null {
  const endpoint = endpoints.find(({ name }) => name === call.caller.endpoint.listenerName);
  return endpoint === undefined ? null : { nodeId: id, host: endpoint.host, port: endpoint.port, rack };
}

/** A partition in the terms of Metadata and DescribeTopicPartitions. */
export function describePartition({ store }: Services, index: number, partition: PartitionImage) {
  const hasLeader = partition.leader >= 0;
  return {
    errorCode: hasLeader ? ErrorCode.NONE : ErrorCode.LEADER_NOT_AVAILABLE,
    partitionIndex: index,
    leaderId: partition.leader,
    leaderEpoch: partition.leaderEpoch,
    replicaNodes: partition.replicas,
    isrNodes: partition.isr,
    offlineReplicas: store.peers === null ? NOBODY : offlineReplicas(store.image, partition),
  };
}

function offlineReplicas({ brokers }: MetadataImage, { replicas }: PartitionImage): readonly number[] {
  return replicas.filter((id) => brokers.get(id)?.fenced !== false);
}

const NOBODY: readonly number[] = [];

/**
 * Why a partition cannot be found here: nobody has it, another node leads it, or its files cannot be read.
 */
export function whyMissing(services: Services, topic: TopicImage | undefined, index: number): ErrorCode {
  const partition = topic?.partitions[index];
  if (partition === undefined) return ErrorCode.UNKNOWN_TOPIC_OR_PARTITION;
  const { nodeId, partitions } = services.store;
  if (partition.leader !== nodeId) return ErrorCode.NOT_LEADER_OR_FOLLOWER;
  return partitions.failureOf(topic!.id, index) === undefined
    ? ErrorCode.NOT_LEADER_OR_FOLLOWER
    : ErrorCode.KAFKA_STORAGE_ERROR;
}

/** A partition that this node leads, or why there is none for the client. */
export function findLed(
  services: Services,
  topic: string,
  index: number,
  clientEpoch: LeaderEpoch,
): Partition | ErrorCode {
  const partition = services.store.partitions.find(topic, index);
  if (partition === undefined) return whyMissing(services, services.store.image.topic(topic), index);
  const errorCode = checkLeaderEpoch(partition, clientEpoch);
  return errorCode === ErrorCode.NONE ? partition : errorCode;
}

/** KIP-320: whether the client's idea of the leader is this one. */
export function checkLeaderEpoch(partition: Partition, clientEpoch: LeaderEpoch): ErrorCode {
  return partition.isLed ? checkReplicaEpoch(partition, clientEpoch) : ErrorCode.NOT_LEADER_OR_FOLLOWER;
}

/** The same for who may also ask a follower. */
export function checkReplicaEpoch(partition: Partition, clientEpoch: LeaderEpoch): ErrorCode {
  // A leader that has yielded follows nobody yet, so its readers would wait in vain.
  if (partition.isGone || partition.successor !== null) return ErrorCode.NOT_LEADER_OR_FOLLOWER;
  if (clientEpoch === NO_EPOCH || clientEpoch === partition.leaderEpoch) return ErrorCode.NONE;
  return clientEpoch < partition.leaderEpoch
    ? ErrorCode.FENCED_LEADER_EPOCH
    : ErrorCode.UNKNOWN_LEADER_EPOCH;
}

/** Bit sets of what anybody may do while there is no authorization (numbers of AclOperation). */
export const TOPIC_OPERATIONS = operations(3, 4, 5, 6, 7, 8, 10, 11);
export const GROUP_OPERATIONS = operations(3, 6, 8, 10, 11);
export const CLUSTER_OPERATIONS = operations(5, 7, 8, 9, 10, 11, 12);
/** Stands for "was not asked". */
export const OPERATIONS_NOT_ASKED = -0x8000_0000;

function operations(...codes: readonly number[]): number {
  return codes.reduce((set, code) => set | (1 << code), 0);
}

/** The latest leader that this node knows of, for a hint to a client (KIP-951). */
export function currentLeaderOf(
  { store }: Services,
  topic: TopicImage | undefined,
  index: number,
): Successor | undefined {
  const state = topic?.partitions[index];
  if (topic === undefined || state === undefined) return undefined;
  const successor = store.partitions.openedAt(topic.name, index)?.successor ?? null;
  const isNewer = successor !== null && successor.leaderEpoch > state.leaderEpoch;
  return isNewer ? successor : { leaderId: state.leader, leaderEpoch: state.leaderEpoch };
}
