import {
  SCAN_BAD_CRC,
  SCAN_BAD_MAGIC,
  SCAN_LENGTH_TOO_SMALL,
  SCAN_OK,
  scanReasonText,
} from "../../../native/scan.ts";
import type { BatchScan } from "../../../native/scan.ts";
import { INT64_MAX } from "../../core/base/int64.ts";
import { codecName } from "../../core/model/compression.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { isCompacted } from "../../core/config/log_config.ts";
import type { ExpiryClock } from "../../io/expiry_clock.ts";
import type { LogConfig } from "../../core/config/log_config.ts";
import { NO_TIMESTAMP } from "../../core/model/offsets.ts";
import type { TimestampMs } from "../../core/model/offsets.ts";
import {
  BATCH_HEADER_BYTES,
  CODEC_MASK,
  CONTROL_BIT,
  DELETE_HORIZON_BIT,
  MAGIC_V2,
  RESERVED_ATTRIBUTE_BITS,
  TIMESTAMP_TYPE_BIT,
  attributesOf,
  baseOffsetOf,
  batchBytesOf,
  magicOf,
} from "../../core/model/record_batch.ts";
import type { AppendSource, RecordError } from "./append_result.ts";

const NOT_A_CLIENTS = RESERVED_ATTRIBUTE_BITS | DELETE_HORIZON_BIT;

/** How a batch will be stored. */
export interface AppendPlan {
  readonly ok: true;
  readonly attributes: number;
  readonly maxTimestamp: TimestampMs;
  /** Attributes or maxTimestamp differ from what came: the CRC must be computed again. */
  readonly rewritesHeader: boolean;
  /** -1 unless the topic stamps. */
  readonly logAppendTimeMs: TimestampMs;
}

export interface AppendRefusal {
  readonly ok: false;
  readonly errorCode: ErrorCode;
  readonly message: string;
  readonly recordErrors?: readonly RecordError[];
}

/** The rules that a plan follows. */
export interface AppendRules {
  readonly config: LogConfig;
  readonly source: AppendSource;
  readonly nowMs: TimestampMs;
  /** The system clock, where `nowMs` may be a cluster's time. A timestamp may be as far ahead as either allows. */
  readonly expiry?: Pick<ExpiryClock, "ownMs">;
}

/**
 * What can be refused before the bytes are looked at: a base offset that is not 0, and a batch that is
 * too large, in this order, which is Kafka's. Null: go on and scan.
 */
export function refuseByHeader(
  head: Uint8Array,
  batchBytes: number,
  rules: AppendRules,
): AppendRefusal | null {
  const isWhole = head.length >= BATCH_HEADER_BYTES && magicOf(head, 0) === MAGIC_V2 &&
    batchBytesOf(head, 0) === batchBytes;
  if (!isWhole) return null; // the scan says what is wrong
  if (rules.source === "client" && baseOffsetOf(head, 0) !== 0) {
    return refusal(ErrorCode.INVALID_RECORD, "the base offset of a produced batch must be 0");
  }
  // The end of a transaction must always find room: what it ends was let in.
  const isMarker = rules.source === "coordinator" && (attributesOf(head, 0) & CONTROL_BIT) !== 0;
  if (rules.source !== "raft" && !isMarker && batchBytes > rules.config.maxMessageBytes) {
    return refusal(
      ErrorCode.MESSAGE_TOO_LARGE,
      `a batch of ${batchBytes} bytes is larger than max.message.bytes, ` +
        `${rules.config.maxMessageBytes}`,
    );
  }
  return null;
}

/**
 * Judges a scanned batch and decides how it is stored. Pure. The order of the checks is Kafka's: the
 * frame, the CRC, the header, the records, the size of a segment. `magic` is that of the bytes.
 */
export function planAppend(
  reason: number,
  scan: BatchScan,
  magic: number,
  batchBytes: number,
  rules: AppendRules,
): AppendPlan | AppendRefusal {
  if (reason !== SCAN_OK) return refuseScan(reason, scan, magic);
  const { config, source } = rules;
  if (source === "client") {
    const refused = refuseClientHeader(scan) ?? refuseClientRecords(scan, rules);
    if (refused !== null) return refused;
  }
  if (batchBytes > config.segmentBytes) {
    return refusal(
      ErrorCode.RECORD_LIST_TOO_LARGE,
      `a batch of ${batchBytes} bytes is larger than a segment, ${config.segmentBytes}`,
    );
  }
  return planHeader(scan, rules);
}

export function refuseScan(reason: number, scan: BatchScan, magic: number): AppendRefusal {
  const isCorrupt = reason === SCAN_BAD_CRC || reason === SCAN_LENGTH_TOO_SMALL ||
    reason === SCAN_BAD_MAGIC && magic > MAGIC_V2;
  const message = `not a valid batch: ${scanReasonText(reason)}`;
  if (isCorrupt) return refusal(ErrorCode.CORRUPT_MESSAGE, message);
  if (scan.badRecord < 0) return refusal(ErrorCode.INVALID_RECORD, message);
  const batchIndex = scan.badRecord;
  return refusal(ErrorCode.INVALID_RECORD, message, [{ batchIndex, message: scanReasonText(reason) }]);
}

/** What no producer may say. */
export function refuseClientHeader(scan: BatchScan): AppendRefusal | null {
  const { attributes } = scan;
  if ((attributes & CONTROL_BIT) !== 0) {
    return refusal(ErrorCode.INVALID_RECORD, "clients may not write control records");
  }
  if (scan.producerId >= 0 && scan.baseSequence < 0) {
    return refusal(
      ErrorCode.INVALID_RECORD,
      `sequence ${scan.baseSequence} in a batch of producer ${scan.producerId}`,
    );
  }
  if (codecName(attributes & CODEC_MASK) === null) {
    return refusal(
      ErrorCode.UNSUPPORTED_COMPRESSION_TYPE,
      `compression type ${attributes & CODEC_MASK} is unknown`,
    );
  }
  return null;
}

/**
 * Keys and timestamps. Of a compressed batch only what its header says is judged here: its records were
 * judged before (batch_preparation.ts).
 */
export function refuseClientRecords(scan: BatchScan, rules: AppendRules): AppendRefusal | null {
  const { config } = rules;
  const timestampError = timestampErrorOf(scan, rules);
  if (timestampError !== null) {
    return refusal(ErrorCode.INVALID_TIMESTAMP, timestampError, [
      { batchIndex: 0, message: timestampError },
    ]);
  }
  if (scan.hasNullKey && isCompacted(config)) {
    return refusal(ErrorCode.INVALID_RECORD, NULL_KEY_MESSAGE, [
      { batchIndex: scan.firstNullKey, message: NULL_KEY_MESSAGE },
    ]);
  }
  return null;
}

export const NULL_KEY_MESSAGE = "a compacted topic accepts no record without a key";
/** Whoever claims it has stamped every record of the batch with the header's timestamp. */
export const STAMP_MESSAGE = "a producer may not claim the broker's timestamp type";

function timestampErrorOf(scan: BatchScan, rules: AppendRules): string | null {
  const isStamped = (scan.attributes & TIMESTAMP_TYPE_BIT) !== 0;
  if (rules.config.messageTimestampType === "LogAppendTime") return isStamped ? STAMP_MESSAGE : null;
  const isOfRecords = scan.walked && !isStamped;
  const latest = isOfRecords ? scan.walkedMaxTimestamp : scan.maxTimestamp;
  const earliest = isOfRecords ? scan.walkedMinTimestamp : latest;
  if (latest === NO_TIMESTAMP) return isStamped ? STAMP_MESSAGE : null;
  return timestampLimitError(earliest, latest, rules);
}

/** Why timestamps from `earliest` to `latest`, a producer's, are beyond what the topic takes. */
export function timestampLimitError(
  earliest: number,
  latest: number,
  { config, expiry, nowMs }: AppendRules,
): string | null {
  const aheadMs = latest - config.messageTimestampAfterMaxMs;
  if (aheadMs > nowMs && aheadMs > (expiry?.ownMs() ?? nowMs)) {
    return `timestamp ${latest} is more than message.timestamp.after.max.ms ahead of ${nowMs}`;
  }
  const limit = config.messageTimestampBeforeMaxMs;
  if (limit < INT64_MAX && earliest !== NO_TIMESTAMP && earliest < nowMs - limit) {
    return `timestamp ${earliest} is more than message.timestamp.before.max.ms behind ${nowMs}`;
  }
  return null;
}

/**
 * LogAppendTime topics stamp the batch; CreateTime topics clear a stamp that a producer forged and
 * correct a maxTimestamp that its records do not bear out. Bits that mean nothing, or only to the
 * cleaner, are cleared in either.
 */
function planHeader(scan: BatchScan, { config, source, nowMs }: AppendRules): AppendPlan {
  let attributes = source === "client" ? scan.attributes & ~NOT_A_CLIENTS : scan.attributes;
  let maxTimestamp = scan.maxTimestamp as TimestampMs;
  let logAppendTimeMs = NO_TIMESTAMP;
  if (config.messageTimestampType === "LogAppendTime" && source !== "raft") {
    attributes |= TIMESTAMP_TYPE_BIT;
    maxTimestamp = nowMs;
    logAppendTimeMs = nowMs;
  } else if (source === "client") {
    attributes &= ~TIMESTAMP_TYPE_BIT;
    if (scan.walked) maxTimestamp = scan.walkedMaxTimestamp as TimestampMs;
  }
  return {
    ok: true,
    attributes,
    maxTimestamp,
    rewritesHeader: attributes !== scan.attributes || maxTimestamp !== scan.maxTimestamp,
    logAppendTimeMs,
  };
}

export function refusal(
  errorCode: ErrorCode,
  message: string,
  recordErrors?: readonly RecordError[],
): AppendRefusal {
  return recordErrors === undefined
    ? { ok: false, errorCode, message }
    : { ok: false, errorCode, message, recordErrors };
}
