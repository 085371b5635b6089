/**
 * OffsetCommit (8), versions 2-10: the places up to which a group has consumed. Answered when they are
 * durable.
 *
 * - Members name their generation or epoch; -1 without a member id commits for a group that nobody is in.
 *   A group that does not exist begins with such a commit.
 * - Version 10 names topics by id: an unknown id is UNKNOWN_TOPIC_ID. Before, an unknown topic is
 *   UNKNOWN_TOPIC_OR_PARTITION; so is a partition that does not exist, in every version.
 * - Too long a metadata text refuses its partition alone, OFFSET_METADATA_TOO_LARGE; what the group
 *   refuses, it refuses for all partitions.
 * - Versions 2-4 may ask for a retention of their own.
 */
import type { TopicToCommit } from "../../coordinators/group/offset_commit.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { offsetCommitRequest, offsetCommitResponse } from "../../../core/wire/api/08_offset_commit.ts";
import { findApi } from "../../../core/wire/apis.ts";
import type { ValueOf } from "../../../core/wire/schema.ts";
import { servedApi } from "../call.ts";
import type { AnswerOf, Call } from "../call.ts";
import { TopicAnswers } from "../topic_answers.ts";

type Request = ValueOf<typeof offsetCommitRequest>;
type Response = AnswerOf<typeof offsetCommitResponse>;

const TOPIC_IDS_SINCE = 10;

export const offsetCommit = servedApi(
  findApi(offsetCommitRequest.apiKey),
  offsetCommitRequest,
  offsetCommitResponse,
  handle,
);

async function handle(request: Request, call: Call): Promise<Response> {
  const answers = new TopicAnswers(call.version >= TOPIC_IDS_SINCE ? "id" : "name");
  const topics = commitable(request, call, answers);
  if (topics.length > 0) {
    answers.addAll(topics, await call.services.groups.commitOffsets({
      groupId: request.groupId,
      memberId: request.memberId,
      groupInstanceId: request.groupInstanceId,
      epoch: request.generationIdOrMemberEpoch,
      retentionMs: request.retentionTimeMs,
      isTransactional: false,
      apiVersion: call.version,
      topics,
    }));
  }
  return { topics: answers.topics };
}

/** Of partitions that exist; the rest is answered. */
function commitable(request: Request, call: Call, answers: TopicAnswers): TopicToCommit[] {
  const { image } = call.services.store;
  const byId = call.version >= TOPIC_IDS_SINCE;
  const unknown = byId ? ErrorCode.UNKNOWN_TOPIC_ID : ErrorCode.UNKNOWN_TOPIC_OR_PARTITION;
  const topics: TopicToCommit[] = [];
  for (const { name, partitions: asked, topicId } of request.topics) {
    const topic = byId ? image.topicById(topicId) : image.topic(name);
    if (topic === undefined) {
      for (const { partitionIndex } of asked) answers.add({ name, id: topicId }, partitionIndex, unknown);
      continue;
    }
    const partitions = answers.existing(topic, asked.map((one) => ({
      partition: one.partitionIndex,
      offset: one.committedOffset,
      leaderEpoch: one.committedLeaderEpoch,
      metadata: one.committedMetadata,
    })));
    if (partitions.length > 0) topics.push({ name: topic.name, id: topic.id, partitions });
  }
  return topics;
}
