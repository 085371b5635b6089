import { assert } from "../../../core/base/assert.ts";
import type { Codec, Codecs } from "../../../core/model/compression.ts";
import type { TimestampMs } from "../../../core/model/offsets.ts";
import {
  NO_PRODUCER_EPOCH, NO_PRODUCER_ID, NO_SEQUENCE, TRANSACTIONAL_BIT,
} from "../../../core/model/record_batch.ts";
import type { Crc32c } from "../../../core/model/records.ts";
import { encodeRecords, plainBatch, sealBatch } from "../../../core/model/records.ts";
import type { TransactionalProducer } from "./shard.ts";
import type { StateRecord } from "./state_machine.ts";

export interface BatchTools {
  readonly codecs: Codecs;
  readonly crc32c: Crc32c;
}

/**
 * Records as one batch that the log takes whole or not at all. A producer's batch is transactional and has
 * no sequence: the coordinator vouches for it.
 */
export function stateBatch(
  records: readonly StateRecord[],
  nowMs: TimestampMs,
  producer: TransactionalProducer | null,
  codec: Codec,
  tools: BatchTools,
): Uint8Array {
  assert(records.length > 0, "a batch of no records");
  if (producer === null && codec === 0) return plainBatch(records, nowMs, tools.crc32c);
  const region = encodeRecords(records, nowMs);
  return sealBatch(region, {
    packed: codec === 0 ? region.bytes : tools.codecs.compressNow(codec, region.bytes),
    attributes: producer === null ? codec : codec | TRANSACTIONAL_BIT,
    producerId: producer?.producerId ?? NO_PRODUCER_ID,
    producerEpoch: producer?.producerEpoch ?? NO_PRODUCER_EPOCH,
    baseSequence: NO_SEQUENCE,
  }, tools.crc32c);
}

/** Well below the default of max.message.bytes, with room for what frames a record. */
const RUN_BYTES_MAX = 512 * 1024;
const RECORD_FRAME_BYTES = 32;

/** Records in runs that each fit a batch; a record that is larger has a run of its own. */
export function* recordRuns(records: readonly StateRecord[]): Generator<readonly StateRecord[]> {
  let start = 0;
  let sizeBytes = 0;
  for (let index = 0; index < records.length; index++) {
    const { key, value } = records[index]!;
    const recordBytes = RECORD_FRAME_BYTES + key.length + (value?.length ?? 0);
    if (index > start && sizeBytes + recordBytes > RUN_BYTES_MAX) {
      yield records.slice(start, index);
      start = index;
      sizeBytes = 0;
    }
    sizeBytes += recordBytes;
  }
  if (start < records.length) yield records.slice(start);
}
