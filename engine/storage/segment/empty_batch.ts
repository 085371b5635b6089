import { writeInt32 } from "../../core/base/int64.ts";
import type { TimestampMs } from "../../core/model/offsets.ts";
import * as batch from "../../core/model/record_batch.ts";
import { sealBatch } from "../../core/model/records.ts";
import { scans } from "../../io/scans.ts";

/** A batch that spans so many offsets without a record, as compaction leaves them. Every client skips it. */
export function emptyBatch(offsets: number, timestamp: TimestampMs): Uint8Array {
  const { crc32c } = scans();
  const packed = new Uint8Array(0);
  const bytes = sealBatch(
    { bytes: packed, count: offsets, baseTimestamp: timestamp, maxTimestamp: timestamp },
    {
      packed,
      attributes: 0,
      producerId: batch.NO_PRODUCER_ID,
      producerEpoch: batch.NO_PRODUCER_EPOCH,
      baseSequence: batch.NO_SEQUENCE,
    },
    crc32c,
  );
  writeInt32(bytes, batch.RECORDS_COUNT_AT, 0);
  writeInt32(bytes, batch.CRC_AT, crc32c(bytes, batch.ATTRIBUTES_AT, bytes.length) | 0);
  return bytes;
}
