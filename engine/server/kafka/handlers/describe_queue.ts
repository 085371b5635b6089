/**
 * DescribeQueue (1007), which the partition's leader serves. It needs READ on the topic, and for the jobs topic
 * DESCRIBE on the group.
 */
import { ErrorCode } from "../../../core/model/error_code.ts";
import { KafkaError } from "../../../core/model/errors.ts";
import { queueOf, queueOfState } from "../../../core/model/queue_names.ts";
import { describeQueueRequest, describeQueueResponse } from "../../../core/wire/api/1007_describe_queue.ts";
import { findApi } from "../../../core/wire/apis.ts";
import type { ValueOf } from "../../../core/wire/schema.ts";
import { queueProgress } from "../../coordinators/share/queue_progress.ts";
import { DESCRIBE_GROUP } from "../../security/needs.ts";
import { servedApi } from "../call.ts";
import type { AnswerOf, Call } from "../call.ts";
import { whyMissing } from "../cluster_view.ts";
import { JobCounter } from "../job_counter.ts";
import { mayRead } from "../share_requests.ts";

type Response = AnswerOf<typeof describeQueueResponse>;

/** Below the time after which a client suspects a silent broker. */
const COUNT_WAIT_MS = 250;

export const describeQueue = servedApi(
  findApi(describeQueueRequest.apiKey),
  describeQueueRequest,
  describeQueueResponse,
  handle,
);

async function handle(request: ValueOf<typeof describeQueueRequest>, call: Call): Promise<Response> {
  const { access, shares, store } = call.services;
  const { count } = request;
  const isOfState = count === "delayed" || count === "dead";
  if (!isOfState && count !== "waiting" && count !== "") return refused(ErrorCode.INVALID_REQUEST, "unknown count");
  const topic = store.image.topicById(request.topicId);
  if (topic === undefined) return refused(ErrorCode.UNKNOWN_TOPIC_ID);
  if (!mayRead(call, topic.name)) return refused(ErrorCode.TOPIC_AUTHORIZATION_FAILED);
  if ((isOfState ? queueOfState : queueOf)(topic.name) === null) {
    return refused(ErrorCode.INVALID_TOPIC_EXCEPTION, "it has no such jobs of a queue");
  }
  if (!isOfState && access?.permissionsOf(call).allow(DESCRIBE_GROUP, topic.name) === false) {
    return refused(ErrorCode.GROUP_AUTHORIZATION_FAILED);
  }
  await store.partitions.openLongLogs([[topic, request.partition]]);
  const partition = store.partitions.findById(request.topicId, request.partition);
  if (partition === undefined) return refused(whyMissing(call.services, topic, request.partition));
  if (!partition.isLed) return refused(ErrorCode.NOT_LEADER_OR_FOLLOWER);
  const isBehind = partition.leadership?.hasReachedEpoch === false || partition.lastStableOffset < request.endOffset;
  if (isBehind) return refused(ErrorCode.OFFSET_NOT_AVAILABLE);
  try {
    const found =
      count === ""
        ? await queueProgress(shares, partition)
        : await JobCounter.of(partition, count).poll(call.services, request.ticket, COUNT_WAIT_MS);
    return { errorCode: ErrorCode.NONE, ...found };
  } catch (error) {
    if (!(error instanceof KafkaError)) throw error;
    return refused(error.errorCode, error.message);
  }
}

function refused(errorCode: ErrorCode, errorMessage = ""): Response {
  return { errorCode, errorMessage };
}
