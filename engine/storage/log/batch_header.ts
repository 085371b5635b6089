import { legacyBytesOf, legacyTimestampOf, looksLegacy } from "../../io/codecs/legacy_message.ts";
import { NO_EPOCH } from "../../core/model/offsets.ts";
import type { LeaderEpoch, Offset, TimestampMs } from "../../core/model/offsets.ts";
import * as batch from "../../core/model/record_batch.ts";
import type { EpochLine } from "./epoch_checkpoint.ts";

/** A message of format 0 or 1 is verified in one piece. No producer could send a larger one. */
export const LEGACY_BYTES_MAX = 128 * 1024 * 1024;

/** What the header of a batch, or of a message of format 0 or 1, claims. */
export interface BatchHeader {
  /** A compressed message carries only its last offset. */
  readonly baseOffset: Offset;
  readonly lastOffset: Offset;
  readonly epoch: LeaderEpoch;
  readonly maxTimestamp: TimestampMs;
  readonly sizeBytes: number;
  readonly isLegacy: boolean;
}

/** Null: no batch can start at `at`. The batch may reach beyond `bytes`. */
export function headerAt(bytes: Uint8Array, at: number): BatchHeader | null {
  if (bytes[at + batch.MAGIC_AT] !== batch.MAGIC_V2) return legacyHeaderAt(bytes, at);
  if (at + batch.BATCH_HEADER_BYTES > bytes.length) return null;
  const sizeBytes = batch.batchBytesOf(bytes, at);
  if (sizeBytes < batch.BATCH_HEADER_BYTES) return null;
  return {
    baseOffset: batch.baseOffsetOf(bytes, at),
    lastOffset: batch.lastOffsetOf(bytes, at),
    epoch: batch.leaderEpochOf(bytes, at),
    maxTimestamp: batch.maxTimestampOf(bytes, at),
    sizeBytes,
    isLegacy: false,
  };
}

function legacyHeaderAt(bytes: Uint8Array, at: number): BatchHeader | null {
  const sizeBytes = legacyBytesOf(bytes, at, bytes.length);
  if (sizeBytes === 0 || !looksLegacy(bytes, at, sizeBytes, bytes.length)) return null;
  const offset = batch.baseOffsetOf(bytes, at);
  const maxTimestamp = legacyTimestampOf(bytes, at);
  return { baseOffset: offset, lastOffset: offset, epoch: NO_EPOCH, maxTimestamp, sizeBytes, isLegacy: true };
}

/** No checksum covers a batch's leader epoch, but the log's epoch history says what it must be. */
export function agreesWithEpochs(epochs: readonly EpochLine[], { epoch, lastOffset }: BatchHeader): boolean {
  if (epoch === NO_EPOCH) return true;
  const expected = epochs.findLast(({ startOffset }) => startOffset <= lastOffset);
  return expected === undefined || expected.epoch === epoch;
}
