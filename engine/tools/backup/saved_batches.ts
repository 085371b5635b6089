import { writeInt32, writeInt64 } from "../../core/base/int64.ts";
import { VarintCursor } from "../../core/base/varint.ts";
import { finish } from "../../storage/cleaner/clean_batch.ts";
import { endTransactionMarker } from "../../storage/segment/control_record.ts";
import { UNPACKED_BYTES_MAX, packedRecordsOf, recordsOfBatch } from "../../core/model/batch_run.ts";
import { describeLegacy } from "../../io/codecs/legacy_message.ts";
import { DataDirectoryError } from "../../core/model/errors.ts";
import type { Offset } from "../../core/model/offsets.ts";
import * as format from "../../core/model/record_batch.ts";
import { readRecords } from "../../core/model/records.ts";
import type { StoredRecord } from "../../core/model/records.ts";
import { batchChunksOf } from "./manifest.ts";
import type { SavedLog } from "./manifest.ts";
import type { Tools } from "./tools.ts";

/** A batch at [start, end) of `bytes`, or a message of format 0 or 1. */
export interface SavedBatch {
  readonly bytes: Uint8Array;
  readonly start: number;
  readonly end: number;
  readonly kind: "legacy" | "plain" | "transactional" | "marker";
  readonly baseOffset: number;
  readonly endOffset: number;
  readonly timeMs: number;
  readonly producerId: number;
}

export function* batchesOfChunk(bytes: Uint8Array): Generator<SavedBatch> {
  const described = new Uint8Array(format.BATCH_HEADER_BYTES);
  for (let start = 0, end: number; start < bytes.length; start = end) {
    end = start + Math.max(format.batchBytesOf(bytes, start), format.LOG_OVERHEAD_BYTES);
    const isLegacy = format.magicOf(bytes, start) < format.MAGIC_V2;
    if (isLegacy) describeLegacy(bytes, start, described, 0);
    const header = isLegacy ? described : bytes;
    const at = isLegacy ? 0 : start;
    yield {
      bytes,
      start,
      end,
      kind: isLegacy ? "legacy" : kindOf(format.attributesOf(bytes, start)),
      baseOffset: format.baseOffsetOf(header, at),
      endOffset: format.nextOffsetOf(header, at),
      timeMs: format.maxTimestampOf(header, at),
      producerId: format.producerIdOf(header, at),
    };
  }
}

/** The offsets that a chunk's neighbours leave to it. */
export interface OffsetBounds {
  readonly from: number;
  readonly upTo: number;
}

/** Keyed by the chunk's hash. */
export function boundsOfChunks(log: Pick<SavedLog, "segments">): Map<string, OffsetBounds> {
  const chunks = batchChunksOf(log);
  const boundsAt = (at: number): OffsetBounds => ({
    from: chunks[at - 1]?.endOffset ?? 0,
    upTo: chunks[at + 1]?.endOffset ?? Infinity,
  });
  return new Map(chunks.map(({ hash }, at) => [hash, boundsAt(at)]));
}

/** A backup of an earlier release can hold a batch with a corrupt base offset. Throws DataDirectoryError. */
export function requireRisingOffsets(bytes: Uint8Array, { from, upTo }: OffsetBounds): void {
  let endOffset = from;
  for (const batch of batchesOfChunk(bytes)) {
    if (batch.baseOffset < endOffset || batch.endOffset > upTo) {
      const text = `the backup has a batch at offset ${batch.baseOffset} that is out of order`;
      throw new DataDirectoryError("DAMAGED", `${text}: its source was corrupt, so use an earlier backup`);
    }
    ({ endOffset } = batch);
  }
}

function kindOf(attributes: number): SavedBatch["kind"] {
  if ((attributes & format.CONTROL_BIT) !== 0) return "marker";
  return (attributes & format.TRANSACTIONAL_BIT) !== 0 ? "transactional" : "plain";
}

/** Yields the batches that contain offsets at or above `from`. */
export async function* batchesOf({ repository }: Tools, log: SavedLog, from = 0): AsyncGenerator<SavedBatch> {
  const chunks = batchChunksOf(log).filter(({ endOffset }) => endOffset > from);
  for await (const bytes of repository.readEach(chunks)) {
    for (const batch of batchesOfChunk(bytes)) if (batch.endOffset > from) yield batch;
  }
}

/** Returns no records for a marker or a legacy message. */
export function recordsOf({ codecs }: Tools, batch: SavedBatch): StoredRecord[] {
  return batch.kind === "legacy" ? [] : [...recordsOfBatch(batch.bytes, batch, 0 as Offset, codecs)];
}

export function isCommit({ bytes, end, kind, start }: SavedBatch): boolean {
  return kind === "marker" && endTransactionMarker(bytes, start, end)?.isAbort === false;
}

/** Truncates the batch at `endOffset`. Returns an empty array if no record remains. */
export function truncateBatch({ codecs, crc32c }: Tools, batch: SavedBatch, endOffset: number): Uint8Array {
  const compressed = batch.baseOffset < endOffset ? packedRecordsOf(batch.bytes, batch) : null;
  if (compressed === null) return new Uint8Array();
  const decompressed = codecs.decompressNow(compressed.codec, compressed.bytes, UNPACKED_BYTES_MAX);
  const kept = [...readRecords(batch.bytes, batch.start, decompressed)].filter((one) => one.offset < endOffset);
  if (kept.length === 0) return new Uint8Array();
  const cursor = new VarintCursor(decompressed, 0, decompressed.length);
  for (let left = kept.length; left > 0; left--) {
    const length = cursor.readVarint();
    cursor.at += length;
  }
  const header = batch.bytes.subarray(batch.start, batch.start + format.BATCH_HEADER_BYTES);
  const bytes = Buffer.concat([header, codecs.compressNow(compressed.codec, decompressed.subarray(0, cursor.at))]);
  writeInt32(bytes, format.LAST_OFFSET_DELTA_AT, endOffset - 1 - batch.baseOffset);
  writeInt32(bytes, format.RECORDS_COUNT_AT, kept.length);
  writeInt64(
    bytes,
    format.MAX_TIMESTAMP_AT,
    kept.reduce((max, one) => Math.max(max, one.timestamp), -1),
  );
  return finish(bytes, crc32c);
}
