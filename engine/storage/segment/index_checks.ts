/**
 * Index files have no checksum, so what they say is compared with the batches. Only an intact batch can refute an
 * entry: a damaged one must still be found, and reported, where the index points.
 */
import { NO_TIMESTAMP } from "../../core/model/offsets.ts";
import type { Offset } from "../../core/model/offsets.ts";
import type { HeaderScanner } from "./header_scanner.ts";
import { OFFSET_ENTRY_BYTES, entryOffset, entryPosition } from "./offset_index.ts";
import type { ReadableSegment, TimestampOffset } from "./segment.ts";
import { DamagedSegment, copyIfIntact, positionOf } from "./segment_lookup.ts";
import { TIME_ENTRY_BYTES, entryTimestamp, timeEntryOffset } from "./time_index.ts";

/** Whether the entries of both indexes ascend, and lie within the segment. */
export function areEntriesInOrder(segment: ReadableSegment, offsets: Uint8Array, times: Uint8Array): boolean {
  const { baseOffset, readableBytes, readableEnd } = segment;
  let offset: number = baseOffset - 1;
  let position: number = 0;
  for (let entry = 0; entry < offsets.length / OFFSET_ENTRY_BYTES; entry++) {
    if (entryOffset(offsets, entry, baseOffset) <= offset || entryPosition(offsets, entry) <= position) return false;
    offset = entryOffset(offsets, entry, baseOffset);
    position = entryPosition(offsets, entry);
  }
  if (offset >= readableEnd || position >= readableBytes) return false;
  let timestamp: number = NO_TIMESTAMP;
  offset = baseOffset;
  for (let entry = 0; entry < times.length / TIME_ENTRY_BYTES; entry++) {
    if (entryTimestamp(times, entry) <= timestamp || timeEntryOffset(times, entry, baseOffset) < offset) return false;
    timestamp = entryTimestamp(times, entry);
    offset = timeEntryOffset(times, entry, baseOffset);
  }
  return offset < readableEnd;
}

/**
 * Whether the batch that `largest` names has another timestamp, or one of the last batches a later one, as when the
 * time index has lost its end. Throws DiskFault and PendingRead.
 */
export function isLargestRefuted(segment: ReadableSegment, largest: TimestampOffset, scanner: HeaderScanner): boolean {
  const { baseOffset, readableBytes, readableEnd } = segment;
  const { offset, timestamp } = largest;
  if (readableBytes === 0) return false;
  if (offset < baseOffset || offset >= readableEnd || timestamp < NO_TIMESTAMP) return true;
  try {
    if (timestamp !== NO_TIMESTAMP) {
      if (positionOf(segment, offset, scanner) < 0) return true;
      if (scanner.maxTimestamp !== timestamp) return copyIfIntact(scanner) !== null;
    }
    const tail = segment.positionBefore((readableEnd - 1) as Offset);
    scanner.start(segment.file, tail, readableBytes);
    while (scanner.next()) if (scanner.maxTimestamp > timestamp) return copyIfIntact(scanner) !== null;
    return false;
  } catch (error) {
    if (error instanceof DamagedSegment) return false;
    throw error;
  }
}

/** `segment.offsetBeyond`, if the batch of that offset confirms it. Throws DiskFault and PendingRead. */
export function confirmedOffsetBeyond(segment: ReadableSegment, position: number, scanner: HeaderScanner): Offset {
  const { baseOffset, readableEnd } = segment;
  const offset = segment.offsetBeyond(position);
  if (offset < baseOffset || offset >= readableEnd) return readableEnd;
  try {
    return positionOf(segment, offset, scanner) >= position ? offset : readableEnd;
  } catch (error) {
    if (error instanceof DamagedSegment) return readableEnd;
    throw error;
  }
}
