/** ReplicaDigests (1001), version 0: served by leaders and followers, for `millrace cluster compare`. */
import { erasureIdOf } from "../../../cluster/metadata/configs/topic_configs.ts";
import { digestBatches, digestRecords } from "../../../cluster/replication/digests/digest_page.ts";
import { NO_DIGEST } from "../../../cluster/replication/digests/record_digest.ts";
import { isCompacted } from "../../../core/config/log_config.ts";
import { CompressionError } from "../../../core/model/compression.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { KafkaError } from "../../../core/model/errors.ts";
import { NO_OFFSET } from "../../../core/model/offsets.ts";
import { RecordsError } from "../../../core/model/records.ts";
import { replicaDigestsRequest, replicaDigestsResponse } from "../../../core/wire/api/1001_replica_digests.ts";
import { findApi } from "../../../core/wire/apis.ts";
import type { ValueOf } from "../../../core/wire/schema.ts";
import { Turn } from "../../../io/async/turn.ts";
import type { Partition } from "../../../storage/partition/partition.ts";
import { DESCRIBE_CLUSTER, READ_TOPIC } from "../../security/needs.ts";
import { servedApi } from "../call.ts";
import type { AnswerOf, Call, Services } from "../call.ts";

type Request = ValueOf<typeof replicaDigestsRequest>;
type Response = AnswerOf<typeof replicaDigestsResponse>;

export const replicaDigests = servedApi(
  findApi(replicaDigestsRequest.apiKey),
  replicaDigestsRequest,
  replicaDigestsResponse,
  handle,
);

async function handle(request: Request, call: Call): Promise<Response> {
  const permissions = call.services.access?.permissionsOf(call);
  if (permissions?.allow(DESCRIBE_CLUSTER) === false) {
    return refusal(ErrorCode.CLUSTER_AUTHORIZATION_FAILED, "this user needs Describe on the cluster");
  }
  // A digest lets its reader test guesses about a record.
  if (permissions?.allow(READ_TOPIC, request.topic) === false) {
    return refusal(ErrorCode.TOPIC_AUTHORIZATION_FAILED, "this user needs Read on the topic");
  }
  const isRange = request.from >= 0 && request.from <= request.to;
  if (!isRange) return refusal(ErrorCode.INVALID_REQUEST, "the offsets are not a range");
  try {
    return await digestsOf(request, call.services);
  } catch (error) {
    if (error instanceof KafkaError) return refusal(error.errorCode, error.message);
    if (!(error instanceof CompressionError || error instanceof RecordsError)) throw error;
    return refusal(ErrorCode.CORRUPT_MESSAGE, `a batch cannot be decoded: ${error.message}`);
  }
}

async function digestsOf(request: Request, services: Services): Promise<Response> {
  const { clock, codecs, store } = services;
  const replica = intactReplica(request, services);
  const { highWatermark, log } = replica;
  const scan = { log, codecs, turn: new Turn(clock), from: request.from, to: Math.min(request.to, highWatermark) };
  const hasErasures = erasureIdOf(store.image, request.topicId) !== null;
  const erasures = hasErasures && request.perRecord ? await services.database.pendingErasures(replica) : null;
  const page = await (request.perRecord ? digestRecords(scan, erasures) : digestBatches(scan));
  // The state after the scan accounts for whatever retention, compaction or the scrub did during it.
  const after = intactReplica(request, services);
  if (after.log !== log) return refusal(ErrorCode.NOT_LEADER_OR_FOLLOWER, "the replica was truncated or moved");
  return {
    errorCode: ErrorCode.NONE,
    errorMessage: "",
    localStartOffset: log.localStartOffset,
    highWatermark: after.highWatermark,
    isCompacted: isCompacted(log.config) || store.wasCompacted(log),
    hasErasures,
    ...page,
  };
}

function intactReplica({ partition, topic, topicId }: Request, { store }: Services): Partition {
  const replica = store.partitions.find(topic, partition);
  if (replica?.topicId !== topicId || replica.isGone) {
    throw new KafkaError(ErrorCode.NOT_LEADER_OR_FOLLOWER, "the replica is offline, or no longer on this broker");
  }
  const { damage, logStartOffset } = replica.log;
  if (damage.known.some(({ ranges }) => ranges.some(({ to }) => to > logStartOffset))) {
    throw new KafkaError(ErrorCode.CORRUPT_MESSAGE, "the replica is damaged; see the broker's /health");
  }
  return replica;
}

function refusal(errorCode: ErrorCode, errorMessage: string): Response {
  const offsets = { localStartOffset: NO_OFFSET, highWatermark: NO_OFFSET, nextOffset: NO_OFFSET };
  return { errorCode, errorMessage, ...offsets, isCompacted: false, digest: NO_DIGEST, records: [] };
}
