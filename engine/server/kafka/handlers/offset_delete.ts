/**
 * OffsetDelete (47), version 0: forgets committed places of a group, for topics that nobody in the group
 * is subscribed to (KIP-496).
 *
 * - A topic that a member is subscribed to: GROUP_SUBSCRIBED_TO_TOPIC for its partitions. A group with
 *   members that are no consumers: NON_EMPTY_GROUP for the request.
 * - A partition without an offset is deleted all the same; one that does not exist is
 *   UNKNOWN_TOPIC_OR_PARTITION.
 */
import { ZERO_UUID } from "../../../core/base/uuid.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { offsetDeleteRequest, offsetDeleteResponse } from "../../../core/wire/api/47_offset_delete.ts";
import { findApi } from "../../../core/wire/apis.ts";
import type { ValueOf } from "../../../core/wire/schema.ts";
import { servedApi } from "../call.ts";
import type { AnswerOf, Call } from "../call.ts";
import { TopicAnswers } from "../topic_answers.ts";

export const offsetDelete = servedApi(
  findApi(offsetDeleteRequest.apiKey),
  offsetDeleteRequest,
  offsetDeleteResponse,
  handle,
);

async function handle(
  { groupId, topics: asked }: ValueOf<typeof offsetDeleteRequest>,
  { services }: Call,
): Promise<AnswerOf<typeof offsetDeleteResponse>> {
  const answers = new TopicAnswers("name");
  const topics = asked.flatMap(({ name, partitions }) => {
    const topic = services.store.image.topic(name);
    const wanted = partitions.map(({ partitionIndex }) => ({ partition: partitionIndex }));
    if (topic !== undefined) return [{ name, id: topic.id, partitions: answers.existing(topic, wanted) }];
    for (const { partition } of wanted) {
      answers.add({ name, id: ZERO_UUID }, partition, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION);
    }
    return [];
  });
  const codes = await services.groups.deleteOffsets(groupId, topics.map(({ name, partitions }) => ({
    name,
    partitions: partitions.map(({ partition }) => partition),
  })));
  if (typeof codes === "number") return { errorCode: codes, topics: [] };
  answers.addAll(topics, codes);
  return { errorCode: ErrorCode.NONE, topics: answers.topics };
}
