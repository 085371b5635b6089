import { partitionPoint } from "../../core/base/partition_point.ts";
import type { Codecs } from "../../core/model/compression.ts";
import { DiskFault } from "../../core/model/errors.ts";
import type { StoredRecord } from "../../core/model/records.ts";
import { scans } from "../../io/scans.ts";
import { newBytes } from "../../io/small_arrays.ts";
import type { Soon } from "../../io/disk.ts";
import { PendingRead } from "../../storage/segment/pending_read.ts";
import type { ReadableSegment } from "../../storage/segment/segment.ts";
import type { LogReader } from "../reader/log_reader.ts";
import type { SourcePartition } from "../source_partition.ts";
import type { FetchedRecord } from "../records.ts";
import type { IndexBuilder } from "./index_builder.ts";
import type { LatestOfKey } from "./index_part.ts";
import { KeyCursor } from "./key_cursor.ts";
import type { QuickReads } from "./quick_reads.ts";
import type { RecordLocation } from "./record_location.ts";
import { SegmentWindow } from "./segment_window.ts";
import { recordOf, textRecordOf } from "./single_record.ts";

export interface FetchWish {
  /** The value may come as a string, which saves a copy. */
  readonly wantsText: boolean;
  /** See SegmentWindow.load. */
  readonly upcoming: readonly LatestOfKey[];
}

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
  /** It rebuilds the index once a record turns out to have been moved or removed by compaction. */
  readonly #builder: IndexBuilder;
  readonly #window: SegmentWindow;
  /** Consecutive records of a key are often in the same compressed batch. */
  #lastBatch: DecodedBatch | null = null;

  constructor(partition: SourcePartition, reader: LogReader, codecs: Codecs, reads: QuickReads, builder: IndexBuilder) {
    this.#builder = builder;
    this.#partition = partition;
    this.#reader = reader;
    this.#codecs = codecs;
    this.#reads = reads;
    this.#window = new SegmentWindow(reads);
  }

  /** Null if the record has been deleted. */
  fetch(location: RecordLocation, wish: FetchWish, hasLoaded = false): Soon<FetchedRecord | null> {
    const { length, offset } = location;
    const { logStartOffset, readableSegments: segments } = this.#partition.log;
    if (offset < logStartOffset) return null;
    const segment = segmentOf(segments, offset);
    if (length === 0 || segment === undefined) return this.#fetchByOffset(location, false);
    try {
      const isSmall = SegmentWindow.holds(location);
      const record = isSmall ? this.#readSmall(segment, location, wish) : this.#readLarge(segment, location);
      return record ?? this.#fetchByOffset(location, true);
    } catch (error) {
      // The reader reports a fault, unless the segment was merely replaced.
      if (error instanceof DiskFault) return this.#fetchByOffset(location, false);
      if (!(error instanceof PendingRead)) throw error;
      if (hasLoaded) return this.#fetchByOffset(location, false);
      const again = () => this.fetch(location, wish, true);
      return error.loadOrFail().then(again, again);
    }
  }

  /** Null if the record is not where its hint says. */
  #readSmall(segment: ReadableSegment, location: RecordLocation, wish: FetchWish): FetchedRecord | null {
    const start = this.#window.load(segment, location, wish.upcoming);
    const { bytes } = this.#window;
    const end = start + location.length;
    if (start < 0 || scans().crc32c(bytes, start, end) !== location.checksum) {
      this.#window.forget();
      return null;
    }
    return (
      (wish.wantsText ? textRecordOf(bytes, start, location) : null) ?? recordOf(copyOf(bytes, start, end), location)
    );
  }

  /** Null if the record is not where its hint says. */
  #readLarge({ file, readableBytes }: ReadableSegment, location: RecordLocation): FetchedRecord | null {
    const { checksum, length, position } = location;
    const bytes = new Uint8Array(length);
    const isRead = position + length <= readableBytes && this.#reads.read(file, bytes, length, position) === length;
    return isRead && scans().crc32c(bytes, 0, length) === checksum ? recordOf(bytes, location) : null;
  }

  async #fetchByOffset(location: RecordLocation, hasMoved: boolean): Promise<StoredRecord | null> {
    const { log } = this.#partition;
    const { state } = this.#builder;
    const cached = this.#lastBatch?.segments === log.readableSegments ? recordIn(this.#lastBatch, location) : null;
    const record = cached ?? recordIn((this.#lastBatch = await this.#readBatch(location.offset)), location);
    const isStale = (hasMoved || record === null) && location.offset >= log.logStartOffset;
    if (isStale && state === this.#builder.state) void this.#builder.rebuild();
    return record;
  }

  async #readBatch(from: number): Promise<DecodedBatch | null> {
    const segments = this.#partition.log.readableSegments;
    for await (const { bytes } of this.#reader.batches({ from, maxBytes: 1, onOutOfRange: "earliest" }, false)) {
      const cursor = new KeyCursor(bytes, { start: 0, end: bytes.length }, this.#codecs);
      const places: number[] = [];
      while (cursor.next()) places.push(cursor.offset, cursor.record.start, cursor.record.end);
      return { segments, region: cursor.region, places };
    }
    return null;
  }
}

function segmentOf(segments: readonly ReadableSegment[], offset: number): ReadableSegment | undefined {
  const last = segments[segments.length - 1];
  if (last === undefined || last.baseOffset <= offset) return last;
  return segments[partitionPoint(segments.length, (at) => segments[at]!.baseOffset <= offset) - 1];
}

function recordIn(batch: DecodedBatch | null, location: RecordLocation): StoredRecord | null {
  if (batch === null) return null;
  const { places, region } = batch;
  const at = 3 * partitionPoint(places.length / 3, (record) => places[3 * record]! < location.offset);
  if (places[at] !== location.offset) return null;
  return recordOf(copyOf(region, places[at + 1]!, places[at + 2]!), location);
}

/** The caller may keep or modify the value, so it gets a copy. */
function copyOf(bytes: Uint8Array, start: number, end: number): Uint8Array {
  const copy = newBytes(end - start);
  copy.set(bytes.subarray(start, end));
  return copy;
}
