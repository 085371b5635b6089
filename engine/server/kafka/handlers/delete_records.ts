/**
 * DeleteRecords (21), versions 0-2: moves the log start offset forward.
 *
 * - Offset -1 means the high watermark; beyond it, or any other negative one, is OFFSET_OUT_OF_RANGE.
 * - A topic that is compacted and nothing else is POLICY_VIOLATION, an internal topic
 *   INVALID_TOPIC_EXCEPTION. One without any cleanup policy has none but this way to become smaller.
 * - Of a partition named twice the last offset counts, as in Kafka.
 * - Where others have replicas the answer waits for them: at most as long as the request says.
 */
import { ErrorCode } from "../../../core/model/error_code.ts";
import { KafkaError } from "../../../core/model/errors.ts";
import { isCompacted } from "../../../core/config/log_config.ts";
import { NO_EPOCH, NO_OFFSET } from "../../../core/model/offsets.ts";
import type { Offset } from "../../../core/model/offsets.ts";
import { REMOTE_METADATA_TOPIC, isInternalTopic } from "../../../core/model/topic_name.ts";
import { within } from "../../../io/async/wait.ts";
import type { Log } from "../../../storage/log/log.ts";
import { whenDeleted } from "../../../storage/partition/deletion_wait.ts";
import { deleteRecordsRequest, deleteRecordsResponse } from "../../../core/wire/api/21_delete_records.ts";
import { findApi } from "../../../core/wire/apis.ts";
import type { ValueOf } from "../../../core/wire/schema.ts";
import { servedApi } from "../call.ts";
import type { AnswerOf, Call } from "../call.ts";
import { findLed } from "../cluster_view.ts";
import { requestTurn } from "../turns.ts";

type Request = ValueOf<typeof deleteRecordsRequest>;
type Response = AnswerOf<typeof deleteRecordsResponse>;
type Answer = Response["topics"][number]["partitions"][number];

/** Apache Kafka does not fsync here, so its clients may give a timeout of 0. */
const FSYNC_WAIT_MS_MIN = 2_000;

export const deleteRecords = servedApi(
  findApi(deleteRecordsRequest.apiKey),
  deleteRecordsRequest,
  deleteRecordsResponse,
  handle,
);

async function handle(request: Request, call: Call): Promise<Response> {
  const { clock } = call.services;
  const deadlineMs = clock.monotonicMs() + request.timeoutMs;
  const moved = new Set<Log>();
  const topics = await requestTurn(clock).map(request.topics, async ({ name, partitions }) => {
    const last = new Map(partitions.map(({ partitionIndex, offset }) => [partitionIndex, offset]));
    const answers = await requestTurn(clock).map(last, ([partitionIndex, offset]) =>
      deleteUpTo(name, partitionIndex, offset as Offset, call, moved));
    return { name, partitions: answers };
  });
  // An answer is a promise: without this a crash within the minute would bring the records back.
  const failure = await persistenceFailure(call, moved, request.timeoutMs);
  if (failure === null) return { topics: await onAllReplicas(deadlineMs, topics, call) };
  const refused = (answer: Answer): Answer =>
    answer.errorCode === ErrorCode.NONE ? { ...answer, lowWatermark: -1, errorCode: failure } : answer;
  return { topics: topics.map(({ name, partitions }) => ({ name, partitions: partitions.map(refused) })) };
}

/** The answers once the followers have let go, too. */
function onAllReplicas(
  deadlineMs: number,
  topics: Response["topics"],
  call: Call,
): Promise<Response["topics"]> {
  const wait = async (topic: string, answer: Answer): Promise<Answer> => {
    const { clock, store } = call.services;
    const partition = store.partitions.openedAt(topic, answer.partitionIndex);
    if (answer.errorCode !== ErrorCode.NONE || partition === undefined) return answer;
    if (partition.leadership === null && !partition.isFollowing) return answer;
    const leftMs = deadlineMs - clock.monotonicMs();
    const deletion = await whenDeleted(clock, partition, answer.lowWatermark as Offset, leftMs);
    switch (deletion) {
      case "done": return { ...answer, lowWatermark: partition.lowWatermark };
      case "late": {
        return { ...answer, lowWatermark: partition.lowWatermark, errorCode: ErrorCode.REQUEST_TIMED_OUT };
      }
      case "gone": return { ...answer, lowWatermark: -1, errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER };
    }
  };
  return Promise.all(topics.map(async ({ name, partitions }) =>
    ({ name, partitions: await Promise.all(partitions.map((answer) => wait(name, answer))) })));
}

async function persistenceFailure(call: Call, logs: Set<Log>, timeoutMs: number): Promise<ErrorCode | null> {
  const { clock, store } = call.services;
  const waitMs = Math.max(timeoutMs, FSYNC_WAIT_MS_MIN);
  try {
    const persisted = Promise.all(Array.from(logs, (log) => store.persistLogStart(log))).then(() => null);
    return await within(clock, waitMs, persisted, () => ErrorCode.REQUEST_TIMED_OUT);
  } catch (error) {
    if (!(error instanceof KafkaError)) throw error;
    return error.errorCode;
  }
}

async function deleteUpTo(
  topic: string,
  partitionIndex: number,
  asked: Offset,
  call: Call,
  moved: Set<Log>,
): Promise<Answer> {
  const failed = (errorCode: ErrorCode) => ({ partitionIndex, lowWatermark: -1, errorCode });
  if (isInternalTopic(topic) || topic === REMOTE_METADATA_TOPIC) {
    return failed(ErrorCode.INVALID_TOPIC_EXCEPTION);
  }
  const partition = findLed(call.services, topic, partitionIndex, NO_EPOCH);
  if (typeof partition === "number") return failed(partition);
  const { config } = partition.log;
  const isOnlyCompacted = isCompacted(config) && !config.cleanupPolicy.includes("delete");
  if (isOnlyCompacted) return failed(ErrorCode.POLICY_VIOLATION);
  const offset = asked === NO_OFFSET ? partition.highWatermark : asked;
  const { guard } = partition.log.retention;
  if (guard !== null && offset <= partition.highWatermark) {
    const reason = await guard(offset);
    if (!partition.isLed) return failed(ErrorCode.NOT_LEADER_OR_FOLLOWER);
    if (reason !== null) return failed(ErrorCode.REQUEST_TIMED_OUT);
  }
  try {
    const lowWatermark = partition.deleteRecordsBefore(offset);
    if (lowWatermark === null) return failed(ErrorCode.OFFSET_OUT_OF_RANGE);
    moved.add(partition.log);
    const fields = { topic, partition: partitionIndex, logStartOffset: lowWatermark, client: call.clientId };
    call.services.logger.info("records deleted on request", fields);
    return { partitionIndex, lowWatermark, errorCode: ErrorCode.NONE };
  } catch (error) {
    if (!(error instanceof KafkaError)) throw error;
    return failed(error.errorCode);
  }
}
