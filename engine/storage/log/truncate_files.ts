import type { Disk } from "../../io/disk.ts";
import type { Offset } from "../../core/model/offsets.ts";
import { EPOCH_CHECKPOINT_FILE } from "./epoch_checkpoint.ts";
import type { HeaderScanner } from "../segment/header_scanner.ts";
import { OFFSET_ENTRY_BYTES, entryPosition, findOffsetEntry } from "../segment/offset_index.ts";
import { settleFiles } from "./recovery_files.ts";
import {
  LOG_SUFFIX,
  OFFSET_INDEX_SUFFIX,
  SNAPSHOT_SUFFIX,
  TIME_INDEX_SUFFIX,
  TXN_INDEX_SUFFIX,
  segmentPath,
} from "../segment/segment_names.ts";

/** With its log the other files of a segment mean nothing: it goes last. */
const SEGMENT_SUFFIXES = [OFFSET_INDEX_SUFFIX, TIME_INDEX_SUFFIX, TXN_INDEX_SUFFIX, LOG_SUFFIX] as const;

/**
 * Takes everything at and beyond `offset` off the files of a log that nobody has open. A batch goes as a
 * whole, so the log may end before `offset`.
 *
 *   segments   | 0 | 40 | 90 | 130 |      truncateFiles(dir, 97)
 *   1  snapshots of producers beyond 97 go: they speak of batches that will not be there
 *   2  130 goes, later ones before earlier ones
 *   3  90 is cut where the batch that holds 97 begins
 *
 * Each step is on the device before the next: whatever a crash leaves is a log without a hole, that ends
 * somewhere between the new end and the old one. Indexes are left as they are: the next opening, which has
 * to scan, puts them right. Rejects with a DiskFault; may be repeated then.
 */
export async function truncateFiles(
  disk: Disk,
  scanner: HeaderScanner,
  dir: string,
  offset: Offset,
): Promise<void> {
  const { segments, snapshotOffsets } = settleFiles(disk, dir);
  const holder = segments.findLast(({ baseOffset }) => baseOffset <= offset) ?? segments[0];
  if (holder === undefined) return;
  const { baseOffset } = holder;
  const position = positionOf(disk, scanner, dir, baseOffset, offset);
  const stale = snapshotOffsets.filter((each) => each > Math.min(offset, position.endOffset));
  for (const each of stale) disk.remove(segmentPath(dir, each, SNAPSHOT_SUFFIX));
  if (stale.length > 0) await disk.syncDirectoryLater(dir);
  for (const later of segments.filter((each) => each.baseOffset > baseOffset).toReversed()) {
    await removeSegment(disk, dir, later.baseOffset);
  }
  const file = disk.file(segmentPath(dir, baseOffset, LOG_SUFFIX));
  try {
    if (file.size() === position.bytes) return;
    file.truncate(position.bytes);
    await file.sync();
  } finally {
    file.close();
  }
}

/** Leaves nothing of a log that nobody has open but its directory: later segments go before earlier ones. */
export async function removeSegments(disk: Disk, dir: string): Promise<void> {
  const { segments, snapshotOffsets } = settleFiles(disk, dir);
  for (const offset of snapshotOffsets) disk.remove(segmentPath(dir, offset, SNAPSHOT_SUFFIX));
  for (const { baseOffset } of segments.toReversed()) await removeSegment(disk, dir, baseOffset);
  // Its last epoch would be taken for that of the offset at which the log goes on.
  disk.remove(`${dir}/${EPOCH_CHECKPOINT_FILE}`);
  await disk.syncDirectoryLater(dir);
}

/** Durably. */
async function removeSegment(disk: Disk, dir: string, baseOffset: Offset): Promise<void> {
  for (const suffix of SEGMENT_SUFFIXES) disk.remove(segmentPath(dir, baseOffset, suffix));
  await disk.syncDirectoryLater(dir);
}

/** Where the segment is to end, and behind which offset. */
interface CutPosition {
  readonly bytes: number;
  readonly endOffset: Offset;
}

function positionOf(
  disk: Disk,
  scanner: HeaderScanner,
  dir: string,
  baseOffset: Offset,
  offset: Offset,
): CutPosition {
  const file = disk.file(segmentPath(dir, baseOffset, LOG_SUFFIX));
  try {
    const size = file.size();
    const from = indexedPosition(disk, dir, baseOffset, offset);
    let endOffset = baseOffset;
    scanner.start(file, from < size ? from : 0, size);
    while (scanner.next()) {
      if (scanner.lastOffset >= offset) return { bytes: scanner.position, endOffset };
      endOffset = (scanner.lastOffset + 1) as Offset;
    }
    // What follows the last whole batch was reserved, or is torn: it goes, too.
    return { bytes: scanner.nextPosition, endOffset };
  } finally {
    file.close();
  }
}

/** The beginning of a batch before the one that holds `offset`; 0 where the index does not say. */
function indexedPosition(disk: Disk, dir: string, baseOffset: Offset, offset: Offset): number {
  const entries = disk.readAll(segmentPath(dir, baseOffset, OFFSET_INDEX_SUFFIX));
  if (entries === null) return 0;
  const count = Math.floor(entries.length / OFFSET_ENTRY_BYTES);
  const entry = findOffsetEntry(entries, count, baseOffset, (offset - 1) as Offset);
  return entry < 0 ? 0 : entryPosition(entries, entry);
}
