/**
 * How far share groups are, and moving them (KIP-932).
 *
 * - DescribeShareGroupOffsets (90), versions 0-1: start offsets, from version 1 on with what is still to be
 *   delivered; -1 for what is not begun. Without topics: all that the group has begun. A topic or group that
 *   does not exist has no offsets, and no error.
 * - AlterShareGroupOffsets (91), version 0: moves a group without members, which is made where there is none.
 * - DeleteShareGroupOffsets (92), version 0: forgets topics of a group without members.
 *
 * NON_EMPTY_GROUP, GROUP_ID_NOT_FOUND for a group of another protocol, INVALID_GROUP_ID for "";
 * UNKNOWN_TOPIC_OR_PARTITION by partition, and for a topic that there is nothing to delete of.
 * POLICY_VIOLATION for the group of a job queue.
 */
import { ErrorCode } from "../../../core/model/error_code.ts";
import { KafkaError } from "../../../core/model/errors.ts";
import {
  describeShareGroupOffsetsRequest,
  describeShareGroupOffsetsResponse,
} from "../../../core/wire/api/90_describe_share_group_offsets.ts";
import {
  alterShareGroupOffsetsRequest,
  alterShareGroupOffsetsResponse,
} from "../../../core/wire/api/91_alter_share_group_offsets.ts";
import {
  deleteShareGroupOffsetsRequest,
  deleteShareGroupOffsetsResponse,
} from "../../../core/wire/api/92_delete_share_group_offsets.ts";
import { findApi } from "../../../core/wire/apis.ts";
import type { ValueOf } from "../../../core/wire/schema.ts";
import { servedApi } from "../call.ts";
import type { AnswerOf, Call } from "../call.ts";
import { hasShareGroups } from "../share_requests.ts";
import { everythingOnce, forGroups } from "../turns.ts";

export const describeShareGroupOffsets = servedApi(
  findApi(describeShareGroupOffsetsRequest.apiKey),
  describeShareGroupOffsetsRequest,
  describeShareGroupOffsetsResponse,
  describe,
);

export const alterShareGroupOffsets = servedApi(
  findApi(alterShareGroupOffsetsRequest.apiKey),
  alterShareGroupOffsetsRequest,
  alterShareGroupOffsetsResponse,
  alter,
);

export const deleteShareGroupOffsets = servedApi(
  findApi(deleteShareGroupOffsetsRequest.apiKey),
  deleteShareGroupOffsetsRequest,
  deleteShareGroupOffsetsResponse,
  remove,
);

async function describe(
  { groups }: ValueOf<typeof describeShareGroupOffsetsRequest>,
  call: Call,
): Promise<AnswerOf<typeof describeShareGroupOffsetsResponse>> {
  const isServed = hasShareGroups(call);
  const { clock } = call.services;
  const described = await forGroups(clock, everythingOnce(groups), async ({ groupId, topics }) => {
    if (!isServed) return { groupId, topics: [], errorCode: ErrorCode.UNSUPPORTED_VERSION };
    const found = await call.services.groups.describeShareOffsets(groupId, topics);
    if (found instanceof KafkaError) return { groupId, topics: [], ...refusal(found) };
    const answers = found.map((topic) => ({ ...topic, partitions: [...topic.partitions] }));
    return { groupId, topics: answers, errorCode: ErrorCode.NONE };
  });
  return { groups: described };
}

async function alter(
  { groupId, topics }: ValueOf<typeof alterShareGroupOffsetsRequest>,
  call: Call,
): Promise<AnswerOf<typeof alterShareGroupOffsetsResponse>> {
  if (!hasShareGroups(call)) return { errorCode: ErrorCode.UNSUPPORTED_VERSION, responses: [] };
  const altered = await call.services.groups.alterShareOffsets(groupId, topics);
  if (altered instanceof KafkaError) return { ...refusal(altered), responses: [] };
  const responses = altered.map((topic) => ({ ...topic, partitions: [...topic.partitions] }));
  return { errorCode: ErrorCode.NONE, responses };
}

async function remove(
  { groupId, topics }: ValueOf<typeof deleteShareGroupOffsetsRequest>,
  call: Call,
): Promise<AnswerOf<typeof deleteShareGroupOffsetsResponse>> {
  if (!hasShareGroups(call)) return { errorCode: ErrorCode.UNSUPPORTED_VERSION, responses: [] };
  const names = [...new Set(topics.map(({ topicName }) => topicName))];
  const deleted = await call.services.groups.deleteShareOffsets(groupId, names);
  if (deleted instanceof KafkaError) return { ...refusal(deleted), responses: [] };
  return { errorCode: ErrorCode.NONE, responses: [...deleted] };
}

function refusal({ errorCode, message }: KafkaError) {
  return { errorCode, errorMessage: message };
}
