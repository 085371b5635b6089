import { ReadOnlyLog } from "../../../storage/log/read_only_log.ts";
import type { ReadOnlyLogOptions } from "../../../storage/log/read_only_log.ts";
import { isOutOfRange } from "../../../storage/segment/read_plan.ts";
import { copyBlocking } from "../../../storage/read/copy_ranges.ts";
import { batchesIn, recordsOfBatch } from "../../../core/model/batch_run.ts";
import { CompressionError } from "../../../core/model/compression.ts";
import { KafkaError } from "../../../core/model/errors.ts";
import { nextOffsetOf } from "../../../core/model/record_batch.ts";
import { RecordsError } from "../../../core/model/records.ts";

const READ_BYTES = 1024 * 1024;

/** Samples the record keys of one partition from its start, until `bytesMax` is read or the data is unreadable. */
export function* storedKeys(options: ReadOnlyLogOptions, bytesMax: number): Generator<Uint8Array, void, undefined> {
  let log: ReadOnlyLog | null = null;
  try {
    log = new ReadOnlyLog(options);
    let next = log.logStartOffset;
    for (let left = bytesMax; left > 0 && next < log.logEndOffset;) {
      const plan = log.planRead(next, Math.min(READ_BYTES, left), true);
      if (isOutOfRange(plan) || plan.byteCount === 0) return;
      const bytes = copyBlocking(plan);
      let after = next;
      for (const span of batchesIn(bytes, 0, bytes.length)) {
        for (const { key } of recordsOfBatch(bytes, span, next, options.codecs)) if (key !== null) yield key;
        after = nextOffsetOf(bytes, span.start);
      }
      if (after === next) return;
      next = after;
      left -= bytes.length;
    }
  } catch (error) {
    const isDamage = error instanceof KafkaError || error instanceof RecordsError;
    if (!isDamage && !(error instanceof CompressionError)) throw error;
  } finally {
    log?.close();
  }
}
