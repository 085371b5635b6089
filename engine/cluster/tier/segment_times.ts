/** The age of sealed segments. It is read off the event loop and then kept, so that plans need not wait. */
import { DiskFault } from "../../core/model/errors.ts";
import type { TimestampMs } from "../../core/model/offsets.ts";
import { runSoon } from "../../io/file_steps.ts";
import type { Log } from "../../storage/log/log.ts";
import { isLargestConfirmed } from "../../storage/log/segment_age.ts";
import { HeaderScanner } from "../../storage/segment/header_scanner.ts";
import { PendingRead, whenLoaded } from "../../storage/segment/pending_read.ts";
import type { SealedSegment } from "../../storage/segment/sealed_segment.ts";

export interface SegmentTimes {
  /** A time index that its batch contradicts counts for nothing: this is `modifiedMs` then. */
  readonly newestMs: TimestampMs;
  readonly modifiedMs: number;
}

const KNOWN = new WeakMap<SealedSegment, SegmentTimes>();
const UNREADABLE = new WeakSet<SealedSegment>();
const LOADING = new WeakSet<Log>();

let sharedScanner: HeaderScanner | null = null;

export function knownTimesOf(segment: SealedSegment): SegmentTimes | undefined {
  return KNOWN.get(segment);
}

/** Whether a load in the background has failed. */
export function isUnreadable(segment: SealedSegment): boolean {
  return UNREADABLE.has(segment);
}

/** Throws PendingRead, at most once for a segment unless its load fails. */
export function requireTimesOf(log: Log, segment: SealedSegment): SegmentTimes {
  const known = KNOWN.get(segment);
  if (known !== undefined) return known;
  throw PendingRead.onDisk(async () => void (await loadTimes(log, segment)));
}

export function loadTimesInBackground(log: Log, segments: readonly { readonly local: SealedSegment }[]): void {
  if (LOADING.has(log)) return;
  LOADING.add(log);
  const loadAll = async (): Promise<void> => {
    for (const { local } of segments) {
      try {
        if (!KNOWN.has(local)) await loadTimes(log, local);
      } catch (error) {
        if (!(error instanceof DiskFault)) throw error;
        UNREADABLE.add(local);
      }
    }
  };
  void loadAll().finally(() => LOADING.delete(log));
}

/** Reads them again if they are known. Null: the segment has left the log. Rejects with DiskFault. */
export async function loadTimes(log: Log, segment: SealedSegment): Promise<SegmentTimes | null> {
  const { disk } = log;
  const isGone = (): boolean => !log.isOpen || !log.sealedSegments.includes(segment);
  const facts = await disk.statSoon(segment.file.path);
  if (isGone()) return null;
  if (facts === null) throw new DiskFault("stat", segment.file.path, "ENOENT");
  await runSoon(segment.open(disk));
  if (!isGone() && !segment.knowsLargest) await runSoon(segment.loadLargest(disk));
  const scanner = (sharedScanner ??= new HeaderScanner());
  return whenLoaded(segment.file.path, () => {
    if (isGone()) return null;
    const largest = segment.largestTimestamp();
    const isKnown = largest.timestamp >= 0 && scanner.run(false, () => isLargestConfirmed(segment, largest, scanner));
    const { modifiedMs } = facts;
    const times = { newestMs: isKnown ? largest.timestamp : (modifiedMs as TimestampMs), modifiedMs };
    KNOWN.set(segment, times);
    return times;
  });
}
