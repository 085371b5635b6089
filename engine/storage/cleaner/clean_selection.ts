import type { LogConfig } from "../../core/config/log_config.ts";
import { INT64_MAX } from "../../core/base/int64.ts";
import type { Offset, TimestampMs } from "../../core/model/offsets.ts";

/** A sealed segment, as selection and grouping see it. Times are asked for only when a rule needs them. */
export interface CleanableSegment {
  readonly baseOffset: Offset;
  readonly sizeBytes: number;
  /** Of its records or, when they carry none, when the file was last changed. */
  newestMs(): TimestampMs;
  /** The largest of its first batch; -1: none. */
  firstMs(): TimestampMs;
}

export interface SelectedLog {
  readonly config: LogConfig;
  readonly logStartOffset: Offset;
  readonly logEndOffset: Offset;
  /** Sealed segments, ascending. */
  readonly sealed: readonly CleanableSegment[];
  readonly activeBase: Offset;
  /** What readers of committed records may see, and the device has, ends here. */
  readonly stableOffset: Offset;
  /** From cleaner-offset-checkpoint; null: never cleaned. */
  readonly cleanedUpTo: Offset | null;
}

/** What a cleaning of a log would do now. */
export interface DirtyRange {
  /** Everything below was cleaned. */
  readonly firstDirtyOffset: Offset;
  /** Base of the first segment that must not be touched; the range is [firstDirtyOffset, endOffset). */
  readonly endOffset: Offset;
  /** Where the log's committed records end. */
  readonly stableOffset: Offset;
  readonly dirtyBytes: number;
  /** Of dirty and clean bytes together; 0 for an empty log. */
  readonly dirtyRatio: number;
  /** Something in the range has waited longer than max.compaction.lag.ms. */
  readonly isOverdue: boolean;
  /** The checkpoint names an offset that the log does not have: it is to be written anew. */
  readonly isCheckpointWrong: boolean;
}

/**
 * The dirty part of a log. Pure.
 *
 *   | clean | clean |  dirty  |  dirty  |  too young, or not stable  | active |
 *           cleanedUpTo ^               ^ endOffset
 *
 * It ends at the smallest of: what is stable; the active segment; the first segment with a record younger
 * than min.compaction.lag.ms. Always between segments.
 */
export function dirtyRange(log: SelectedLog, nowMs: TimestampMs): DirtyRange {
  const { config, sealed, cleanedUpTo, logStartOffset } = log;
  const isCheckpointWrong = cleanedUpTo !== null &&
    (cleanedUpTo < logStartOffset || cleanedUpTo > log.logEndOffset);
  const firstDirty = cleanedUpTo === null || isCheckpointWrong ? logStartOffset : cleanedUpTo;
  const dirtyFrom = firstDirty >= log.activeBase ? sealed.length : floorOf(sealed, firstDirty);
  const young = config.minCompactionLagMs > 0
    ? sealed.slice(dirtyFrom).find((each) => each.newestMs() > nowMs - config.minCompactionLagMs)
    : undefined;
  const bound = Math.min(log.stableOffset, log.activeBase, young?.baseOffset ?? Infinity);
  const endOffset = segmentStart(log, Math.max(firstDirty, bound) as Offset);
  let cleanBytes = 0;
  let dirtyBytes = 0;
  sealed.forEach((segment, index) => {
    if (segment.baseOffset < firstDirty) cleanBytes += segment.sizeBytes;
    if (index >= dirtyFrom && segment.baseOffset < endOffset) dirtyBytes += segment.sizeBytes;
  });
  const totalBytes = cleanBytes + dirtyBytes;
  return {
    firstDirtyOffset: firstDirty,
    endOffset,
    stableOffset: log.stableOffset,
    dirtyBytes,
    dirtyRatio: totalBytes === 0 ? 0 : dirtyBytes / totalBytes,
    isOverdue: isOverdue(sealed.slice(dirtyFrom), config.maxCompactionLagMs, nowMs),
    isCheckpointWrong,
  };
}

/** Whether the log is worth a cleaning. */
export function isDirtyEnough(range: DirtyRange, config: LogConfig): boolean {
  if (range.isOverdue && range.dirtyBytes > 0) return true;
  return range.dirtyRatio > config.minCleanableDirtyRatio;
}

/** Those that are worth it, the largest share of dirty bytes first. */
export function dirtiestFirst<Log extends { readonly range: DirtyRange; readonly config: LogConfig }>(
  logs: readonly Log[],
): Log[] {
  const worthIt = logs.filter(({ config, range }) => isDirtyEnough(range, config));
  return worthIt.sort((one, other) => other.range.dirtyRatio - one.range.dirtyRatio);
}

/** Whether time alone can make a log worth a cleaning. */
export function dependsOnTime({ maxCompactionLagMs, minCompactionLagMs }: LogConfig): boolean {
  return minCompactionLagMs > 0 || maxCompactionLagMs < INT64_MAX;
}

/** Index of the segment that holds `offset`, or would; 0 when all start above. */
function floorOf(sealed: readonly CleanableSegment[], offset: Offset): number {
  let index = sealed.length - 1;
  while (index > 0 && sealed[index]!.baseOffset > offset) index--;
  return Math.max(0, index);
}

/** Where the segment that holds `offset` starts; the active one's start for whatever lies in it. */
function segmentStart(log: SelectedLog, offset: Offset): Offset {
  if (offset >= log.activeBase || log.sealed.length === 0) return log.activeBase;
  return log.sealed[floorOf(log.sealed, offset)]!.baseOffset;
}

function isOverdue(
  dirty: readonly CleanableSegment[],
  maxLagMs: number,
  nowMs: TimestampMs,
): boolean {
  if (maxLagMs >= INT64_MAX) return false;
  return dirty.some((segment) => {
    const firstMs = segment.firstMs();
    return firstMs > 0 && firstMs < nowMs - maxLagMs;
  });
}
