/** Raft batches whose values are metadata records. */
import type { TimestampMs } from "../../../core/model/offsets.ts";
import type { Crc32c } from "../../../core/model/records.ts";
import { encodeFrames, readBatchesOf } from "../../raft/log/raft_batch.ts";
import type { BatchRange, RaftBatch } from "../../raft/log/raft_batch.ts";
import { decodeMetadataRecord, encodeMetadataRecord } from "../records.ts";
import type { MetadataRecord } from "../records.ts";

/** One atomic batch, at offset 0 and without epoch: whoever appends it stamps both. */
export function encodeRaftBatch(records: readonly MetadataRecord[], nowMs: TimestampMs, crc32c: Crc32c): Uint8Array {
  return encodeFrames(records.map(encodeMetadataRecord), nowMs, crc32c);
}

/** See readBatchesOf. */
export function readRaftBatches(
  bytes: Uint8Array,
  crc32c: Crc32c,
  range: BatchRange = {},
): Generator<RaftBatch<MetadataRecord>> {
  return readBatchesOf(decodeMetadataRecord, bytes, crc32c, range);
}
