import { writeInt16, writeInt32, writeInt64 } from "../../core/base/int64.ts";
import { ATTRIBUTES_AT, CRC_AT, MAX_TIMESTAMP_AT } from "../../core/model/record_batch.ts";
import { scans } from "../../io/scans.ts";
import type { AppendPlan } from "./append_plan.ts";

/** Sets the fields that a leader may correct, and the CRC, in place. The first piece holds the whole header. */
export function rewriteHeader(
  records: readonly Uint8Array[],
  { attributes, maxTimestamp }: Pick<AppendPlan, "attributes" | "maxTimestamp">,
): void {
  const head = records[0]!;
  writeInt16(head, ATTRIBUTES_AT, attributes);
  writeInt64(head, MAX_TIMESTAMP_AT, maxTimestamp);
  const covered = [head.subarray(ATTRIBUTES_AT), ...records.slice(1)];
  writeInt32(head, CRC_AT, scans().crc32cPieces(covered));
}
