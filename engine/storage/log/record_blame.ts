import { ErrorCode } from "../../core/model/error_code.ts";
import { isCompacted } from "../../core/config/log_config.ts";
import { BATCH_HEADER_BYTES, CODEC_MASK, attributesOf } from "../../core/model/record_batch.ts";
import { readRecords } from "../../core/model/records.ts";
import { NULL_KEY_MESSAGE, STAMP_MESSAGE, timestampLimitError } from "./append_plan.ts";
import type { AppendRefusal, AppendRules } from "./append_plan.ts";
import type { RecordError } from "./append_result.ts";
import { joined, totalBytes } from "../segment/pieces.ts";

/**
 * A refusal for keys or timestamps with every record that is to blame, not only the first that the scan
 * met: clients fail these for good, and send the others of the batch again (KIP-467). One late timestamp
 * makes it INVALID_TIMESTAMP, as in Kafka. `pieces` are those of the one batch that the scan found valid.
 * A packed one was judged by its header: its refusal stays as it is.
 */
export function blameEveryRecord(
  refusal: AppendRefusal,
  pieces: readonly Uint8Array[],
  rules: AppendRules,
): AppendRefusal {
  if (!isOfManyRecords(refusal)) return refusal;
  const batch = joined(pieces, totalBytes(pieces));
  if ((attributesOf(batch, 0) & CODEC_MASK) !== 0) return refusal;
  const recordErrors: RecordError[] = [];
  const needsKeys = isCompacted(rules.config);
  const isStamp = refusal.message === STAMP_MESSAGE;
  let index = 0;
  for (const { key, timestamp } of readRecords(batch, 0, batch.subarray(BATCH_HEADER_BYTES))) {
    const message = needsKeys && key === null
      ? NULL_KEY_MESSAGE
      : isStamp ? STAMP_MESSAGE : timestampLimitError(timestamp, timestamp, rules);
    if (message !== null) recordErrors.push({ batchIndex: index, message });
    index++;
  }
  return recordErrors.length === 0 ? refusal : { ...refusal, recordErrors };
}

/** For keys or timestamps: more records than the one that the scan met may be to blame. */
export function isOfManyRecords(refusal: AppendRefusal | null): boolean {
  return refusal !== null && (refusal.errorCode === ErrorCode.INVALID_TIMESTAMP ||
    refusal.recordErrors?.[0]?.message === NULL_KEY_MESSAGE);
}
