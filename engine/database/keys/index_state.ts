import { batchesIn } from "../../core/model/batch_run.ts";
import type { BatchSpan } from "../../core/model/batch_run.ts";
import type { Codecs } from "../../core/model/compression.ts";
import * as batch from "../../core/model/record_batch.ts";
import { scans } from "../../io/scans.ts";
import type { FileRange } from "../../storage/segment/read_plan.ts";
import type { BatchRun } from "../../storage/read/log_cursor.ts";
import type { BatchMark, Checkpoint } from "./index_files.ts";
import type { HistoryQuery, IndexPart, KeyRange, SearchKey } from "./index_part.ts";
import { KeyCursor } from "./key_cursor.ts";
import { keyPage } from "./key_pages.ts";
import type { KeyPage } from "./key_pages.ts";
import { Memtable } from "./memtable.ts";
import { MEMTABLES } from "./memtable_budget.ts";
import type { RecordLocation } from "./record_location.ts";
import { RunList } from "./run_list.ts";
import type { IndexParts } from "./run_list.ts";
import { VacantRanges } from "./vacant_ranges.ts";

/** These bound the memory of a partition, the pause of a flush, and what a restart has to index again. */
const MEMTABLE_RECORDS = 16_384;
const MEMTABLE_RECORD_BYTES = 128;
const MEMTABLE_KEY_BYTES = 1 << 20;
const UNSAVED_LOG_BYTES = 16 << 20;
/** At a close, a smaller backlog is already worth a run. */
const CLOSING_SHARE = 0.05;

export interface HistoryPage {
  readonly locations: readonly RecordLocation[];
  /** See RunList. */
  readonly forgottenBelow: number;
}

/** One build of a key index, as an LSM tree: all committed records of a partition below `endOffset`. */
export class IndexState {
  readonly runs: RunList;
  endOffset: number;
  readonly #vacant = new VacantRanges();
  #memtable = new Memtable();
  #lastBatch: BatchMark | null;
  #unsavedBytes = 0;
  /** An error has interrupted a batch, so `#lastBatch` does not describe the memtable. */
  #isInsideBatch = false;

  constructor(parts: IndexParts, checkpoint: Checkpoint) {
    this.runs = new RunList(parts, checkpoint);
    this.#lastBatch = checkpoint.lastBatch;
    this.endOffset = (checkpoint.lastBatch?.lastOffset ?? -1) + 1;
  }

  latest(key: SearchKey): RecordLocation | null {
    const { runs } = this.runs;
    let found = this.#memtable.latest(key);
    for (let at = runs.length - 1; found === null && at >= 0; at--) found = runs[at]!.latest(key);
    return found;
  }

  history(query: HistoryQuery): HistoryPage {
    const locations: RecordLocation[] = [];
    for (const part of query.isReverse ? this.#parts.reverse() : this.#parts) {
      if (locations.length < query.count) part.history(query, locations);
    }
    return { locations, forgottenBelow: this.runs.forgottenBelow };
  }

  keys(range: KeyRange, count: number, logStartOffset: number): KeyPage {
    const searched = this.#vacant.narrow(range);
    if (searched === null) return { entries: [], rest: null };
    const { entries, rest } = keyPage(this.#parts, searched, count, logStartOffset);
    if (entries.length === 0 && rest !== null) {
      this.#vacant.add(range.isReverse ? { from: rest.to!, to: range.to } : { from: range.from, to: rest.from });
    }
    return { entries, rest };
  }

  flushAtClose(): void {
    if (!this.#isInsideBatch) this.#flushFrom(CLOSING_SHARE);
  }

  flushEarly(): void {
    if (!this.#isInsideBatch) this.#flushFrom(0);
  }

  close(): Promise<void> {
    MEMTABLES.hold(this, 0);
    return this.runs.close();
  }

  /** The log has deleted the records before `offset`, perhaps before they were indexed. */
  skipTo(offset: number): void {
    if (offset <= this.endOffset) return;
    this.endOffset = offset;
    this.runs.forgottenBelow = Math.max(this.runs.forgottenBelow, offset);
    this.runs.maintain();
  }

  /** Whether compaction has removed records of this run, which may have been tombstones that the index needs. */
  hasGapIn({ bytes, next }: BatchRun, logStartOffset: number): boolean {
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

  add({ bytes, next, ranges, spans }: BatchRun, codecs: Codecs): void {
    for (const span of spans) this.#addBatch(bytes, span, positionOf(span.start, ranges), codecs);
    this.endOffset = Math.max(this.endOffset, next);
  }

  /** `position` is where the batch lies in its segment, or -1. */
  #addBatch(bytes: Uint8Array, span: BatchSpan, position: number, codecs: Codecs): void {
    const { crc32c } = scans();
    const cursor = new KeyCursor(bytes, span, codecs);
    const { region } = cursor;
    const hasHint = position >= 0 && !cursor.isCompressed;
    const text = Buffer.from(region.buffer, region.byteOffset, region.length);
    this.#isInsideBatch = true;
    for (let record = cursor.next(); record !== null; record = cursor.next()) {
      const { offset, timestamp } = record;
      if (offset < this.endOffset) continue;
      const { recordEnd, recordStart } = cursor;
      const key = text.toString("latin1", cursor.keyStart, cursor.keyEnd);
      if (record.value !== null) this.#vacant.occupy(key);
      this.#memtable.add(key, {
        offset,
        timestamp,
        position: hasHint ? position + batch.RECORDS_AT + recordStart : 0,
        length: hasHint ? recordEnd - recordStart : 0,
        checksum: hasHint ? crc32c(region, recordStart, recordEnd) : 0,
        isTombstone: record.value === null,
      });
      this.endOffset = offset + 1;
    }
    this.#isInsideBatch = false;
    this.#lastBatch = { lastOffset: batch.lastOffsetOf(bytes, span.start), crc: batch.crcOf(bytes, span.start) };
    this.#unsavedBytes += span.end - span.start;
    this.#flushFrom(1);
  }

  #flushFrom(share: number): void {
    const { count, keyBytes } = this.#memtable;
    const fill = Math.max(
      count / MEMTABLE_RECORDS,
      keyBytes / MEMTABLE_KEY_BYTES,
      this.#unsavedBytes / UNSAVED_LOG_BYTES,
    );
    if (fill < share) return MEMTABLES.hold(this, MEMTABLE_RECORD_BYTES * count + keyBytes);
    MEMTABLES.hold(this, 0);
    this.runs.flush(this.#memtable, this.#lastBatch);
    this.#memtable = new Memtable();
    this.#unsavedBytes = 0;
  }

  /** Oldest first. */
  get #parts(): IndexPart[] {
    return [...this.runs.runs, this.#memtable];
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
