import { writeInt32 } from "../../../core/base/int64.ts";
import { recordsOfBatch } from "../../../core/model/batch_run.ts";
import type { Codecs } from "../../../core/model/compression.ts";
import { DiskFault } from "../../../core/model/errors.ts";
import type { Offset, TimestampMs } from "../../../core/model/offsets.ts";
import { BATCH_HEADER_BYTES, RECORDS_COUNT_AT } from "../../../core/model/record_batch.ts";
import { RecordCursor } from "../../../core/model/records.ts";
import type { StoredRecord } from "../../../core/model/records.ts";
import { scans } from "../../../io/scans.ts";
import { newBytes } from "../../../io/small_arrays.ts";
import type { Partition } from "../../../storage/partition/partition.ts";
import type { ReadableSegment } from "../../../storage/segment/segment.ts";
import type { LogReader } from "../../log_reader.ts";
import type { RecordLocation } from "./record_location.ts";

/** Lets a RecordCursor decode a single record, whose offset and timestamp come from its location. */
const ONE_RECORD = new Uint8Array(BATCH_HEADER_BYTES);
writeInt32(ONE_RECORD, RECORDS_COUNT_AT, 1);

interface DecodedBatch {
  /** The log's segments when the batch was read. */
  readonly segments: readonly ReadableSegment[];
  readonly byOffset: ReadonlyMap<number, StoredRecord>;
}

/** Reads the record at a location: alone if the location's hint holds, and otherwise with its whole batch. */
export class RecordFetcher {
  /** How often compaction had moved a record away from its hint. */
  staleHints = 0;
  readonly #partition: Partition;
  readonly #reader: LogReader;
  readonly #codecs: Codecs;
  /** Consecutive records of a key are often in the same compressed batch. */
  #lastBatch: DecodedBatch | null = null;

  constructor(partition: Partition, reader: LogReader, codecs: Codecs) {
    this.#partition = partition;
    this.#reader = reader;
    this.#codecs = codecs;
  }

  /** Null if the record has been deleted. */
  fetch(location: RecordLocation): StoredRecord | Promise<StoredRecord | null> {
    return this.#fetchByHint(location) ?? this.#fetchByOffset(location.offset);
  }

  #fetchByHint({ checksum, length, offset, position, timestamp }: RecordLocation): StoredRecord | null {
    if (length === 0) return null;
    const segment = segmentOf(this.#partition.log.readableSegments, offset);
    if (segment === undefined) return null;
    const bytes = newBytes(length);
    try {
      const isInside = position + length <= segment.readableBytes;
      // The reader waits for a cold page off the event loop.
      if (isInside && segment.file.readCached(bytes, 0, length, position) < length) return null;
      if (!isInside || scans().crc32c(bytes, 0, length) !== checksum) return (this.staleHints++, null);
    } catch (error) {
      if (error instanceof DiskFault) return null; // the reader reports it, unless the segment was merely replaced
      throw error;
    }
    const { headers, key, value } = new RecordCursor(ONE_RECORD, 0, bytes).next()!;
    return { offset: offset as Offset, timestamp: timestamp as TimestampMs, key, value, headers };
  }

  async #fetchByOffset(offset: number): Promise<StoredRecord | null> {
    const { log } = this.#partition;
    const segments = log.readableSegments;
    if (offset < log.logStartOffset) return null;
    let batch = this.#lastBatch;
    if (batch?.segments !== segments || !batch.byOffset.has(offset)) {
      const byOffset = new Map<number, StoredRecord>();
      for await (const { bytes, spans } of this.#reader.runs({ from: offset, maxBytes: 1, onOutOfRange: "earliest" })) {
        for (const span of spans) {
          for (const record of recordsOfBatch(bytes, span, 0 as Offset, this.#codecs))
            byOffset.set(record.offset, record);
        }
        break;
      }
      batch = this.#lastBatch = { segments, byOffset };
    }
    const record = batch.byOffset.get(offset);
    // The caller may keep or modify the value.
    return record === undefined ? null : { ...record, value: record.value && new Uint8Array(record.value) };
  }
}

function segmentOf(segments: readonly ReadableSegment[], offset: number): ReadableSegment | undefined {
  let [low, high] = [0, segments.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (segments[middle]!.baseOffset <= offset) low = middle + 1;
    else high = middle;
  }
  return segments[low - 1];
}
