/**
 * DescribeGroups (15), versions 0-6: groups of the classic protocol with their members.
 *
 * - Metadata and assignments of members are told while the group is stable.
 * - A group that does not exist, or is of another protocol, has the state "Dead", and no error before
 *   version 6; since then it is GROUP_ID_NOT_FOUND with a message.
 */
import type { ClassicDescription } from "../../coordinators/group/classic/event.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { describeGroupsRequest, describeGroupsResponse } from "../../../core/wire/api/15_describe_groups.ts";
import { findApi } from "../../../core/wire/apis.ts";
import type { ValueOf } from "../../../core/wire/schema.ts";
import { servedApi } from "../call.ts";
import type { AnswerOf, Call } from "../call.ts";
import { forGroups, once } from "../turns.ts";
import { GROUP_OPERATIONS, OPERATIONS_NOT_ASKED } from "../cluster_view.ts";

type Described = AnswerOf<typeof describeGroupsResponse>["groups"][number];

const NOT_FOUND_SINCE = 6;
const NOTHING = { groupState: "", protocolType: "", protocolData: "", members: [] } as const;

export const describeGroups = servedApi(
  findApi(describeGroupsRequest.apiKey),
  describeGroupsRequest,
  describeGroupsResponse,
  handle,
);

async function handle(
  { groups, includeAuthorizedOperations }: ValueOf<typeof describeGroupsRequest>,
  call: Call,
): Promise<AnswerOf<typeof describeGroupsResponse>> {
  const operations = includeAuthorizedOperations ? GROUP_OPERATIONS : OPERATIONS_NOT_ASKED;
  const { clock, groups: coordinator } = call.services;
  const described = await forGroups(clock, once(groups), async (groupId) =>
    answer(groupId, await coordinator.describeClassic(groupId), operations, call.version));
  return { groups: described };
}

function answer(
  groupId: string,
  found: ClassicDescription | ErrorCode,
  authorizedOperations: number,
  version: number,
): Described {
  if (typeof found !== "number") {
    return { ...found, groupId, errorCode: ErrorCode.NONE, authorizedOperations };
  }
  if (found !== ErrorCode.GROUP_ID_NOT_FOUND) {
    return { ...NOTHING, groupId, errorCode: found, authorizedOperations: OPERATIONS_NOT_ASKED };
  }
  const dead = { ...NOTHING, groupId, groupState: "Dead" };
  if (version < NOT_FOUND_SINCE) return { ...dead, errorCode: ErrorCode.NONE, authorizedOperations };
  const errorMessage = `Group ${groupId} not found.`;
  return { ...dead, errorCode: found, errorMessage, authorizedOperations: OPERATIONS_NOT_ASKED };
}
