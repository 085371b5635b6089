/**
 * ShareGroupDescribe (77), version 1: share groups with their members and what these are assigned.
 *
 * GROUP_ID_NOT_FOUND for a group that does not exist, or is of another protocol; INVALID_GROUP_ID for "".
 */
import type { ShareDescription } from "../../coordinators/group/share/share_describe.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { KafkaError } from "../../../core/model/errors.ts";
import {
  shareGroupDescribeRequest,
  shareGroupDescribeResponse,
} from "../../../core/wire/api/77_share_group_describe.ts";
import { findApi } from "../../../core/wire/apis.ts";
import type { ValueOf } from "../../../core/wire/schema.ts";
import { servedApi } from "../call.ts";
import type { AnswerOf, Call } from "../call.ts";
import { GROUP_OPERATIONS, OPERATIONS_NOT_ASKED } from "../cluster_view.ts";
import { hasShareGroups } from "../share_requests.ts";
import { forGroups, once } from "../turns.ts";

type Response = AnswerOf<typeof shareGroupDescribeResponse>;
type Described = Response["groups"][number];

const NOTHING = { groupState: "", groupEpoch: 0, assignmentEpoch: 0, assignorName: "", members: [] } as const;

export const shareGroupDescribe = servedApi(
  findApi(shareGroupDescribeRequest.apiKey),
  shareGroupDescribeRequest,
  shareGroupDescribeResponse,
  handle,
);

async function handle(
  { groupIds, includeAuthorizedOperations }: ValueOf<typeof shareGroupDescribeRequest>,
  call: Call,
): Promise<Response> {
  const isServed = hasShareGroups(call);
  const operations = includeAuthorizedOperations ? GROUP_OPERATIONS : OPERATIONS_NOT_ASKED;
  const groups = await forGroups(call.services.clock, once(groupIds), async (groupId) => {
    if (!isServed) return refusal(groupId, ErrorCode.UNSUPPORTED_VERSION, null);
    return answer(groupId, await call.services.groups.describeShare(groupId), operations);
  });
  return { groups };
}

function answer(
  groupId: string,
  found: ShareDescription | KafkaError,
  authorizedOperations: number,
): Described {
  if (found instanceof KafkaError) return refusal(groupId, found.errorCode, found.message);
  return { ...found, errorCode: ErrorCode.NONE, authorizedOperations };
}

function refusal(groupId: string, errorCode: ErrorCode, errorMessage: string | null): Described {
  return { ...NOTHING, groupId, errorCode, errorMessage, authorizedOperations: OPERATIONS_NOT_ASKED };
}
