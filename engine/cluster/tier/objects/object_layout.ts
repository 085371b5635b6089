/** The objects of a segment, as Aiven's plugin lays them out without encryption. Pure. */
import { ErrorCode } from "../../../core/model/error_code.ts";
import { KafkaError } from "../../../core/model/errors.ts";
import type { ByteRange } from "../../../io/object_store.ts";
import type { PartitionId, RemoteSegment } from "../catalog/remote_segment.ts";
import { parseJsonObject } from "../../../core/base/json_object.ts";

export interface SegmentKeys {
  readonly log: string;
  readonly indexes: string;
  readonly manifest: string;
}

/** In their order within the object. */
const INDEX_NAMES = ["offset", "timestamp", "producerSnapshot", "leaderEpoch", "transaction"] as const;

export type Indexes<Part> = Readonly<Record<(typeof INDEX_NAMES)[number], Part>>;

export function keysOf(prefix: string, partition: PartitionId, { baseOffset, id }: RemoteSegment): SegmentKeys {
  const { index, topic, topicId } = partition;
  const stem = `${prefix}${topic}-${topicId}/${index}/${String(baseOffset).padStart(20, "0")}-${id}`;
  return { log: `${stem}.log`, indexes: `${stem}.indexes`, manifest: `${stem}.rsm-manifest` };
}

export function joinIndexes(indexes: Indexes<Uint8Array>): Uint8Array {
  return Buffer.concat(INDEX_NAMES.map((name) => indexes[name]));
}

export interface Described {
  readonly partition: PartitionId;
  readonly segment: RemoteSegment;
  readonly indexes: Indexes<Uint8Array>;
  readonly chunkBytes: number;
  readonly nowMs: number;
}

/** The plugin refuses a manifest with a field that it does not know. */
export function formatManifest({ chunkBytes, indexes, nowMs, partition, segment }: Described): Uint8Array {
  let end = 0;
  const places = INDEX_NAMES.map((name) => {
    const size = indexes[name].length;
    return [name, name === "transaction" && size === 0 ? null : { position: (end += size) - size, size }];
  });
  const { baseOffset, brokerId, epochs, id, maxTimestamp, nextOffset, sizeBytes } = segment;
  const topicPartition = { topic: partition.topic, partition: partition.index };
  const manifest = {
    version: "1",
    chunkIndex: {
      type: "fixed",
      originalChunkSize: chunkBytes,
      originalFileSize: sizeBytes,
      transformedChunkSize: chunkBytes,
      finalTransformedChunkSize: ((sizeBytes - 1) % chunkBytes) + 1,
    },
    segmentIndexes: Object.fromEntries(places),
    compression: false,
    remoteLogSegmentMetadata: {
      remoteLogSegmentId: { topicIdPartition: { topicId: partition.topicId, topicPartition }, id },
      startOffset: baseOffset,
      endOffset: nextOffset - 1,
      maxTimestampMs: maxTimestamp,
      brokerId,
      eventTimestampMs: nowMs,
      segmentLeaderEpochs: Object.fromEntries(epochs.map(({ epoch, startOffset }) => [epoch, startOffset])),
    },
  };
  return Buffer.from(JSON.stringify(manifest));
}

interface Manifest {
  readonly version?: unknown;
  readonly compression?: unknown;
  readonly chunkIndex?: Readonly<Record<string, unknown>> | null;
  readonly encryption?: unknown;
  readonly segmentIndexes?: Partial<Indexes<{ readonly position: number; readonly size: number } | null>>;
}

/** Where the indexes lie in their object. Throws KafkaError. */
export function parseManifest(key: string, bytes: Uint8Array): Indexes<ByteRange> {
  const { encryption, segmentIndexes, version } = jsonOf(key, bytes);
  const unreadable = (what: string): KafkaError =>
    new KafkaError(ErrorCode.KAFKA_STORAGE_ERROR, `${key}: Millrace cannot read a segment that is ${what}`);
  if (encryption != null) throw unreadable("encrypted");
  if (version !== "1") throw unreadable(`of version ${String(version)}`);
  const places = INDEX_NAMES.map((name) => {
    const { position, size: length } = segmentIndexes?.[name] ?? { position: 0, size: name === "transaction" ? 0 : -1 };
    if (![position, length].every((each) => Number.isInteger(each) && each >= 0)) throw damaged(key);
    return [name, { position, length }];
  });
  return Object.fromEntries(places) as Indexes<ByteRange>;
}

/** Throws KafkaError. */
export function jsonOf(key: string, bytes: Uint8Array): Manifest {
  const manifest = parseJsonObject(bytes);
  if (manifest === null) throw damaged(key);
  return manifest;
}

export function damaged(key: string): KafkaError {
  return new KafkaError(ErrorCode.CORRUPT_MESSAGE, `${key} is damaged`);
}
