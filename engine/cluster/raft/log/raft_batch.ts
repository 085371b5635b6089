import { readInt16, readUint32, writeInt16 } from "../../../core/base/int64.ts";
import { DataDirectoryError } from "../../../core/model/errors.ts";
import type { LeaderEpoch, Offset, TimestampMs } from "../../../core/model/offsets.ts";
import {
  ATTRIBUTES_AT,
  BATCH_HEADER_BYTES,
  CODEC_MASK,
  CONTROL_BIT,
  CRC_AT,
  MAGIC_V2,
  attributesOf,
  baseOffsetOf,
  batchBytesOf,
  lastOffsetOf,
  leaderEpochOf,
  magicOf,
  maxTimestampOf,
  stampBatch,
} from "../../../core/model/record_batch.ts";
import type { Crc32c, RecordInput } from "../../../core/model/records.ts";
import { plainBatch, readRecords } from "../../../core/model/records.ts";
import {
  leaderChangeMessage,
  snapshotFooterRecord,
  snapshotHeaderRecord,
} from "../../../core/wire/records/control_records.ts";
import { interpretEncode } from "../record_interpreter.ts";

/**
 * Batches of the metadata log and of its snapshots: metadata records as values without keys, or the
 * control records of Raft, whose key is version i16 (0) | type i16.
 */
export const ControlType = {
  LEADER_CHANGE: 2,
  SNAPSHOT_HEADER: 3,
  SNAPSHOT_FOOTER: 4,
  KRAFT_VERSION: 5,
  KRAFT_VOTERS: 6,
} as const;

/** A control record whose value is kept as it came. */
export interface ControlRecord {
  readonly type: number;
  readonly value: Uint8Array;
}

/** Those of which the latest counts, and every snapshot has one: kraft.version and the voters. */
export function isOfVoters({ type }: ControlRecord): boolean {
  return type === ControlType.KRAFT_VERSION || type === ControlType.KRAFT_VOTERS;
}

/** One batch as it was read. Exactly one of the two lists is filled. */
export interface RaftBatch<Value> {
  readonly sizeBytes: number;
  readonly baseOffset: Offset;
  readonly lastOffset: Offset;
  readonly epoch: LeaderEpoch;
  readonly timestamp: TimestampMs;
  readonly records: readonly Value[];
  readonly controls: readonly ControlRecord[];
}

/** One atomic batch of encoded records, at offset 0 and without epoch: whoever appends it stamps both. */
export function encodeFrames(
  frames: readonly Uint8Array[],
  nowMs: TimestampMs,
  crc32c: Crc32c,
): Uint8Array {
  return plainBatch(frames.map((value) => ({ value })), nowMs, crc32c);
}

export function encodeControlBatch(
  controls: readonly ControlRecord[],
  nowMs: TimestampMs,
  crc32c: Crc32c,
): Uint8Array {
  const inputs = controls.map(({ type, value }): RecordInput => ({ key: controlKey(type), value }));
  return plainBatch(inputs, nowMs, crc32c, CONTROL_BIT);
}

export function stampRaftBatch(bytes: Uint8Array, baseOffset: number, epoch: LeaderEpoch): Uint8Array {
  stampBatch(bytes, 0, baseOffset as Offset, epoch);
  return bytes;
}

/** What a leader writes first in its epoch. `grantingIds`: who voted for it. */
export function leaderChange(
  leaderId: number,
  voterIds: readonly number[],
  grantingIds = voterIds,
): ControlRecord {
  const [voters, grantingVoters] = [voterIds, grantingIds].map((ids) => ids.map((voterId) => ({ voterId })));
  const value = { version: 0, leaderId, voters: voters!, grantingVoters: grantingVoters! };
  return { type: ControlType.LEADER_CHANGE, value: interpretEncode(leaderChangeMessage, 0, value) };
}

export function snapshotHeader(lastContainedLogTimestamp: TimestampMs): ControlRecord {
  const value = { version: 0, lastContainedLogTimestamp };
  return { type: ControlType.SNAPSHOT_HEADER, value: interpretEncode(snapshotHeaderRecord, 0, value) };
}

export function snapshotFooter(): ControlRecord {
  const value = { version: 0 };
  return { type: ControlType.SNAPSHOT_FOOTER, value: interpretEncode(snapshotFooterRecord, 0, value) };
}

/** What is wrong with bytes that should be whole batches, and where. */
export class RaftBatchError extends DataDirectoryError {
  readonly at: number;

  constructor(at: number, what: string, cause?: unknown) {
    super("DAMAGED", `damaged batch of metadata at byte ${at}: ${what}`, cause);
    this.at = at;
  }
}

export interface BatchRange {
  readonly from?: number;
  readonly end?: number;
}

/**
 * The batches in bytes[0, end), each checked by its length and CRC. Those that end below `from` are
 * checked, but their records are not read. Throws RaftBatchError where they are damaged,
 * DataDirectoryError where they come from a newer Kafka.
 */
export function* readBatchesOf<Value>(
  decode: (value: Uint8Array) => Value,
  bytes: Uint8Array,
  crc32c: Crc32c,
  // No CRC covers the offset, and a snapshot must not lose a batch whose offset has turned negative.
  { from = -Infinity, end = bytes.length }: BatchRange = {},
): Generator<RaftBatch<Value>> {
  for (let at = 0; at < end; ) {
    const size = checkBatch(bytes, at, end, crc32c);
    if (lastOffsetOf(bytes, at) >= from) yield readBatch(decode, bytes, at, size);
    at += size;
  }
}

/** The same without decoding the values. */
export function readRawBatches(
  bytes: Uint8Array,
  crc32c: Crc32c,
  range: BatchRange = {},
): Generator<RaftBatch<Uint8Array>> {
  return readBatchesOf((value) => value, bytes, crc32c, range);
}

/** The size of the batch at `at`. */
function checkBatch(bytes: Uint8Array, at: number, end: number, crc32c: Crc32c): number {
  const flaw = flawOfBatch(bytes, at, end, crc32c);
  if (flaw !== null) throw new RaftBatchError(at, flaw);
  return batchBytesOf(bytes, at);
}

/** Why there is no valid batch at `at`, or null. */
export function flawOfBatch(bytes: Uint8Array, at: number, end: number, crc32c: Crc32c): string | null {
  if (end - at < BATCH_HEADER_BYTES) return "its header is truncated";
  const size = batchBytesOf(bytes, at);
  if (size < BATCH_HEADER_BYTES || size > end - at) return `${size} bytes long`;
  if (magicOf(bytes, at) !== MAGIC_V2) return `magic ${magicOf(bytes, at)}`;
  const crc = crc32c(bytes, at + ATTRIBUTES_AT, at + size);
  if (crc !== readUint32(bytes, at + CRC_AT)) return "its checksum is wrong";
  return (attributesOf(bytes, at) & CODEC_MASK) === 0 ? null : "it is compressed";
}

function readBatch<Value>(
  decode: (value: Uint8Array) => Value,
  bytes: Uint8Array,
  at: number,
  size: number,
): RaftBatch<Value> {
  const unpacked = bytes.subarray(at + BATCH_HEADER_BYTES, at + size);
  const isControl = (attributesOf(bytes, at) & CONTROL_BIT) !== 0;
  const records: Value[] = [];
  const controls: ControlRecord[] = [];
  try {
    for (const { key, value } of readRecords(bytes, at, unpacked)) {
      if (value === null) throw new RaftBatchError(at, "a record without value");
      if (!isControl) records.push(decode(value));
      else if (key !== null && key.length >= 4) controls.push({ type: readInt16(key, 2), value });
      else throw new RaftBatchError(at, "a control record without type");
    }
  } catch (error) {
    if (error instanceof DataDirectoryError) throw error;
    throw new RaftBatchError(at, String(error), error);
  }
  return {
    sizeBytes: size,
    baseOffset: baseOffsetOf(bytes, at),
    lastOffset: lastOffsetOf(bytes, at),
    epoch: leaderEpochOf(bytes, at),
    timestamp: maxTimestampOf(bytes, at),
    records,
    controls,
  };
}

function controlKey(type: number): Uint8Array {
  const key = new Uint8Array(4);
  writeInt16(key, 2, type);
  return key;
}
