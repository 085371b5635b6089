/** Encodes, validates and stamps the batches of a write. */
import type { LogConfig } from "../../core/config/log_config.ts";
import type { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import type { TimestampMs } from "../../core/model/offsets.ts";
import { stampProducer } from "../../core/model/producer_stamp.ts";
import * as batch from "../../core/model/record_batch.ts";
import { plainBatch, sizeOfRecord } from "../../core/model/records.ts";
import type { RecordInput } from "../../core/model/records.ts";
import { scans } from "../../io/scans.ts";
import { newBytes } from "../../io/small_arrays.ts";
import { refusalOfBatch } from "../../storage/log/batch_preparation.ts";
import { joined, totalBytes } from "../../storage/segment/pieces.ts";
import { requireReadable } from "./readable_size.ts";
import type { Appended } from "../../storage/log/append_result.ts";
import type { RecordAddress } from "../records.ts";
import type { OwnedPartition } from "../owned_partition.ts";
import type { PlannedBatch, Producer } from "./write.ts";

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
export function planBatches<Target>(
  records: readonly { readonly target: Target; readonly input: RecordInput }[],
  partitionOf: (target: Target) => OwnedPartition,
  nowMs: TimestampMs,
): PlannedBatch[] {
  if (records.length === 1) return [encodeBatch(partitionOf(records[0]!.target), [records[0]!.input], [0], nowMs)];
  const drafts: Draft[] = [];
  const latest = new Map<OwnedPartition, Draft>();
  for (let index = 0; index < records.length; index++) {
    const { input } = records[index]!;
    const target = partitionOf(records[index]!.target);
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

export function needsCompression({ bytes, sender, target }: PlannedBatch): boolean {
  return target.partition.log.appender.needsPreparation([bytes], sender === undefined);
}

export async function compress(planned: PlannedBatch): Promise<void> {
  const prepared = await planned.target.partition.log.appender.prepare([planned.bytes], planned.sender === undefined);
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
  stampProducer(bytes, { ...producer, sequence, isTransactional: true }, scans().crc32c);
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
