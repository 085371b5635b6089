import { AbortedProducers } from "../../../engine/core/model/aborted_producers.ts";
import { batchesIn, recordsOfBatch } from "../../../engine/core/model/batch_run.ts";
import type { Codecs } from "../../../engine/core/model/compression.ts";
import { nextOffsetOf } from "../../../engine/core/model/record_batch.ts";
import type { Partition } from "../../../engine/storage/partition/partition.ts";
import { copyBlocking } from "../../../engine/storage/read/copy_ranges.ts";
import { isOutOfRange } from "../../../engine/storage/segment/read_plan.ts";
import { planNow } from "../plan_now.ts";

const text = (field: Uint8Array | null) => (field === null ? null : Buffer.from(field).toString());

/** What a read_committed consumer would get, in one turn, so that no writer or cleaner comes in between. */
export function* committedNow({ index, lastStableOffset, log }: Partition, codecs: Codecs) {
  for (let next = log.logStartOffset; ;) {
    const plan = planNow(log, next, lastStableOffset, 1 << 20, true);
    if (isOutOfRange(plan)) throw new Error(`offset ${next} is out of range`);
    if (plan.byteCount === 0) return;
    const bytes = copyBlocking(plan);
    const aborted = new AbortedProducers(log.abortedTransactions(plan.startOffset, plan.endOffset));
    for (const span of batchesIn(bytes, 0, bytes.length)) {
      for (const record of aborted.covers(bytes, span) ? [] : recordsOfBatch(bytes, span, next, codecs)) {
        const { key, offset, timestamp, value } = record;
        yield { partition: index, offset, timestamp, key: text(key), value: text(value) };
      }
      next = nextOffsetOf(bytes, span.start);
    }
  }
}
