/** SealedSegments (1003), version 0: served by a leader to the broker of its machine that takes its place. */
import { ErrorCode } from "../../../core/model/error_code.ts";
import { DiskFault, KafkaError } from "../../../core/model/errors.ts";
import { NO_OFFSET } from "../../../core/model/offsets.ts";
import { sealedSegmentsRequest, sealedSegmentsResponse } from "../../../core/wire/api/1003_sealed_segments.ts";
import { findApi } from "../../../core/wire/apis.ts";
import type { ValueOf } from "../../../core/wire/schema.ts";
import { isLinkable, sealAndList } from "../../../storage/log/linked_files.ts";
import { ACT_IN_CLUSTER } from "../../security/needs.ts";
import { servedApi } from "../call.ts";
import type { AnswerOf, Call } from "../call.ts";

type Response = AnswerOf<typeof sealedSegmentsResponse>;

/** Below this a copy takes less time than the fsyncs of a roll and of a new folder. */
const LINK_BYTES_MIN = 4 * 2 ** 20;

export const sealedSegments = servedApi(
  findApi(sealedSegmentsRequest.apiKey),
  sealedSegmentsRequest,
  sealedSegmentsResponse,
  handle,
);

async function handle(request: ValueOf<typeof sealedSegmentsRequest>, call: Call): Promise<Response> {
  const { access, store } = call.services;
  if (access?.permissionsOf(call).allow(ACT_IN_CLUSTER) === false)
    return nothing(ErrorCode.CLUSTER_AUTHORIZATION_FAILED);
  const partition = store.partitions.findById(request.topicId, request.partition);
  // A log with a leadership has followers, so the leader has learned of the reassignment.
  const isLed = (): boolean => partition?.leaderEpoch === request.leaderEpoch && partition.leadership !== null;
  if (partition === undefined || !isLed()) return nothing(ErrorCode.NOT_LEADER_OR_FOLLOWER);
  const { log } = partition;
  if (log.sizeBytes < LINK_BYTES_MIN || !isLinkable(log)) return nothing(ErrorCode.NONE);
  try {
    const list = await sealAndList(log, store.cleanedUpTo(log) ?? NO_OFFSET);
    return list === null || !isLed() ? nothing(ErrorCode.NONE) : { errorCode: ErrorCode.NONE, ...list };
  } catch (error) {
    if (error instanceof DiskFault || error instanceof KafkaError) return nothing(ErrorCode.KAFKA_STORAGE_ERROR);
    throw error;
  }
}

function nothing(errorCode: ErrorCode): Response {
  const offsets = { logStartOffset: NO_OFFSET, endOffset: NO_OFFSET, cleanedUpTo: NO_OFFSET, purgedBelow: NO_OFFSET };
  return { errorCode, ...offsets, epochs: [], segments: [] };
}
