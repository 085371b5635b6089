/** Encodes, validates and stamps the batches of a write. */
import { writeInt16, writeInt32, writeInt64 } from "../../../core/base/int64.ts";
import type { LogConfig } from "../../../core/config/log_config.ts";
import type { ErrorCode } from "../../../core/model/error_code.ts";
import { KafkaError } from "../../../core/model/errors.ts";
import type { TimestampMs } from "../../../core/model/offsets.ts";
import * as batch from "../../../core/model/record_batch.ts";
import { plainBatch, sizeOfRecord } from "../../../core/model/records.ts";
import type { RecordInput } from "../../../core/model/records.ts";
import { scans } from "../../../io/scans.ts";
import { newBytes } from "../../../io/small_arrays.ts";
import { refusalOfBatch } from "../../../storage/log/batch_preparation.ts";
import { joined, totalBytes } from "../../../storage/segment/pieces.ts";
import { requireReadable } from "../../readable_size.ts";
import type { Appended } from "../../../storage/log/append_result.ts";
import type { RecordAddress } from "../api.ts";
import type { OwnedPartition } from "../owned_partition.ts";
import type { PlacedInput, PlannedBatch, Producer } from "./write.ts";

/** `sizeOfRecord` counts one byte for the timestamp delta, and the record's length may grow with it. */
const TIMESTAMP_BYTES_MAX = 10;
/** Incompressible records grow a little when they are compressed. */
const COMPRESSED_SHARE = 0.8;

/** The records of one batch, before they are encoded. */
interface Draft {
  readonly target: OwnedPartition;
  readonly inputs: RecordInput[];
  readonly resultIndexes: number[];
  freeBytes: number;
}

/** Groups records by partition, in order, and splits them into batches that their topic accepts. */
export function planBatches(records: readonly PlacedInput[], nowMs: TimestampMs): PlannedBatch[] {
  if (records.length === 1) return [encodeBatch(records[0]!.target, [records[0]!.input], [0], nowMs)];
  const drafts: Draft[] = [];
  const latest = new Map<OwnedPartition, Draft>();
  for (let index = 0; index < records.length; index++) {
    const { input, target } = records[index]!;
    let draft = latest.get(target);
    const size = sizeOfRecord(input, draft?.inputs.length ?? 0) + TIMESTAMP_BYTES_MAX;
    if (draft === undefined || size > draft.freeBytes) {
      draft = { target, inputs: [], resultIndexes: [], freeBytes: recordBytesMax(target.partition.log.config) };
      latest.set(target, draft);
      drafts.push(draft);
    }
    draft.inputs.push(input);
    draft.resultIndexes.push(index);
    draft.freeBytes -= size;
  }
  return drafts.map(({ inputs, resultIndexes, target }) => encodeBatch(target, inputs, resultIndexes, nowMs));
}

function recordBytesMax({ compressionType, maxMessageBytes, segmentBytes }: LogConfig): number {
  const share = compressionType === "producer" ? 1 : COMPRESSED_SHARE;
  return Math.min(maxMessageBytes, segmentBytes) * share - batch.BATCH_HEADER_BYTES;
}

function encodeBatch(
  target: OwnedPartition,
  inputs: readonly RecordInput[],
  resultIndexes: readonly number[],
  nowMs: TimestampMs,
): PlannedBatch {
  const bytes = plainBatch(inputs, nowMs, scans().crc32c, 0, newBytes);
  if (target.partition.log.config.compressionType !== "producer") requireReadable(bytes.length);
  return { target, bytes, resultIndexes };
}

export function needsCompression({ bytes, target }: PlannedBatch): boolean {
  return target.partition.log.appender.needsPreparation([bytes], true);
}

export async function compress(planned: PlannedBatch): Promise<void> {
  const prepared = await planned.target.partition.log.appender.prepare([planned.bytes], true);
  if (!prepared.ok) throw refusedBatch(planned, prepared);
  planned.bytes = joined(prepared.records, totalBytes(prepared.records));
}

/** Concurrent writes share a transaction, so one write's invalid batch must be found before any is appended. */
export function validate(planned: PlannedBatch, nowMs: TimestampMs): void {
  const { bytes, target } = planned;
  target.requireServed();
  const rules = { config: target.partition.log.config, source: "client" as const, nowMs };
  const refused = refusalOfBatch(bytes, rules);
  if (refused !== null) throw refusedBatch(planned, refused);
}

export function makeTransactional(bytes: Uint8Array, producer: Producer, sequence: number): void {
  writeInt16(bytes, batch.ATTRIBUTES_AT, batch.attributesOf(bytes, 0) | batch.TRANSACTIONAL_BIT);
  writeInt64(bytes, batch.PRODUCER_ID_AT, producer.producerId);
  writeInt16(bytes, batch.PRODUCER_EPOCH_AT, producer.producerEpoch);
  writeInt32(bytes, batch.BASE_SEQUENCE_AT, sequence);
  writeInt32(bytes, batch.CRC_AT, scans().crc32c(bytes, batch.ATTRIBUTES_AT, bytes.length));
}

/** Fills in the batch's addresses. */
export function appendBatch(planned: PlannedBatch, addresses: RecordAddress[]): Appended {
  const { partition } = planned.target;
  const result = partition.append([planned.bytes], "client");
  if (!result.ok) throw refusedBatch(planned, result);
  let offset: number = result.baseOffset;
  for (const index of planned.resultIndexes) {
    addresses[index] = { topic: partition.topic, partition: partition.index, offset: offset++ };
  }
  return result;
}

function refusedBatch(
  { target }: PlannedBatch,
  { errorCode, message }: { readonly errorCode: ErrorCode; readonly message: string },
): KafkaError {
  return new KafkaError(errorCode, `${target.name}: ${message}`);
}
