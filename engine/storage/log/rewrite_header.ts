import { writeInt16, writeInt32, writeInt64 } from "../../core/base/int64.ts";
import { ATTRIBUTES_AT, CRC_AT, MAX_TIMESTAMP_AT } from "../../core/model/record_batch.ts";
import { scans } from "../../io/scans.ts";
import type { AppendPlan } from "./append_plan.ts";

/** Sets the fields that a leader may correct, and the CRC, in place. The first piece holds the whole header. */
export function rewriteHeader(
  records: readonly Uint8Array[],
  { attributes, maxTimestamp }: Pick<AppendPlan, "attributes" | "maxTimestamp">,
): void {
  const firstChunk = records[0]!;
  writeInt16(firstChunk, ATTRIBUTES_AT, attributes);
  writeInt64(firstChunk, MAX_TIMESTAMP_AT, maxTimestamp);
  const covered = [firstChunk.subarray(ATTRIBUTES_AT), ...records.slice(1)];
  writeInt32(firstChunk, CRC_AT, scans().crc32cPieces(covered));
}
