/**
 * ConsumerGroupHeartbeat (68), versions 0-1: a member of a group of the consumer protocol (KIP-848) joins, is
 * alive, changes its subscription, has given partitions up, leaves. Answered when what changed is durable.
 *
 * - Without group.version 1 among the cluster's features: UNSUPPORTED_VERSION.
 * - Before version 1 a member without an id is given one; since then members make their own.
 * - The assignment comes when it changed, when the member joins, and when it told everything about itself.
 * - Codes: INVALID_REQUEST, UNSUPPORTED_ASSIGNOR, INVALID_REGULAR_EXPRESSION, GROUP_ID_NOT_FOUND,
 *   GROUP_MAX_SIZE_REACHED, UNKNOWN_MEMBER_ID, FENCED_MEMBER_EPOCH, FENCED_INSTANCE_ID,
 *   UNRELEASED_INSTANCE_ID, and those of a coordinator that loads or is not here.
 */
import type { HeartbeatRequest } from "../../coordinators/group/consumer/heartbeat.ts";
import {
  CONSUMER_PROTOCOL_GROUP_VERSION, GROUP_VERSION_FEATURE,
} from "../../../cluster/metadata/record_versions.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { KafkaError } from "../../../core/model/errors.ts";
import {
  consumerGroupHeartbeatRequest,
  consumerGroupHeartbeatResponse,
} from "../../../core/wire/api/68_consumer_group_heartbeat.ts";
import { findApi } from "../../../core/wire/apis.ts";
import type { ValueOf } from "../../../core/wire/schema.ts";
import { DESCRIBE_TOPIC } from "../../security/needs.ts";
import { servedApi } from "../call.ts";
import type { AnswerOf, Call } from "../call.ts";
import { clientHostOf } from "../../net/client_host.ts";

type Response = AnswerOf<typeof consumerGroupHeartbeatResponse>;

export const consumerGroupHeartbeat = servedApi(
  findApi(consumerGroupHeartbeatRequest.apiKey),
  consumerGroupHeartbeatRequest,
  consumerGroupHeartbeatResponse,
  handle,
);

/** Whether the cluster has agreed on the consumer protocol; a directory of an older cluster may not have. */
export function hasConsumerProtocol({ services }: Call): boolean {
  const level = services.store.image.features.get(GROUP_VERSION_FEATURE) ?? 0;
  const protocols = services.store.config.list("group.coordinator.rebalance.protocols") ?? [];
  return level >= CONSUMER_PROTOCOL_GROUP_VERSION && protocols.includes("consumer");
}

async function handle(request: ValueOf<typeof consumerGroupHeartbeatRequest>, call: Call): Promise<Response> {
  if (!hasConsumerProtocol(call)) return refusal(ErrorCode.UNSUPPORTED_VERSION, null);
  const answer = await call.services.groups.consumerHeartbeat(asked(request, call));
  if (answer instanceof KafkaError) return refusal(answer.errorCode, answer.message);
  const { assignment, heartbeatIntervalMs, memberEpoch, memberId } = answer;
  const topicPartitions = assignment?.map((topic) => ({ ...topic, partitions: [...topic.partitions] }));
  return {
    errorCode: ErrorCode.NONE,
    memberId,
    memberEpoch,
    heartbeatIntervalMs,
    assignment: topicPartitions === undefined ? null : { topicPartitions },
  };
}

function asked(request: ValueOf<typeof consumerGroupHeartbeatRequest>, call: Call): HeartbeatRequest {
  const rights = call.services.access?.permissionsOf(call);
  return {
    ...(rights !== undefined && { isSeen: (topic) => rights.has(DESCRIBE_TOPIC, topic) }),
    groupId: request.groupId,
    memberId: request.memberId,
    memberEpoch: request.memberEpoch,
    instanceId: request.instanceId,
    rackId: request.rackId,
    rebalanceTimeoutMs: request.rebalanceTimeoutMs,
    topicNames: request.subscribedTopicNames,
    topicRegex: request.subscribedTopicRegex,
    assignor: request.serverAssignor,
    owned: request.topicPartitions,
    clientId: call.clientId ?? "",
    clientHost: clientHostOf(call.caller.remoteAddress),
    apiVersion: call.version,
  };
}

function refusal(errorCode: ErrorCode, errorMessage: string | null): Response {
  return { errorCode, errorMessage, memberEpoch: 0, heartbeatIntervalMs: 0 };
}
