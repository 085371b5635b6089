import { crc32 } from "../crypto/crc32.ts";
import { readInt32, readInt64, readUint32, writeInt16, writeInt32, writeInt64 } from "../../core/base/int64.ts";
import { Codec, codecName } from "../../core/model/compression.ts";
import { NO_TIMESTAMP } from "../../core/model/offsets.ts";
import type { Offset, TimestampMs } from "../../core/model/offsets.ts";
import { withRightChecksum } from "./legacy_lz4.ts";
import * as batch from "../../core/model/record_batch.ts";
import { RecordsError } from "../../core/model/records.ts";

/**
 * Messages of formats 0 and 1 (magic 0 and 1), as Kafka stored them before 0.11. Never written, but read.
 *
 *   offset 8 | size 4 | crc 4 | magic 1 | attributes 1 | [timestamp 8: format 1] | keyLength 4 | key
 *   | valueLength 4 | value
 *
 * The CRC-32 covers everything from the magic on. A compressed message is a wrapper: its value holds
 * further messages, and its offset is that of the last of them. Within a wrapper of format 0 offsets are
 * absolute, within one of format 1 they count from the first.
 */
const SIZE_AT = 8;
const CRC_AT = SIZE_AT + 4;
const ATTRIBUTES_AT = batch.MAGIC_AT + 1;
const TIMESTAMP_AT = ATTRIBUTES_AT + 1;

/** Bytes of a message without key and value. */
const BYTES_MIN = [TIMESTAMP_AT + 8, TIMESTAMP_AT + 16] as const;
export const LEGACY_BYTES_MIN = BYTES_MIN[0];

/** The size of the message at `start` according to its header, or 0 if there is none before `end`. */
export function legacyBytesOf(bytes: Uint8Array, start: number, end: number): number {
  if (start + LEGACY_BYTES_MIN > end) return 0;
  const magic = bytes[start + batch.MAGIC_AT]!;
  if (magic >= batch.MAGIC_V2) return 0;
  const size = readInt32(bytes, start + SIZE_AT) + batch.LOG_OVERHEAD_BYTES;
  return size < BYTES_MIN[magic]! ? 0 : size;
}

/**
 * Whether key and value add up to `size`, as far as the bytes before `end` show. The magic is not enough, because a
 * torn format 2 header also reads as format 0.
 */
export function looksLegacy(bytes: Uint8Array, start: number, size: number, end: number): boolean {
  const keyAt = start + (bytes[start + batch.MAGIC_AT] === 0 ? TIMESTAMP_AT : TIMESTAMP_AT + 8);
  if (keyAt + 4 > end) return false;
  const valueAt = keyAt + 4 + Math.max(0, readInt32(bytes, keyAt));
  if (valueAt + 4 > end) return valueAt + 4 <= start + size;
  const isFilled = valueAt + 4 + Math.max(0, readInt32(bytes, valueAt)) === start + size;
  return isFilled || (start + size <= end && isLegacyMessage(bytes, start, start + size));
}

/** Whether [start, end) is one whole, undamaged message. */
export function isLegacyMessage(bytes: Uint8Array, start: number, end: number): boolean {
  return readUint32(bytes, start + CRC_AT) === crc32(bytes, start + batch.MAGIC_AT, end);
}

/** The CRC stored in the message. */
export function legacyCrcOf(bytes: Uint8Array, start: number): number {
  return readUint32(bytes, start + CRC_AT);
}

/** The codec and timestamp type, in the same bits as in a batch's attributes. */
export function legacyAttributesOf(bytes: Uint8Array, start: number): number {
  const attributes = bytes[start + ATTRIBUTES_AT]!;
  const hasTime = bytes[start + batch.MAGIC_AT] === 1;
  return attributes & (hasTime ? batch.CODEC_MASK | batch.TIMESTAMP_TYPE_BIT : batch.CODEC_MASK);
}

/** -1 in format 0. A wrapper's is the largest of its messages. */
export function legacyTimestampOf(bytes: Uint8Array, start: number): TimestampMs {
  if (bytes[start + batch.MAGIC_AT] === 0) return NO_TIMESTAMP;
  return readInt64(bytes, start + TIMESTAMP_AT) as TimestampMs;
}

/**
 * Converts a message header to the batch header layout, keeping the magic, so header scans need only one parser. A
 * wrapper exposes only its last offset, which therefore also serves as the base offset.
 */
export function describeLegacy(source: Uint8Array, start: number, target: Uint8Array, at: number): void {
  const timestamp = legacyTimestampOf(source, start);
  writeInt64(target, at + batch.BASE_OFFSET_AT, readInt64(source, start));
  writeInt32(target, at + batch.BATCH_LENGTH_AT, readInt32(source, start + SIZE_AT));
  writeInt32(target, at + batch.LEADER_EPOCH_AT, -1);
  target[at + batch.MAGIC_AT] = source[start + batch.MAGIC_AT]!;
  writeInt32(target, at + batch.CRC_AT, readInt32(source, start + CRC_AT));
  writeInt16(target, at + batch.ATTRIBUTES_AT, legacyAttributesOf(source, start));
  writeInt32(target, at + batch.LAST_OFFSET_DELTA_AT, 0);
  writeInt64(target, at + batch.BASE_TIMESTAMP_AT, timestamp);
  writeInt64(target, at + batch.MAX_TIMESTAMP_AT, timestamp);
  writeInt64(target, at + batch.PRODUCER_ID_AT, batch.NO_PRODUCER_ID);
  writeInt16(target, at + batch.PRODUCER_EPOCH_AT, batch.NO_PRODUCER_EPOCH);
  writeInt32(target, at + batch.BASE_SEQUENCE_AT, batch.NO_SEQUENCE);
  writeInt32(target, at + batch.RECORDS_COUNT_AT, 1);
}

/** One message without a wrapper, or within one; key and value are views. */
export interface LegacyRecord {
  readonly offset: Offset;
  readonly timestamp: TimestampMs;
  readonly key: Uint8Array | null;
  readonly value: Uint8Array | null;
  /** The whole message, including its CRC. */
  readonly stored: Uint8Array;
}

/** The fields of the message [start, end). Throws RecordsError when they do not fill it. */
export function readLegacy(bytes: Uint8Array, start: number, end: number): LegacyRecord {
  const keyAt = start + (bytes[start + batch.MAGIC_AT] === 0 ? TIMESTAMP_AT : TIMESTAMP_AT + 8);
  const key = field(bytes, keyAt, end, "key");
  const value = field(bytes, keyAt + 4 + (key?.length ?? 0), end, "value");
  return {
    offset: readInt64(bytes, start) as Offset,
    timestamp: legacyTimestampOf(bytes, start),
    key,
    value,
    stored: bytes.subarray(start, end),
  };
}

function field(bytes: Uint8Array, at: number, end: number, name: string): Uint8Array | null {
  const length = at + 4 <= end ? readInt32(bytes, at) : end;
  if (length < 0) return null;
  if (at + 4 + length > end) throw new RecordsError(`the ${name} of a message runs beyond its end`);
  return bytes.subarray(at + 4, at + 4 + length);
}

/** Parses the decompressed value `unpacked` of the wrapper whose header is at `start`. Throws RecordsError. */
export function readWrapped(wrapper: Uint8Array, start: number, unpacked: Uint8Array): LegacyRecord[] {
  const hasRelativeOffsets = wrapper[start + batch.MAGIC_AT] === 1;
  const isLogAppendTime = (legacyAttributesOf(wrapper, start) & batch.TIMESTAMP_TYPE_BIT) !== 0;
  const logAppendTime = legacyTimestampOf(wrapper, start);
  const records: LegacyRecord[] = [];
  for (let at = 0; at + LEGACY_BYTES_MIN <= unpacked.length;) {
    const size = legacyBytesOf(unpacked, at, unpacked.length);
    if (size === 0) throw new RecordsError("a wrapped message has an impossible size or format");
    // Old producers could append a partial message, which is not part of the topic.
    if (at + size > unpacked.length) break;
    if ((legacyAttributesOf(unpacked, at) & batch.CODEC_MASK) !== 0) {
      throw new RecordsError("a wrapped message is compressed itself");
    }
    const record = readLegacy(unpacked, at, at + size);
    const hasTime = unpacked[at + batch.MAGIC_AT] === 1;
    records.push(isLogAppendTime && hasTime ? { ...record, timestamp: logAppendTime } : record);
    at += size;
  }
  const last = records.at(-1);
  if (last === undefined) throw new RecordsError("a compressed message contains no messages");
  const wrapperOffset = readInt64(wrapper, start);
  // Some producers used relative offsets but left the wrapper's offset at 0.
  if (!hasRelativeOffsets || wrapperOffset === 0) return records;
  const first = wrapperOffset - last.offset;
  if (first < 0) throw new RecordsError(`offset ${wrapperOffset} is too small for what it wraps`);
  return records.map((record) => ({ ...record, offset: (record.offset + first) as Offset }));
}

/** The codec and value of a wrapper, or null for an uncompressed message. Throws RecordsError. */
export function packedLegacyOf(
  bytes: Uint8Array,
  start: number,
  end: number,
): { readonly codec: Codec; readonly bytes: Uint8Array } | null {
  const codec = legacyAttributesOf(bytes, start) & batch.CODEC_MASK;
  if (codec === 0) return null;
  // zstd came with format 2.
  if (codecName(codec) === null || codec === Codec.zstd) {
    throw new RecordsError(`codec ${codec} does not exist in format ${batch.magicOf(bytes, start)}`);
  }
  const { value } = readLegacy(bytes, start, end);
  if (value === null) throw new RecordsError("a compressed message has no value");
  const isOldLz4 = codec === Codec.lz4 && bytes[start + batch.MAGIC_AT] === 0;
  return { codec: codec as Codec, bytes: isOldLz4 ? withRightChecksum(value) : value };
}
