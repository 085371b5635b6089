/**
 * SyncGroup (14), versions 0-5: the leader of a classic group hands in who gets what, every member asks what
 * it got. Parked until the leader's assignment is stored.
 *
 * - From version 5 the type and the name of the protocol must be told, and be the group's (KIP-559).
 * - Codes: INVALID_GROUP_ID, UNKNOWN_MEMBER_ID, ILLEGAL_GENERATION, FENCED_INSTANCE_ID,
 *   REBALANCE_IN_PROGRESS, INCONSISTENT_GROUP_PROTOCOL, and those of a coordinator that loads or is not here.
 */
import { ErrorCode } from "../../../core/model/error_code.ts";
import { syncGroupRequest, syncGroupResponse } from "../../../core/wire/api/14_sync_group.ts";
import { findApi } from "../../../core/wire/apis.ts";
import type { ValueOf } from "../../../core/wire/schema.ts";
import { servedApi } from "../call.ts";
import type { AnswerOf, Call } from "../call.ts";

type Response = AnswerOf<typeof syncGroupResponse>;

const PROTOCOL_SINCE_VERSION = 5;
const NO_ASSIGNMENT = new Uint8Array(0);

export const syncGroup = servedApi(
  findApi(syncGroupRequest.apiKey),
  syncGroupRequest,
  syncGroupResponse,
  handle,
);

async function handle(request: ValueOf<typeof syncGroupRequest>, call: Call): Promise<Response> {
  const { protocolType, protocolName } = request;
  if (call.version >= PROTOCOL_SINCE_VERSION && (protocolType === null || protocolName === null)) {
    return failed(ErrorCode.INCONSISTENT_GROUP_PROTOCOL);
  }
  const answer = await call.services.groups.syncGroup(request);
  return typeof answer === "number" ? failed(answer) : answer;
}

function failed(errorCode: ErrorCode): Response {
  return { errorCode, assignment: NO_ASSIGNMENT };
}
