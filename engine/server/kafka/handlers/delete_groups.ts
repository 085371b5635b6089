/**
 * DeleteGroups (42), versions 0-3: groups without members, with all that they have committed.
 *
 * NON_EMPTY_GROUP for one that has members, GROUP_ID_NOT_FOUND for one that does not exist. A group named
 * twice is deleted, and answered, once. POLICY_VIOLATION for a job queue's share group. Only that has the error
 * message of version 3: Kafka sets it only when a topology description plugin fails.
 */
import { ErrorCode } from "../../../core/model/error_code.ts";
import { deleteGroupsRequest, deleteGroupsResponse } from "../../../core/wire/api/42_delete_groups.ts";
import { findApi } from "../../../core/wire/apis.ts";
import type { ValueOf } from "../../../core/wire/schema.ts";
import { queueRefusal } from "../../coordinators/group/share/share_offsets.ts";
import { servedApi } from "../call.ts";
import type { AnswerOf, Call } from "../call.ts";
import { forGroups, once } from "../turns.ts";

export const deleteGroups = servedApi(
  findApi(deleteGroupsRequest.apiKey),
  deleteGroupsRequest,
  deleteGroupsResponse,
  handle,
);

async function handle(
  { groupsNames }: ValueOf<typeof deleteGroupsRequest>,
  { services }: Call,
): Promise<AnswerOf<typeof deleteGroupsResponse>> {
  const results = await forGroups(services.clock, once(groupsNames), async (groupId) => {
    const errorCode = await services.groups.deleteGroup(groupId);
    const refusal = errorCode === ErrorCode.POLICY_VIOLATION ? queueRefusal(groupId, services.store.image) : null;
    return { groupId, errorCode, errorMessage: refusal?.message ?? null };
  });
  return { results };
}
