/**
 * DescribeLogDirs (35), versions 1-5: how much each data directory holds, by partition, and its file system.
 * No topics means all. After a disk fault a directory is reported with KAFKA_STORAGE_ERROR alone.
 */
import { ErrorCode } from "../../../core/model/error_code.ts";
import type { Partition } from "../../../storage/partition/partition.ts";
import { hasCordonConfig } from "../../../cluster/metadata/plans/placement.ts";
import { partitionsOf } from "../../../cluster/store/lazy_partitions.ts";
import type { NamedPartition } from "../../../cluster/store/lazy_partitions.ts";
import { directoryOf } from "../../../cluster/store/replica_moves.ts";
import type { DirectoryPlace } from "../../../cluster/store/several_directories.ts";
import {
  describeLogDirsRequest, describeLogDirsResponse,
} from "../../../core/wire/api/35_describe_log_dirs.ts";
import { findApi } from "../../../core/wire/apis.ts";
import type { ValueOf } from "../../../core/wire/schema.ts";
import { servedApi } from "../call.ts";
import type { AnswerOf, Call } from "../call.ts";
import { requestTurn } from "../turns.ts";

type Request = ValueOf<typeof describeLogDirsRequest>;

export const describeLogDirs = servedApi(
  findApi(describeLogDirsRequest.apiKey),
  describeLogDirsRequest,
  describeLogDirsResponse,
  handle,
);

type Described = Map<string, ReturnType<typeof describe>[]>;

async function handle(
  request: Request,
  call: Call,
): Promise<AnswerOf<typeof describeLogDirsResponse>> {
  const { clock, store } = call.services;
  const working = store.logDirectories.filter(({ disk }) => disk.fault === null);
  const topicsOf = new Map(working.map(({ dir }): [string, Described] => [dir, new Map()]));
  const asked = new Set<Partition>();
  if (working.length > 0) {
    await store.partitions.openLongLogs(wanted(request, call));
    await requestTurn(clock).each(wanted(request, call), ([topic, index]) => {
      const partition = topic && store.partitions.find(topic.name, index);
      if (partition === undefined) return;
      asked.add(partition);
      const topics = topicsOf.get(directoryOf(partition));
      if (topics !== undefined) add(topics, partition, describe(partition));
    });
  }
  for (const { bytesCopied, dir, partition } of store.moves.wanted()) {
    const topics = topicsOf.get(dir);
    if (topics === undefined || !asked.has(partition)) continue;
    // How far it lags is told in offsets, and what is copied first is the oldest part.
    const { log: { logEndOffset, logStartOffset, sizeBytes } } = partition;
    const share = Math.min(1, bytesCopied / Math.max(1, sizeBytes));
    const offsetLag = Math.ceil((logEndOffset - logStartOffset) * (1 - share));
    const partitionIndex = partition.index;
    add(topics, partition, { partitionIndex, partitionSize: bytesCopied, offsetLag, isFutureKey: true });
  }
  const isCordoned = hasCordonConfig(store.image, store.nodeId);
  const results = store.logDirectories.map((place) => ({ ...resultOf(place, topicsOf.get(place.dir)), isCordoned }));
  return { errorCode: ErrorCode.NONE, results };
}

function add(topics: Described, { topic }: Partition, described: ReturnType<typeof describe>): void {
  const known = topics.get(topic) ?? [];
  known.push(described);
  topics.set(topic, known);
}

function resultOf({ dir, disk }: DirectoryPlace, topics: Described | undefined) {
  if (topics === undefined || disk.fault !== null) {
    return { errorCode: ErrorCode.KAFKA_STORAGE_ERROR, logDir: dir, topics: [] };
  }
  return {
    errorCode: ErrorCode.NONE,
    logDir: dir,
    topics: Array.from(topics, ([name, partitions]) => ({ name, partitions })),
    totalBytes: disk.totalBytes(dir),
    usableBytes: disk.freeBytes(dir),
  };
}

function* wanted(request: Request, call: Call): Generator<NamedPartition> {
  const { image } = call.services.store;
  if (request.topics === null) for (const topic of image.topics()) yield* partitionsOf(topic);
  for (const { partitions, topic: name } of request.topics ?? []) {
    const topic = image.topic(name);
    for (const index of new Set(partitions)) yield [topic, index];
  }
}

function describe({ index, log, highWatermark }: Partition) {
  return {
    partitionIndex: index,
    partitionSize: log.sizeBytes,
    offsetLag: Math.max(0, highWatermark - log.logEndOffset),
    isFutureKey: false,
  };
}
