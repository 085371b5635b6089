/** The records of `__remote_log_metadata`, as Apache Kafka writes them. Pure. */
import { readInt32, writeInt32 } from "../../../core/base/int64.ts";
import { UUID_BYTES, uuidToBytes } from "../../../core/base/uuid.ts";
import type { Uuid } from "../../../core/base/uuid.ts";
import type { LeaderEpoch, Offset, TimestampMs } from "../../../core/model/offsets.ts";
import { decode, encode } from "../../../core/wire/codec.ts";
import {
  remoteLogSegmentMetadataRecord as ADDED,
  remoteLogSegmentMetadataUpdateRecord as UPDATED,
} from "../../../core/wire/records/remote_log_records.ts";
import type { ValueOf } from "../../../core/wire/schema.ts";
import { WireError } from "../../../core/wire/wire_error.ts";
import { partitionOfKey } from "../../client/partitioner.ts";
import { SegmentState } from "./remote_segment.ts";
import type { PartitionId, RemoteSegment } from "./remote_segment.ts";

export type SegmentEvent =
  | { readonly kind: "added"; readonly segment: RemoteSegment }
  | { readonly kind: "updated"; readonly id: Uuid; readonly state: SegmentState };

export interface MetadataEvent {
  readonly partition: PartitionId;
  readonly event: SegmentEvent;
}

/** Frame version, record type and record version: a varint of one byte each. */
const FRAME_VERSION = 1;
const FRAME_BYTES = 3;
/** Kafka declares it, and no broker writes it. */
const PARTITION_DELETED = 2;

export function encodeEvent({ event, partition }: MetadataEvent, brokerId: number, nowMs: number): Uint8Array {
  const topicIdPartition = { name: partition.topic, id: partition.topicId, partition: partition.index };
  const id = event.kind === "added" ? event.segment.id : event.id;
  const common = { remoteLogSegmentId: { topicIdPartition, id }, brokerId, eventTimestampMs: nowMs };
  if (event.kind === "updated") {
    return framed(UPDATED.apiKey, encode(UPDATED, 0, { ...common, remoteLogSegmentState: event.state }));
  }
  const { baseOffset, epochs, hasAborted, maxTimestamp, nextOffset, sizeBytes } = event.segment;
  const value = {
    ...common,
    eventTimestampMs: event.segment.copiedAtMs,
    startOffset: baseOffset,
    endOffset: nextOffset - 1,
    maxTimestampMs: maxTimestamp,
    segmentLeaderEpochs: epochs.map(({ epoch, startOffset }) => ({ leaderEpoch: epoch, offset: startOffset })),
    segmentSizeInBytes: sizeBytes,
    remoteLogSegmentState: SegmentState.COPY_STARTED,
    txnIndexEmpty: !hasAborted,
  };
  return framed(ADDED.apiKey, encode(ADDED, 0, value));
}

function framed(type: number, body: Uint8Array): Uint8Array {
  return Buffer.concat([Uint8Array.of(FRAME_VERSION, type, 0), body]);
}

/** Returns null for a record that is not about a segment. Throws WireError. */
export function decodeEvent(bytes: Uint8Array): MetadataEvent | null {
  const frame = bytes[0];
  const type = bytes[1];
  const version = bytes[2];
  if (frame === FRAME_VERSION && version === 0) {
    if (type === PARTITION_DELETED) return null;
    if (type === ADDED.apiKey) return addedOf(decode(ADDED, 0, bytes, FRAME_BYTES));
    if (type === UPDATED.apiKey) {
      const { remoteLogSegmentId: named, remoteLogSegmentState } = decode(UPDATED, 0, bytes, FRAME_BYTES);
      const state = remoteLogSegmentState as SegmentState;
      return { partition: partitionOf(named), event: { kind: "updated", id: named.id, state } };
    }
  }
  throw new WireError("TRUNCATED", `frame ${frame}, type ${type}, version ${version} is not known`);
}

function addedOf(value: ValueOf<typeof ADDED>): MetadataEvent {
  const epochs = value.segmentLeaderEpochs
    .map(({ leaderEpoch, offset }) => ({ epoch: leaderEpoch as LeaderEpoch, startOffset: offset as Offset }))
    .sort((one, other) => one.epoch - other.epoch);
  const segment: RemoteSegment = {
    id: value.remoteLogSegmentId.id,
    baseOffset: value.startOffset as Offset,
    nextOffset: (value.endOffset + 1) as Offset,
    maxTimestamp: value.maxTimestampMs as TimestampMs,
    sizeBytes: value.segmentSizeInBytes,
    brokerId: value.brokerId,
    copiedAtMs: value.eventTimestampMs,
    hasAborted: !value.txnIndexEmpty,
    epochs,
  };
  return { partition: partitionOf(value.remoteLogSegmentId), event: { kind: "added", segment } };
}

function partitionOf({ topicIdPartition }: ValueOf<typeof ADDED>["remoteLogSegmentId"]): PartitionId {
  return { topic: topicIdPartition.name, topicId: topicIdPartition.id, index: topicIdPartition.partition };
}

/** The key is Java's `Objects.hash(low half of the id, high half, partition)`. */
export function metadataPartitionOf({ index, topicId }: PartitionId, count: number): number {
  const id = new Uint8Array(UUID_BYTES);
  const key = new Uint8Array(4);
  uuidToBytes(topicId, id);
  const hashOfLong = (at: number): number => readInt32(id, at) ^ readInt32(id, at + 4);
  writeInt32(
    key,
    0,
    [hashOfLong(8), hashOfLong(0), index].reduce((hash, part) => (31 * hash + part) | 0, 1),
  );
  return partitionOfKey(key, count);
}
