import { partitionPoint } from "../../core/base/partition_point.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import type { Offset, TimestampMs } from "../../core/model/offsets.ts";
import { CONTROL_BIT, TRANSACTIONAL_BIT } from "../../core/model/record_batch.ts";
import { scans } from "../../io/scans.ts";
import { replayProducers } from "../producers/producer_replay.ts";
import { parseProducerSnapshot } from "../producers/producer_snapshot.ts";
import { ProducerState } from "../producers/producer_state.ts";
import { HeaderScanner } from "../segment/header_scanner.ts";
import type { ReadPlan } from "../segment/read_plan.ts";
import { positionOf } from "../segment/segment_lookup.ts";
import { SNAPSHOT_SUFFIX, TXN_INDEX_SUFFIX, parseSegmentFileName, segmentPath } from "../segment/segment_names.ts";
import { collectAborted } from "../segment/txn_index.ts";
import type { SegmentFileName } from "../segment/segment_names.ts";
import type { AbortedTransaction } from "../segment/txn_index.ts";
import type { ReadOnlyLog } from "./read_only_log.ts";

const LOADS_MAX = 20;

/** A transaction that its coordinator has committed, and whose markers are not all written yet. */
export interface CommitDecision {
  readonly producerId: number;
  /** That of its markers. */
  readonly timestamp: number;
}

/**
 * The open and aborted transactions of another process's log. Its newest producer snapshot and its transaction indexes
 * tell the state at one offset, and the batch headers tell the rest. Throws DiskFault and KafkaError.
 */
export class ReadOnlyTransactions {
  readonly #log: ReadOnlyLog;
  readonly #scanner = new HeaderScanner();
  #producers: ProducerState | null = null;
  /** In the order of their markers. Each load replaces them, so they shrink with the transaction indexes. */
  #aborted: AbortedTransaction[] = [];
  /** The log's `finishedSwapCount` at the last load. */
  #loadedAfterSwaps = 0;
  #decided: { readonly firstOffset: Offset; readonly decision: CommitDecision } | null = null;

  constructor(log: ReadOnlyLog) {
    this.#log = log;
  }

  /** As of the log's last refresh. */
  get lastStableOffset(): Offset {
    const firstUnstable = this.#open.keys().find((firstOffset) => firstOffset !== this.#decided?.firstOffset);
    const { logEndOffset, logStartOffset } = this.#log;
    return Math.min(logEndOffset, Math.max(firstUnstable ?? Infinity, logStartOffset)) as Offset;
  }

  /** The decision on a transaction that counts as committed, although this log lacks its marker. */
  get unmarked(): CommitDecision | null {
    return this.#decided !== null && this.#open.has(this.#decided.firstOffset) ? this.#decided.decision : null;
  }

  /** The decision was the coordinator's latest both before and after the log's last refresh. */
  commit(decision: CommitDecision): void {
    for (const [firstOffset, producerId] of this.#open) {
      if (producerId === decision.producerId) this.#decided = { firstOffset, decision };
    }
  }

  /**
   * The end of the stable transactions after `from` that ended at or before `timestamp`, or `from` if there are none.
   * It splits no transaction, so it may include later ones: `latest` is the time at which the last one ended.
   */
  endAsOf(from: number, timestamp: number): { readonly end: number; readonly latest: number } {
    const { lastStableOffset, unmarked } = this;
    const open = new Set<number>();
    let result = { end: from, latest: timestamp };
    let latest = timestamp;
    let isWanted = false;
    for (const batch of headersFrom(this.#log, from, this.#scanner)) {
      if (batch.baseOffset >= lastStableOffset) break;
      if ((batch.attributes & CONTROL_BIT) !== 0) {
        open.delete(batch.producerId);
        latest = Math.max(latest, batch.maxTimestamp);
        isWanted ||= batch.maxTimestamp <= timestamp;
      } else if ((batch.attributes & TRANSACTIONAL_BIT) !== 0) open.add(batch.producerId);
      if (isWanted && open.size === 0) [result, isWanted] = [{ end: batch.lastOffset + 1, latest }, false];
    }
    const decidedMs = unmarked !== null && open.has(unmarked.producerId) ? unmarked.timestamp : null;
    if (!isWanted && (decidedMs ?? Infinity) > timestamp) return result;
    return { end: lastStableOffset, latest: Math.max(latest, decidedMs ?? latest) };
  }

  get #open(): ReadonlyMap<Offset, number> {
    return this.#log.readableSegments.length === 0 ? new Map() : this.#current().openTransactions;
  }

  /** Whether the marker at this offset aborts a transaction that has records. */
  isAbortAt(offset: Offset): boolean {
    const all = this.#aborted;
    return all[partitionPoint(all.length, (each) => all[each]!.lastOffset < offset)]?.lastOffset === offset;
  }

  /** Those that overlap a read from `from`, below the last stable offset. Compaction may have removed their markers. */
  abortedIn(from: Offset, plan: ReadPlan): (AbortedTransaction & { readonly markerOffset: Offset })[] {
    const all = this.#aborted;
    const first = partitionPoint(all.length, (each) => all[each]!.lastOffset < from);
    if (first === all.length) return [];
    const upTo = this.#endOf(plan);
    const found = [];
    for (let at = first; at < all.length; at++) {
      const aborted = all[at]!;
      if (aborted.firstOffset < upTo) found.push({ ...aborted, markerOffset: aborted.lastOffset });
      if (aborted.lastStableOffset >= upTo) break;
    }
    return found;
  }

  /** The offset after the plan's last whole batch. Its own `endOffset` can be the end of the segment. */
  #endOf({ endOffset, ranges }: ReadPlan): number {
    const last = ranges.at(-1);
    if (last === undefined) return endOffset;
    let end: number = endOffset;
    this.#scanner.start(last.file, last.position, last.position + last.length);
    while (this.#scanner.next()) end = this.#scanner.lastOffset + 1;
    return end;
  }

  #current(): ProducerState {
    const known = this.#producers;
    const { compaction, logEndOffset, readableSegments } = this.#log;
    const isOutdated = this.#aborted.length > 0 && compaction.finishedSwapCount > this.#loadedAfterSwaps;
    if (known?.endOffset === logEndOffset && !isOutdated) return known;
    this.#producers = null;
    // Retention and compaction can remove markers from sealed segments.
    const canContinue =
      known !== null && known.endOffset >= readableSegments.at(-1)!.baseOffset && known.endOffset < logEndOffset;
    if (canContinue && !isOutdated && this.#replay(known)) return (this.#producers = known);
    for (let loads = 0; loads < LOADS_MAX; loads++) {
      const loaded = this.#load();
      if (loaded !== null && this.#replay(loaded)) return (this.#producers = loaded);
    }
    throw new KafkaError(ErrorCode.CORRUPT_MESSAGE, `the transactions of ${this.#log.dir} cannot be read`);
  }

  #replay(producers: ProducerState): boolean {
    const { logEndOffset, readableSegments } = this.#log;
    const isWhole = replayProducers(producers, readableSegments, this.#scanner, logEndOffset, this.#addAborted);
    producers.onHighWatermark(logEndOffset);
    return isWhole;
  }

  /** Null if the owner has renamed a file meanwhile. */
  #load(): ProducerState | null {
    const { dir, disk } = this.#log;
    const files = this.#listFiles();
    const found: AbortedTransaction[] = [];
    for (const { baseOffset, kind, state } of files.filter((file) => file.kind === TXN_INDEX_SUFFIX)) {
      const bytes = disk.readAll(segmentPath(dir, baseOffset, kind) + state);
      if (bytes === null) return null;
      collectAborted(bytes, 0 as Offset, Infinity as Offset, found);
    }
    // A listing can miss a file that is being renamed.
    if (indexNamesIn(this.#listFiles()) !== indexNamesIn(files)) return null;
    const { logEndOffset } = this.#log;
    // An open file may have aborted records that compaction has since dropped together with their index entries.
    this.#log.reopen();
    const snapshots = files.filter(
      ({ baseOffset, kind, state }) => kind === SNAPSHOT_SUFFIX && state === "" && baseOffset <= logEndOffset,
    );
    const producers = this.#fromSnapshot(snapshots.map(({ baseOffset }) => baseOffset));
    // During a swap, the old and the new index have the same entries.
    const byMarker = new Map(found.map((aborted) => [aborted.lastOffset, aborted]));
    this.#aborted = [...byMarker.values()]
      .filter(({ lastOffset }) => lastOffset >= this.#log.logStartOffset && lastOffset < producers.endOffset)
      .sort((one, other) => one.lastOffset - other.lastOffset);
    this.#loadedAfterSwaps = this.#log.compaction.finishedSwapCount;
    return producers;
  }

  #listFiles(): SegmentFileName[] {
    return this.#log.disk.list(this.#log.dir).flatMap((name) => parseSegmentFileName(name) ?? []);
  }

  #fromSnapshot(offsets: readonly Offset[]): ProducerState {
    const { dir, disk, logStartOffset } = this.#log;
    const producers = new ProducerState();
    producers.advanceTo(logStartOffset);
    for (const offset of offsets.filter((each) => each > logStartOffset).reverse()) {
      const bytes = disk.readAll(segmentPath(dir, offset, SNAPSHOT_SUFFIX));
      const snapshot = bytes && parseProducerSnapshot(bytes, scans().crc32c);
      if (snapshot?.ok !== true) continue;
      producers.load(snapshot.value, offset, 0 as TimestampMs);
      break;
    }
    return producers;
  }

  readonly #addAborted = (aborted: AbortedTransaction): void => void this.#aborted.push(aborted);
}

/** Yields `scanner` at each batch that has records from `from` on. */
export function* headersFrom(log: ReadOnlyLog, from: number, scanner: HeaderScanner): Generator<HeaderScanner> {
  for (const segment of log.readableSegments) {
    const position = segment.readableEnd <= from ? -1 : positionOf(segment, from as Offset, scanner);
    if (position < 0) continue;
    scanner.start(segment.file, position, segment.readableBytes);
    while (scanner.next()) yield scanner;
  }
}

function indexNamesIn(files: readonly SegmentFileName[]): string {
  const indexes = files.filter(({ kind }) => kind === TXN_INDEX_SUFFIX);
  return indexes
    .map(({ baseOffset, state }) => baseOffset + state)
    .sort()
    .join();
}
