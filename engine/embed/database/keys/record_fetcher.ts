import { writeInt32 } from "../../../core/base/int64.ts";
import { partitionPoint } from "../../../core/base/partition_point.ts";
import type { Codecs } from "../../../core/model/compression.ts";
import { DiskFault } from "../../../core/model/errors.ts";
import type { Offset, TimestampMs } from "../../../core/model/offsets.ts";
import { BATCH_HEADER_BYTES, RECORDS_COUNT_AT } from "../../../core/model/record_batch.ts";
import { RecordCursor } from "../../../core/model/records.ts";
import type { StoredRecord } from "../../../core/model/records.ts";
import { scans } from "../../../io/scans.ts";
import { newBytes } from "../../../io/small_arrays.ts";
import type { Soon } from "../../../io/disk.ts";
import { PendingRead } from "../../../storage/segment/pending_read.ts";
import type { ReadableSegment } from "../../../storage/segment/segment.ts";
import type { LogReader } from "../../log_reader.ts";
import type { SourcePartition } from "../source_partition.ts";
import { KeyCursor } from "./key_cursor.ts";
import type { QuickReads } from "./quick_reads.ts";
import type { RecordLocation } from "./record_location.ts";

/** Lets a RecordCursor decode a single record, whose offset and timestamp come from its location. */
const ONE_RECORD = new Uint8Array(BATCH_HEADER_BYTES);
writeInt32(ONE_RECORD, RECORDS_COUNT_AT, 1);

interface DecodedBatch {
  /** The log's segments when the batch was read. */
  readonly segments: readonly ReadableSegment[];
  /** Its records, decompressed. */
  readonly region: Uint8Array;
  /** Of each keyed record: its offset, and its start and end in `region`. */
  readonly places: readonly number[];
}

/** Reads the record at a location: alone if the location's hint holds, and otherwise with its whole batch. */
export class RecordFetcher {
  readonly #partition: SourcePartition;
  readonly #reader: LogReader;
  readonly #codecs: Codecs;
  readonly #reads: QuickReads;
  /** Consecutive records of a key are often in the same compressed batch. */
  #lastBatch: DecodedBatch | null = null;

  constructor(partition: SourcePartition, reader: LogReader, codecs: Codecs, reads: QuickReads) {
    this.#partition = partition;
    this.#reader = reader;
    this.#codecs = codecs;
    this.#reads = reads;
  }

  /** Null if the record has been deleted. `onStale` is called if compaction has moved or removed it. */
  fetch(location: RecordLocation, onStale: () => void): Soon<StoredRecord | null> {
    const { checksum, length, offset, position } = location;
    const { logStartOffset, readableSegments: segments } = this.#partition.log;
    if (offset < logStartOffset) return null;
    const segment = segments[partitionPoint(segments.length, (at) => segments[at]!.baseOffset <= offset) - 1];
    if (length === 0 || segment === undefined) return this.#fetchByOffset(location, false, onStale);
    const bytes = newBytes(length);
    try {
      const isInside = position + length <= segment.readableBytes;
      const isRead = isInside && this.#reads.read(segment.file, bytes, length, position) === length;
      if (isRead && scans().crc32c(bytes, 0, length) === checksum) return recordOf(bytes, location);
      return this.#fetchByOffset(location, true, onStale);
    } catch (error) {
      // The reader reports a fault, unless the segment was merely replaced.
      if (error instanceof DiskFault) return this.#fetchByOffset(location, false, onStale);
      if (!(error instanceof PendingRead)) throw error;
      return error.load().then(() => this.#reads.blocking(() => this.fetch(location, onStale)));
    }
  }

  async #fetchByOffset(location: RecordLocation, hasMoved: boolean, onStale: () => void): Promise<StoredRecord | null> {
    const { log } = this.#partition;
    const cached = this.#lastBatch?.segments === log.readableSegments ? recordIn(this.#lastBatch, location) : null;
    const record = cached ?? recordIn((this.#lastBatch = await this.#readBatch(location.offset)), location);
    if ((hasMoved || record === null) && location.offset >= log.logStartOffset) onStale();
    return record;
  }

  async #readBatch(from: number): Promise<DecodedBatch | null> {
    const segments = this.#partition.log.readableSegments;
    for await (const { bytes } of this.#reader.batches({ from, maxBytes: 1, onOutOfRange: "earliest" }, false)) {
      const cursor = new KeyCursor(bytes, { start: 0, end: bytes.length }, this.#codecs);
      const places: number[] = [];
      for (let record = cursor.next(); record !== null; record = cursor.next()) {
        places.push(record.offset, cursor.recordStart, cursor.recordEnd);
      }
      return { segments, region: cursor.region, places };
    }
    return null;
  }
}

function recordIn(batch: DecodedBatch | null, location: RecordLocation): StoredRecord | null {
  if (batch === null) return null;
  const { places, region } = batch;
  const at = 3 * partitionPoint(places.length / 3, (record) => places[3 * record]! < location.offset);
  if (places[at] !== location.offset) return null;
  // The caller may keep or modify the value, so it gets a copy.
  return recordOf(new Uint8Array(region.subarray(places[at + 1], places[at + 2])), location);
}

function recordOf(bytes: Uint8Array, { offset, timestamp }: RecordLocation): StoredRecord {
  const { headers, key, value } = new RecordCursor(ONE_RECORD, 0, bytes).next()!;
  return { offset: offset as Offset, timestamp: timestamp as TimestampMs, key, value, headers };
}
