/**
 * LeaveGroup (13), versions 0-5: members of a classic group leave at once, without waiting for their sessions
 * to end.
 *
 * - Before version 3 one member, answered by the code of the whole; from then on a batch, each answered for
 *   itself, also static members by their instance id alone, which is how they are removed by hand (KIP-345).
 * - Codes of a member: UNKNOWN_MEMBER_ID, FENCED_INSTANCE_ID. Of the whole: INVALID_GROUP_ID, and those of a
 *   coordinator that loads or is not here.
 */
import { ErrorCode } from "../../../core/model/error_code.ts";
import { leaveGroupRequest, leaveGroupResponse } from "../../../core/wire/api/13_leave_group.ts";
import { findApi } from "../../../core/wire/apis.ts";
import type { ValueOf } from "../../../core/wire/schema.ts";
import { servedApi } from "../call.ts";
import type { AnswerOf, Call } from "../call.ts";

type Response = AnswerOf<typeof leaveGroupResponse>;

const BATCH_SINCE_VERSION = 3;

export const leaveGroup = servedApi(
  findApi(leaveGroupRequest.apiKey),
  leaveGroupRequest,
  leaveGroupResponse,
  handle,
);

async function handle(request: ValueOf<typeof leaveGroupRequest>, call: Call): Promise<Response> {
  const { groupId, memberId } = request;
  const isBatch = call.version >= BATCH_SINCE_VERSION;
  const members = isBatch ? request.members : [{ memberId, groupInstanceId: null, reason: null }];
  const answer = await call.services.groups.leaveGroup({ groupId, members });
  if (typeof answer === "number") return { errorCode: answer, members: [] };
  if (isBatch || answer.errorCode !== ErrorCode.NONE) return answer;
  return { errorCode: answer.members[0]?.errorCode ?? ErrorCode.NONE, members: [] };
}
