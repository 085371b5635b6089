import type { RunScan } from "../../../native/scan.ts";
import { assert } from "../../core/base/assert.ts";
import type { Offset, TimestampMs } from "../../core/model/offsets.ts";
import { CONTROL_BIT, MAGIC_V2, magicOf } from "../../core/model/record_batch.ts";
import { scans } from "../../io/scans.ts";
import { ActiveSegment, SEGMENT_OFFSET_SPAN_MAX } from "../segment/active_segment.ts";
import type { SegmentSettings } from "../segment/active_segment.ts";
import { endTransactionMarker } from "../segment/control_record.ts";
import { keptBelow } from "../segment/kept_part.ts";
import type { EpochHistory } from "./epoch_history.ts";
import type { EpochMender } from "./epoch_mender.ts";
import type { LogEnvironment } from "../segment/log_environment.ts";
import { scanLog } from "./log_scan.ts";
import type { BatchVisitor, ScanOutcome } from "./log_scan.ts";
import type { ProducerBatch, ProducerState } from "../producers/producer_state.ts";
import { forgetPages } from "../segment/rewrite_pages.ts";
import { SegmentFiles } from "../segment/segment_files.ts";
import type { SegmentListing } from "./recovery_files.ts";

/** What a rebuild reads and fills. */
export interface RebuildContext {
  readonly environment: LogEnvironment;
  readonly dir: string;
  readonly settings: SegmentSettings;
  readonly producers: ProducerState;
  readonly epochs: EpochHistory;
  readonly mender: EpochMender;
  readonly scan: RunScan;
  readonly nowMs: TimestampMs;
  /** Only the process died: see recovery.ts. */
  readonly isRemembered: boolean;
  /** Where the next segment begins; null: there is none. */
  readonly nextBase: Offset | null;
  /** The last batch of the log is believed behind its only gap if it ends below this. */
  readonly gapsBelow: number;
  /** A batch is known to have ended here; 0: none is. */
  readonly durableOffset: number;
}

export interface RebuildOutcome {
  readonly outcome: ScanOutcome;
  /** No offset is missing between its batches or inside them: no compaction went over it. */
  readonly isDense: boolean;
}

/** One row of a scan in the shape that producer state takes; filled again for each. */
class RowBatch implements ProducerBatch {
  producerId = 0;
  producerEpoch = 0;
  baseSequence = 0;
  lastOffsetDelta = 0;
  attributes = 0;

  take(scan: RunScan, row: number): this {
    this.producerId = scan.producerId[row]!;
    this.producerEpoch = scan.producerEpoch[row]!;
    this.baseSequence = scan.baseSequence[row]!;
    this.lastOffsetDelta = scan.lastOffsetDelta[row]!;
    this.attributes = scan.attributes[row]!;
    return this;
  }
}

/** Where a rebuild of a segment starts: behind what is kept of it, or at its front. */
export function startRebuild(
  context: RebuildContext,
  listing: SegmentListing,
  resumeAt: Offset | null,
): ActiveSegment {
  const { disk, scanner } = context.environment;
  const files = new SegmentFiles(disk, context.dir, listing.baseOffset);
  // The rebuild writes to the indexes, after which the pages of a failed writeback could not be evicted.
  if (!context.isRemembered) {
    if (listing.hasOffsetIndex) forgetPages(files.offsetIndex);
    if (listing.hasTimeIndex) forgetPages(files.timeIndex);
    if (listing.hasTxnIndex) forgetPages(files.txnIndex);
  }
  const hasIndexes = listing.hasOffsetIndex && listing.hasTimeIndex;
  const kept = resumeAt !== null && hasIndexes
    ? keptBelow(files, resumeAt, listing.hasTxnIndex, scanner, context.isRemembered)
    : null;
  return ActiveSegment.rebuild(files, context.settings, context.nowMs, kept);
}

/**
 * Scans the rest of a segment's log file and builds its indexes, the aborted transactions, producer state
 * and epochs from the batches that are whole, undamaged and in order. Writes only mended epochs: what follows
 * the valid part is still there, and is cut by `assumeWritten` once later segments are gone.
 */
export function rebuildSegment(context: RebuildContext, segment: ActiveSegment): RebuildOutcome {
  const { producers, epochs, mender } = context;
  const { files } = segment;
  const batch = new RowBatch();
  let isDense = true;
  const visit: BatchVisitor = (scan, row, position, bytes, start) => {
    const reason = misplacedReason(segment, scan, row);
    if (reason !== null) return reason;
    assert(position === segment.sizeBytes, "a batch is not where the last one ended", position);
    const first = scan.baseOffset[row]! as Offset;
    // An old message tells its last offset only, and so may seem to follow a gap.
    const isNew = magicOf(bytes, start) === MAGIC_V2;
    if (first > segment.nextOffset && isAhead(context, segment, row, isDense && isNew)) {
      return `offset ${first} where ${segment.nextOffset} was expected`;
    }
    if (first !== segment.nextOffset || scan.recordsCount[row] !== scan.lastOffsetDelta[row]! + 1) {
      isDense = false;
    }
    const maxTimestamp = scan.maxTimestamp[row]! as TimestampMs;
    segment.account(scan.size[row]!, scan.lastOffset[row]! as Offset, maxTimestamp);
    const epoch = mender.mend(files.log, scan, row, position);
    if (epoch > epochs.latestEpoch) epochs.assign(epoch, first);
    batch.take(scan, row);
    const isControl = (batch.attributes & CONTROL_BIT) !== 0;
    const marker = isControl ? endTransactionMarker(bytes, start, start + scan.size[row]!) : null;
    const aborted = producers.apply(batch, first, maxTimestamp, marker);
    if (aborted !== null) segment.addAborted(aborted);
    return null;
  };
  const from = segment.sizeBytes;
  const outcome = scanLog(scans(), files.log, context.scan, from, visit);
  return { outcome, isDense };
}

/** Offsets may leave gaps (compaction makes them), but never go back or leave the segment's span. */
function misplacedReason(segment: ActiveSegment, scan: RunScan, row: number): string | null {
  const first = scan.baseOffset[row]!;
  const last = scan.lastOffset[row]!;
  if (first < segment.nextOffset) {
    return `offset ${first} where ${segment.nextOffset} or more was expected`;
  }
  if (last < first) return `last offset ${last} below the first, ${first}`;
  if (last - segment.baseOffset > SEGMENT_OFFSET_SPAN_MAX) {
    return `offset ${last} is too far from the segment's base`;
  }
  return null;
}

/**
 * Whether the gap before a batch is damage to its offset, which no checksum covers: then what follows begins
 * where the batch would end without the gap. Where nothing follows, see `gapsBelow`.
 */
function isAhead(context: RebuildContext, segment: ActiveSegment, row: number, isOnlyGap: boolean): boolean {
  const { gapsBelow, scan } = context;
  const last = scan.lastOffset[row]!;
  const following = offsetAfter(context, segment, row);
  if (following === null && isOnlyGap && last >= gapsBelow) return true;
  return (following ?? context.durableOffset) === segment.nextOffset + last - scan.baseOffset[row]! + 1;
}

/** Where the batch or segment behind this row begins; null: there is none. */
function offsetAfter(context: RebuildContext, segment: ActiveSegment, row: number): number | null {
  const { environment: { scanner }, nextBase, scan } = context;
  if (row + 1 < scan.count) return scan.baseOffset[row + 1]!;
  scanner.start(segment.file, segment.sizeBytes + scan.size[row]!, segment.file.size());
  return scanner.next() ? scanner.baseOffset : nextBase;
}
