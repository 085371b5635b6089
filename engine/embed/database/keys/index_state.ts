import { batchesIn } from "../../../core/model/batch_run.ts";
import type { BatchSpan } from "../../../core/model/batch_run.ts";
import type { Codecs } from "../../../core/model/compression.ts";
import * as batch from "../../../core/model/record_batch.ts";
import { scans } from "../../../io/scans.ts";
import type { FileRange } from "../../../storage/segment/read_plan.ts";
import type { PlacedRun } from "../../log_reader.ts";
import type { HistoryFile } from "./history_file.ts";
import { KeyCursor } from "./key_cursor.ts";
import type { KeyTable } from "./key_table.ts";

/** Identifies the last indexed batch, so that a checkpoint is used only with the log that it was made from. */
export interface BatchMark {
  readonly lastOffset: number;
  readonly crc: number;
}

export interface IndexProgress {
  /** Null until a batch has been indexed. */
  lastBatch: BatchMark | null;
  /** The size of all batches that were read, including those that the log has since deleted. */
  logBytes: number;
}

/** One build of a key index: all committed records of a partition below `endOffset`. */
export class IndexState {
  readonly table: KeyTable;
  readonly history: HistoryFile;
  readonly progress: IndexProgress;
  endOffset: number;
  /** An error has interrupted a batch, so `progress` does not describe the table. */
  isInsideBatch = false;
  /** What a restart would have to index again. */
  readonly unsaved = { records: 0, bytes: 0 };

  constructor(table: KeyTable, history: HistoryFile, progress: IndexProgress = { lastBatch: null, logBytes: 0 }) {
    this.table = table;
    this.history = history;
    this.progress = progress;
    this.endOffset = (progress.lastBatch?.lastOffset ?? -1) + 1;
  }

  /** Whether compaction has removed records of this run, which may have been tombstones that the index needs. */
  hasGapIn({ bytes, next }: PlacedRun, logStartOffset: number): boolean {
    let expected = Math.max(this.endOffset, logStartOffset);
    for (const { start } of batchesIn(bytes, 0, bytes.length)) {
      if (expected >= next) break;
      const [base, after] = [batch.baseOffsetOf(bytes, start), batch.nextOffsetOf(bytes, start)];
      if (after <= expected) continue;
      if (base > expected || batch.recordsCountOf(bytes, start) !== after - base) return true;
      expected = after;
    }
    return false;
  }

  add({ bytes, next, ranges, spans }: PlacedRun, codecs: Codecs): void {
    for (const span of spans) this.#addBatch(bytes, span, positionOf(span.start, ranges), codecs);
    this.endOffset = Math.max(this.endOffset, next);
  }

  /** `position` is where the batch lies in its segment, or -1. */
  #addBatch(bytes: Uint8Array, span: BatchSpan, position: number, codecs: Codecs): void {
    const { history, table } = this;
    const { crc32c } = scans();
    const cursor = new KeyCursor(bytes, span, codecs);
    const { region } = cursor;
    const hasHint = position >= 0 && !cursor.isCompressed;
    this.isInsideBatch = true;
    for (let record = cursor.next(); record !== null; record = cursor.next()) {
      const { offset, timestamp } = record;
      if (offset < this.endOffset) continue;
      const { recordEnd, recordStart } = cursor;
      const knownCount = table.count;
      const entry = table.findOrAdd(region, cursor.keyStart, cursor.keyEnd);
      const location = {
        offset,
        timestamp,
        position: hasHint ? position + batch.RECORDS_AT + recordStart : 0,
        length: hasHint ? recordEnd - recordStart : 0,
        checksum: hasHint ? crc32c(region, recordStart, recordEnd) : 0,
        previous: entry < knownCount ? history.add(table.locationOf(entry)) : 0,
      };
      table.set(entry, location, record.value === null);
      this.endOffset = offset + 1;
    }
    this.isInsideBatch = false;
    this.progress.lastBatch = {
      lastOffset: batch.lastOffsetOf(bytes, span.start),
      crc: batch.crcOf(bytes, span.start),
    };
    this.progress.logBytes += span.end - span.start;
    this.unsaved.records += batch.recordsCountOf(bytes, span.start);
    this.unsaved.bytes += span.end - span.start;
  }
}

function positionOf(start: number, ranges: readonly FileRange[]): number {
  let rest = start;
  for (const { length, position } of ranges) {
    if (rest < length) return position + rest;
    rest -= length;
  }
  return -1;
}
