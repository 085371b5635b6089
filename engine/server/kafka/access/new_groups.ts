/** Authorization for the APIs of groups with broker-side assignment: consumer, streams and share groups. */
import { ZERO_UUID } from "../../../core/base/uuid.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { isInternalTopic, topicNameInvalidReason } from "../../../core/model/topic_name.ts";
import type {
  consumerGroupHeartbeatRequest,
  consumerGroupHeartbeatResponse,
} from "../../../core/wire/api/68_consumer_group_heartbeat.ts";
import type {
  consumerGroupDescribeRequest,
  consumerGroupDescribeResponse,
} from "../../../core/wire/api/69_consumer_group_describe.ts";
import type {
  shareGroupHeartbeatRequest,
  shareGroupHeartbeatResponse,
} from "../../../core/wire/api/76_share_group_heartbeat.ts";
import type {
  shareGroupDescribeRequest,
  shareGroupDescribeResponse,
} from "../../../core/wire/api/77_share_group_describe.ts";
import type { shareAcknowledgeRequest, shareAcknowledgeResponse } from "../../../core/wire/api/79_share_acknowledge.ts";
import type {
  initializeShareGroupStateRequest,
  initializeShareGroupStateResponse,
} from "../../../core/wire/api/83_initialize_share_group_state.ts";
import type {
  readShareGroupStateRequest,
  readShareGroupStateResponse,
} from "../../../core/wire/api/84_read_share_group_state.ts";
import type {
  writeShareGroupStateRequest,
  writeShareGroupStateResponse,
} from "../../../core/wire/api/85_write_share_group_state.ts";
import type {
  deleteShareGroupStateRequest,
  deleteShareGroupStateResponse,
} from "../../../core/wire/api/86_delete_share_group_state.ts";
import type {
  readShareGroupStateSummaryRequest,
  readShareGroupStateSummaryResponse,
} from "../../../core/wire/api/87_read_share_group_state_summary.ts";
import type {
  streamsGroupHeartbeatRequest,
  streamsGroupHeartbeatResponse,
} from "../../../core/wire/api/88_streams_group_heartbeat.ts";
import type {
  streamsGroupDescribeRequest,
  streamsGroupDescribeResponse,
} from "../../../core/wire/api/89_streams_group_describe.ts";
import type {
  describeShareGroupOffsetsRequest,
  describeShareGroupOffsetsResponse,
} from "../../../core/wire/api/90_describe_share_group_offsets.ts";
import type {
  alterShareGroupOffsetsRequest,
  alterShareGroupOffsetsResponse,
} from "../../../core/wire/api/91_alter_share_group_offsets.ts";
import type {
  deleteShareGroupOffsetsRequest,
  deleteShareGroupOffsetsResponse,
} from "../../../core/wire/api/92_delete_share_group_offsets.ts";
import type {
  streamsGroupTopologyDescriptionUpdateRequest,
  streamsGroupTopologyDescriptionUpdateResponse,
} from "../../../core/wire/api/93_streams_group_topology_description_update.ts";
import type { Permissions } from "../../security/authorizer.ts";
import type { AnswerOf } from "../call.ts";
import {
  ACT_IN_CLUSTER,
  DELETE_GROUP,
  DESCRIBE_GROUP,
  DESCRIBE_TOPIC,
  READ_GROUP,
  READ_TOPIC,
} from "../../security/needs.ts";
import { CLUSTER_DENIED, GROUP_DENIED, TOPIC_DENIED, guard, splitByPermission, eachAllowed } from "./guard.ts";
import { withGroupOperations } from "./operations.ts";
import type { DescribedGroup } from "./operations.ts";
import { onCluster, onEach } from "./rows.ts";
import type { ItemRule } from "./rows.ts";

function mayDescribe(permissions: Permissions, topics: readonly string[] | null): boolean {
  return topics === null || topics.every((topic) => permissions.allow(DESCRIBE_TOPIC, topic));
}

const subscribersHeartbeat = guard<
  typeof consumerGroupHeartbeatRequest | typeof shareGroupHeartbeatRequest,
  typeof consumerGroupHeartbeatResponse | typeof shareGroupHeartbeatResponse
>((request, { go, permissions }) => {
  const nothing = { memberEpoch: 0, heartbeatIntervalMs: 0 };
  if (!permissions.allow(READ_GROUP, request.groupId)) return { ...GROUP_DENIED, ...nothing };
  return mayDescribe(permissions, request.subscribedTopicNames) ? go(request) : { ...TOPIC_DENIED, ...nothing };
});

interface Subtopology {
  readonly sourceTopics: readonly string[];
  readonly repartitionSinkTopics: readonly string[];
  readonly repartitionSourceTopics: readonly { readonly name: string }[];
  readonly stateChangelogTopics: readonly { readonly name: string }[];
}

function topicsOf(
  topology: { readonly subtopologies?: readonly Subtopology[] | null | undefined } | null | undefined,
): string[] {
  const names = (topology?.subtopologies ?? []).flatMap((part) => [
    ...part.sourceTopics,
    ...part.repartitionSinkTopics,
    ...part.repartitionSourceTopics.map(({ name }) => name),
    ...part.stateChangelogTopics.map(({ name }) => name),
  ]);
  return [...new Set(names)];
}

const streamsGroupHeartbeat = guard<typeof streamsGroupHeartbeatRequest, typeof streamsGroupHeartbeatResponse>(
  (request, { go, permissions }) => {
    const nothing = {
      memberId: "",
      memberEpoch: 0,
      heartbeatIntervalMs: 0,
      taskOffsetIntervalMs: 0,
      status: null,
      endpointInformationEpoch: 0,
    };
    if (!permissions.allow(READ_GROUP, request.groupId)) return { ...GROUP_DENIED, ...nothing };
    const topics = topicsOf(request.topology);
    // The handler rejects invalid and internal topic names.
    const isBad = topics.some((topic) => isInternalTopic(topic) || topicNameInvalidReason(topic) !== null);
    return isBad || mayDescribe(permissions, topics) ? go(request) : { ...TOPIC_DENIED, ...nothing };
  },
);

const streamsGroupTopologyDescriptionUpdate = guard<
  typeof streamsGroupTopologyDescriptionUpdateRequest,
  typeof streamsGroupTopologyDescriptionUpdateResponse
>((request, { go, permissions }) => (permissions.allow(READ_GROUP, request.groupId) ? go(request) : GROUP_DENIED));

const HIDDEN = {
  errorCode: TOPIC_DENIED.errorCode,
  errorMessage: "The group uses topics that the client is not authorized to describe.",
} as const;

const NO_DESCRIPTION = { ...GROUP_DENIED, groupId: "", groupState: "", groupEpoch: 0, assignmentEpoch: 0, members: [] };

type GroupOf<Response> = AnswerOf<Response> extends { groups: readonly (infer Group)[] } ? Group : never;

/** Describing a group requires DESCRIBE on the group and on all of its topics. */
function describing<Group extends DescribedGroup>(
  denied: Group,
  topicsIn: (group: Group) => readonly string[],
): ItemRule<string, Group> {
  return {
    isAllowed: (groupId, permissions) => permissions.allow(DESCRIBE_GROUP, groupId),
    refuse: (groupId) => ({ ...denied, groupId }),
    narrow: (group, permissions) =>
      mayDescribe(permissions, [...new Set(topicsIn(group))])
        ? withGroupOperations(group, permissions)
        : { ...denied, ...HIDDEN, groupId: group.groupId },
  };
}

function assigned(assignment: { readonly topicPartitions: readonly { topicName: string }[] }): string[] {
  return assignment.topicPartitions.map(({ topicName }) => topicName);
}

const consumerGroupDescribe = onEach<typeof consumerGroupDescribeRequest, typeof consumerGroupDescribeResponse>()(
  "groupIds",
  "groups",
  describing<GroupOf<typeof consumerGroupDescribeResponse>>({ ...NO_DESCRIPTION, assignorName: "" }, ({ members }) =>
    members.flatMap((one) => [one.assignment, one.targetAssignment].flatMap(assigned)),
  ),
);

const shareGroupDescribe = onEach<typeof shareGroupDescribeRequest, typeof shareGroupDescribeResponse>()(
  "groupIds",
  "groups",
  describing<GroupOf<typeof shareGroupDescribeResponse>>({ ...NO_DESCRIPTION, assignorName: "" }, ({ members }) =>
    members.flatMap(({ assignment }) => assigned(assignment)),
  ),
);

const streamsGroupDescribe = onEach<typeof streamsGroupDescribeRequest, typeof streamsGroupDescribeResponse>()(
  "groupIds",
  "groups",
  describing<GroupOf<typeof streamsGroupDescribeResponse>>({ ...NO_DESCRIPTION, topology: null }, ({ topology }) =>
    topicsOf(topology),
  ),
);

/** The handler authorizes the topic of each acknowledgement. */
const shareAcknowledge = guard<typeof shareAcknowledgeRequest, typeof shareAcknowledgeResponse>(
  (request, { go, permissions }) => {
    if (request.groupId === null || permissions.allow(READ_GROUP, request.groupId)) return go(request);
    return { ...GROUP_DENIED, responses: [], nodeEndpoints: [] };
  },
);

/** Only brokers may access share group state. */
interface StateRequest {
  readonly topics: readonly {
    readonly topicId: typeof ZERO_UUID;
    readonly partitions: readonly { readonly partition: number }[];
  }[];
}

function refuseState<Rest extends object>({ topics }: StateRequest, rest: Rest) {
  const results = topics.map(({ partitions, topicId }) => ({
    topicId,
    partitions: partitions.map(({ partition }) => ({ ...rest, ...CLUSTER_DENIED, partition })),
  }));
  return { results };
}

const initializeShareGroupState = onCluster<
  typeof initializeShareGroupStateRequest,
  typeof initializeShareGroupStateResponse
>(ACT_IN_CLUSTER, (request) => refuseState(request, {}));

const readShareGroupState = onCluster<typeof readShareGroupStateRequest, typeof readShareGroupStateResponse>(
  ACT_IN_CLUSTER,
  (request) => refuseState(request, { stateEpoch: 0, startOffset: 0, stateBatches: [] }),
);

const writeShareGroupState = onCluster<typeof writeShareGroupStateRequest, typeof writeShareGroupStateResponse>(
  ACT_IN_CLUSTER,
  (request) => refuseState(request, {}),
);

const deleteShareGroupState = onCluster<typeof deleteShareGroupStateRequest, typeof deleteShareGroupStateResponse>(
  ACT_IN_CLUSTER,
  (request) => refuseState(request, {}),
);

const readShareGroupStateSummary = onCluster<
  typeof readShareGroupStateSummaryRequest,
  typeof readShareGroupStateSummaryResponse
>(ACT_IN_CLUSTER, (request) => refuseState(request, { stateEpoch: 0, leaderEpoch: 0, startOffset: 0 }));

const describeShareGroupOffsets = guard<
  typeof describeShareGroupOffsetsRequest,
  typeof describeShareGroupOffsetsResponse
>(async (request, { call, go, permissions }) => {
  type Group = AnswerOf<typeof describeShareGroupOffsetsResponse>["groups"][number];
  const refused = new Map<string, Group["topics"]>();
  const narrow = async (group: (typeof request.groups)[number]) => {
    if (group.topics === null) return group;
    const { allowed: topics, refused: others } = await splitByPermission(call.services, group.topics, ({ topicName }) =>
      permissions.allow(DESCRIBE_TOPIC, topicName),
    );
    if (others.length > 0) {
      refused.set(
        group.groupId,
        others.map(({ partitions, topicName }) => ({
          topicName,
          topicId: ZERO_UUID,
          partitions: partitions.map((partitionIndex) => ({
            ...TOPIC_DENIED,
            partitionIndex,
            startOffset: -1,
            leaderEpoch: 0,
            lag: -1,
          })),
        })),
      );
    }
    return { ...group, topics };
  };
  const all = new Set(request.groups.filter(({ topics }) => topics === null).map(({ groupId }) => groupId));
  const groups = await eachAllowed<(typeof request.groups)[number], Group>(
    call.services,
    request.groups,
    ({ groupId }) => permissions.allow(DESCRIBE_GROUP, groupId),
    {
      go: async (allowed) =>
        (await go({ ...request, groups: await Promise.all(allowed.map(narrow)) })).groups.map((group) => {
          if (group.errorCode !== ErrorCode.NONE) return group;
          const seen = all.has(group.groupId)
            ? group.topics.filter(({ topicName }) => permissions.has(DESCRIBE_TOPIC, topicName))
            : group.topics;
          return { ...group, topics: [...seen, ...(refused.get(group.groupId) ?? [])] };
        }),
      refuse: ({ groupId }) => ({ ...GROUP_DENIED, groupId, topics: [] }),
    },
  );
  return { groups };
});

const alterShareGroupOffsets = guard<typeof alterShareGroupOffsetsRequest, typeof alterShareGroupOffsetsResponse>(
  async (request, { call, go, permissions }) => {
    if (!permissions.allow(READ_GROUP, request.groupId)) return { ...GROUP_DENIED, responses: [] };
    const split = await splitByPermission(call.services, request.topics, ({ topicName }) =>
      permissions.allow(READ_TOPIC, topicName),
    );
    const response = await go({ ...request, topics: split.allowed });
    if (response.errorCode !== ErrorCode.NONE) return response;
    const { image } = call.services.store;
    const refused = split.refused.map(({ partitions, topicName }) => ({
      topicName,
      topicId: image.topic(topicName)?.id ?? ZERO_UUID,
      partitions: partitions.map(({ partitionIndex }) => ({ ...TOPIC_DENIED, partitionIndex })),
    }));
    return { ...response, responses: [...response.responses, ...refused] };
  },
);

const deleteShareGroupOffsets = guard<typeof deleteShareGroupOffsetsRequest, typeof deleteShareGroupOffsetsResponse>(
  async (request, { call, go, permissions }) => {
    if (!permissions.allow(DELETE_GROUP, request.groupId)) return { ...GROUP_DENIED, responses: [] };
    const split = await splitByPermission(call.services, request.topics, ({ topicName }) =>
      permissions.allow(READ_TOPIC, topicName),
    );
    const response = await go({ ...request, topics: split.allowed });
    if (response.errorCode !== ErrorCode.NONE) return response;
    const refused = split.refused.map(({ topicName }) => ({ ...TOPIC_DENIED, topicName, topicId: ZERO_UUID }));
    return { ...response, responses: [...response.responses, ...refused] };
  },
);

export const NEW_GROUP_ACCESS = {
  ConsumerGroupHeartbeat: subscribersHeartbeat,
  ConsumerGroupDescribe: consumerGroupDescribe,
  ShareGroupHeartbeat: subscribersHeartbeat,
  ShareGroupDescribe: shareGroupDescribe,
  ShareAcknowledge: shareAcknowledge,
  InitializeShareGroupState: initializeShareGroupState,
  ReadShareGroupState: readShareGroupState,
  WriteShareGroupState: writeShareGroupState,
  DeleteShareGroupState: deleteShareGroupState,
  ReadShareGroupStateSummary: readShareGroupStateSummary,
  StreamsGroupHeartbeat: streamsGroupHeartbeat,
  StreamsGroupDescribe: streamsGroupDescribe,
  StreamsGroupTopologyDescriptionUpdate: streamsGroupTopologyDescriptionUpdate,
  DescribeShareGroupOffsets: describeShareGroupOffsets,
  AlterShareGroupOffsets: alterShareGroupOffsets,
  DeleteShareGroupOffsets: deleteShareGroupOffsets,
} as const;
