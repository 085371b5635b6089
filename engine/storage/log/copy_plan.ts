import { SCAN_OK } from "../../../native/scan.ts";
import type { BatchScan } from "../../../native/scan.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import {
  isLegacyMessage,
  legacyAttributesOf,
  legacyBytesOf,
  legacyTimestampOf,
} from "../../io/codecs/legacy_message.ts";
import { NO_EPOCH, NO_TIMESTAMP } from "../../core/model/offsets.ts";
import type { Offset, TimestampMs } from "../../core/model/offsets.ts";
import * as batch from "../../core/model/record_batch.ts";
import type { Scans } from "../../io/scans.ts";
import { SEGMENT_OFFSET_SPAN_MAX } from "../segment/active_segment.ts";
import { refusal, refuseScan } from "./append_plan.ts";
import type { AppendPlan, AppendRefusal } from "./append_plan.ts";
import { joined, totalBytes } from "../segment/pieces.ts";
import type { ScannedBatch } from "../../io/batch_scanner.ts";

/**
 * Verifies one batch that a follower copies, in any message format, and describes it in `scan`. The topic's
 * limits do not apply: the leader accepted the batch under the limits in force at the time.
 */
export function planCopy(
  native: Scans,
  records: readonly Uint8Array[],
  scan: BatchScan,
  logEndOffset: Offset,
  scanned?: ScannedBatch,
): AppendPlan | AppendRefusal {
  const magic = records[0]![batch.MAGIC_AT] ?? -1;
  if (magic === 0 || magic === 1) {
    const message = joined(records, totalBytes(records));
    const isIntact =
      legacyBytesOf(message, 0, message.length) === message.length && isLegacyMessage(message, 0, message.length);
    if (!isIntact) return refusal(ErrorCode.CORRUPT_MESSAGE, `not a valid message of format ${magic}`);
    describeMessage(message, scan, logEndOffset);
  } else {
    const reason = scanned?.readInto(scan) ?? native.scanBatch(records, scan, 0);
    if (reason !== SCAN_OK) return refuseScan(reason, scan, magic);
  }
  return {
    ok: true,
    attributes: scan.attributes,
    maxTimestamp: scan.maxTimestamp as TimestampMs,
    rewritesHeader: false,
    logAppendTimeMs: NO_TIMESTAMP,
  };
}

/** A compressed message shows only its last offset, so the follower takes it to begin where the log ends. */
function describeMessage(message: Uint8Array, scan: BatchScan, logEndOffset: Offset): void {
  const lastOffset = batch.baseOffsetOf(message, 0);
  const delta = lastOffset - logEndOffset;
  scan.attributes = legacyAttributesOf(message, 0);
  const isWrapper = (scan.attributes & batch.CODEC_MASK) !== 0;
  scan.lastOffsetDelta = isWrapper && delta > 0 && delta <= SEGMENT_OFFSET_SPAN_MAX ? delta : 0;
  scan.baseOffset = lastOffset - scan.lastOffsetDelta;
  scan.leaderEpoch = NO_EPOCH;
  scan.maxTimestamp = legacyTimestampOf(message, 0);
  scan.producerId = batch.NO_PRODUCER_ID;
  scan.producerEpoch = batch.NO_PRODUCER_EPOCH;
  scan.baseSequence = batch.NO_SEQUENCE;
}
