import { AbortedProducers } from "../../core/model/aborted_producers.ts";
import { batchesIn, recordsOfBatch } from "../../core/model/batch_run.ts";
import type { Codecs } from "../../core/model/compression.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import { nextOffsetOf } from "../../core/model/record_batch.ts";
import type { Partition } from "../../storage/partition/partition.ts";
import type { ReadRecord, RecordsOptions } from "./api.ts";

const READ_BYTES = 1024 * 1024;

/** All that a consumer of this isolation would get from the partition now. */
export function* recordsIn(
  partition: Partition,
  codecs: Codecs,
  { encoding, isolation }: Required<RecordsOptions>,
): Generator<ReadRecord> {
  const text = (field: Uint8Array | null) => (field === null ? null : Buffer.from(field).toString(encoding));
  for (let next = partition.log.logStartOffset; ;) {
    const plan = partition.planRead(next, READ_BYTES, isolation, true);
    if (plan.errorCode !== ErrorCode.NONE) throw new KafkaError(plan.errorCode, "the read was refused");
    if (plan.byteCount === 0) return;
    const bytes = new Uint8Array(plan.byteCount);
    let end = 0;
    for (const { file, length, position } of plan.ranges) end += file.read(bytes, end, length, position);
    const aborted = new AbortedProducers(plan.abortedTransactions ?? []);
    for (const span of batchesIn(bytes, 0, end)) {
      for (const record of aborted.covers(bytes, span) ? [] : recordsOfBatch(bytes, span, next, codecs)) {
        const { key, offset, timestamp, value } = record;
        const headers = Object.fromEntries(record.headers.map((header) => [header.key, text(header.value)]));
        yield { partition: partition.index, offset, timestamp, key: text(key), value: text(value), headers };
      }
      next = nextOffsetOf(bytes, span.start);
    }
  }
}
