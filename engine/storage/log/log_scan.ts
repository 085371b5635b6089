import type { RunScan } from "../../../native/scan.ts";
import { SCAN_BAD_CRC, SCAN_FULL, SCAN_OK, SCAN_PARTIAL, scanReasonText } from "../../../native/scan.ts";
import { assert } from "../../core/base/assert.ts";
import type { DiskFile } from "../../io/disk.ts";
import { legacyBytesOf } from "../../io/codecs/legacy_message.ts";
import { BATCH_HEADER_BYTES } from "../../core/model/record_batch.ts";
import type { Scans } from "../../io/scans.ts";
import { scanStored } from "./run_scan.ts";

/** Read at a time; a larger batch makes the buffer grow to its size. */
const CHUNK_BYTES = 1024 * 1024;

/** How the walk over a log file ended. */
export interface ScanOutcome {
  /** Where the valid batches end. */
  readonly validBytes: number;
  /** Bytes of the file. */
  readonly fileBytes: number;
  /** What is wrong with the bytes at `validBytes`; null at the end of the file. */
  readonly reason: string | null;
}

/**
 * Told of each valid batch: row `row` of `scan` is the batch at `position` of the file, its bytes lie at
 * [start, end) of `bytes`. Returns why it must not be taken, or null.
 */
export type BatchVisitor = (
  scan: RunScan,
  row: number,
  position: number,
  bytes: Uint8Array,
  start: number,
) => string | null;

/**
 * Walks a log file from a batch boundary on, verifying each batch by length and CRC, until its end or
 * the first batch that is not valid or that `visit` refuses. Messages of earlier formats are batches of one
 * record to it (run_scan.ts).
 */
export function scanLog(
  native: Scans,
  file: DiskFile,
  scan: RunScan,
  from: number,
  visit: BatchVisitor,
): ScanOutcome {
  const fileBytes = file.size();
  let buffer = new Uint8Array(Math.max(1, Math.min(CHUNK_BYTES, fileBytes - from)));
  let position = from;
  while (position < fileBytes) {
    const wanted = Math.min(buffer.length, fileBytes - position);
    const count = file.read(buffer, 0, wanted, position);
    assert(count === wanted, "log file shrank while scanned", count, wanted);
    const result = scanStored(native, buffer, count, scan);
    for (let row = 0; row < scan.count; row++) {
      const start = scan.position[row]!;
      const reason = visit(scan, row, position + start, buffer, start);
      if (reason !== null) return { validBytes: position + start, fileBytes, reason };
    }
    const stoppedAt = scan.stoppedAt;
    position += stoppedAt;
    if (result === SCAN_OK || result === SCAN_FULL) continue;
    if (result === SCAN_PARTIAL) {
      const left = fileBytes - position;
      const needed = Math.max(scan.neededBytes, BATCH_HEADER_BYTES);
      if (needed <= left) {
        if (needed > buffer.length) buffer = new Uint8Array(needed);
        continue;
      }
      // A message of an earlier format may be shorter than a header.
      if (stoppedAt > 0 && count - stoppedAt < left) continue;
    }
    const isLegacy = result === SCAN_BAD_CRC && legacyBytesOf(buffer, stoppedAt, count) > 0;
    const reason = isLegacy ? "CRC-32 of an old message does not match" : scanReasonText(result);
    return { validBytes: position, fileBytes, reason };
  }
  return { validBytes: position, fileBytes, reason: null };
}
