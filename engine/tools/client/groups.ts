import type { Clock } from "../../io/clock.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { offsetFetchRequest, offsetFetchResponse } from "../../core/wire/api/09_offset_fetch.ts";
import { describeGroupsRequest, describeGroupsResponse } from "../../core/wire/api/15_describe_groups.ts";
import { listGroupsRequest, listGroupsResponse } from "../../core/wire/api/16_list_groups.ts";
import {
  consumerGroupDescribeRequest,
  consumerGroupDescribeResponse,
} from "../../core/wire/api/69_consumer_group_describe.ts";
import { decodeExactly } from "../../core/wire/codec.ts";
import { consumerProtocolAssignment } from "../../core/wire/records/consumer_protocol.ts";
import type { Cluster } from "../../cluster/client/cluster.ts";
import {
  GROUP_KEY, coordinatorOf, isAbsentGroup, refuseError, retryWhilePassing,
} from "../../cluster/client/coordinators.ts";
import { describeShareGroup } from "./share_groups.ts";
import type { DescribedShareGroup } from "./share_groups.ts";
import { describeStreamsGroup, partitionsRead } from "./streams_groups.ts";
import type { DescribedStreamsGroup } from "./streams_groups.ts";

export interface ListedGroup {
  readonly groupId: string;
  readonly protocolType: string;
  readonly state: string;
  /** "Classic", "Consumer", "Share" ...; empty from brokers that do not tell. */
  readonly type: string;
}

export interface TopicPartition {
  readonly topic: string;
  readonly partition: number;
}

export interface GroupMember {
  readonly memberId: string;
  readonly instanceId: string | null;
  readonly clientId: string;
  readonly host: string;
  readonly assignment: readonly TopicPartition[];
  /** Of the consumer protocol: what the member is to have, and its epoch. */
  readonly targetAssignment: readonly TopicPartition[] | null;
  readonly epoch: number | null;
}

export interface DescribedGroup {
  readonly groupId: string;
  readonly type: "classic" | "consumer" | "share" | "streams";
  readonly state: string;
  readonly assignor: string;
  readonly coordinator: string;
  readonly groupEpoch: number | null;
  readonly targetEpoch: number | null;
  readonly members: readonly GroupMember[];
}

export interface CommittedOffset extends TopicPartition {
  readonly offset: number;
  readonly leaderEpoch: number;
  readonly metadata: string;
}

/** Groups of every kind, of one broker after the other, sorted. */
export async function listGroups(
  cluster: Cluster,
  clock: Clock,
  brokers: readonly number[],
  filters: { states: readonly string[]; types: readonly string[] },
): Promise<ListedGroup[]> {
  const groups: ListedGroup[] = [];
  for (const id of brokers) {
    const client = await cluster.broker(id);
    const version = client.versionOf(listGroupsRequest);
    const answer = await retryWhilePassing(clock, async () => {
      const list = await client.call(
        { request: listGroupsRequest, response: listGroupsResponse },
        {
          ...(version >= 4 ? { statesFilter: filters.states } : {}),
          ...(version >= 5 ? { typesFilter: filters.types } : {}),
        },
      );
      refuseError(list.errorCode, `broker ${id}`);
      return list;
    });
    for (const { groupId, groupState, groupType, protocolType } of answer.groups) {
      groups.push({ groupId, protocolType, state: groupState, type: groupType });
    }
  }
  return groups.sort((one, other) => (one.groupId < other.groupId ? -1 : 1));
}

/** A group of any kind that holds consumers; null: there is none. Throws KafkaError. */
export async function describeGroup(
  cluster: Cluster,
  clock: Clock,
  groupId: string,
): Promise<DescribedGroup | null> {
  const client = await coordinatorOf(cluster, clock, GROUP_KEY, groupId);
  const coordinator = `${client.host}:${client.port}`;
  if (client.versionOf(consumerGroupDescribeRequest) >= 0) {
    const found = await retryWhilePassing(clock, async () => {
      const call = { request: consumerGroupDescribeRequest, response: consumerGroupDescribeResponse };
      const answer = await client.call(call, { groupIds: [groupId], includeAuthorizedOperations: false });
      const group = answer.groups[0]!;
      if (isAbsentGroup(group.errorCode)) return null;
      refuseError(group.errorCode, `group ${groupId}`, group.errorMessage);
      return group;
    });
    if (found !== null) return consumerGroup(found, coordinator);
  }
  const share = await describeShareGroup(client, clock, groupId);
  if (share !== null) return shareGroup(share, coordinator);
  const streams = await describeStreamsGroup(client, clock, groupId);
  if (streams !== null) return streamsGroup(streams, coordinator);
  return retryWhilePassing(clock, async () => {
    const call = { request: describeGroupsRequest, response: describeGroupsResponse };
    const answer = await client.call(call, { groups: [groupId] });
    const group = answer.groups[0]!;
    const isAbsent = group.errorCode === ErrorCode.GROUP_ID_NOT_FOUND || group.groupState === "Dead";
    if (isAbsent) return null;
    refuseError(group.errorCode, `group ${groupId}`, group.errorMessage);
    return classicGroup(group, coordinator);
  });
}

function shareGroup(group: DescribedShareGroup, coordinator: string): DescribedGroup {
  return {
    groupId: group.groupId,
    type: "share",
    state: group.groupState,
    assignor: group.assignorName,
    coordinator,
    groupEpoch: group.groupEpoch,
    targetEpoch: group.assignmentEpoch,
    members: group.members.map((member) => ({
      memberId: member.memberId,
      instanceId: null,
      clientId: member.clientId,
      host: member.clientHost,
      assignment: flatten(member.assignment.topicPartitions),
      targetAssignment: null,
      epoch: member.memberEpoch,
    })),
  };
}

function memberOf(
  member: {
    readonly memberId: string;
    readonly instanceId: string | null;
    readonly clientId: string;
    readonly clientHost: string;
    readonly memberEpoch: number;
  },
  assignment: GroupMember["assignment"],
  targetAssignment: GroupMember["targetAssignment"],
): GroupMember {
  const { clientHost: host, clientId, instanceId, memberEpoch: epoch, memberId } = member;
  return { memberId, instanceId, clientId, host, assignment, targetAssignment, epoch };
}

function streamsGroup(group: DescribedStreamsGroup, coordinator: string): DescribedGroup {
  return {
    groupId: group.groupId,
    type: "streams",
    state: group.groupState,
    assignor: group.assignorName ?? "",
    coordinator,
    groupEpoch: group.groupEpoch,
    targetEpoch: group.assignmentEpoch,
    members: group.members.map((member) => {
      const { assignment, targetAssignment } = member;
      return memberOf(member, partitionsRead(group, assignment), partitionsRead(group, targetAssignment));
    }),
  };
}

function consumerGroup(
  group: {
    readonly groupId: string;
    readonly groupState: string;
    readonly groupEpoch: number;
    readonly assignmentEpoch: number;
    readonly assignorName: string;
    readonly members: readonly {
      readonly memberId: string;
      readonly instanceId: string | null;
      readonly clientId: string;
      readonly clientHost: string;
      readonly memberEpoch: number;
      readonly assignment: { readonly topicPartitions: readonly NamedPartitions[] };
      readonly targetAssignment: { readonly topicPartitions: readonly NamedPartitions[] };
    }[];
  },
  coordinator: string,
): DescribedGroup {
  return {
    groupId: group.groupId,
    type: "consumer",
    state: group.groupState,
    assignor: group.assignorName,
    coordinator,
    groupEpoch: group.groupEpoch,
    targetEpoch: group.assignmentEpoch,
    members: group.members.map((member) => {
      const { assignment, targetAssignment } = member;
      return memberOf(member, flatten(assignment.topicPartitions), flatten(targetAssignment.topicPartitions));
    }),
  };
}

interface NamedPartitions {
  readonly topicName: string;
  readonly partitions: readonly number[];
}

function flatten(topics: readonly NamedPartitions[]): TopicPartition[] {
  return topics.flatMap(({ partitions, topicName }) =>
    partitions.map((partition) => ({ topic: topicName, partition })),
  );
}

function classicGroup(
  group: {
    readonly groupId: string;
    readonly groupState: string;
    readonly protocolData: string;
    readonly members: readonly {
      readonly memberId: string;
      readonly groupInstanceId: string | null;
      readonly clientId: string;
      readonly clientHost: string;
      readonly memberAssignment: Uint8Array;
    }[];
  },
  coordinator: string,
): DescribedGroup {
  return {
    groupId: group.groupId,
    type: "classic",
    state: group.groupState,
    assignor: group.protocolData,
    coordinator,
    groupEpoch: null,
    targetEpoch: null,
    members: group.members.map((member) => ({
      memberId: member.memberId,
      instanceId: member.groupInstanceId,
      clientId: member.clientId,
      host: member.clientHost,
      assignment: classicAssignment(member.memberAssignment),
      targetAssignment: null,
      epoch: null,
    })),
  };
}

/** Bytes of the embedded consumer protocol: the version, then the assignment. Others' cannot be read. */
function classicAssignment(bytes: Uint8Array): TopicPartition[] {
  if (bytes.length < 2) return [];
  const version = (bytes[0]! << 8) | bytes[1]!;
  const { first, last } = consumerProtocolAssignment.versions;
  try {
    const { assignedPartitions } = decodeExactly(
      consumerProtocolAssignment,
      Math.max(first, Math.min(version, last)),
      bytes,
      2,
    );
    return assignedPartitions.flatMap(({ partitions, topic }) =>
      partitions.map((partition) => ({ topic, partition })),
    );
  } catch {
    return [];
  }
}

const TOPIC_IDS_SINCE_VERSION = 10;
const MANY_GROUPS_SINCE_VERSION = 8;

/** Every offset that a group committed. Throws KafkaError. */
export async function committedOffsets(
  cluster: Cluster,
  clock: Clock,
  groupId: string,
): Promise<CommittedOffset[]> {
  const client = await coordinatorOf(cluster, clock, GROUP_KEY, groupId);
  // By names: ids would have to be asked for first.
  const version = Math.min(client.versionOf(offsetFetchRequest), TOPIC_IDS_SINCE_VERSION - 1);
  return retryWhilePassing(clock, async () => {
    const isMany = version >= MANY_GROUPS_SINCE_VERSION;
    const answer = await client.call(
      { request: offsetFetchRequest, response: offsetFetchResponse },
      isMany ? { groups: [{ groupId, topics: null }] } : { groupId, topics: null },
      version,
    );
    const group = isMany ? answer.groups[0]! : answer;
    refuseError(group.errorCode, `group ${groupId}`);
    const offsets: CommittedOffset[] = [];
    for (const { name, partitions } of group.topics) {
      for (const {
        committedLeaderEpoch,
        committedOffset,
        errorCode,
        metadata,
        partitionIndex,
      } of partitions) {
        refuseError(errorCode, `group ${groupId}, ${name} ${partitionIndex}`);
        if (committedOffset < 0) continue;
        offsets.push({
          topic: name,
          partition: partitionIndex,
          offset: committedOffset,
          leaderEpoch: committedLeaderEpoch,
          metadata: metadata ?? "",
        });
      }
    }
    return offsets.sort(byTopicPartition);
  });
}

export function byTopicPartition(one: TopicPartition, other: TopicPartition): number {
  if (one.topic !== other.topic) return one.topic < other.topic ? -1 : 1;
  return one.partition - other.partition;
}
