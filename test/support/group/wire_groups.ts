/** The group APIs as tests say them: short calls over one connection. */
import type { Uuid } from "../../../engine/core/base/uuid.ts";
import { ZERO_UUID } from "../../../engine/core/base/uuid.ts";
import type { Client } from "../../../engine/cluster/client/client.ts";
import { offsetCommitRequest, offsetCommitResponse } from "../../../engine/core/wire/api/08_offset_commit.ts";
import { offsetFetchRequest, offsetFetchResponse } from "../../../engine/core/wire/api/09_offset_fetch.ts";
import { findCoordinatorRequest, findCoordinatorResponse } from "../../../engine/core/wire/api/10_find_coordinator.ts";
import { describeGroupsRequest, describeGroupsResponse } from "../../../engine/core/wire/api/15_describe_groups.ts";
import { listGroupsRequest, listGroupsResponse } from "../../../engine/core/wire/api/16_list_groups.ts";
import { createTopicsRequest, createTopicsResponse } from "../../../engine/core/wire/api/19_create_topics.ts";
import { deleteTopicsRequest, deleteTopicsResponse } from "../../../engine/core/wire/api/20_delete_topics.ts";
import { deleteGroupsRequest, deleteGroupsResponse } from "../../../engine/core/wire/api/42_delete_groups.ts";
import { offsetDeleteRequest, offsetDeleteResponse } from "../../../engine/core/wire/api/47_offset_delete.ts";

/** Up to this version topics are named. */
const NAMED = 9;

export interface Committing {
  readonly memberId?: string;
  readonly epoch?: number;
  readonly groupInstanceId?: string | null;
  readonly metadata?: string | null;
  readonly leaderEpoch?: number;
  readonly retentionMs?: number;
  readonly version?: number;
}

export async function createTopic(client: Client, name: string, numPartitions = 3): Promise<Uuid> {
  const topic = { name, numPartitions, replicationFactor: 1, assignments: [], configs: [] };
  const calls = { request: createTopicsRequest, response: createTopicsResponse };
  const { topics } = await client.call(calls, { topics: [topic] });
  if (topics[0]!.errorCode !== 0) throw new Error(`${name}: ${topics[0]!.errorMessage}`);
  return topics[0]!.topicId;
}

export async function deleteTopic(client: Client, name: string): Promise<number> {
  const calls = { request: deleteTopicsRequest, response: deleteTopicsResponse };
  const { responses } = await client.call(calls, { topics: [{ name, topicId: ZERO_UUID }], timeoutMs: 120_000 });
  return responses[0]!.errorCode;
}

/** Makes the offsets topic, too. */
export async function findGroup(client: Client, groupId: string): Promise<number> {
  const calls = { request: findCoordinatorRequest, response: findCoordinatorResponse };
  const { coordinators } = await client.call(calls, { coordinatorKeys: [groupId] }, 4);
  return coordinators[0]!.errorCode;
}

/** The code of each partition, in order. */
export async function commit(
  client: Client,
  groupId: string,
  topic: string,
  offsets: Readonly<Record<number, number>>,
  { epoch = -1, groupInstanceId, leaderEpoch, memberId = "", metadata = "", retentionMs, version = NAMED }: Committing = {},
): Promise<number[]> {
  const answer = await client.call({ request: offsetCommitRequest, response: offsetCommitResponse }, {
    groupId,
    generationIdOrMemberEpoch: epoch,
    memberId,
    ...(groupInstanceId === undefined ? {} : { groupInstanceId }),
    ...(retentionMs === undefined ? {} : { retentionTimeMs: retentionMs }),
    topics: [{
      name: topic,
      partitions: Object.entries(offsets).map(([partition, offset]) => ({
        partitionIndex: Number(partition),
        committedOffset: offset,
        committedMetadata: metadata,
        ...(leaderEpoch === undefined ? {} : { committedLeaderEpoch: leaderEpoch }),
      })),
    }],
  }, version);
  return answer.topics[0]!.partitions
    .sort((one, other) => one.partitionIndex - other.partitionIndex)
    .map(({ errorCode }) => errorCode);
}

export interface Fetching {
  readonly requireStable?: boolean;
  readonly memberId?: string | null;
  readonly memberEpoch?: number;
}

/** Offsets by partition; -1: none. A code of the group or a partition comes as "error 88". */
export async function fetch(
  client: Client,
  groupId: string,
  topic: string,
  partitions: readonly number[],
  { memberEpoch = -1, memberId = null, requireStable = false }: Fetching = {},
): Promise<(number | string)[] | string> {
  const answer = await client.call({ request: offsetFetchRequest, response: offsetFetchResponse }, {
    groups: [{ groupId, memberId, memberEpoch, topics: [{ name: topic, partitionIndexes: [...partitions] }] }],
    requireStable,
  }, NAMED);
  const [group] = answer.groups;
  if (group!.errorCode !== 0) return `error ${group!.errorCode}`;
  return group!.topics[0]!.partitions.map(({ committedOffset, errorCode }) =>
    errorCode === 0 ? committedOffset : `error ${errorCode}`);
}

/** Everything that the group has committed: "topic-partition" to offset. */
export async function fetchAll(client: Client, groupId: string): Promise<Record<string, number>> {
  const answer = await client.call({ request: offsetFetchRequest, response: offsetFetchResponse }, {
    groups: [{ groupId, topics: null }],
    requireStable: false,
  }, NAMED);
  const found: Record<string, number> = {};
  for (const { name, partitions } of answer.groups[0]!.topics) {
    for (const { committedOffset, partitionIndex } of partitions) found[`${name}-${partitionIndex}`] = committedOffset;
  }
  return found;
}

export async function deleteOffsets(
  client: Client,
  groupId: string,
  topic: string,
  partitions: readonly number[],
): Promise<number | number[]> {
  const calls = { request: offsetDeleteRequest, response: offsetDeleteResponse };
  const answer = await client.call(calls, {
    groupId,
    topics: [{ name: topic, partitions: partitions.map((partitionIndex) => ({ partitionIndex })) }],
  });
  return answer.errorCode !== 0 ? answer.errorCode : answer.topics[0]!.partitions.map(({ errorCode }) => errorCode);
}

export async function deleteGroup(client: Client, groupId: string): Promise<number> {
  const calls = { request: deleteGroupsRequest, response: deleteGroupsResponse };
  return (await client.call(calls, { groupsNames: [groupId] })).results[0]!.errorCode;
}

export async function listed(
  client: Client,
  filter: { readonly states?: string[]; readonly types?: string[] } = {},
): Promise<Record<string, string>> {
  const { states = [], types = [] } = filter;
  const calls = { request: listGroupsRequest, response: listGroupsResponse };
  const { errorCode, groups } = await client.call(calls, { statesFilter: states, typesFilter: types }, 5);
  if (errorCode !== 0) throw new Error(`ListGroups: ${errorCode}`);
  const told = groups.map(({ groupId, groupState, groupType, protocolType }) =>
    [groupId, `${groupState} ${groupType} ${protocolType}`.trim()] as const);
  return Object.fromEntries(told.sort());
}

export async function described(client: Client, groupId: string, version = 6) {
  const calls = { request: describeGroupsRequest, response: describeGroupsResponse };
  const value = { groups: [groupId], includeAuthorizedOperations: true };
  return (await client.call(calls, value, version)).groups[0]!;
}
