import { readInt16, readInt32, writeInt16, writeInt32, writeInt64 } from "../../core/base/int64.ts";
import { VarintCursor } from "../../core/base/varint.ts";
import type { TimestampMs } from "../../core/model/offsets.ts";
import {
  ATTRIBUTES_AT, BATCH_HEADER_BYTES, CONTROL_BIT, CRC_AT, PRODUCER_EPOCH_AT, PRODUCER_ID_AT, TRANSACTIONAL_BIT,
} from "../../core/model/record_batch.ts";
import { plainBatch } from "../../core/model/records.ts";
import type { Crc32c } from "../../core/model/records.ts";
import { newBytes } from "../../io/small_arrays.ts";

/** Control record types that the log itself acts on; others pass through it unread. */
export const CONTROL_ABORT = 0;
export const CONTROL_COMMIT = 1;

/** The end of a transaction, as its coordinator wrote it. */
export interface EndTransactionMarker {
  readonly isAbort: boolean;
  readonly coordinatorEpoch: number;
}

/** What ends a transaction in one partition. */
export interface TransactionEnd {
  readonly producerId: number;
  readonly producerEpoch: number;
  /** Leader epoch of the coordinator's partition of `__transaction_state`. */
  readonly coordinatorEpoch: number;
  readonly committed: boolean;
  /** Of the transaction: 2 means that `producerEpoch` was raised for the marker (KIP-890). */
  readonly transactionVersion: number;
  /** Absent: the time of the append. */
  readonly timestamp?: TimestampMs;
}

const MARKER_KEY_BYTES = 4;
const MARKER_VALUE_BYTES = 6;

/** One batch with one control record, which the log stamps. */
export function encodeMarker(end: TransactionEnd, nowMs: TimestampMs, crc32c: Crc32c): Uint8Array {
  const key = new Uint8Array(MARKER_KEY_BYTES);
  writeInt16(key, 2, end.committed ? CONTROL_COMMIT : CONTROL_ABORT);
  const value = new Uint8Array(MARKER_VALUE_BYTES);
  writeInt32(value, 2, end.coordinatorEpoch);
  const bytes = plainBatch([{ key, value }], nowMs, () => 0, TRANSACTIONAL_BIT | CONTROL_BIT, newBytes);
  writeInt64(bytes, PRODUCER_ID_AT, end.producerId);
  writeInt16(bytes, PRODUCER_EPOCH_AT, end.producerEpoch);
  writeInt32(bytes, CRC_AT, crc32c(bytes, ATTRIBUTES_AT, bytes.length));
  return bytes;
}

/** Longest marker batch worth reading: one record of a 4-byte key and a 6-byte value is 78 bytes. */
export const MARKER_BATCH_BYTES_MAX = 1024;

/**
 * The marker in the control batch at `start`, or null when its record is of another type or not
 * readable. Key: version i16 | type i16. Value: version i16 | coordinatorEpoch i32. Both may grow at
 * the end in later versions.
 */
export function endTransactionMarker(
  bytes: Uint8Array,
  start: number,
  end: number,
): EndTransactionMarker | null {
  const cursor = new VarintCursor(bytes, start + BATCH_HEADER_BYTES, end);
  cursor.readVarint(); // length of the record
  cursor.at += 1; // attributes
  cursor.readVarlong(); // timestamp delta
  cursor.readVarint(); // offset delta
  const keyLength = cursor.readVarint();
  const keyAt = cursor.at;
  if (cursor.bad || keyLength < 4 || keyAt + keyLength > end) return null;
  const type = readInt16(bytes, keyAt + 2);
  if (type !== CONTROL_ABORT && type !== CONTROL_COMMIT) return null;
  cursor.at = keyAt + keyLength;
  const valueLength = cursor.readVarint();
  if (cursor.bad || valueLength < 6 || cursor.at + valueLength > end) return null;
  return { isAbort: type === CONTROL_ABORT, coordinatorEpoch: readInt32(bytes, cursor.at + 2) };
}
