/**
 * ListOffsets (2), versions 1-11: the offset of a time, or of one of the marks that stand for one.
 *
 * - -1 latest is the high watermark, or the last stable offset for read_committed: never what is not
 *   yet visible. -2 earliest is the log start offset, and -4 the first offset on this disk; -3 the record
 *   with the largest timestamp; -5 the last offset in remote storage, and -6 the first that is not there yet.
 *   For a follower the end is that of the log. A new leader answers OFFSET_NOT_AVAILABLE until it knows how
 *   far its predecessor has shown the log.
 * - A mark that is newer than the request's version, and any other negative time, is
 *   UNSUPPORTED_VERSION. A time later than every record answers offset -1 without an error.
 * - A partition named twice is INVALID_REQUEST both times.
 * - Lookups that may wait for remote storage run side by side, remote.log.reader.threads at a time.
 */
import { ErrorCode } from "../../../core/model/error_code.ts";
import { KafkaError, describeError } from "../../../core/model/errors.ts";
import type { LeaderEpoch, Offset, TimestampMs } from "../../../core/model/offsets.ts";
import type { Partition } from "../../../storage/partition/partition.ts";
import { DEBUGGING_REPLICA_ID } from "../../../core/wire/api/01_fetch.ts";
import {
  EARLIEST, EARLIEST_LOCAL, LATEST, listOffsetsRequest, listOffsetsResponse,
} from "../../../core/wire/api/02_list_offsets.ts";
import { findApi } from "../../../core/wire/apis.ts";
import type { ValueOf } from "../../../core/wire/schema.ts";
import { ACT_IN_CLUSTER } from "../../security/needs.ts";
import { servedApi } from "../call.ts";
import type { AnswerOf, Call } from "../call.ts";
import { findLed } from "../cluster_view.ts";
import { requestTurn } from "../turns.ts";

type Request = ValueOf<typeof listOffsetsRequest>;
type Response = AnswerOf<typeof listOffsetsResponse>;
type Asked = Request["topics"][number]["partitions"][number];
type Answer = Response["topics"][number]["partitions"][number];

const MAX_TIMESTAMP = -3;
const LATEST_TIERED = -5;
const EARLIEST_PENDING_UPLOAD = -6;

/** The first version in which each mark is legal. */
const MARK_SINCE: Readonly<Record<number, number>> = {
  [LATEST]: 1,
  [EARLIEST]: 1,
  [MAX_TIMESTAMP]: 7,
  [EARLIEST_LOCAL]: 8,
  [LATEST_TIERED]: 9,
  [EARLIEST_PENDING_UPLOAD]: 11,
};

const READ_COMMITTED = 1;
const LEADER_EPOCH_SINCE = 4;
const NOT_AVAILABLE_SINCE = 5;

export const listOffsets = servedApi(
  findApi(listOffsetsRequest.apiKey),
  listOffsetsRequest,
  listOffsetsResponse,
  handle,
);

async function handle(request: Request, call: Call): Promise<Response> {
  const { clock, store } = call.services;
  const remote: (() => Promise<void>)[] = [];
  const topics = await requestTurn(clock).map(request.topics, async ({ name, partitions }) => {
    const topic = store.image.topic(name);
    await store.partitions.openLongLogs(partitions.values().map(({ partitionIndex }) => [topic, partitionIndex]));
    const repeated = repeatedIndexes(partitions);
    const answers: Answer[] = await requestTurn(clock).map(partitions.entries(), ([at, asked]) => {
      if (repeated.has(asked.partitionIndex)) return failed(asked, ErrorCode.INVALID_REQUEST);
      if (!mayBeRemote(name, asked, call)) return answerOne(name, asked, request, call);
      remote.push(async () => {
        answers[at] = await answerOne(name, asked, request, call);
      });
      return failed(asked, notAvailable(call)); // holds its place
    });
    return { name, partitions: answers };
  });
  if (remote.length === 0) return { topics };
  // Not all at once: the timeout of a lookup would pass while it waits for its turn to download.
  const length = Math.min(remote.length, Number(store.config.effectiveText("remote.log.reader.threads")));
  const lookups = remote.values();
  await Promise.all(Array.from({ length }, () => requestTurn(clock).map(lookups, (lookUp) => lookUp())));
  return { topics };
}

function mayBeRemote(topic: string, { partitionIndex, timestamp }: Asked, call: Call): boolean {
  if (timestamp === LATEST || timestamp === EARLIEST || timestamp === EARLIEST_LOCAL) return false;
  return call.services.store.partitions.find(topic, partitionIndex)?.log.config.remoteStorageEnable === true;
}

function repeatedIndexes(partitions: readonly Asked[]): Set<number> {
  const seen = new Set<number>();
  const repeated = new Set<number>();
  for (const { partitionIndex } of partitions) {
    if (seen.has(partitionIndex)) repeated.add(partitionIndex);
    seen.add(partitionIndex);
  }
  return repeated;
}

function answerOne(
  topic: string,
  asked: Asked,
  { isolationLevel, replicaId }: Request,
  call: Call,
): Answer | Promise<Answer> {
  const { timestamp } = asked;
  const isCommitted = isolationLevel === READ_COMMITTED;
  if (timestamp < 0 && !(call.version >= (MARK_SINCE[timestamp] ?? Infinity))) {
    return failed(asked, ErrorCode.UNSUPPORTED_VERSION);
  }
  const epoch = asked.currentLeaderEpoch as LeaderEpoch;
  const stored = replicaId === DEBUGGING_REPLICA_ID ? storedOffset(topic, asked, call) : null;
  if (stored !== null) return found(asked, -1, stored, -1, call);
  const partition = findLed(call.services, topic, asked.partitionIndex, epoch);
  if (typeof partition === "number") return failed(asked, partition);
  switch (timestamp) {
    case LATEST: {
      const isOfFollower = replicaId >= 0 && call.services.access?.permissionsOf(call).has(ACT_IN_CLUSTER) !== false;
      if (isOfFollower) return found(asked, -1, partition.log.logEndOffset, partition.leaderEpoch, call);
      if (partition.leadership?.hasReachedEpoch === false) return failed(asked, notAvailable(call));
      const end = isCommitted ? partition.lastStableOffset : partition.highWatermark;
      return found(asked, -1, end, partition.leaderEpoch, call);
    }
    case EARLIEST:
    case EARLIEST_LOCAL: {
      const start = timestamp === EARLIEST ? partition.log.logStartOffset : partition.log.localStartOffset;
      return found(asked, -1, start, partition.log.epochs.epochAt(start), call);
    }
    case LATEST_TIERED:
    case EARLIEST_PENDING_UPLOAD:
      if (!partition.log.config.remoteStorageEnable) return found(asked, -1, -1, -1, call);
      return findCopyEnd(asked, partition, call);
    default:
      return searchByTime(asked, partition, isCommitted, call);
  }
}

/** Where the records of this replica begin or end, leader or not, for a broker that repairs its own. */
function storedOffset(topic: string, { partitionIndex, timestamp }: Asked, call: Call): Offset | null {
  if (call.services.access?.permissionsOf(call).has(ACT_IN_CLUSTER) === false) return null;
  const log = call.services.store.partitions.find(topic, partitionIndex)?.log;
  if (log?.isOpen !== true) return null;
  if (timestamp === EARLIEST_LOCAL) return log.front.missingBelow ?? log.localStartOffset;
  return timestamp === LATEST ? log.logEndOffset : null;
}

async function findCopyEnd(asked: Asked, partition: Partition, call: Call): Promise<Answer> {
  try {
    const end = await partition.remote!.copiedUpTo();
    const offset = (asked.timestamp === LATEST_TIERED ? end - 1 : end) as Offset;
    const { epochs, logStartOffset } = partition.log;
    if (offset < logStartOffset) return found(asked, -1, -1, -1, call);
    return found(asked, -1, offset, epochs.epochAt(offset), call);
  } catch (error) {
    if (!(error instanceof KafkaError)) throw error;
    return failed(asked, notAvailable(call));
  }
}

async function searchByTime(
  asked: Asked,
  partition: Partition,
  isCommitted: boolean,
  call: Call,
): Promise<Answer> {
  const isolation = isCommitted ? "committed" : "uncommitted";
  try {
    const hit = await (asked.timestamp === MAX_TIMESTAMP
      ? partition.offsetOfMaxTimestamp(isolation)
      : partition.offsetForTimestamp(asked.timestamp as TimestampMs, isolation));
    if (hit === null) return found(asked, -1, -1, -1, call);
    return found(asked, hit.timestamp, hit.offset, hit.leaderEpoch, call);
  } catch (error) {
    call.services.logger.error(`a lookup by time failed: ${describeError(error)}`, {
      topic: partition.topic,
      partition: partition.index,
    });
    return failed(asked, ErrorCode.KAFKA_STORAGE_ERROR);
  }
}

function found(
  { partitionIndex }: Asked,
  timestamp: number,
  offset: number,
  epoch: number,
  call: Call,
): Answer {
  const leaderEpoch = call.version >= LEADER_EPOCH_SINCE ? epoch : -1;
  return { partitionIndex, errorCode: ErrorCode.NONE, timestamp, offset, leaderEpoch };
}

/** Older clients know LEADER_NOT_AVAILABLE as the reason to ask again. */
function notAvailable({ version }: Call): ErrorCode {
  return version >= NOT_AVAILABLE_SINCE ? ErrorCode.OFFSET_NOT_AVAILABLE : ErrorCode.LEADER_NOT_AVAILABLE;
}

function failed(asked: Asked, errorCode: ErrorCode): Answer {
  return { partitionIndex: asked.partitionIndex, errorCode };
}
