import { assert } from "../../core/base/assert.ts";
import { writeInt32, writeInt64 } from "../../core/base/int64.ts";
import { sizeOfVarint, sizeOfVarlong, writeVarint, writeVarlong } from "../../core/base/varint.ts";
import type { Codecs } from "../../core/model/compression.ts";
import {
  LEGACY_BYTES_MIN,
  isLegacyMessage,
  legacyAttributesOf,
  legacyBytesOf,
  packedLegacyOf,
  readLegacy,
  readWrapped,
} from "./legacy_message.ts";
import type { LegacyRecord } from "./legacy_message.ts";
import * as batch from "../../core/model/record_batch.ts";
import { RecordsError, sealBatch } from "../../core/model/records.ts";
import type { Crc32c, RecordsRegion } from "../../core/model/records.ts";

/**
 * Converts messages of formats 0 and 1 to format 2 batches without compression, producer or leader epoch, for code that
 * inspects records. Stored data and data sent to clients are unchanged.
 */

/** Records as in a batch of format 2; `records` ascend by offset. */
function regionOf(records: readonly LegacyRecord[]): RecordsRegion {
  const { offset: baseOffset, timestamp: baseTimestamp } = records[0]!;
  let maxTimestamp = baseTimestamp;
  let before = baseOffset - 1;
  let size = 0;
  for (const record of records) {
    const { offset, timestamp } = record;
    if (offset <= before) throw new RecordsError(`offset ${offset} comes after ${before} in one message`);
    before = offset;
    if (timestamp > maxTimestamp) maxTimestamp = timestamp;
    const body = bodyBytes(record, baseOffset, baseTimestamp);
    size += sizeOfVarint(body) + body;
  }
  const bytes = new Uint8Array(size);
  let at = 0;
  for (const record of records) {
    at = writeVarint(bytes, at, bodyBytes(record, baseOffset, baseTimestamp));
    bytes[at++] = 0; // attributes
    at = writeVarlong(bytes, at, record.timestamp - baseTimestamp);
    at = writeVarint(bytes, at, record.offset - baseOffset);
    at = writeField(bytes, at, record.key);
    at = writeField(bytes, at, record.value);
    bytes[at++] = 0; // no headers
  }
  assert(at === size, "upgraded records of another size than planned", at, size);
  return { bytes, count: records.length, baseTimestamp, maxTimestamp };
}

/** The size of a record, excluding its length prefix. */
function bodyBytes(record: LegacyRecord, baseOffset: number, baseTimestamp: number): number {
  const { key, offset, timestamp, value } = record;
  return (
    2 +
    sizeOfVarlong(timestamp - baseTimestamp) +
    sizeOfVarint(offset - baseOffset) +
    fieldBytes(key) +
    fieldBytes(value)
  );
}

function fieldBytes(field: Uint8Array | null): number {
  return field === null ? 1 : sizeOfVarint(field.length) + field.length;
}

function writeField(bytes: Uint8Array, at: number, field: Uint8Array | null): number {
  if (field === null) return writeVarint(bytes, at, -1);
  const start = writeVarint(bytes, at, field.length);
  bytes.set(field, start);
  return start + field.length;
}

/** Builds the batch around `packed`, which is `region` compressed with the codec in `attributes`. */
function sealed(
  records: readonly LegacyRecord[],
  region: RecordsRegion,
  packed: Uint8Array,
  attributes: number,
  crc32c: Crc32c,
): Uint8Array {
  const { NO_PRODUCER_EPOCH, NO_PRODUCER_ID, NO_SEQUENCE } = batch;
  const bytes = sealBatch(
    region,
    { packed, attributes, producerId: NO_PRODUCER_ID, producerEpoch: NO_PRODUCER_EPOCH, baseSequence: NO_SEQUENCE },
    crc32c,
  );
  const { offset: baseOffset } = records[0]!;
  writeInt64(bytes, batch.BASE_OFFSET_AT, baseOffset);
  const lastOffsetDelta = records.at(-1)!.offset - baseOffset;
  if (lastOffsetDelta === records.length - 1) return bytes;
  // Compaction has left gaps.
  writeInt32(bytes, batch.LAST_OFFSET_DELTA_AT, lastOffsetDelta);
  writeInt32(bytes, batch.CRC_AT, crc32c(bytes, batch.ATTRIBUTES_AT, bytes.length));
  return bytes;
}

/** Whether `bytes` starts with a message of format 0 or 1, and so needs `upgradedRun`. */
export function startsLegacy(bytes: Uint8Array): boolean {
  return legacyBytesOf(bytes, 0, bytes.length) > 0;
}

export interface UpgradeTools {
  readonly codecs: Codecs;
  readonly crc32c: Crc32c;
  /** The maximum decompressed size of one wrapper. */
  readonly unpackedBytesMax: number;
  /** Recompresses with the original codec, for output that will be stored. */
  readonly keepsCodec?: boolean;
  /** Called between messages to yield to the event loop. */
  readonly giveWay?: () => Promise<void>;
}

/** Messages between two calls of `giveWay`: less than a millisecond's work when they are small. */
const MESSAGES_PER_TURN = 256;

export interface UpgradedRun {
  readonly bytes: Uint8Array;
  /** The number of input bytes consumed. */
  readonly sourceBytes: number;
}

/**
 * Converts the complete batches and messages in `bytes` to format 2, stopping at truncated or unrecognized data. Large
 * wrappers are decompressed off the event loop. Throws RecordsError or CompressionError.
 */
export async function upgradedRun(bytes: Uint8Array, tools: UpgradeTools): Promise<UpgradedRun> {
  const pieces: Uint8Array[] = [];
  let at = 0;
  while (at + batch.CRC_AT <= bytes.length) {
    const isLegacy = batch.magicOf(bytes, at) < batch.MAGIC_V2;
    const size = isLegacy ? legacyBytesOf(bytes, at, bytes.length) : batch.batchBytesOf(bytes, at);
    if (size < (isLegacy ? LEGACY_BYTES_MIN : batch.BATCH_HEADER_BYTES) || at + size > bytes.length) break;
    const upgraded = isLegacy ? upgradedMessage(bytes, at, at + size, tools) : bytes.subarray(at, at + size);
    pieces.push(upgraded instanceof Promise ? await upgraded : upgraded);
    at += size;
    if (pieces.length % MESSAGES_PER_TURN === 0) await tools.giveWay?.();
  }
  return { bytes: Buffer.concat(pieces), sourceBytes: at };
}

/** Codecs run on the event loop up to this size, because a thread handoff would cost more. */
const CODEC_NOW_BYTES_MAX = 32 * 1024;

/** Converts the message [start, end) to a batch. Returns a promise if a codec runs off the event loop. */
export function upgradedMessage(
  bytes: Uint8Array,
  start: number,
  end: number,
  tools: UpgradeTools,
): Uint8Array | Promise<Uint8Array> {
  if (!isLegacyMessage(bytes, start, end)) throw new RecordsError("the CRC of an old message does not match");
  const { codecs, crc32c, unpackedBytesMax } = tools;
  const timeBit = legacyAttributesOf(bytes, start) & batch.TIMESTAMP_TYPE_BIT;
  const packed = packedLegacyOf(bytes, start, end);
  if (packed === null) {
    const records = [readLegacy(bytes, start, end)];
    const region = regionOf(records);
    return sealed(records, region, region.bytes, timeBit, crc32c);
  }
  const { codec } = packed;
  const rewrapped = (unpacked: Uint8Array): Uint8Array | Promise<Uint8Array> => {
    const records = readWrapped(bytes, start, unpacked);
    const region = regionOf(records);
    if (tools.keepsCodec !== true) return sealed(records, region, region.bytes, timeBit, crc32c);
    const withPacked = (repacked: Uint8Array) => sealed(records, region, repacked, timeBit | codec, crc32c);
    return region.bytes.length <= CODEC_NOW_BYTES_MAX
      ? withPacked(codecs.compressNow(codec, region.bytes))
      : codecs.compress(codec, region.bytes).then(withPacked);
  };
  return packed.bytes.length <= CODEC_NOW_BYTES_MAX
    ? rewrapped(codecs.decompressNow(codec, packed.bytes, unpackedBytesMax))
    : codecs.decompress(codec, packed.bytes, unpackedBytesMax).then(rewrapped);
}
