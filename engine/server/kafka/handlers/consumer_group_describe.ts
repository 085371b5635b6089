/**
 * ConsumerGroupDescribe (69), versions 0-1: groups of the consumer protocol with their members, what these
 * own and what they are to own.
 *
 * - GROUP_ID_NOT_FOUND for a group that does not exist, or is of another protocol; INVALID_GROUP_ID for "".
 * - Since version 1 each member says which protocol it speaks (KIP-1099).
 */
import type { ConsumerDescription } from "../../coordinators/group/consumer/describe.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import {
  consumerGroupDescribeRequest,
  consumerGroupDescribeResponse,
} from "../../../core/wire/api/69_consumer_group_describe.ts";
import { findApi } from "../../../core/wire/apis.ts";
import type { ValueOf } from "../../../core/wire/schema.ts";
import { servedApi } from "../call.ts";
import type { AnswerOf, Call } from "../call.ts";
import { GROUP_OPERATIONS, OPERATIONS_NOT_ASKED } from "../cluster_view.ts";
import { forGroups, once } from "../turns.ts";
import { hasConsumerProtocol } from "./consumer_group_heartbeat.ts";

type Response = AnswerOf<typeof consumerGroupDescribeResponse>;
type Described = Response["groups"][number];

const NOTHING = { groupState: "", groupEpoch: 0, assignmentEpoch: 0, assignorName: "", members: [] } as const;

export const consumerGroupDescribe = servedApi(
  findApi(consumerGroupDescribeRequest.apiKey),
  consumerGroupDescribeRequest,
  consumerGroupDescribeResponse,
  handle,
);

async function handle(
  { groupIds, includeAuthorizedOperations }: ValueOf<typeof consumerGroupDescribeRequest>,
  call: Call,
): Promise<Response> {
  const isServed = hasConsumerProtocol(call);
  const operations = includeAuthorizedOperations ? GROUP_OPERATIONS : OPERATIONS_NOT_ASKED;
  const groups = await forGroups(call.services.clock, once(groupIds), async (groupId) => {
    const found = isServed
      ? await call.services.groups.describeConsumer(groupId)
      : ErrorCode.UNSUPPORTED_VERSION;
    return answer(groupId, found, operations);
  });
  return { groups };
}

function answer(
  groupId: string,
  found: ConsumerDescription | ErrorCode,
  authorizedOperations: number,
): Described {
  if (typeof found !== "number") return { ...found, errorCode: ErrorCode.NONE, authorizedOperations };
  const isUnknown = found === ErrorCode.GROUP_ID_NOT_FOUND;
  const errorMessage = isUnknown ? `Group ${groupId} is not a consumer group, or not found.` : null;
  return { ...NOTHING, groupId, errorCode: found, errorMessage, authorizedOperations: OPERATIONS_NOT_ASKED };
}
