/** Messages of formats 0 and 1, as producers and brokers before Kafka 0.11 wrote them. */
import { crc32 } from "../../engine/io/crypto/crc32.ts";
import { writeInt32, writeInt64 } from "../../engine/core/base/int64.ts";
import { Codec } from "../../engine/core/model/compression.ts";
import { codecs } from "./log_harness.ts";

export interface OldRecord {
  readonly offset: number;
  /** Format 0 stores no timestamp. */
  readonly timestamp?: number;
  readonly key?: string | null;
  readonly value: string | null;
}

const utf8 = new TextEncoder();
const LOG_APPEND_TIME = 8;

function message(
  magic: 0 | 1,
  offset: number,
  attributes: number,
  timestamp: number,
  key: Uint8Array | null,
  value: Uint8Array | null,
): Uint8Array {
  const head = magic === 0 ? 18 : 26;
  const bytes = new Uint8Array(head + 8 + (key?.length ?? 0) + (value?.length ?? 0));
  writeInt64(bytes, 0, offset);
  writeInt32(bytes, 8, bytes.length - 12);
  bytes[16] = magic;
  bytes[17] = attributes;
  if (magic === 1) writeInt64(bytes, 18, timestamp);
  let at = head;
  for (const field of [key, value]) {
    writeInt32(bytes, at, field?.length ?? -1);
    if (field !== null) bytes.set(field, at + 4);
    at += 4 + (field?.length ?? 0);
  }
  writeInt32(bytes, 12, crc32(bytes, 16, bytes.length));
  return bytes;
}

const encoded = (text: string | null | undefined) => (text == null ? null : utf8.encode(text));

export function oldMessage(magic: 0 | 1, record: OldRecord): Uint8Array {
  const { key, offset, timestamp = -1, value } = record;
  return message(magic, offset, 0, timestamp, encoded(key), encoded(value));
}

/** Builds a compressed wrapper message. `appendTime` is the LogAppendTime, which applies to all inner messages. */
export function oldWrapper(
  magic: 0 | 1,
  codec: Codec,
  records: readonly OldRecord[],
  appendTime: number | null = null,
): Uint8Array {
  const first = records[0]!.offset;
  const inner = records.map((record) =>
    oldMessage(magic, { ...record, offset: magic === 0 ? record.offset : record.offset - first }),
  );
  const packed = codecs.compressNow(codec, Buffer.concat(inner)).slice();
  // Java producers of format 0 include the frame's magic number in the LZ4 header checksum.
  if (codec === Codec.lz4 && magic === 0) {
    const checksumAt = (packed[4]! & 8) !== 0 ? 14 : 6;
    packed[checksumAt] = (Bun.hash.xxHash32(packed.subarray(0, checksumAt), 0) >>> 8) & 0xff;
  }
  const timestamp = appendTime ?? Math.max(...records.map((record) => record.timestamp ?? -1));
  const attributes = codec | (appendTime === null ? 0 : LOG_APPEND_TIME);
  return message(magic, records.at(-1)!.offset, attributes, timestamp, null, packed);
}
