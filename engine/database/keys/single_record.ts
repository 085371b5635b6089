/** Decodes a record without its batch. Its checksum has validated it, and its location has the offset and timestamp. */
import { writeInt32 } from "../../core/base/int64.ts";
import type { Offset, TimestampMs } from "../../core/model/offsets.ts";
import { BATCH_HEADER_BYTES, RECORDS_COUNT_AT } from "../../core/model/record_batch.ts";
import { RecordCursor } from "../../core/model/records.ts";
import type { RecordHeader, StoredRecord } from "../../core/model/records.ts";
import { plainTextOf } from "../../io/text_bytes.ts";
import type { FetchedRecord } from "../records.ts";
import type { RecordLocation } from "./record_location.ts";

const NO_HEADERS: readonly RecordHeader[] = [];
const ONE_RECORD = new Uint8Array(BATCH_HEADER_BYTES);
writeInt32(ONE_RECORD, RECORDS_COUNT_AT, 1);

export function recordOf(
  bytes: Uint8Array,
  { offset, timestamp }: Pick<RecordLocation, "offset" | "timestamp">,
): StoredRecord {
  const { headers, key, value } = new RecordCursor(ONE_RECORD, 0, bytes).next()!;
  return { offset: offset as Offset, timestamp: timestamp as TimestampMs, key, value, headers };
}

/** Leaves out the key, which the caller has looked up. Null unless the record has a text value and no headers. */
export function textRecordOf(bytes: Uint8Array, start: number, location: RecordLocation): FetchedRecord | null {
  const end = start + location.length;
  // The length, the attributes, and the deltas of the timestamp and the offset.
  const keyAt = afterVarint(bytes, afterVarint(bytes, afterVarint(bytes, start) + 1));
  const keyLength = lengthAt(bytes, keyAt);
  if (keyLength < 0) return null;
  const valueAt = afterVarint(bytes, keyAt) + keyLength;
  const valueLength = lengthAt(bytes, valueAt);
  const valueStart = afterVarint(bytes, valueAt);
  // A header count of zero takes the last byte.
  if (valueLength < 0 || valueStart + valueLength !== end - 1) return null;
  const value = plainTextOf(bytes, valueStart, end - 1);
  if (value === null) return null;
  const { offset, timestamp } = location;
  return { offset: offset as Offset, timestamp: timestamp as TimestampMs, key: null, value, headers: NO_HEADERS };
}

/** Negative for a null field, and for one of 8 KiB or more, which is not worth a shortcut. */
function lengthAt(bytes: Uint8Array, at: number): number {
  const first = bytes[at]!;
  if (first < 0x80) return (first & 1) === 0 ? first >> 1 : -1;
  return bytes[at + 1]! < 0x80 ? ((first & 0x7f) | (bytes[at + 1]! << 7)) >> 1 : -1;
}

function afterVarint(bytes: Uint8Array, start: number): number {
  let at = start;
  while (bytes[at]! >= 0x80) at++;
  return at + 1;
}
