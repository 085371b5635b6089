/**
 * StreamsGroupHeartbeat (88), versions 0-1: a Kafka Streams thread (KIP-1071) joins with its topology, stays alive,
 * reports revoked tasks, or leaves. The broker responds once the changes are durable.
 *
 * - Without streams.version 1 among the cluster's features: UNSUPPORTED_VERSION.
 * - As in Kafka 4.4, patterns of source topics are refused with INVALID_REQUEST.
 * - Version 1 never asks for the topology's description, like a Kafka without a plugin to store it.
 * - Missing internal topics are created in the background; the response reports them in its statuses.
 * - The response includes the tasks when they change and when the member joins.
 * - Codes: INVALID_REQUEST, STREAMS_INVALID_TOPOLOGY, GROUP_ID_NOT_FOUND, GROUP_MAX_SIZE_REACHED,
 *   UNKNOWN_MEMBER_ID, FENCED_MEMBER_EPOCH, UNRELEASED_INSTANCE_ID, FENCED_INSTANCE_ID, and those of a coordinator
 *   that loads or is not here.
 */
import { describeTasks } from "../../coordinators/group/streams/streams_describe.ts";
import type { StreamsHeartbeatRequest } from "../../coordinators/group/streams/streams_heartbeat.ts";
import type { ReportedTasks } from "../../coordinators/group/streams/tasks.ts";
import { STREAMS_VERSION_FEATURE } from "../../../cluster/metadata/record_versions.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { KafkaError } from "../../../core/model/errors.ts";
import { isInternalTopic, topicNameInvalidReason } from "../../../core/model/topic_name.ts";
import {
  streamsGroupHeartbeatRequest,
  streamsGroupHeartbeatResponse,
} from "../../../core/wire/api/88_streams_group_heartbeat.ts";
import { findApi } from "../../../core/wire/apis.ts";
import type { ValueOf } from "../../../core/wire/schema.ts";
import { CREATE_IN_CLUSTER, CREATE_TOPIC } from "../../security/needs.ts";
import { topicCreatorFor } from "../automatic_topics.ts";
import { servedApi } from "../call.ts";
import type { AnswerOf, Call } from "../call.ts";
import { clientHostOf } from "../../net/client_host.ts";

type Request = ValueOf<typeof streamsGroupHeartbeatRequest>;
type Response = AnswerOf<typeof streamsGroupHeartbeatResponse>;

export const streamsGroupHeartbeat = servedApi(
  findApi(streamsGroupHeartbeatRequest.apiKey),
  streamsGroupHeartbeatRequest,
  streamsGroupHeartbeatResponse,
  handle,
);

/** Whether streams groups are enabled. A data directory from an older cluster may lack the feature. */
export function hasStreamsGroups({ services }: Call): boolean {
  const level = services.store.image.features.get(STREAMS_VERSION_FEATURE) ?? 0;
  const protocols = services.store.config.list("group.coordinator.rebalance.protocols") ?? [];
  return level > 0 && protocols.includes("streams");
}

async function handle(request: Request, call: Call): Promise<Response> {
  if (!hasStreamsGroups(call)) return refusal(ErrorCode.UNSUPPORTED_VERSION, null);
  if (request.topology?.subtopologies.some(({ sourceTopicRegex }) => sourceTopicRegex.length > 0) === true) {
    return refusal(ErrorCode.INVALID_REQUEST, "Regular expressions for source topics are not supported yet.");
  }
  const wrongTopic = topicRefusal(request);
  if (wrongTopic !== null) return refusal(ErrorCode.STREAMS_INVALID_TOPOLOGY, wrongTopic);
  const heartbeat = heartbeatFrom(request, call);
  if (heartbeat === null) {
    return refusal(ErrorCode.INVALID_REQUEST, "If one task-type is non-null, all must be non-null.");
  }
  const response = await call.services.groups.streamsHeartbeat(heartbeat);
  if (response instanceof KafkaError) return refusal(response.errorCode, response.message);
  const { endpointEpoch, endpoints, heartbeatIntervalMs, memberEpoch, memberId, statuses, tasks } = response;
  return {
    ...NOTHING,
    errorCode: ErrorCode.NONE,
    memberId,
    memberEpoch,
    heartbeatIntervalMs,
    taskOffsetIntervalMs: response.taskOffsetIntervalMs,
    acceptableRecoveryLag: response.acceptableRecoveryLag,
    status: [...statuses],
    ...(tasks === null ? {} : describeTasks(tasks)),
    endpointInformationEpoch: endpointEpoch,
    partitionsByUserEndpoint: endpoints === null ? null : [...endpoints],
  };
}

function topicRefusal({ topology }: Request): string | null {
  const names = new Set(
    (topology?.subtopologies ?? []).flatMap((subtopology) => [
      ...subtopology.sourceTopics,
      ...subtopology.repartitionSinkTopics,
      ...subtopology.repartitionSourceTopics.map(({ name }) => name),
      ...subtopology.stateChangelogTopics.map(({ name }) => name),
    ]),
  );
  for (const name of names) {
    if (isInternalTopic(name)) return `Topic ${name} is internal to Kafka: an application cannot use it.`;
    const reason = topicNameInvalidReason(name);
    if (reason !== null) return `Topic ${name} cannot exist: ${reason}`;
  }
  return null;
}

/** Returns null if the request reports only some of the task types. */
function heartbeatFrom(request: Request, call: Call): StreamsHeartbeatRequest | null {
  const { activeTasks: active, clientTags, standbyTasks: standby, warmupTasks: warmup } = request;
  let reported: ReportedTasks | null = null;
  if (active !== null && standby !== null && warmup !== null) reported = { active, standby, warmup };
  else if (active !== null || standby !== null || warmup !== null) return null;
  return {
    groupId: request.groupId,
    memberId: request.memberId,
    memberEpoch: request.memberEpoch,
    instanceId: request.instanceId,
    rackId: request.rackId,
    rebalanceTimeoutMs: request.rebalanceTimeoutMs,
    topology: request.topology,
    reported,
    processId: request.processId,
    userEndpoint: request.userEndpoint,
    clientTags: clientTags === null ? null : new Map(clientTags.map(({ key, value }) => [key, value])),
    taskOffsets: request.taskOffsets,
    taskEndOffsets: request.taskEndOffsets,
    shutsDown: request.shutdownApplication,
    endpointEpoch: request.endpointInformationEpoch,
    clientId: call.clientId ?? "",
    clientHost: clientHostOf(call.caller.remoteAddress),
    apiVersion: call.version,
    ...creationPermission(call),
    createTopics: topicCreatorFor(call),
  };
}

function creationPermission(call: Call): Pick<StreamsHeartbeatRequest, "mayCreate"> {
  const permissions = call.services.access?.permissionsOf(call);
  if (permissions === undefined) return {};
  return { mayCreate: (topic) => permissions.has(CREATE_IN_CLUSTER) || permissions.allow(CREATE_TOPIC, topic) };
}

const NOTHING = {
  memberId: "",
  memberEpoch: 0,
  heartbeatIntervalMs: 0,
  taskOffsetIntervalMs: 0,
  endpointInformationEpoch: 0,
} as const;

function refusal(errorCode: ErrorCode, errorMessage: string | null): Response {
  return { ...NOTHING, errorCode, errorMessage, status: null };
}
