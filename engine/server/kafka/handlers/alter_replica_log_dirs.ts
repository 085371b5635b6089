/**
 * AlterReplicaLogDirs (34), versions 1-2: moves replicas of this broker between its data directories. The
 * answer comes at once; DescribeLogDirs tells how far they are.
 *
 * LOG_DIR_NOT_FOUND for a directory that is none of them, UNKNOWN_TOPIC_OR_PARTITION for what does not exist,
 * KAFKA_STORAGE_ERROR after a disk fault, INVALID_TOPIC_EXCEPTION for a name that would not fit while its
 * replica moves, REPLICA_NOT_AVAILABLE where the replica is not here yet: it will be made in that directory.
 */
import { ErrorCode } from "../../../core/model/error_code.ts";
import {
  alterReplicaLogDirsRequest,
  alterReplicaLogDirsResponse,
} from "../../../core/wire/api/34_alter_replica_log_dirs.ts";
import { findApi } from "../../../core/wire/apis.ts";
import type { ValueOf } from "../../../core/wire/schema.ts";
import { servedApi } from "../call.ts";
import type { AnswerOf, Call } from "../call.ts";
import { requestTurn } from "../turns.ts";

/** Of a directory's name, and what Kafka adds to the partition's while it moves: ".<32 digits>-future". */
const NAME_LENGTH_MAX = 255;
const MOVING_SUFFIX_LENGTH = 40;

export const alterReplicaLogDirs = servedApi(
  findApi(alterReplicaLogDirsRequest.apiKey),
  alterReplicaLogDirsRequest,
  alterReplicaLogDirsResponse,
  handle,
);

async function handle(
  request: ValueOf<typeof alterReplicaLogDirsRequest>,
  call: Call,
): Promise<AnswerOf<typeof alterReplicaLogDirsResponse>> {
  // A partition that is sent to two places goes to the last.
  const wanted = new Map<string, Map<number, string>>();
  for (const { path, topics } of request.dirs) {
    for (const { name, partitions } of topics) {
      const paths = wanted.get(name) ?? new Map<number, string>();
      for (const partition of partitions) paths.set(partition, path);
      wanted.set(name, paths);
    }
  }
  const { clock } = call.services;
  const results = await requestTurn(clock).map(wanted, async ([topicName, paths]) => ({
    topicName,
    partitions: await requestTurn(clock).map(paths, ([partitionIndex, path]) =>
      ({ partitionIndex, errorCode: errorOf(call, topicName, partitionIndex, path) })),
  }));
  return { results };
}

function errorOf(call: Call, topic: string, partition: number, path: string): ErrorCode {
  const { store } = call.services;
  if (`${topic}-${partition}`.length + MOVING_SUFFIX_LENGTH > NAME_LENGTH_MAX) {
    return ErrorCode.INVALID_TOPIC_EXCEPTION;
  }
  const place = store.logDirectories.find(({ dir }) => dir === path);
  if (place === undefined) return ErrorCode.LOG_DIR_NOT_FOUND;
  if (place.disk.fault !== null) return ErrorCode.KAFKA_STORAGE_ERROR;
  const state = store.image.topic(topic)?.partitions[partition];
  if (state === undefined) return ErrorCode.UNKNOWN_TOPIC_OR_PARTITION;
  const found = store.partitions.find(topic, partition);
  if (found !== undefined) {
    store.moves.request(found, path);
    return ErrorCode.NONE;
  }
  if (state.replicas.includes(store.nodeId)) return ErrorCode.KAFKA_STORAGE_ERROR;
  store.moves.prefer(topic, partition, path);
  return ErrorCode.REPLICA_NOT_AVAILABLE;
}
