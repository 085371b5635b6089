import type { FileReader } from "../../io/disk.ts";
import { legacyBytesOf, legacyTimestampOf } from "../../io/codecs/legacy_message.ts";
import { NO_TIMESTAMP } from "../../core/model/offsets.ts";
import type { TimestampMs } from "../../core/model/offsets.ts";
import { BATCH_HEADER_BYTES, maxTimestampOf } from "../../core/model/record_batch.ts";

/** The largest timestamp of the first batch in a log file that holds `sizeBytes` of them; -1: it has none. */
export function firstTimestampOf(file: FileReader, sizeBytes: number): TimestampMs {
  const header = new Uint8Array(Math.min(BATCH_HEADER_BYTES, sizeBytes));
  const count = file.read(header, 0, header.length, 0);
  if (legacyBytesOf(header, 0, count) > 0) return legacyTimestampOf(header, 0);
  return count < BATCH_HEADER_BYTES ? NO_TIMESTAMP : maxTimestampOf(header, 0);
}
