/** What a replica concludes from the list of remote segments. Pure. */
import type { Uuid } from "../../core/base/uuid.ts";
import type { LogConfig } from "../../core/config/log_config.ts";
import type { Offset, TimestampMs } from "../../core/model/offsets.ts";
import type { EpochEntry } from "../../storage/log/epoch_history.ts";
import { agreedEnd, epochAt, epochsWithin, lastEpochOf } from "./catalog/remote_segment.ts";
import type { Lineage, RemoteSegment } from "./catalog/remote_segment.ts";
import type { SegmentList } from "./catalog/segment_list.ts";

export interface TieredLog extends Lineage {
  readonly logStartOffset: Offset;
  readonly localStartOffset: Offset;
}

/** A local or remote segment. */
export type Extent = Pick<RemoteSegment, "baseOffset" | "maxTimestamp" | "nextOffset" | "sizeBytes"> &
  Partial<Pick<RemoteSegment, "copiedAtMs">>;

export interface Retention extends Pick<LogConfig, "retentionBytes" | "retentionMs"> {
  readonly nowMs: TimestampMs;
  /** Whether an expired segment is kept for now. */
  readonly isHeld?: (segment: Extent) => boolean;
}

export interface LocalPart {
  readonly sealed: readonly Extent[];
  readonly activeBytes: number;
}

/**
 * The log start after retention.ms and retention.bytes. Records that two segments have count once. Local
 * segments expire without a copy, so that an outage of the store does not fill the disk.
 */
export function startAfterRetention(list: SegmentList, log: TieredLog, local: LocalPart, retention: Retention): Offset {
  const remote = [...list.from(log.logStartOffset, log)];
  const remoteEnd = remote.at(-1)?.end ?? log.logStartOffset;
  const uncopied = local.sealed.filter(({ nextOffset }) => nextOffset > remoteEnd);
  const parts = [...remote, ...uncopied.map((segment) => ({ segment, end: segment.nextOffset }))];
  const sizes = parts.map(({ end, segment }, at) =>
    bytesWithin(segment, parts[at - 1]?.end ?? log.logStartOffset, end),
  );
  const { retentionBytes } = retention;
  let excess = retentionBytes < 0 ? -1 : sizes.reduce((sum, size) => sum + size, local.activeBytes - retentionBytes);
  let start = log.logStartOffset;
  for (const [at, { end, segment }] of parts.entries()) {
    excess -= sizes[at]!;
    // Nothing is known about the records in a gap.
    if (segment.baseOffset > start || (excess < 0 && !isExpired(segment, retention))) break;
    start = end;
  }
  return start;
}

function isExpired(segment: Extent, { isHeld, nowMs, retentionMs }: Retention): boolean {
  return retentionMs >= 0 && nowMs - segment.maxTimestamp > retentionMs && isHeld?.(segment) !== true;
}

export function remoteBytes(list: SegmentList, log: TieredLog): number {
  let from = log.logStartOffset;
  let bytes = 0;
  for (const { end, segment } of list.from(from, log)) {
    bytes += bytesWithin(segment, from, end);
    from = end;
  }
  return bytes;
}

/** The result is an estimate for a partial segment. */
function bytesWithin({ baseOffset, nextOffset, sizeBytes }: Extent, from: Offset, upTo: Offset): number {
  return Math.ceil((sizeBytes * (upTo - Math.max(from, baseOffset))) / (nextOffset - baseOffset));
}

export interface Gap {
  readonly from: Offset;
  readonly upTo: Offset;
}

/** The offsets below the local start that none of `segments`, which are sorted by base offset, has. */
export function gapsIn(segments: readonly RemoteSegment[], log: TieredLog, absent?: ReadonlySet<Uuid>): Gap[] {
  const present = segments.values().filter(({ id }) => absent?.has(id) !== true);
  const ranges = present.map((segment) => ({ from: segment.baseOffset, upTo: agreedEnd(segment, log) }));
  return uncovered(ranges, { from: log.logStartOffset, upTo: log.localStartOffset });
}

/** `ranges` are sorted by their start. */
export function uncovered(ranges: Iterable<Gap>, wanted: Gap): Gap[] {
  const gaps: Gap[] = [];
  let reached = wanted.from;
  for (const { from, upTo } of ranges) {
    if (from >= wanted.upTo) break;
    if (upTo <= Math.max(from, reached)) continue;
    if (from > reached) gaps.push({ from: reached, upTo: from });
    reached = upTo;
  }
  return reached < wanted.upTo ? [...gaps, { from: reached, upTo: wanted.upTo }] : gaps;
}

/** Moves the log start past a leading gap, but only as far as a leader is known to have deleted. */
export function startBehindGap(log: TieredLog, [first]: readonly Gap[], deletedUpTo: number): Offset {
  return first?.from === log.logStartOffset ? (Math.min(first.upTo, deletedUpTo) as Offset) : log.logStartOffset;
}

/**
 * The epochs of the remote segment that ends a log's unknown past: a restore keeps only those of local
 * batches. Of several lineages the latest is taken. Empty: nothing is missing, or nothing can be found.
 */
export function earlierEpochs(list: SegmentList, log: TieredLog): EpochEntry[] {
  const known = log.epochs[0] ?? { epoch: Infinity, startOffset: log.localStartOffset };
  if (known.startOffset <= log.logStartOffset || known.startOffset > log.localStartOffset) return [];
  const last = known.startOffset - 1;
  const epochOf = ({ epochs }: RemoteSegment): number => epochAt(epochs, last);
  const [latest] = list
    .covering(last)
    .filter((segment) => epochOf(segment) >= 0 && epochOf(segment) <= known.epoch)
    .sort((one, other) => epochOf(other) - epochOf(one));
  return latest === undefined ? [] : epochsWithin(latest.epochs, latest.baseOffset, known.startOffset);
}

export interface Leader extends TieredLog, Retention {
  readonly leaderEpoch: number;
  /** Every offset of the log below it is in the store. */
  readonly copiedUpTo: Offset;
  readonly isStale: (copying: RemoteSegment) => boolean;
}

/**
 * Whether retention or DeleteRecords has passed a finished copy. One whose records an unclean election or a
 * restore has dropped goes when it is old, or when the log has deleted all of its epochs.
 */
export function isPassed(segment: RemoteSegment, leader: Leader): boolean {
  const { epochs, logStartOffset } = leader;
  if (segment.nextOffset <= logStartOffset) return true;
  const [first] = epochs;
  const knowsPast = (first?.startOffset ?? leader.logEndOffset) <= logStartOffset;
  if (!knowsPast || agreedEnd(segment, leader) > Math.max(segment.baseOffset, logStartOffset)) return false;
  if (isExpired(segment, leader)) return true;
  return leader.retentionBytes >= 0 && logStartOffset > 0 && lastEpochOf(segment) < (first?.epoch ?? -1);
}

/**
 * What a leader deletes. An unfinished copy may still be finished by a deposed leader, and a replica may then
 * rely on it: so it goes only when other segments have its offsets. A later epoch shows that this leader is
 * deposed itself.
 */
export function obsoleteSegments(list: SegmentList, leader: Leader): RemoteSegment[] {
  const { copiedUpTo, isStale, leaderEpoch } = leader;
  const obsolete = [
    ...list.finished.filter((segment) => isPassed(segment, leader)),
    ...list.copying
      .values()
      .filter((segment) => isStale(segment) && (segment.nextOffset <= copiedUpTo || isPassed(segment, leader))),
  ];
  return [...obsolete.filter((segment) => lastEpochOf(segment) <= leaderEpoch), ...list.deleting.values()];
}
