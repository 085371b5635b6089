/** DescribeQueue (1007). It needs READ on the topic, and is served by the partition's leader. */
import { ErrorCode } from "../../../core/model/error_code.ts";
import { queueOf } from "../../../core/model/queue_names.ts";
import { describeQueueRequest, describeQueueResponse } from "../../../core/wire/api/1007_describe_queue.ts";
import { findApi } from "../../../core/wire/apis.ts";
import type { ValueOf } from "../../../core/wire/schema.ts";
import { queueProgress } from "../../coordinators/share/queue_progress.ts";
import { isRefusal } from "../../coordinators/share/share_coordinator.ts";
import { servedApi } from "../call.ts";
import type { AnswerOf, Call } from "../call.ts";
import { whyMissing } from "../cluster_view.ts";
import { mayRead } from "../share_requests.ts";

type Response = AnswerOf<typeof describeQueueResponse>;

export const describeQueue = servedApi(
  findApi(describeQueueRequest.apiKey),
  describeQueueRequest,
  describeQueueResponse,
  handle,
);

async function handle(request: ValueOf<typeof describeQueueRequest>, call: Call): Promise<Response> {
  const { shares, store } = call.services;
  const topic = store.image.topicById(request.topicId);
  if (topic === undefined) return refused(ErrorCode.UNKNOWN_TOPIC_ID);
  if (!mayRead(call, topic.name)) return refused(ErrorCode.TOPIC_AUTHORIZATION_FAILED);
  if (queueOf(topic.name) === null) return refused(ErrorCode.INVALID_TOPIC_EXCEPTION, "it is no topic of a job queue");
  await store.partitions.openLongLogs([[topic, request.partition]]);
  const partition = store.partitions.findById(request.topicId, request.partition);
  if (partition === undefined) return refused(whyMissing(call.services, topic, request.partition));
  if (!partition.isLed) return refused(ErrorCode.NOT_LEADER_OR_FOLLOWER);
  if (partition.leadership?.hasReachedEpoch === false) return refused(ErrorCode.OFFSET_NOT_AVAILABLE);
  const progress = await queueProgress(shares, partition);
  if (isRefusal(progress)) return refused(progress.errorCode, progress.message ?? "");
  return { errorCode: ErrorCode.NONE, ...progress };
}

function refused(errorCode: ErrorCode, errorMessage = ""): Response {
  return { errorCode, errorMessage, logStartOffset: -1, startOffset: -1, acquiredCount: 0, available: [] };
}
