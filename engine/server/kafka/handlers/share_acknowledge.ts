/**
 * ShareAcknowledge (79), versions 1-2: a member of a share group accepts, releases or rejects records that it
 * holds, or renews its locks on them (version 2, KIP-1222). Answered when that is stored.
 *
 * - In the member's share session, whose epoch it carries; -1 ends the session, and what the member still
 *   holds is free. SHARE_SESSION_NOT_FOUND, INVALID_SHARE_SESSION_EPOCH (0, too: only a fetch begins one).
 * - By partition: UNKNOWN_TOPIC_ID, UNKNOWN_TOPIC_OR_PARTITION, INVALID_RECORD_STATE for what the member does
 *   not hold, INVALID_REQUEST for ranges that contradict themselves.
 */
import { ErrorCode } from "../../../core/model/error_code.ts";
import { FINAL_EPOCH, INITIAL_EPOCH } from "../../coordinators/share/share_sessions.ts";
import {
  shareAcknowledgeRequest, shareAcknowledgeResponse,
} from "../../../core/wire/api/79_share_acknowledge.ts";
import { findApi } from "../../../core/wire/apis.ts";
import type { ValueOf } from "../../../core/wire/schema.ts";
import { servedApi } from "../call.ts";
import type { AnswerOf, Call } from "../call.ts";
import { leadersOf } from "../cluster_view.ts";
import {
  acknowledgeAll,
  byTopic,
  hasShareGroups,
  isLeaderError,
  isMemberId,
  leaderHint,
} from "../share_requests.ts";

type Response = AnswerOf<typeof shareAcknowledgeResponse>;

export const shareAcknowledge = servedApi(
  findApi(shareAcknowledgeRequest.apiKey),
  shareAcknowledgeRequest,
  shareAcknowledgeResponse,
  handle,
);

async function handle(request: ValueOf<typeof shareAcknowledgeRequest>, call: Call): Promise<Response> {
  const { groupId, isRenewAck, memberId, shareSessionEpoch, topics } = request;
  const { shares } = call.services;
  if (!hasShareGroups(call)) return failed(ErrorCode.UNSUPPORTED_VERSION);
  if (groupId === null) return failed(ErrorCode.INVALID_REQUEST, "Invalid group id in the request.");
  if (!isMemberId(memberId)) return failed(ErrorCode.INVALID_REQUEST, "Invalid member id in the request.");
  if (shareSessionEpoch === INITIAL_EPOCH) return failed(ErrorCode.INVALID_SHARE_SESSION_EPOCH);
  const session = shares.sessions.goOn(groupId, memberId, shareSessionEpoch);
  if (typeof session === "number") return failed(session);
  const acknowledged = acknowledgeAll(call, topics, { groupId, memberId, isRenewal: isRenewAck });
  // What was not acknowledged is free from now on; its being stored is nobody's concern.
  if (shareSessionEpoch === FINAL_EPOCH) void shares.releaseSession(session);
  const partitions = await acknowledged;
  const answers = partitions.map(({ errorCode, partition, topicId }) => {
    const currentLeader = leaderHint(call, { partition, topicId }, errorCode);
    return [topicId, { partitionIndex: partition, errorCode, currentLeader }] as const;
  });
  const misled = answers.filter(([, { errorCode }]) => isLeaderError(errorCode));
  return {
    errorCode: ErrorCode.NONE,
    acquisitionLockTimeoutMs: shares.partitions.lockMsOf(groupId),
    responses: byTopic(answers),
    nodeEndpoints: leadersOf(call, new Set(misled.map(([, { currentLeader }]) => currentLeader.leaderId))),
  };
}

function failed(errorCode: ErrorCode, errorMessage: string | null = null): Response {
  return { errorCode, errorMessage, acquisitionLockTimeoutMs: 0, responses: [], nodeEndpoints: [] };
}
