/** Authorization for the group and committed offset APIs. */
import { ErrorCode } from "../../../core/model/error_code.ts";
import type { MetadataImage } from "../../../cluster/metadata/image.ts";
import type { Permissions } from "../../security/authorizer.ts";
import type { offsetCommitRequest, offsetCommitResponse } from "../../../core/wire/api/08_offset_commit.ts";
import type { offsetFetchRequest, offsetFetchResponse } from "../../../core/wire/api/09_offset_fetch.ts";
import type { findCoordinatorRequest, findCoordinatorResponse } from "../../../core/wire/api/10_find_coordinator.ts";
import type { joinGroupRequest, joinGroupResponse } from "../../../core/wire/api/11_join_group.ts";
import type { heartbeatRequest, heartbeatResponse } from "../../../core/wire/api/12_heartbeat.ts";
import type { leaveGroupRequest, leaveGroupResponse } from "../../../core/wire/api/13_leave_group.ts";
import type { syncGroupRequest, syncGroupResponse } from "../../../core/wire/api/14_sync_group.ts";
import type { describeGroupsRequest, describeGroupsResponse } from "../../../core/wire/api/15_describe_groups.ts";
import type { listGroupsRequest, listGroupsResponse } from "../../../core/wire/api/16_list_groups.ts";
import type { deleteGroupsRequest, deleteGroupsResponse } from "../../../core/wire/api/42_delete_groups.ts";
import type { offsetDeleteRequest, offsetDeleteResponse } from "../../../core/wire/api/47_offset_delete.ts";
import type { ValueOf } from "../../../core/wire/schema.ts";
import type { AnswerOf, NodeCall } from "../call.ts";
import { everythingOnce, forGroups, once } from "../turns.ts";
import {
  ACT_IN_CLUSTER,
  DELETE_GROUP,
  DESCRIBE_CLUSTER,
  DESCRIBE_GROUP,
  DESCRIBE_ID,
  DESCRIBE_TOPIC,
  READ_GROUP,
  READ_TOPIC,
} from "../../security/needs.ts";
import {
  CLUSTER_DENIED,
  GROUP_DENIED,
  ID_DENIED,
  TOPIC_DENIED,
  eachAllowed,
  guard,
  filterInTurns,
  splitByPermission,
} from "./guard.ts";
import { withGroupOperations } from "./operations.ts";
import { onEach } from "./rows.ts";

const { errorCode: NO_GROUP } = GROUP_DENIED;
const { errorCode: NO_TOPIC } = TOPIC_DENIED;
const NO_BYTES = new Uint8Array(0);

const offsetCommit = guard<typeof offsetCommitRequest, typeof offsetCommitResponse>(
  async (request, { call, go, permissions }) => {
    const refuse =
      (errorCode: ErrorCode) =>
      ({ name, partitions, topicId }: (typeof request.topics)[number]) => ({
        name,
        topicId,
        partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, errorCode })),
      });
    if (!permissions.allow(READ_GROUP, request.groupId)) return { topics: request.topics.map(refuse(NO_GROUP)) };
    const { services } = call;
    const topics = await eachAllowed(services, request.topics, mayUse(permissions, READ_TOPIC, services.store.image), {
      go: async (allowed) => (await go({ ...request, topics: allowed })).topics,
      refuse: refuse(NO_TOPIC),
    });
    return { topics };
  },
);

/** An unknown topic id passes, so that the handler reports it. */
export function mayUse(permissions: Permissions, need: typeof READ_TOPIC, image: MetadataImage) {
  return ({
    name,
    topicId,
  }: {
    readonly name: string;
    readonly topicId: Parameters<MetadataImage["topicById"]>[0];
  }): boolean => {
    const known = name === "" ? image.topicById(topicId)?.name : name;
    return known === undefined || permissions.allow(need, known);
  };
}

type FetchedGroup = NonNullable<AnswerOf<typeof offsetFetchResponse>["groups"]>[number];
const MANY_GROUPS_SINCE = 8;
const GROUP_ERROR_SINCE = 2;

const offsetFetch = guard<typeof offsetFetchRequest, typeof offsetFetchResponse>(
  async (request, { call, go, permissions }) => {
    if (call.version >= MANY_GROUPS_SINCE) {
      const groups = await forGroups(call.services.clock, everythingOnce(request.groups), (requested) =>
        fetchOffsets(requested, call, permissions, async (allowed) => {
          const { groups: fetched } = await go({ ...request, groups: [allowed] });
          return fetched![0]!;
        }),
      );
      return { groups };
    }
    const { groupId } = request;
    const requested = request.topics?.map((topic) => ({ ...topic, topicId: NO_ID })) ?? null;
    const group = { groupId, memberId: null, memberEpoch: -1, topics: requested };
    const { errorCode, topics } = await fetchOffsets(group, call, permissions, async (allowed) => {
      const response = await go({ ...request, topics: allowed.topics });
      return {
        groupId,
        errorCode: response.errorCode,
        topics: (response.topics ?? []).map((topic) => ({ ...topic, topicId: NO_ID })),
      };
    });
    if (errorCode === NO_GROUP && call.version < GROUP_ERROR_SINCE) {
      return { topics: (requested ?? []).map((topic) => withoutOffsets(topic, NO_GROUP)) };
    }
    return { errorCode, topics: topics.map(({ name = "", partitions }) => ({ name, partitions })) };
  },
);

const NO_ID = "AAAAAAAAAAAAAAAAAAAAAA" as Parameters<MetadataImage["topicById"]>[0];
type RequestedGroup = ValueOf<typeof offsetFetchRequest>["groups"][number];
type RequestedTopic = NonNullable<RequestedGroup["topics"]>[number];

async function fetchOffsets(
  requested: RequestedGroup,
  { services }: NodeCall,
  permissions: Permissions,
  go: (allowed: RequestedGroup) => Promise<FetchedGroup>,
): Promise<FetchedGroup> {
  if (!permissions.allow(DESCRIBE_GROUP, requested.groupId))
    return { groupId: requested.groupId, errorCode: NO_GROUP, topics: [] };
  const { image } = services.store;
  if (requested.topics === null) {
    const response = await go(requested);
    const isVisible = ({
      name,
      topicId,
    }: {
      name?: string | undefined;
      topicId?: typeof NO_ID | undefined;
    }): boolean => {
      const known = name === undefined || name === "" ? image.topicById(topicId ?? NO_ID)?.name : name;
      return known !== undefined && permissions.has(DESCRIBE_TOPIC, known);
    };
    return { ...response, topics: await filterInTurns(services, response.topics, isVisible) };
  }
  const { allowed, refused } = await splitByPermission(
    services,
    requested.topics,
    mayUse(permissions, DESCRIBE_TOPIC, image),
  );
  // The handler runs even if no topic is left, because there may be a group-level error.
  const response = await go({ ...requested, topics: allowed });
  if (response.errorCode !== undefined && response.errorCode !== ErrorCode.NONE) return response;
  return { ...response, topics: [...response.topics, ...refused.map((topic) => withoutOffsets(topic, NO_TOPIC))] };
}

function withoutOffsets({ name, partitionIndexes, topicId }: RequestedTopic, errorCode: ErrorCode) {
  const partitions = partitionIndexes.map((partitionIndex) => ({
    partitionIndex,
    committedOffset: -1,
    committedLeaderEpoch: -1,
    metadata: "",
    errorCode,
  }));
  return { name, topicId, partitions };
}

const MANY_KEYS_SINCE = 4;
const SHARE_SINCE = 6;
const NOWHERE = { nodeId: -1, host: "", port: -1 } as const;
const CoordinatorType = { GROUP: 0, TRANSACTION: 1, SHARE: 2 } as const;

const findCoordinator = guard<typeof findCoordinatorRequest, typeof findCoordinatorResponse>(
  async (request, { call, go, permissions }) => {
    const { keyType } = request;
    const isMany = call.version >= MANY_KEYS_SINCE;
    const keys = isMany ? request.coordinatorKeys : [request.key];
    const isOfShares = keyType === CoordinatorType.SHARE && call.version >= SHARE_SINCE;
    if (isOfShares && keys.length > 0 && !permissions.allow(ACT_IN_CLUSTER)) {
      return { coordinators: keys.map((key) => ({ key, ...NOWHERE, ...CLUSTER_DENIED })) };
    }
    const needs = new Map([
      [CoordinatorType.GROUP as number, DESCRIBE_GROUP],
      [CoordinatorType.TRANSACTION, DESCRIBE_ID],
    ]);
    const need = needs.get(keyType);
    const denied = keyType === CoordinatorType.GROUP ? GROUP_DENIED : ID_DENIED;
    const isAllowed = (key: string): boolean => need === undefined || permissions.allow(need, key);
    if (!isMany) return isAllowed(request.key) ? go(request) : { ...NOWHERE, ...denied };
    const coordinators = await eachAllowed(call.services, keys, isAllowed, {
      go: async (coordinatorKeys) => (await go({ ...request, coordinatorKeys })).coordinators!,
      refuse: (key) => ({ key, ...NOWHERE, ...denied }),
    });
    return { coordinators };
  },
);

const joinGroup = guard<typeof joinGroupRequest, typeof joinGroupResponse>((request, { go, permissions }) => {
  if (permissions.allow(READ_GROUP, request.groupId)) return go(request);
  const { memberId } = request;
  return { errorCode: NO_GROUP, generationId: -1, protocolName: "", leader: "", memberId, members: [] };
});

const heartbeat = guard<typeof heartbeatRequest, typeof heartbeatResponse>((request, { go, permissions }) =>
  permissions.allow(READ_GROUP, request.groupId) ? go(request) : { errorCode: NO_GROUP },
);

const leaveGroup = guard<typeof leaveGroupRequest, typeof leaveGroupResponse>((request, { go, permissions }) =>
  permissions.allow(READ_GROUP, request.groupId) ? go(request) : { errorCode: NO_GROUP, members: [] },
);

const PROTOCOL_SINCE = 5;

const syncGroup = guard<typeof syncGroupRequest, typeof syncGroupResponse>((request, { call, go, permissions }) => {
  const isIncomplete =
    call.version >= PROTOCOL_SINCE && (request.protocolType === null || request.protocolName === null);
  if (isIncomplete) return { errorCode: ErrorCode.INCONSISTENT_GROUP_PROTOCOL, assignment: NO_BYTES };
  return permissions.allow(READ_GROUP, request.groupId) ? go(request) : { errorCode: NO_GROUP, assignment: NO_BYTES };
});

const describeGroups = onEach<typeof describeGroupsRequest, typeof describeGroupsResponse>()("groups", "groups", {
  isAllowed: (groupId, permissions) => permissions.allow(DESCRIBE_GROUP, groupId),
  refuse: (groupId) => ({
    errorCode: NO_GROUP,
    groupId,
    groupState: "",
    protocolType: "",
    protocolData: "",
    members: [],
  }),
  narrow: withGroupOperations,
});

const listGroups = guard<typeof listGroupsRequest, typeof listGroupsResponse>(
  async (request, { call, go, permissions }) => {
    const response = await go(request);
    if (permissions.has(DESCRIBE_CLUSTER)) return response;
    const isVisible = ({ groupId }: { readonly groupId: string }) => permissions.has(DESCRIBE_GROUP, groupId);
    return { ...response, groups: await filterInTurns(call.services, response.groups, isVisible) };
  },
);

const deleteGroups = guard<typeof deleteGroupsRequest, typeof deleteGroupsResponse>(
  async (request, { call, go, permissions }) => {
    const results = await eachAllowed(
      call.services,
      once(request.groupsNames),
      (groupId) => permissions.allow(DELETE_GROUP, groupId),
      {
        go: async (groupsNames) => (await go({ ...request, groupsNames })).results,
        refuse: (groupId) => ({ groupId, errorCode: NO_GROUP }),
      },
    );
    return { results };
  },
);

const offsetDelete = guard<typeof offsetDeleteRequest, typeof offsetDeleteResponse>(
  async (request, { call, go, permissions }) => {
    if (!permissions.allow(DELETE_GROUP, request.groupId)) return { errorCode: NO_GROUP, topics: [] };
    const mayRead = ({ name }: { readonly name: string }) => permissions.allow(READ_TOPIC, name);
    const { allowed, refused } = await splitByPermission(call.services, request.topics, mayRead);
    const response = await go({ ...request, topics: allowed });
    if (response.errorCode !== ErrorCode.NONE) return response;
    const deniedTopics = refused.map(({ name, partitions }) => ({
      name,
      partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, errorCode: NO_TOPIC })),
    }));
    return { ...response, topics: [...response.topics, ...deniedTopics] };
  },
);

export const GROUP_ACCESS = {
  OffsetCommit: offsetCommit,
  OffsetFetch: offsetFetch,
  FindCoordinator: findCoordinator,
  JoinGroup: joinGroup,
  Heartbeat: heartbeat,
  LeaveGroup: leaveGroup,
  SyncGroup: syncGroup,
  DescribeGroups: describeGroups,
  ListGroups: listGroups,
  DeleteGroups: deleteGroups,
  OffsetDelete: offsetDelete,
} as const;
