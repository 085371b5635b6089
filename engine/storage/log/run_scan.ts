import {
  RunScan,
  SCAN_BAD_CRC,
  SCAN_FULL,
  SCAN_LENGTH_TOO_SMALL,
  SCAN_OK,
  SCAN_PARTIAL,
} from "../../../native/scan.ts";
import { readInt64 } from "../../core/base/int64.ts";
import {
  isLegacyMessage,
  legacyAttributesOf,
  legacyBytesOf,
  legacyTimestampOf,
} from "../../io/codecs/legacy_message.ts";
import * as batch from "../../core/model/record_batch.ts";
import type { Scans } from "../../io/scans.ts";

/**
 * Like Scans.scanRun, but also accepts message formats 0 and 1. Stops at a format change, where the caller resumes. A
 * legacy message yields a one-record row without producer or leader epoch. A wrapper's last offset also serves as its
 * base offset.
 */
export function scanStored(native: Scans, bytes: Uint8Array, end: number, scan: RunScan): number {
  if (legacyBytesOf(bytes, 0, end) > 0) return scanLegacy(bytes, end, scan);
  const result = native.scanRun(bytes, 0, end, scan);
  if (result === SCAN_OK || result === SCAN_FULL || scan.count === 0) return result;
  // A legacy message may follow, which the next call will detect.
  const { stoppedAt } = scan;
  const mayBeLegacy = stoppedAt + batch.MAGIC_AT < end && bytes[stoppedAt + batch.MAGIC_AT]! < batch.MAGIC_V2;
  return mayBeLegacy ? SCAN_FULL : result;
}

function scanLegacy(bytes: Uint8Array, end: number, out: RunScan): number {
  let at = 0;
  let row = 0;
  let needed = 0;
  let result = SCAN_OK;
  while (at < end) {
    if (row === out.capacity) result = SCAN_FULL;
    else if (end - at < batch.CRC_AT) result = SCAN_PARTIAL;
    else if (bytes[at + batch.MAGIC_AT]! >= batch.MAGIC_V2) result = SCAN_FULL;
    if (result !== SCAN_OK) break;
    const size = legacyBytesOf(bytes, at, Infinity);
    if (size === 0) result = SCAN_LENGTH_TOO_SMALL;
    else if (size > end - at) {
      result = SCAN_PARTIAL;
      needed = size;
    } else if (!isLegacyMessage(bytes, at, at + size)) result = SCAN_BAD_CRC;
    if (result !== SCAN_OK) break;
    fillRow(out, row++, bytes, at, size);
    at += size;
  }
  out.head[0] = row;
  out.head[1] = at;
  out.head[2] = needed;
  out.head[3] = -1;
  return result;
}

function fillRow(out: RunScan, row: number, bytes: Uint8Array, at: number, size: number): void {
  const offset = readInt64(bytes, at + batch.BASE_OFFSET_AT);
  const timestamp = legacyTimestampOf(bytes, at);
  out.baseOffset[row] = offset;
  out.lastOffset[row] = offset;
  out.position[row] = at;
  out.baseTimestamp[row] = timestamp;
  out.maxTimestamp[row] = timestamp;
  out.producerId[row] = batch.NO_PRODUCER_ID;
  out.size[row] = size;
  out.leaderEpoch[row] = -1;
  out.attributes[row] = legacyAttributesOf(bytes, at);
  out.lastOffsetDelta[row] = 0;
  out.producerEpoch[row] = batch.NO_PRODUCER_EPOCH;
  out.baseSequence[row] = batch.NO_SEQUENCE;
  out.recordsCount[row] = 1;
}
