/**
 * DeleteTopics (20), versions 1-6: by name, from version 6 on also by id. The topic is gone from the
 * metadata when the answer comes; parked fetches of it are answered, its files follow later.
 */
import * as changes from "../../../cluster/store/metadata_changes.ts";
import { ZERO_UUID } from "../../../core/base/uuid.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { deleteTopicsRequest, deleteTopicsResponse } from "../../../core/wire/api/20_delete_topics.ts";
import { findApi } from "../../../core/wire/apis.ts";
import type { ValueOf } from "../../../core/wire/schema.ts";
import { sharedApi } from "../call.ts";
import type { AnswerOf, NodeCall } from "../call.ts";
import { OVER_QUOTA, withinQuota } from "../quotas/mutations.ts";

const TOPIC_IDS_SINCE = 6;
const REFUSED_SINCE = 5;

export const deleteTopics = sharedApi(
  findApi(deleteTopicsRequest.apiKey),
  deleteTopicsRequest,
  deleteTopicsResponse,
  handle,
);

async function handle(
  request: ValueOf<typeof deleteTopicsRequest>,
  call: NodeCall,
): Promise<AnswerOf<typeof deleteTopicsResponse>> {
  const references = call.version >= TOPIC_IDS_SINCE
    ? request.topics
    : request.topicNames.map((name) => ({ name, topicId: ZERO_UUID }));
  const { deletedTopics, store } = call.services;
  const { granted, refused } = withinQuota(call, references, REFUSED_SINCE, ({ name, topicId }) => {
    const topic = name === null ? store.image.topicById(topicId) : store.image.topic(name);
    return topic?.partitions.length ?? 0;
  });
  const deleted = await changes.deleteTopics(store, granted);
  const responses = [...deleted, ...refused.map((reference) => ({ ...reference, ...OVER_QUOTA }))];
  for (const { name, errorCode } of responses) {
    if (name !== null && errorCode === ErrorCode.NONE) deletedTopics?.add(name);
  }
  return { responses };
}
