/**
 * Two replicas on one file system can share sealed segments as hard links, while one takes the other's place.
 *
 * Invariant: a shared file is neither truncated nor appended to. unshare.ts copies it first.
 */
import type { Offset } from "../../core/model/offsets.ts";
import type { EpochEntry } from "./epoch_history.ts";
import type { Log } from "./log.ts";

export interface ListedSegment {
  readonly baseOffset: Offset;
  readonly sizeBytes: number;
  /** Of its log file: see `Disk.identityOf`. */
  readonly identity: string;
  readonly hasTxnIndex: boolean;
}

/** A log up to `endOffset`, where it has a producer snapshot. */
export interface SegmentList {
  readonly logStartOffset: Offset;
  readonly endOffset: Offset;
  readonly epochs: readonly EpochEntry[];
  /** The cleaner's checkpoint, from before the listing. NO_OFFSET: the log was never compacted. */
  readonly cleanedUpTo: Offset;
  /** See LogCompaction. From after the listing. */
  readonly purgedBelow: Offset;
  readonly segments: readonly ListedSegment[];
}

/** The other replica would not know of damage. That of a tiered log starts after what is in remote storage. */
export function isLinkable({ config, isDamaged, isOpen }: Log): boolean {
  return isOpen && !isDamaged && !config.remoteStorageEnable;
}

/** Seals all records that the log has now. Null: it changed meanwhile, or has no snapshot. Rejects with a DiskFault. */
export async function sealAndList(log: Log, cleanedUpTo: Offset): Promise<SegmentList | null> {
  await log.roll();
  if (!isLinkable(log)) return null;
  const { compaction, disk, logStartOffset, sealedSegments } = log;
  const { swapCount } = compaction;
  const endOffset = sealedSegments.at(-1)?.nextOffset;
  if (endOffset === undefined || !log.snapshotOffsets.includes(endOffset)) return null;
  const epochs = log.epochs.entries.filter(({ startOffset }) => startOffset < endOffset);
  const segments: ListedSegment[] = [];
  for (const { baseOffset, files, hasTxnIndex, readableBytes: sizeBytes } of sealedSegments) {
    const identity = log.isOpen ? await disk.identityLater(files.log.path) : null;
    if (identity === null) return null;
    segments.push({ baseOffset, sizeBytes, identity, hasTxnIndex });
  }
  if (!isLinkable(log) || compaction.swapCount !== swapCount) return null;
  return { logStartOffset, endOffset, epochs, cleanedUpTo, purgedBelow: compaction.purgedBelow, segments };
}
