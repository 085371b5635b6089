/**
 * ListGroups (16), versions 0-5: the groups that this broker coordinates, of every protocol; from version 4
 * on only those in some states, from version 5 on only of some types, both in any case.
 *
 * COORDINATOR_LOAD_IN_PROGRESS while some groups are not known yet.
 */
import { ErrorCode } from "../../../core/model/error_code.ts";
import { listGroupsRequest, listGroupsResponse } from "../../../core/wire/api/16_list_groups.ts";
import { findApi } from "../../../core/wire/apis.ts";
import type { ValueOf } from "../../../core/wire/schema.ts";
import { servedApi } from "../call.ts";
import type { AnswerOf, Call } from "../call.ts";

export const listGroups = servedApi(
  findApi(listGroupsRequest.apiKey),
  listGroupsRequest,
  listGroupsResponse,
  handle,
);

async function handle(
  { statesFilter, typesFilter }: ValueOf<typeof listGroupsRequest>,
  call: Call,
): Promise<AnswerOf<typeof listGroupsResponse>> {
  const listed = await call.services.groups.listGroups({ states: statesFilter, types: typesFilter });
  if (typeof listed === "number") return { errorCode: listed, groups: [] };
  return {
    errorCode: ErrorCode.NONE,
    groups: listed.map(({ groupId, protocolType, stateName, type }) => ({
      groupId,
      protocolType,
      groupState: stateName,
      groupType: type,
    })),
  };
}
