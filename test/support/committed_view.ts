/** What a read_committed consumer sees of a partition, by the rules of the protocol. */
import { AbortedProducers } from "../../engine/core/model/aborted_producers.ts";
import { batchesIn } from "../../engine/core/model/batch_run.ts";
import type { Offset } from "../../engine/core/model/offsets.ts";
import * as batch from "../../engine/core/model/record_batch.ts";
import { readRecords } from "../../engine/core/model/records.ts";
import type { Partition } from "../../engine/storage/partition/partition.ts";
import { copyBlocking } from "../../engine/storage/read/copy_ranges.ts";
import { isOutOfRange } from "../../engine/storage/segment/read_plan.ts";
import { planNow } from "./plan_now.ts";

const utf8 = new TextDecoder();

export interface SeenRecord {
  readonly offset: number;
  readonly value: string;
}

/** From `from` to the last stable offset, in fetches of at most `maxBytes`. Uncompressed batches only. */
export function committedRecords(partition: Partition, from = 0, maxBytes = 1 << 20): SeenRecord[] {
  const { log } = partition;
  const seen: SeenRecord[] = [];
  let next = Math.max(from, partition.log.logStartOffset);
  while (next < partition.lastStableOffset) {
    const plan = planNow(log, next as Offset, partition.lastStableOffset, maxBytes, true);
    if (isOutOfRange(plan)) throw new Error(`read at ${next}: out of range`);
    const bytes = copyBlocking(plan);
    const aborted = new AbortedProducers(log.abortedTransactions(plan.startOffset, plan.endOffset));
    const before = next;
    for (const span of batchesIn(bytes, 0, bytes.length)) {
      next = batch.nextOffsetOf(bytes, span.start);
      if (aborted.covers(bytes, span)) continue;
      for (const record of readRecords(bytes, span.start, bytes.subarray(span.start + batch.RECORDS_AT, span.end))) {
        if (record.offset >= before) seen.push({ offset: record.offset, value: utf8.decode(record.value!) });
      }
    }
    if (next === before) throw new Error(`a fetch at ${before} made no progress`);
  }
  return seen;
}

export function committedValues(partition: Partition): string[] {
  return committedRecords(partition).map(({ value }) => value);
}
