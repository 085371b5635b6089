/**
 * JoinGroup (11), versions 0-9: a member of a classic group comes, or comes again. Parked until the members
 * have gathered; meanwhile nothing else of its connection is served, as in Kafka.
 *
 * - Version 0 has no rebalance timeout: the session timeout serves for both.
 * - From version 4 a dynamic member without an id is told MEMBER_ID_REQUIRED and its id, and joins again with
 *   it (KIP-394). Before, it is admitted at once.
 * - From version 7 the name of the protocol is null where there is none; before it is "".
 * - A client that goes while it is parked keeps its place until its session ends: the answer is for nobody.
 * - Codes: INVALID_GROUP_ID, INVALID_SESSION_TIMEOUT, MEMBER_ID_REQUIRED, UNKNOWN_MEMBER_ID,
 *   FENCED_INSTANCE_ID, INCONSISTENT_GROUP_PROTOCOL, GROUP_MAX_SIZE_REACHED, and those of a coordinator that
 *   loads or is not here.
 */
import { ErrorCode } from "../../../core/model/error_code.ts";
import { joinGroupRequest, joinGroupResponse } from "../../../core/wire/api/11_join_group.ts";
import { findApi } from "../../../core/wire/apis.ts";
import type { ValueOf } from "../../../core/wire/schema.ts";
import { servedApi } from "../call.ts";
import type { AnswerOf, Call } from "../call.ts";
import { clientHostOf } from "../../net/client_host.ts";

type Response = AnswerOf<typeof joinGroupResponse>;

const REBALANCE_TIMEOUT_SINCE_VERSION = 1;
const NULL_PROTOCOL_SINCE_VERSION = 7;
const NO_PROTOCOL = "";

/** Judged before any group is looked at: the member is told the id that it came with. */
const JUDGED_FIRST: ReadonlySet<ErrorCode> = new Set([
  ErrorCode.INVALID_GROUP_ID,
  ErrorCode.INVALID_SESSION_TIMEOUT,
]);

export const joinGroup = servedApi(
  findApi(joinGroupRequest.apiKey),
  joinGroupRequest,
  joinGroupResponse,
  handle,
);

async function handle(request: ValueOf<typeof joinGroupRequest>, call: Call): Promise<Response> {
  const { sessionTimeoutMs } = request;
  const hasRebalanceTimeout = call.version >= REBALANCE_TIMEOUT_SINCE_VERSION;
  const answer = await call.services.groups.joinGroup({
    ...request,
    rebalanceTimeoutMs: hasRebalanceTimeout ? request.rebalanceTimeoutMs : sessionTimeoutMs,
    clientId: call.clientId ?? "",
    clientHost: clientHostOf(call.caller.remoteAddress),
    apiVersion: call.version,
  });
  const noProtocol = call.version >= NULL_PROTOCOL_SINCE_VERSION ? null : NO_PROTOCOL;
  if (typeof answer === "number") {
    const memberId = JUDGED_FIRST.has(answer) ? request.memberId : "";
    return { errorCode: answer, protocolName: noProtocol, leader: "", memberId, members: [] };
  }
  return { ...answer, protocolName: answer.protocolName || noProtocol };
}
