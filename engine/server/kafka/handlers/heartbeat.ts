/**
 * Heartbeat (12), versions 0-4: a member of a classic group is alive, and learns of a rebalance.
 *
 * - A group that is still being loaded answers NONE: its sessions begin when it is there.
 * - Codes: INVALID_GROUP_ID, REBALANCE_IN_PROGRESS (alive, but is to join again), UNKNOWN_MEMBER_ID,
 *   ILLEGAL_GENERATION, FENCED_INSTANCE_ID, and those of a coordinator that is not here.
 */
import { heartbeatRequest, heartbeatResponse } from "../../../core/wire/api/12_heartbeat.ts";
import { findApi } from "../../../core/wire/apis.ts";
import { servedApi } from "../call.ts";

export const heartbeat = servedApi(
  findApi(heartbeatRequest.apiKey),
  heartbeatRequest,
  heartbeatResponse,
  async (request, call) => ({ errorCode: await call.services.groups.heartbeat(request) }),
);
