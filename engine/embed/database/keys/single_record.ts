/** Decodes a record without its batch. Its checksum has validated it, and its location has the offset and timestamp. */
import { writeInt32 } from "../../../core/base/int64.ts";
import { VarintCursor } from "../../../core/base/varint.ts";
import type { Offset, TimestampMs } from "../../../core/model/offsets.ts";
import { BATCH_HEADER_BYTES, RECORDS_COUNT_AT } from "../../../core/model/record_batch.ts";
import { RecordCursor } from "../../../core/model/records.ts";
import type { RecordHeader, StoredRecord } from "../../../core/model/records.ts";
import { plainTextOf } from "../../../io/utf8.ts";
import type { FetchedRecord } from "../record_format.ts";
import type { RecordLocation } from "./record_location.ts";

const NO_HEADERS: readonly RecordHeader[] = [];
const ONE_RECORD = new Uint8Array(BATCH_HEADER_BYTES);
writeInt32(ONE_RECORD, RECORDS_COUNT_AT, 1);

export function recordOf(bytes: Uint8Array, { offset, timestamp }: RecordLocation): StoredRecord {
  const { headers, key, value } = new RecordCursor(ONE_RECORD, 0, bytes).next()!;
  return { offset: offset as Offset, timestamp: timestamp as TimestampMs, key, value, headers };
}

/** Leaves out the key, which the caller has looked up. Null unless the record has a text value and no headers. */
export function textRecordOf(bytes: Uint8Array, start: number, location: RecordLocation): FetchedRecord | null {
  const end = start + location.length;
  const cursor = new VarintCursor(bytes, start, end);
  cursor.readUvarint(); // length
  cursor.at++; // attributes
  cursor.readVarlong(); // timestamp delta
  cursor.readUvarint(); // offset delta
  const keyLength = cursor.readVarint();
  cursor.at += keyLength;
  const valueLength = cursor.readVarint();
  // A header count of zero takes the last byte.
  if (valueLength < 0 || cursor.at + valueLength !== end - 1) return null;
  const value = plainTextOf(bytes, cursor.at, end - 1);
  if (value === null) return null;
  const { offset, timestamp } = location;
  return { offset: offset as Offset, timestamp: timestamp as TimestampMs, key: null, value, headers: NO_HEADERS };
}
