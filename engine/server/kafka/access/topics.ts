/** Authorization for the topic and partition APIs. */
import { ZERO_UUID } from "../../../core/base/uuid.ts";
import { UNKNOWN_TOPIC_NAME } from "../../../cluster/metadata/plans/plan.ts";
import { isRecovered } from "../../../cluster/metadata/plans/plan_recovery.ts";
import { CLUSTER_NAME, ResourceType } from "../../../core/model/acl.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { SCHEMAS_TOPIC, isInternalTopic } from "../../../core/model/topic_name.ts";
import type { listOffsetsRequest, listOffsetsResponse } from "../../../core/wire/api/02_list_offsets.ts";
import type { metadataRequest, metadataResponse } from "../../../core/wire/api/03_metadata.ts";
import type { createTopicsRequest, createTopicsResponse } from "../../../core/wire/api/19_create_topics.ts";
import type { deleteTopicsRequest, deleteTopicsResponse } from "../../../core/wire/api/20_delete_topics.ts";
import type { deleteRecordsRequest, deleteRecordsResponse } from "../../../core/wire/api/21_delete_records.ts";
import type {
  offsetForLeaderEpochRequest,
  offsetForLeaderEpochResponse,
} from "../../../core/wire/api/23_offset_for_leader_epoch.ts";
import type { createPartitionsRequest, createPartitionsResponse } from "../../../core/wire/api/37_create_partitions.ts";
import type {
  describeProducersRequest,
  describeProducersResponse,
} from "../../../core/wire/api/61_describe_producers.ts";
import type {
  describeTopicPartitionsRequest,
  describeTopicPartitionsResponse,
} from "../../../core/wire/api/75_describe_topic_partitions.ts";
import type { Permissions } from "../../security/authorizer.ts";
import type { NodeCall } from "../call.ts";
import {
  ACT_IN_CLUSTER,
  ALTER_TOPIC,
  CREATE_IN_CLUSTER,
  CREATE_TOPIC,
  DELETE_IN_CLUSTER,
  DELETE_TOPIC,
  DESCRIBE_CLUSTER,
  DESCRIBE_TOPIC,
  DESCRIBE_TOPIC_CONFIGS,
  READ_TOPIC,
} from "../../security/needs.ts";
import { CLUSTER_DENIED, TOPIC_DENIED, eachAllowed, guard, filterInTurns, splitByPermission } from "./guard.ts";
import { requestTurn } from "../turns.ts";
import { narrowed } from "./operations.ts";
import { onEach } from "./rows.ts";

const { errorCode: DENIED } = TOPIC_DENIED;

const listOffsets = onEach<typeof listOffsetsRequest, typeof listOffsetsResponse>()("topics", "topics", {
  isAllowed: ({ name }, permissions) => permissions.allow(DESCRIBE_TOPIC, name),
  refuse: ({ name, partitions }) => ({
    name,
    partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, errorCode: DENIED })),
  }),
});

const CREATION_IS_A_CHOICE_SINCE = 4;
const TOPIC_IDS_SINCE = 12;

const metadata = guard<typeof metadataRequest, typeof metadataResponse>(async (request, { call, go, permissions }) => {
  const { topics } = request;
  const isAll = topics === null || (topics.length === 0 && call.version === 0);
  const { refused, rest } = isAll
    ? { refused: [], rest: topics }
    : await authorizeTopics(topics, request, call, permissions);
  const response = await go({ ...request, topics: rest });
  // In version 0 an empty list means all topics, even if it is empty because every topic was denied.
  const isNothing = !isAll && rest?.length === 0;
  const isVisible = ({ name }: { readonly name: string | null }): boolean =>
    !isAll || permissions.has(DESCRIBE_TOPIC, name ?? "");
  const seen = isNothing ? [] : await filterInTurns(call.services, response.topics, isVisible);
  const described = await requestTurn(call.services.clock).map(seen, (topic) => ({
    ...topic,
    topicAuthorizedOperations: narrowed(
      topic.topicAuthorizedOperations,
      permissions,
      ResourceType.TOPIC,
      topic.name ?? "",
    ),
  }));
  return {
    ...response,
    topics: [...described, ...refused],
    clusterAuthorizedOperations: permissions.has(DESCRIBE_CLUSTER)
      ? narrowed(response.clusterAuthorizedOperations, permissions, ResourceType.CLUSTER, CLUSTER_NAME)
      : request.includeClusterAuthorizedOperations
        ? 0
        : response.clusterAuthorizedOperations,
  };
});

type RequestedTopic = { readonly name: string | null; readonly topicId: typeof ZERO_UUID };

/** A client must not learn whether a topic exists unless it may describe it. */
async function authorizeTopics<Requested extends RequestedTopic>(
  topics: readonly Requested[],
  { allowAutoTopicCreation }: { readonly allowAutoTopicCreation: boolean },
  { services, version }: NodeCall,
  permissions: Permissions,
) {
  const { clock, store } = services;
  const isCreated =
    store.config.flag("auto.create.topics.enable") &&
    (version < CREATION_IS_A_CHOICE_SINCE || allowAutoTopicCreation) &&
    !permissions.has(CREATE_IN_CLUSTER);
  // The registry's leader asks the other replicas whether it was replaced.
  const isRegistryPeer = (name: string) => name === SCHEMAS_TOPIC && permissions.has(ACT_IN_CLUSTER);
  const rest: Requested[] = [];
  const refused: {
    errorCode: ErrorCode;
    name: string | null;
    topicId: typeof ZERO_UUID;
    isInternal: boolean;
    partitions: [];
  }[] = [];
  await requestTurn(clock).each(topics, (topic) => {
    const { name, topicId } = topic;
    const isById = name === null || topicId !== ZERO_UUID;
    const known = isById ? store.image.topicById(topicId)?.name : name;
    const refuse = (isInternal: boolean) =>
      void refused.push({
        errorCode: DENIED,
        name: isById ? null : name,
        topicId: isById ? topicId : ZERO_UUID,
        isInternal,
        partitions: [],
      });
    // The handler reports ids that are unknown, or unsupported in this version.
    if (known === undefined || (isById && version < TOPIC_IDS_SINCE)) rest.push(topic);
    else if (!isRegistryPeer(known) && !permissions.allow(DESCRIBE_TOPIC, known)) refuse(false);
    else if (isCreated && store.image.topic(known) === undefined && !permissions.allow(CREATE_TOPIC, known)) {
      refuse(isInternalTopic(known));
    } else rest.push(topic);
  });
  return { rest, refused };
}

const CREATION_DENIED = { errorCode: DENIED, errorMessage: "Authorization failed.", configs: null } as const;
const RECOVERY_DENIED = {
  ...CLUSTER_DENIED,
  errorMessage: "Recovering a topic needs ClusterAction on the cluster, and the permission to create the topic.",
  configs: null,
} as const;

const createTopics = onEach<typeof createTopicsRequest, typeof createTopicsResponse>()("topics", "topics", {
  // A recovery chooses the topic's ID and moves the cluster's producer IDs, which otherwise only nodes do.
  isAllowed: (topic, permissions) =>
    (!isRecovered(topic) || permissions.allow(ACT_IN_CLUSTER)) &&
    (permissions.has(CREATE_IN_CLUSTER) || permissions.allow(CREATE_TOPIC, topic.name)),
  refuse: (topic) => ({ name: topic.name, ...(isRecovered(topic) ? RECOVERY_DENIED : CREATION_DENIED) }),
  narrow: (topic, permissions) => {
    const { errorCode, errorMessage, name, topicId } = topic;
    if (errorCode !== ErrorCode.NONE || permissions.has(DESCRIBE_TOPIC_CONFIGS, name)) return topic;
    return { name, topicId, errorCode, errorMessage, configs: [], topicConfigErrorCode: DENIED };
  },
});

const NAMES_AND_IDS_SINCE = 6;

const deleteTopics = guard<typeof deleteTopicsRequest, typeof deleteTopicsResponse>(
  async (request, { call, go, permissions }) => {
    const { image, config } = call.services.store;
    if (!config.flag("delete.topic.enable") || permissions.has(DELETE_IN_CLUSTER)) return go(request);
    const byName = call.version < NAMES_AND_IDS_SINCE;
    const requested: RequestedTopic[] = byName
      ? request.topicNames.map((name) => ({ name, topicId: ZERO_UUID }))
      : [...request.topics];
    const nameOf = ({ name, topicId }: RequestedTopic) => name ?? image.topicById(topicId)?.name;
    const isAllowed = (topic: RequestedTopic): boolean => {
      const known = nameOf(topic);
      if (known === undefined) return true; // an id that no topic has, or will have
      if (topic.name !== null && !permissions.allow(DESCRIBE_TOPIC, known)) return false;
      return permissions.allow(DELETE_TOPIC, known);
    };
    const responses = await eachAllowed(call.services, requested, isAllowed, {
      go: async (allowed) => {
        const topicNames = allowed.map(({ name }) => name ?? "");
        return (await go(byName ? { ...request, topicNames } : { ...request, topics: allowed })).responses;
      },
      refuse: (topic) => {
        const known = nameOf(topic)!;
        if (!permissions.has(DESCRIBE_TOPIC, known)) return { ...topic, ...TOPIC_DENIED };
        // This must not reach the handler, because the topic could be created in the meantime.
        const outcome = image.topic(known) === undefined ? UNKNOWN_TOPIC_NAME : TOPIC_DENIED;
        return { ...topic, ...outcome, name: known };
      },
    });
    return { responses };
  },
);

const deleteRecords = onEach<typeof deleteRecordsRequest, typeof deleteRecordsResponse>()("topics", "topics", {
  isAllowed: ({ name }, permissions) => permissions.allow(DELETE_TOPIC, name),
  refuse: ({ name, partitions }) => ({
    name,
    partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, lowWatermark: -1, errorCode: DENIED })),
  }),
});

const offsetForLeaderEpoch = onEach<typeof offsetForLeaderEpochRequest, typeof offsetForLeaderEpochResponse>()(
  "topics",
  "topics",
  {
    isAllowed: ({ topic }, permissions) => permissions.has(ACT_IN_CLUSTER) || permissions.allow(DESCRIBE_TOPIC, topic),
    refuse: ({ partitions, topic }) => ({
      topic,
      partitions: partitions.map(({ partition }) => ({ partition, errorCode: DENIED })),
    }),
  },
);

const createPartitions = onEach<typeof createPartitionsRequest, typeof createPartitionsResponse>()(
  "topics",
  "results",
  {
    isAllowed: ({ name }, permissions) => permissions.allow(ALTER_TOPIC, name),
    refuse: ({ name }) => ({ name, errorCode: DENIED, errorMessage: null }),
  },
);

const describeProducers = onEach<typeof describeProducersRequest, typeof describeProducersResponse>()(
  "topics",
  "topics",
  {
    isAllowed: ({ name }, permissions) => permissions.allow(READ_TOPIC, name),
    refuse: ({ name, partitionIndexes }) => ({
      name,
      partitions: partitionIndexes.map((partitionIndex) => ({ ...TOPIC_DENIED, partitionIndex, activeProducers: [] })),
    }),
  },
);

const describeTopicPartitions = guard<typeof describeTopicPartitionsRequest, typeof describeTopicPartitionsResponse>(
  async (request, { call, go, permissions }) => {
    // The handler authorizes "all topics" as it fills the page, so that a page costs only what it holds.
    const isAllowed = ({ name }: { readonly name: string }): boolean => permissions.allow(DESCRIBE_TOPIC, name);
    const { allowed, refused: denied } = await splitByPermission(call.services, request.topics, isAllowed);
    const refused = denied.map(({ name }) => ({
      errorCode: DENIED,
      name,
      topicId: ZERO_UUID,
      isInternal: isInternalTopic(name),
      partitions: [],
    }));
    if (allowed.length === 0 && refused.length > 0) return { topics: refused };
    const response = await go({ ...request, topics: allowed });
    const topics = response.topics.map((topic) => ({
      ...topic,
      topicAuthorizedOperations: narrowed(
        topic.topicAuthorizedOperations,
        permissions,
        ResourceType.TOPIC,
        topic.name ?? "",
      ),
    }));
    return { ...response, topics: [...topics, ...refused] };
  },
);

export const TOPIC_ACCESS = {
  ListOffsets: listOffsets,
  Metadata: metadata,
  CreateTopics: createTopics,
  DeleteTopics: deleteTopics,
  DeleteRecords: deleteRecords,
  OffsetForLeaderEpoch: offsetForLeaderEpoch,
  CreatePartitions: createPartitions,
  DescribeProducers: describeProducers,
  DescribeTopicPartitions: describeTopicPartitions,
} as const;
