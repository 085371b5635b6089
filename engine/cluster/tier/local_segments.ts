/** A tiered log's segments on the local disk. */
import type { Offset, TimestampMs } from "../../core/model/offsets.ts";
import type { Log } from "../../storage/log/log.ts";
import type { SealedSegment } from "../../storage/segment/sealed_segment.ts";
import type { LocalPart } from "./plans.ts";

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

/**
 * Kafka's plugin cannot read past an empty remote segment, so the copy of the next segment with records
 * covers the offsets of empty ones too, as far as its indexes can count.
 */
export function nextUpload(log: Log): Uncopied | null {
  const uncopied = uncopiedOf(log);
  const filled = uncopied.find(({ local }) => local.readableBytes > 0);
  if (filled === undefined) return null;
  const { baseOffset } = uncopied[0]!;
  return filled.nextOffset - baseOffset <= RELATIVE_OFFSET_MAX ? { ...filled, baseOffset } : uncopied[0]!;
}

export function localPartOf(log: Log): LocalPart {
  const sealed = log.sealedSegments.map((local, at) => ({
    baseOffset: local.baseOffset,
    nextOffset: log.readableSegments[at + 1]!.baseOffset,
    sizeBytes: local.readableBytes,
    // It may read the disk, and retention asks only for the oldest segments.
    get maxTimestamp(): TimestampMs {
      return newestMsOf(log, local);
    },
  }));
  return { sealed, activeBytes: log.activeBytes };
}

export function newestMsOf(log: Log, segment: SealedSegment): TimestampMs {
  const { timestamp } = segment.largestTimestamp();
  return timestamp >= 0 ? timestamp : (log.disk.modifiedMs(segment.file.path) as TimestampMs);
}
