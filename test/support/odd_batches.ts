/**
 * Named record batches, in any codec, with an unusual or malformed header, records or compressed stream.
 * The expected results are in odd_outcomes.ts.
 */
import { writeInt16, writeInt32, writeInt64 } from "../../engine/core/base/int64.ts";
import { writeVarint, writeVarlong } from "../../engine/core/base/varint.ts";
import { NativeCodecs } from "../../engine/io/codecs/compression.ts";
import { Codec } from "../../engine/core/model/compression.ts";
import * as batch from "../../engine/core/model/record_batch.ts";
import { crc32c } from "../../native/crc32c.ts";

export const BASE_TIME = 1_760_000_000_000;
const codecs = new NativeCodecs();
const utf8 = new TextEncoder();

/** Length fields are correct unless overridden. */
export interface OddRecord {
  readonly attributes?: number;
  readonly timestampDelta?: number;
  readonly offsetDelta?: number;
  readonly key?: string | null;
  readonly value?: string | null;
  readonly keyLength?: number;
  readonly valueLength?: number;
  readonly headers?: readonly OddHeader[];
  readonly headersCount?: number;
  /** Added to the record's length prefix. */
  readonly lengthError?: number;
  /** Trailing bytes after the last field. The record's length includes them. */
  readonly behind?: readonly number[];
}

export interface OddHeader {
  readonly key: string | null;
  readonly value: string | null;
  readonly valueLength?: number;
}

export interface OddBatch {
  readonly records?: readonly OddRecord[];
  /** Trailing bytes after the last record, inside the compressed stream. */
  readonly behind?: readonly number[];
  readonly baseTimestamp?: number;
  readonly maxTimestamp?: number;
  readonly count?: number;
  readonly lastOffsetDelta?: number;
  /** Attribute bits other than the codec. */
  readonly attributes?: number;
  readonly producer?: { readonly id: number; readonly epoch: number; readonly sequence: number };
  /** Transforms the compressed records. */
  readonly packed?: (packed: Uint8Array, plain: Uint8Array, codec: Codec) => Uint8Array;
}

/** Three records, k0 to k2, a second apart. */
export const THREE: readonly OddRecord[] = [0, 1, 2].map((index) => ({ timestampDelta: index * 1000 }));

export function oddBatch(codec: Codec, odd: OddBatch): Uint8Array {
  const records = odd.records ?? THREE;
  const plain = Buffer.concat([...records.map(encodeRecord), Uint8Array.from(odd.behind ?? [])]);
  const packed = codec === Codec.none ? plain : codecs.compressNow(codec, plain);
  const body = odd.packed === undefined ? packed : odd.packed(packed, plain, codec);
  const bytes = new Uint8Array(batch.BATCH_HEADER_BYTES + body.length);
  const { producer } = odd;
  const baseTimestamp = odd.baseTimestamp ?? BASE_TIME;
  const latest = Math.max(...records.map(({ timestampDelta }) => timestampDelta ?? 0));
  writeInt32(bytes, batch.BATCH_LENGTH_AT, bytes.length - batch.LOG_OVERHEAD_BYTES);
  writeInt32(bytes, batch.LEADER_EPOCH_AT, -1);
  bytes[batch.MAGIC_AT] = batch.MAGIC_V2;
  writeInt16(bytes, batch.ATTRIBUTES_AT, (odd.attributes ?? 0) | codec);
  writeInt32(bytes, batch.LAST_OFFSET_DELTA_AT, odd.lastOffsetDelta ?? records.length - 1);
  writeInt64(bytes, batch.BASE_TIMESTAMP_AT, baseTimestamp);
  writeInt64(bytes, batch.MAX_TIMESTAMP_AT, odd.maxTimestamp ?? baseTimestamp + latest);
  writeInt64(bytes, batch.PRODUCER_ID_AT, producer?.id ?? -1);
  writeInt16(bytes, batch.PRODUCER_EPOCH_AT, producer?.epoch ?? -1);
  writeInt32(bytes, batch.BASE_SEQUENCE_AT, producer?.sequence ?? -1);
  writeInt32(bytes, batch.RECORDS_COUNT_AT, odd.count ?? records.length);
  bytes.set(body, batch.BATCH_HEADER_BYTES);
  writeInt32(bytes, batch.CRC_AT, crc32c(bytes, batch.ATTRIBUTES_AT, bytes.length));
  return bytes;
}

function encodeRecord(record: OddRecord, index: number): Uint8Array {
  const body = new Uint8Array(1000);
  let at = 0;
  const put = (text: string | null, length?: number) => {
    const bytes = text === null ? null : utf8.encode(text);
    at = writeVarint(body, at, length ?? bytes?.length ?? -1);
    if (bytes === null) return;
    body.set(bytes, at);
    at += bytes.length;
  };
  const headers = record.headers ?? [];
  body[at++] = record.attributes ?? 0;
  at = writeVarlong(body, at, record.timestampDelta ?? 0);
  at = writeVarint(body, at, record.offsetDelta ?? index);
  put(record.key === undefined ? `k${index}` : record.key, record.keyLength);
  put(record.value === undefined ? `v${index}` : record.value, record.valueLength);
  at = writeVarint(body, at, record.headersCount ?? headers.length);
  for (const header of headers) {
    put(header.key);
    put(header.value, header.valueLength);
  }
  for (const byte of record.behind ?? []) body[at++] = byte;
  const length = new Uint8Array(5);
  const lengthEnd = writeVarint(length, 0, at + (record.lengthError ?? 0));
  return Buffer.concat([length.subarray(0, lengthEnd), body.subarray(0, at)]);
}

/** The three records with a change to the second one. */
const second = (change: OddRecord): readonly OddRecord[] =>
  THREE.map((record, index) => (index === 1 ? { ...record, ...change } : record));

const deltas = (...offsetDeltas: number[]): readonly OddRecord[] =>
  offsetDeltas.map((offsetDelta) => ({ offsetDelta }));

/** Splits `plain` at `at`, and compresses each part as a separate stream. */
const twoStreams =
  (at: number) =>
  (_: Uint8Array, plain: Uint8Array, codec: Codec): Uint8Array => {
    if (codec === Codec.none) return plain;
    return Buffer.concat([plain.subarray(0, at), plain.subarray(at)].map((part) => codecs.compressNow(codec, part)));
  };
const cutOff =
  (bytes: number) =>
  (packed: Uint8Array): Uint8Array =>
    packed.subarray(0, packed.length - bytes);
const followedBy =
  (...bytes: number[]) =>
  (packed: Uint8Array): Uint8Array =>
    Buffer.concat([packed, Uint8Array.from(bytes)]);

const LENGTH_OF_FIRST = 11;

export const ODD_BATCHES: Readonly<Record<string, OddBatch>> = {
  right: {},
  "one record": { records: [{}] },

  "max timestamp absent": { maxTimestamp: -1 },
  "max timestamp too small": { maxTimestamp: BASE_TIME },
  "max timestamp too large": { maxTimestamp: BASE_TIME + 9000 },
  "max timestamp far ahead": { maxTimestamp: BASE_TIME * 2 },
  "max timestamp 0": { maxTimestamp: 0 },
  "max timestamp of the first record": { records: second({ timestampDelta: -5000 }), maxTimestamp: BASE_TIME },
  "timestamps that go back": { records: [{ timestampDelta: 9 }, { timestampDelta: 5 }, { timestampDelta: 1 }] },
  "base timestamp absent, no deltas": { records: [{}, {}], baseTimestamp: -1 },
  "base timestamp absent": { baseTimestamp: -1 },
  "base timestamp 0": { baseTimestamp: 0 },
  "timestamps before 1970": { baseTimestamp: -5000, maxTimestamp: -3000 },
  "base timestamp far ahead": { baseTimestamp: BASE_TIME * 2 },
  "a record far ahead": { records: second({ timestampDelta: BASE_TIME }), maxTimestamp: BASE_TIME },
  "a record before 1970": { records: second({ timestampDelta: -BASE_TIME - 1000 }) },
  "the broker's timestamp type": { attributes: batch.TIMESTAMP_TYPE_BIT },
  "the broker's timestamp type, no max": { attributes: batch.TIMESTAMP_TYPE_BIT, maxTimestamp: -1 },
  "the broker's timestamp type, max far ahead": { attributes: batch.TIMESTAMP_TYPE_BIT, maxTimestamp: BASE_TIME * 2 },

  "count too high": { count: 5, lastOffsetDelta: 4 },
  "count too high by one": { count: 4, lastOffsetDelta: 3 },
  "count too low": { count: 2, lastOffsetDelta: 1 },
  "count unlike last offset delta": { count: 2 },
  "count 0": { count: 0, lastOffsetDelta: -1 },
  "count 0, offsets": { count: 0 },
  "count negative": { count: -1, lastOffsetDelta: -2 },
  "last offset delta too high": { lastOffsetDelta: 7 },
  "last offset delta too low": { lastOffsetDelta: 1 },
  "last offset delta negative": { lastOffsetDelta: -1 },

  "offset deltas with a gap": { records: deltas(0, 1, 5) },
  "offset deltas from 1": { records: deltas(1, 2, 3) },
  "offset deltas all 0": { records: deltas(0, 0, 0) },
  "offset deltas going back": { records: deltas(2, 1, 0) },
  "offset deltas negative": { records: deltas(-1, 0, 1) },

  "null key": { records: second({ key: null }) },
  "null value": { records: second({ value: null }) },
  header: {
    records: second({
      headers: [
        { key: "h", value: "x" },
        { key: "", value: null },
      ],
    }),
  },
  "header key null": { records: second({ headers: [{ key: null, value: "x" }] }) },
  "header value length -2": { records: second({ headers: [{ key: "h", value: null, valueLength: -2 }] }) },
  "headers count negative": { records: second({ headersCount: -1 }) },
  "headers count too high": { records: second({ headersCount: 3 }) },
  "headers count too high for the batch": { records: second({ headersCount: 1_000_000 }) },
  "headers count too low": { records: second({ headers: [{ key: "h", value: "x" }], headersCount: 0 }) },
  "key length -2": { records: second({ key: null, keyLength: -2 }) },
  "key length too high": { records: second({ keyLength: 3 }) },
  "key length beyond the batch": { records: second({ keyLength: 5000 }) },
  "value length -2": { records: second({ value: null, valueLength: -2 }) },
  "value length too low": { records: second({ valueLength: 1 }) },
  "value length beyond the batch": { records: second({ valueLength: 5000 }) },
  "value length of the last beyond the batch": { records: [{}, { valueLength: 5000 }] },
  "record length too low": { records: second({ lengthError: -1 }) },
  "record length too high": { records: second({ lengthError: 1 }) },
  "record length of the last too high": { records: [{}, { lengthError: 1 }] },
  "record length 0": { records: second({ lengthError: -10 }) },
  "record length negative": { records: second({ lengthError: -30 }) },
  "record longer than its fields": { records: second({ behind: [7, 7] }) },
  "record attributes": { records: second({ attributes: 1 }) },
  "a byte behind the records": { behind: [0] },
  "bytes behind the records": { behind: [9, 9, 9, 9, 9, 9, 9, 9, 9, 9, 9, 9] },

  "stream cut off by a byte": { packed: cutOff(1) },
  "stream cut off by 4 bytes": { packed: cutOff(4) },
  "stream cut off by 8 bytes": { packed: cutOff(8) },
  "stream cut off in the middle": { packed: (packed) => packed.subarray(0, packed.length >> 1) },
  "stream empty": { packed: () => new Uint8Array(0) },
  "stream of nothing": { packed: (_, plain, codec) => codecs.compressNow(codec, plain.subarray(0, 0)) },
  "stream of noise": { packed: (packed) => packed.map((_, index) => (index * 73 + 11) & 255) },
  "stream damaged": {
    packed: (packed) => packed.map((byte, index) => (index === packed.length >> 1 ? byte ^ 0x55 : byte)),
  },
  "zero behind the stream": { packed: followedBy(0) },
  "bytes behind the stream": { packed: followedBy(1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12) },
  "zeros behind the stream": { packed: followedBy(...new Array<number>(40).fill(0)) },
  "two streams, cut between records": { packed: twoStreams(LENGTH_OF_FIRST) },
  "two streams, cut in a record": { packed: twoStreams(LENGTH_OF_FIRST + 5) },
  "two streams, the first of nothing": { packed: twoStreams(0) },
  "two streams, the second of nothing": {
    packed: (packed, plain, codec) => Buffer.concat([packed, codecs.compressNow(codec, plain.subarray(0, 0))]),
  },
  "uncompressed under a codec's name": { packed: (_, plain) => plain },
  "another codec's stream": {
    packed: (_, plain, codec) => codecs.compressNow(codec === Codec.gzip ? Codec.zstd : Codec.gzip, plain),
  },

  "a control batch": { attributes: batch.CONTROL_BIT },
  "an unused attribute": { attributes: 0x80 },
  "an unused attribute above": { attributes: 0x400 },
  "a delete horizon": { attributes: batch.DELETE_HORIZON_BIT },
  "a producer without a sequence": { producer: { id: 4000, epoch: 0, sequence: -1 } },
  "a producer": { producer: { id: 4001, epoch: 0, sequence: 0 } },
};
