/**
 * ShareGroupHeartbeat (76), version 1: a member of a share group (KIP-932) joins, is alive, changes its
 * subscription, leaves. Answered when what changed is durable.
 *
 * - Without share.version 1 among the cluster's features: UNSUPPORTED_VERSION.
 * - Members make their own ids. Nobody gives anything up: what a member is told, it has.
 * - The assignment comes when it changed, when the member joins, and when it names its topics.
 * - Codes: INVALID_REQUEST, GROUP_ID_NOT_FOUND, GROUP_MAX_SIZE_REACHED, UNKNOWN_MEMBER_ID,
 *   FENCED_MEMBER_EPOCH, and those of a coordinator that loads or is not here.
 */
import { ErrorCode } from "../../../core/model/error_code.ts";
import { KafkaError } from "../../../core/model/errors.ts";
import {
  shareGroupHeartbeatRequest,
  shareGroupHeartbeatResponse,
} from "../../../core/wire/api/76_share_group_heartbeat.ts";
import { findApi } from "../../../core/wire/apis.ts";
import type { ValueOf } from "../../../core/wire/schema.ts";
import { servedApi } from "../call.ts";
import type { AnswerOf, Call } from "../call.ts";
import { clientHostOf } from "../../net/client_host.ts";
import { hasShareGroups, isMemberId } from "../share_requests.ts";

type Response = AnswerOf<typeof shareGroupHeartbeatResponse>;

export const shareGroupHeartbeat = servedApi(
  findApi(shareGroupHeartbeatRequest.apiKey),
  shareGroupHeartbeatRequest,
  shareGroupHeartbeatResponse,
  handle,
);

async function handle(request: ValueOf<typeof shareGroupHeartbeatRequest>, call: Call): Promise<Response> {
  const { groupId, memberEpoch, memberId, rackId, subscribedTopicNames } = request;
  if (!hasShareGroups(call)) return refusal(ErrorCode.UNSUPPORTED_VERSION, null);
  if (!isMemberId(memberId)) return refusal(ErrorCode.INVALID_REQUEST, "Invalid member id in the request.");
  const answer = await call.services.groups.shareHeartbeat({
    groupId,
    memberId,
    memberEpoch,
    rackId,
    topicNames: subscribedTopicNames,
    clientId: call.clientId ?? "",
    clientHost: clientHostOf(call.caller.remoteAddress),
  });
  if (answer instanceof KafkaError) return refusal(answer.errorCode, answer.message);
  const { assignment } = answer;
  const topicPartitions = assignment?.map((topic) => ({ ...topic, partitions: [...topic.partitions] }));
  return {
    errorCode: ErrorCode.NONE,
    memberId: answer.memberId,
    memberEpoch: answer.memberEpoch,
    heartbeatIntervalMs: answer.heartbeatIntervalMs,
    assignment: topicPartitions === undefined ? null : { topicPartitions },
  };
}

function refusal(errorCode: ErrorCode, errorMessage: string | null): Response {
  return { errorCode, errorMessage, memberEpoch: 0, heartbeatIntervalMs: 0 };
}
