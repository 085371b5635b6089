/**
 * DescribeTopicPartitions (75), version 0: topics page by page.
 *
 * - No topics means all. Topics come by name, each once; the cursor names the first partition of a page.
 * - A page holds at most `max.request.partition.size.limit` partitions, or fewer if the client wants
 *   fewer; what is left is named by the next cursor, be it there or not.
 * - "All" leaves out the topics that the client may not describe, also from the cursor.
 * - A cursor without a partition, or on a topic that is not among those named, is INVALID_REQUEST.
 */
import { ZERO_UUID } from "../../../core/base/uuid.ts";
import type { TopicImage } from "../../../cluster/metadata/image.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { isInternalTopic, topicNameInvalidReason } from "../../../core/model/topic_name.ts";
import {
  describeTopicPartitionsRequest,
  describeTopicPartitionsResponse,
} from "../../../core/wire/api/75_describe_topic_partitions.ts";
import { findApi } from "../../../core/wire/apis.ts";
import type { ValueOf } from "../../../core/wire/schema.ts";
import { servedApi } from "../call.ts";
import type { AnswerOf, Call, Services } from "../call.ts";
import { TOPIC_OPERATIONS, describePartition } from "../cluster_view.ts";
import { DESCRIBE_TOPIC } from "../../security/needs.ts";
import { compareText, sortSteps } from "../../../core/base/sort_steps.ts";
import { placeOf, topicNamesInOrder } from "../topic_order.ts";
import { requestTurn } from "../turns.ts";
import { lastKnownReplicas } from "../../../cluster/metadata/last_known.ts";

type Request = ValueOf<typeof describeTopicPartitionsRequest>;
type Response = AnswerOf<typeof describeTopicPartitionsResponse>;
type Topic = Response["topics"][number];

export const describeTopicPartitions = servedApi(
  findApi(describeTopicPartitionsRequest.apiKey),
  describeTopicPartitionsRequest,
  describeTopicPartitionsResponse,
  handle,
);

async function handle(request: Request, call: Call): Promise<Response> {
  const { access, clock, store } = call.services;
  const { image } = store;
  const limit = store.config.number("max.request.partition.size.limit");
  let room = Math.max(1, Math.min(limit, request.responsePartitionLimit));
  const from = request.cursor;
  const isBadCursor = from !== null && (from.partitionIndex < 0 ||
    (request.topics.length > 0 && !request.topics.some(({ name }) => name === from.topicName)));
  if (isBadCursor) {
    return { topics: request.topics.map(({ name }) => refused(name, ErrorCode.INVALID_REQUEST)) };
  }
  const topics: Topic[] = [];
  const isAll = request.topics.length === 0;
  const names = await (isAll ? topicNamesInOrder(call.services, image) : namedInOrder(request, call));
  const rights = isAll ? access?.permissionsOf(call) : undefined;
  const turn = requestTurn(clock);
  for (let at = placeOf(names, from?.topicName ?? ""); at < names.length; at++) {
    if (turn.isOver) await turn.next();
    const name = names[at]!;
    if (rights?.has(DESCRIBE_TOPIC, name) === false) continue;
    const first = from !== null && name === from.topicName ? Math.max(from.partitionIndex, 0) : 0;
    if (room === 0) return { topics, nextCursor: { topicName: name, partitionIndex: 0 } };
    const topic = image.topic(name);
    if (topic === undefined) {
      topics.push(unknownTopic(name));
      continue;
    }
    const taken = Math.min(room, Math.max(topic.partitions.length - first, 0));
    topics.push(page(call.services, topic, first, taken));
    room -= taken;
    if (first + taken < topic.partitions.length) {
      return { topics, nextCursor: { topicName: name, partitionIndex: first + taken } };
    }
  }
  return { topics };
}

async function namedInOrder({ topics }: Request, { services: { clock } }: Call): Promise<readonly string[]> {
  const names = await requestTurn(clock).finish(sortSteps(topics.map(({ name }) => name), compareText));
  return names.filter((name, at) => name !== names[at - 1]);
}

function page(services: Services, topic: TopicImage, first: number, count: number): Topic {
  const partitions = topic.partitions.slice(first, first + count).map((partition, index) => ({
    ...describePartition(services, first + index, partition),
    eligibleLeaderReplicas: partition.eligibleLeaderReplicas,
    lastKnownElr: lastKnownReplicas(partition),
  }));
  return {
    errorCode: ErrorCode.NONE,
    name: topic.name,
    topicId: topic.id,
    isInternal: isInternalTopic(topic.name),
    partitions,
    topicAuthorizedOperations: TOPIC_OPERATIONS,
  };
}

function unknownTopic(name: string): Topic {
  const errorCode = topicNameInvalidReason(name) === null
    ? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    : ErrorCode.INVALID_TOPIC_EXCEPTION;
  return { ...refused(name, errorCode), topicAuthorizedOperations: TOPIC_OPERATIONS };
}

function refused(name: string, errorCode: ErrorCode): Topic {
  return { errorCode, name, topicId: ZERO_UUID, isInternal: isInternalTopic(name), partitions: [] };
}
