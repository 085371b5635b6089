import { batchesIn } from "../../core/model/batch_run.ts";
import type { BatchSpan } from "../../core/model/batch_run.ts";
import type { Codecs } from "../../core/model/compression.ts";
import * as batch from "../../core/model/record_batch.ts";
import type { StoredRecord } from "../../core/model/records.ts";
import { scans } from "../../io/scans.ts";
import { latin1Of } from "../../io/text_bytes.ts";
import { COMPANION_MARK, EXPIRY, companionKey, expiryOf, streamOf } from "../../storage/erasure/companions.ts";
import { PARTIAL_ERASURE_KEY, isErasureRecord, noteOf } from "../../storage/erasure/erasure_record.ts";
import type { FileRange } from "../../storage/segment/read_plan.ts";
import type { BatchRun } from "../../storage/read/log_cursor.ts";
import { ErasureLedger } from "./erasure_ledger.ts";
import type { BatchMark, Checkpoint } from "./index_files.ts";
import { CompanionKey } from "./index_part.ts";
import type { BinaryKey, HistoryQuery, IndexPart, KeyRange, SearchKey } from "./index_part.ts";
import { KeyCursor } from "./key_cursor.ts";
import { keyPage } from "./key_pages.ts";
import type { KeyFilter, KeyPage } from "./key_pages.ts";
import { Memtable } from "./memtable.ts";
import { MEMTABLES } from "./memtable_budget.ts";
import { ABORTED, OWN_KEYS, dueEntry, erasedEndOf, erasureEntry } from "./own_entries.ts";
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
const COMPANIONS_MAX = 16_384;

export interface HistoryPage {
  readonly locations: readonly RecordLocation[];
  /** See RunList. */
  readonly forgottenBelow: number;
}

/** One build of a key index, as an LSM tree: all committed records of a partition below `endOffset`. */
export class IndexState {
  readonly runs: RunList;
  readonly ledger: ErasureLedger;
  endOffset: number;
  readonly #vacant = new VacantRanges();
  /** Found since the last rewrite of the runs. */
  readonly #companions = new Map<BinaryKey, RecordLocation | null>();
  #companionsOf = 0;
  #memtable = new Memtable();
  #lastBatch: BatchMark | null;
  #unsavedBytes = 0;
  /** An error has interrupted a batch, so `#lastBatch` does not describe the memtable. */
  #isInsideBatch = false;

  constructor(parts: IndexParts, checkpoint: Checkpoint, erasureId: () => string | null) {
    this.ledger = new ErasureLedger(erasureId, checkpoint.lastBatch !== null);
    this.runs = new RunList(parts, checkpoint);
    this.#lastBatch = checkpoint.lastBatch;
    this.endOffset = (checkpoint.lastBatch?.lastOffset ?? -1) + 1;
  }

  latest(key: SearchKey): RecordLocation | null {
    const found = key instanceof CompanionKey ? this.#latestCompanion(key) : this.#latestStored(key);
    return found === null || found.offset < this.erasedEndOf(key.binary) ? null : found;
  }

  #latestStored(key: SearchKey): RecordLocation | null {
    const { runs } = this.runs;
    let found = this.#memtable.latest(key);
    for (let at = runs.length - 1; found === null && at >= 0; at--) found = runs[at]!.latest(key);
    return found;
  }

  /** Each append over HTTP has a condition on a companion, which lies in an old run. */
  #latestCompanion(key: CompanionKey): RecordLocation | null {
    const known = this.#companions;
    if (known.size === COMPANIONS_MAX || this.#companionsOf !== this.runs.rewriteCount) known.clear();
    this.#companionsOf = this.runs.rewriteCount;
    let found = known.get(key.binary);
    if (found === undefined) known.set(key.binary, (found = this.#latestStored(key)));
    return found;
  }

  erasedEndOf(key: BinaryKey): number {
    return erasedEndOf(this.ledger.pending, key);
  }

  history(query: HistoryQuery): HistoryPage {
    const from = this.erasedEndOf(query.key.binary);
    return this.storedHistory(from > query.from ? { ...query, from } : query);
  }

  /** Includes erased records. */
  storedHistory(query: HistoryQuery): HistoryPage {
    const locations: RecordLocation[] = [];
    for (const part of query.isReverse ? this.#parts.reverse() : this.#parts) {
      if (locations.length < query.count) part.history(query, locations);
    }
    return { locations, forgottenBelow: this.runs.forgottenBelow };
  }

  keys(range: KeyRange, count: number, logStartOffset: number): KeyPage {
    const searched = this.#vacant.narrow(range.to === null ? { ...range, to: OWN_KEYS } : range);
    if (searched === null) return { entries: [], rest: null };
    const exists: KeyFilter = (key, { isTombstone, offset }) =>
      !isTombstone && offset >= logStartOffset && !key.includes(COMPANION_MARK) && offset >= this.erasedEndOf(key);
    const { entries, rest } = this.storedKeys(searched, count, exists);
    if (entries.length === 0 && rest !== null) {
      this.#vacant.add(range.isReverse ? { from: rest.to!, to: range.to } : { from: range.from, to: rest.from });
    }
    return { entries, rest };
  }

  /** Includes the index's own entries. */
  storedKeys(range: KeyRange, count: number, isWanted: KeyFilter = () => true): KeyPage {
    return keyPage(this.#parts, range, count, isWanted);
  }

  get lastBatch(): BatchMark | null {
    return this.#lastBatch;
  }

  /** A purge may have rewritten the last batch. */
  remark(mark: BatchMark | null): void {
    if (mark === null || mark.lastOffset !== this.#lastBatch?.lastOffset) return;
    this.#lastBatch = mark;
    this.flushEarly();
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
    if (this.ledger.id !== null) this.ledger.dueSinceMs = -Infinity;
    this.endOffset = offset;
    this.runs.forgottenBelow = Math.max(this.runs.forgottenBelow, offset);
    this.runs.maintain();
  }

  /** Whether compaction has removed records of this run, which may have been tombstones that the index needs. */
  hasGapIn({ bytes, next }: BatchRun, logStartOffset: number): boolean {
    let expected = Math.max(this.endOffset, logStartOffset);
    for (const { start } of batchesIn(bytes, 0, bytes.length)) {
      if (expected >= next) break;
      const base = batch.baseOffsetOf(bytes, start);
      const after = batch.nextOffsetOf(bytes, start);
      if (after <= expected) continue;
      if (base > expected || batch.recordsCountOf(bytes, start) !== after - base) return true;
      expected = after;
    }
    return false;
  }

  add({ bytes, next, ranges, spans }: BatchRun, codecs: Codecs): void {
    let at = 0;
    for (const span of batchesIn(bytes, 0, bytes.length)) {
      if (span.start === spans[at]?.start) this.#addBatch(bytes, spans[at++]!, positionOf(span.start, ranges), codecs);
      else if (batch.baseOffsetOf(bytes, span.start) < next) this.#addAborted(bytes, span, codecs);
      // What follows has not been verified.
      if (batch.nextOffsetOf(bytes, span.start) >= next) break;
    }
    this.endOffset = Math.max(this.endOffset, next);
  }

  /** `position` is where the batch lies in its segment, or -1. */
  #addBatch(bytes: Uint8Array, span: BatchSpan, position: number, codecs: Codecs): void {
    const { crc32c } = scans();
    const cursor = new KeyCursor(bytes, span, codecs);
    const { record, region } = cursor;
    const hasHint = position >= 0 && !cursor.isCompressed;
    this.#isInsideBatch = true;
    while (cursor.next()) {
      const { offset, timestamp } = cursor;
      if (offset < this.endOffset) continue;
      const { end, hasKey, hasValue, start } = record;
      const key = hasKey ? latin1Of(region, record.keyStart, record.keyEnd) : PARTIAL_ERASURE_KEY;
      this.endOffset = offset + 1;
      if (cursor.isInternal) this.#addInternal(cursor.whole(), key);
      // Anybody can write a record with the key of one of the index's own entries.
      if (key === PARTIAL_ERASURE_KEY || key.startsWith(OWN_KEYS)) continue;
      if (hasValue) this.#vacant.occupy(key);
      if (this.#companions.size > 0) this.#companions.delete(key);
      this.#memtable.add(key, {
        offset,
        timestamp,
        position: hasHint ? position + batch.RECORDS_AT + start : 0,
        length: hasHint ? end - start : 0,
        checksum: hasHint ? crc32c(region, start, end) : 0,
        isTombstone: !hasValue,
      });
    }
    this.#passed(bytes, span);
  }

  #addInternal(record: StoredRecord, key: BinaryKey): void {
    const note = isErasureRecord(record) ? noteOf(record, record.offset) : null;
    if (note !== null) {
      this.#memtable.add(erasureEntry(note), withoutHint(record));
      this.ledger.add(note, record.timestamp);
    }
    const expiry = key === companionKey(streamOf(key), EXPIRY) ? expiryOf(record.value) : null;
    if (expiry === null) return;
    this.#memtable.add(dueEntry(expiry.at, key), withoutHint(record));
    this.ledger.addExpiry(expiry.at);
  }

  /** A marker has no records here. */
  #addAborted(bytes: Uint8Array, span: BatchSpan, codecs: Codecs): void {
    if ((batch.attributesOf(bytes, span.start) & batch.CONTROL_BIT) !== 0) return;
    if (batch.nextOffsetOf(bytes, span.start) <= this.endOffset) return;
    const cursor = new KeyCursor(bytes, span, codecs);
    this.#isInsideBatch = true;
    for (const { record, region } = cursor; cursor.next();) {
      if (cursor.offset < this.endOffset || !record.hasKey) continue;
      const note = record.isErasure ? noteOf(cursor.whole(), cursor.offset) : null;
      const key = note !== null && "key" in note ? note.key : latin1Of(region, record.keyStart, record.keyEnd);
      if (key.startsWith(OWN_KEYS)) continue;
      this.#companions.clear();
      this.#memtable.add(companionKey(key, ABORTED), withoutHint(cursor));
      this.endOffset = cursor.offset + 1;
    }
    this.#passed(bytes, span);
  }

  #passed(bytes: Uint8Array, span: BatchSpan): void {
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

function withoutHint({ offset, timestamp }: Pick<RecordLocation, "offset" | "timestamp">): RecordLocation {
  return { offset, timestamp, position: 0, length: 0, checksum: 0, isTombstone: false };
}

function positionOf(start: number, ranges: readonly FileRange[]): number {
  let rest = start;
  for (const { length, position } of ranges) {
    if (rest < length) return position + rest;
    rest -= length;
  }
  return -1;
}
