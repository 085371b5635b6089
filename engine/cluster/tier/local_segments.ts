/** A tiered log's segments on the local disk. */
import { withLocalRetention } from "../../core/config/log_config.ts";
import type { Offset, TimestampMs } from "../../core/model/offsets.ts";
import type { Log } from "../../storage/log/log.ts";
import type { SealedSegment } from "../../storage/segment/sealed_segment.ts";
import type { LocalPart } from "./plans.ts";
import { isUnreadable, knownTimesOf, loadTimesInBackground, requireTimesOf } from "./segment_times.ts";

/** What one upload covers. */
export interface Uncopied {
  readonly local: SealedSegment;
  readonly baseOffset: Offset;
  readonly nextOffset: Offset;
}

const RELATIVE_OFFSET_MAX = 0x7fff_ffff;

/** The sealed segments that remote storage lacks, wholly or in part. */
export function uncopiedOf({ logStartOffset, readableSegments, sealedSegments, tiering }: Log): Uncopied[] {
  return sealedSegments
    .map((local, at) => ({ local, baseOffset: local.baseOffset, nextOffset: readableSegments[at + 1]!.baseOffset }))
    .filter(({ nextOffset }) => nextOffset > Math.max(tiering.copiedUpTo, logStartOffset));
}

/** The uncopied segments before the first one that remote.copy.lag.ms and .bytes still delay (KIP-1241). */
export function dueOf(log: Log): Uncopied[] {
  const uncopied = uncopiedOf(log);
  const { remoteCopyLagBytes, remoteCopyLagMs, retentionBytes, retentionMs } = withLocalRetention(log.config);
  const lagMs = remoteCopyLagMs === -1 ? retentionMs : remoteCopyLagMs;
  const lagBytes = remoteCopyLagBytes === -1 ? retentionBytes : remoteCopyLagBytes;
  if (lagMs === 0 || lagBytes === 0) return uncopied;
  let newerBytes = bytesOf(uncopied) + log.activeBytes;
  const delayed = uncopied.findIndex(({ local }) => {
    newerBytes -= local.readableBytes;
    if (local.readableBytes === 0 || (lagBytes > 0 && newerBytes >= lagBytes)) return false;
    return lagMs < 0 || !hasWaited(log, local, lagMs);
  });
  return delayed < 0 ? uncopied : uncopied.slice(0, delayed);
}

/** A timestamp in the future must not delay the upload without bound. Nor must a disk fault: the upload reports it. */
function hasWaited(log: Log, segment: SealedSegment, lagMs: number): boolean {
  const times = knownTimesOf(segment);
  if (times === undefined) {
    loadTimesInBackground(log, uncopiedOf(log));
    return isUnreadable(segment);
  }
  const ageMs = log.expiryMs - times.newestMs;
  return ageMs < 0 || ageMs >= lagMs;
}

export function bytesOf(segments: readonly Uncopied[]): number {
  return segments.reduce((sum, { local }) => sum + local.readableBytes, 0);
}

/**
 * Kafka's plugin cannot read past an empty remote segment, so the copy of the next segment with records
 * covers the offsets of empty ones too, as far as its indexes can count.
 */
export function nextUpload(log: Log): Uncopied | null {
  const uncopied = dueOf(log);
  const filled = uncopied.find(({ local }) => local.readableBytes > 0);
  if (filled === undefined) return null;
  const { baseOffset } = uncopied[0]!;
  return filled.nextOffset - baseOffset <= RELATIVE_OFFSET_MAX ? { ...filled, baseOffset } : uncopied[0]!;
}

/** The times of its segments throw PendingRead. */
export function localPartOf(log: Log): LocalPart {
  const sealed = log.sealedSegments.map((local, at) => ({
    baseOffset: local.baseOffset,
    nextOffset: log.readableSegments[at + 1]!.baseOffset,
    sizeBytes: local.readableBytes,
    // They come from the disk, and retention asks only for the oldest segments.
    get maxTimestamp(): TimestampMs {
      return requireTimesOf(log, local).newestMs;
    },
    get copiedAtMs(): number {
      return requireTimesOf(log, local).modifiedMs;
    },
  }));
  return { sealed, activeBytes: log.activeBytes };
}
