import type { Disk } from "../../io/disk.ts";
import type { Offset } from "../../core/model/offsets.ts";
import { EPOCH_CHECKPOINT_FILE } from "./epoch_checkpoint.ts";
import type { HeaderScanner } from "../segment/header_scanner.ts";
import { OFFSET_ENTRY_BYTES, entryPosition, findOffsetEntry } from "../segment/offset_index.ts";
import { unshare } from "./unshare.ts";
import { listForTruncation, settleFiles } from "./recovery_files.ts";
import {
  LOG_SUFFIX,
  OFFSET_INDEX_SUFFIX,
  SNAPSHOT_SUFFIX,
  TIME_INDEX_SUFFIX,
  TXN_INDEX_SUFFIX,
  segmentPath,
} from "../segment/segment_names.ts";

/** The log file is removed last, because the other files of a segment are meaningless without it. */
const SEGMENT_SUFFIXES = [OFFSET_INDEX_SUFFIX, TIME_INDEX_SUFFIX, TXN_INDEX_SUFFIX, LOG_SUFFIX] as const;

/**
 * Truncates the files of a closed log at `offset`. Batches are removed whole, so the log may end before `offset`.
 *
 *   segments   | 0 | 40 | 90 | 130 |      truncateFiles(dir, 97)
 *   1  delete producer snapshots beyond 97, which refer to removed batches
 *   2  delete segment 130, newest segments first
 *   3  truncate segment 90 at the start of the batch that holds 97
 *   4  delete indexes without a segment
 *
 * Each step is durable before the next, so a crash leaves a contiguous log that ends between the new and the old end.
 * Indexes are left for the next open, which must scan, to repair. Rejects with a DiskFault, and is safe to retry.
 */
export async function truncateFiles(disk: Disk, scanner: HeaderScanner, dir: string, offset: Offset): Promise<void> {
  await truncateSegments(disk, scanner, dir, offset);
  if (settleFiles(disk, dir).changed) await disk.syncDirectoryLater(dir);
}

async function truncateSegments(disk: Disk, scanner: HeaderScanner, dir: string, offset: Offset): Promise<void> {
  const { segments, snapshotOffsets } = listForTruncation(disk, dir);
  const holder = segments.findLast(({ baseOffset }) => baseOffset <= offset) ?? segments[0];
  if (holder === undefined) return;
  const { baseOffset } = holder;
  const position = positionOf(disk, scanner, dir, baseOffset, offset);
  const stale = snapshotOffsets.filter((each) => each > Math.min(offset, position.endOffset));
  if (stale.length > 0) await removeSnapshots(disk, dir, stale);
  for (const later of segments.filter((each) => each.baseOffset > baseOffset).toReversed()) {
    await removeSegment(disk, dir, later.baseOffset);
  }
  const path = segmentPath(dir, baseOffset, LOG_SUFFIX);
  unshare(disk, dir, path, position.bytes);
  const file = disk.file(path);
  try {
    if (file.size() === position.bytes) return;
    file.truncate(position.bytes);
    await file.sync();
  } finally {
    file.close();
  }
}

/** Where the log would end after `truncateFiles`. Throws DiskFault. */
export function endAfterTruncation(disk: Disk, scanner: HeaderScanner, dir: string, offset: Offset): Offset {
  const holder = listForTruncation(disk, dir).segments.findLast(({ baseOffset }) => baseOffset <= offset);
  return holder === undefined ? (0 as Offset) : positionOf(disk, scanner, dir, holder.baseOffset, offset).endOffset;
}

/** Deletes the segments of a closed log, newest first, with its snapshots and epochs. The directory remains. */
export async function removeSegments(disk: Disk, dir: string): Promise<void> {
  const { segments, snapshotOffsets } = listForTruncation(disk, dir);
  for (const offset of snapshotOffsets) disk.remove(segmentPath(dir, offset, SNAPSHOT_SUFFIX));
  for (const { baseOffset } of segments.toReversed()) await removeSegment(disk, dir, baseOffset);
  settleFiles(disk, dir);
  // A stale checkpoint would attribute its last epoch to the offset at which the log restarts.
  disk.remove(`${dir}/${EPOCH_CHECKPOINT_FILE}`);
  await disk.syncDirectoryLater(dir);
}

/** Deletes producer snapshots of a closed log, durably. */
export function removeSnapshots(disk: Disk, dir: string, offsets: readonly Offset[]): Promise<void> {
  for (const offset of offsets) disk.remove(segmentPath(dir, offset, SNAPSHOT_SUFFIX));
  return disk.syncDirectoryLater(dir);
}

/** The removal is durable when this resolves. */
async function removeSegment(disk: Disk, dir: string, baseOffset: Offset): Promise<void> {
  for (const suffix of SEGMENT_SUFFIXES) disk.remove(segmentPath(dir, baseOffset, suffix));
  await disk.syncDirectoryLater(dir);
}

/** The size and end offset of the segment after truncation. */
interface TruncationPoint {
  readonly bytes: number;
  readonly endOffset: Offset;
}

function positionOf(
  disk: Disk,
  scanner: HeaderScanner,
  dir: string,
  baseOffset: Offset,
  offset: Offset,
): TruncationPoint {
  const file = disk.file(segmentPath(dir, baseOffset, LOG_SUFFIX));
  try {
    const size = file.size();
    const from = indexedPosition(disk, dir, baseOffset, offset);
    let endOffset = baseOffset;
    scanner.start(file, from < size ? from : 0, size);
    // No checksum covers the index, and a wrong position would become the end of the file.
    const isBefore = from < size && scanner.next() && scanner.baseOffset >= baseOffset && scanner.lastOffset < offset;
    scanner.start(file, isBefore ? from : 0, size);
    while (scanner.next()) {
      // The batch at `offset` may be the damaged one, whose header can claim anything.
      if (endOffset >= offset || scanner.lastOffset >= offset) return { bytes: scanner.position, endOffset };
      endOffset = Math.max(endOffset, scanner.lastOffset + 1) as Offset;
    }
    // Bytes after the last complete batch are preallocated or torn, so they are truncated too.
    return { bytes: scanner.nextPosition, endOffset };
  } finally {
    file.close();
  }
}

/** The beginning of a batch before the one that holds `offset`; 0 where the index does not say. */
export function indexedPosition(disk: Disk, dir: string, baseOffset: Offset, offset: Offset): number {
  const entries = disk.readAll(segmentPath(dir, baseOffset, OFFSET_INDEX_SUFFIX));
  if (entries === null) return 0;
  const count = Math.floor(entries.length / OFFSET_ENTRY_BYTES);
  const entry = findOffsetEntry(entries, count, baseOffset, (offset - 1) as Offset);
  return entry < 0 ? 0 : Math.max(0, entryPosition(entries, entry));
}
