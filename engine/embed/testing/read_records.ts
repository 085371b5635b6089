import { recordsOfBatch } from "../../core/model/batch_run.ts";
import type { Codecs } from "../../core/model/compression.ts";
import type { Partition } from "../../storage/partition/partition.ts";
import { LogCursor } from "../../storage/read/log_cursor.ts";
import type { ReadRecord, RecordsOptions } from "./api.ts";

const READ_BYTES = 1024 * 1024;

/** All that a consumer of this isolation would get from the partition now. */
export async function recordsIn(
  partition: Partition,
  codecs: Codecs,
  { encoding, isolation }: Required<RecordsOptions>,
): Promise<ReadRecord[]> {
  const text = (field: Uint8Array | null) => (field === null ? null : Buffer.from(field).toString(encoding));
  const cursor = new LogCursor(partition, partition.log.logStartOffset, isolation, "leader");
  const options = { codecs, maxBytes: READ_BYTES, onOutOfRange: "skip" } as const;
  const records: ReadRecord[] = [];
  for (let from = cursor.offset, run; (run = await cursor.read(options)) !== null; from = run.next) {
    for (const span of run.spans) {
      for (const record of recordsOfBatch(run.bytes, span, from, codecs)) {
        const { key, offset, timestamp, value } = record;
        const headers = Object.fromEntries(record.headers.map((header) => [header.key, text(header.value)]));
        records.push({ partition: partition.index, offset, timestamp, key: text(key), value: text(value), headers });
      }
    }
  }
  return records;
}
