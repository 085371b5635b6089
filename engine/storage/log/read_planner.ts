import { assert } from "../../core/base/assert.ts";
import type { Disk, FileReader } from "../../io/disk.ts";
import type { Offset } from "../../core/model/offsets.ts";
import { MAGIC_V2 } from "../../core/model/record_batch.ts";
import { SMALL_READ_BYTES_MAX } from "../segment/header_scanner.ts";
import type { HeaderScanner } from "../segment/header_scanner.ts";
import { confirmedOffsetBeyond } from "../segment/index_checks.ts";
import type { FileRange, ReadPlan } from "../segment/read_plan.ts";
import type { ReadableSegment } from "../segment/segment.ts";
import { confirmOffset, outOfOrder, positionOf } from "../segment/segment_lookup.ts";

/** A place in the log that is known without a lookup: offset `offset` starts at `position` of `file`. */
export interface KnownPosition {
  readonly offset: Offset;
  readonly file: FileReader | null;
  readonly position: number;
}

export interface ReadRequest {
  readonly from: Offset;
  /** No batch that ends at or beyond it. */
  readonly upTo: Offset;
  readonly maxBytes: number;
  /** The first batch comes whole, even when it is larger than maxBytes. */
  readonly minOneBatch: boolean;
  /** Usually `upTo` itself: the tail of the log is read more than the rest of it. */
  readonly known: KnownPosition;
  /** False: a PendingRead is thrown where the disk would have to be waited for. */
  readonly mayWait: boolean;
  /** Set: the same goes for files that are not open yet, which the threads of this disk open. */
  readonly opener?: Disk | undefined;
}

/**
 * Finds the bytes for a fetch. `segments` ascend by offset, the last may be growing. Reads batch headers
 * near both ends, nothing else. Throws DiskFault, KafkaError (damage), PendingRead.
 */
export function planRead(
  segments: readonly ReadableSegment[],
  scanner: HeaderScanner,
  request: ReadRequest,
): ReadPlan {
  return scanner.run(request.mayWait, () => findRanges(segments, scanner, request));
}

function findRanges(
  segments: readonly ReadableSegment[],
  scanner: HeaderScanner,
  request: ReadRequest,
): ReadPlan {
  const { from, upTo } = request;
  assert(from <= upTo, "read beyond its bound", from, upTo);
  const ranges: FileRange[] = [];
  let startOffset = from;
  let endOffset = from;
  let byteCount = 0;
  let left = request.maxBytes;
  for (let index = floorIndex(segments, from); index < segments.length; index++) {
    const segment = segments[index]!;
    if (segment.baseOffset >= upTo || (left <= 0 && !(request.minOneBatch && byteCount === 0))) break;
    if (request.opener !== undefined) segment.requireOpen?.(request.opener);
    let start = 0;
    /** The offset after a range that is exactly one batch. */
    let afterOne: number | null = null;
    if (byteCount === 0) {
      start = positionOf(segment, from, scanner, request.maxBytes);
      if (start < 0) continue;
      // The reader would wait for ever for the log to pass such a batch.
      if (scanner.lastOffset >= segment.readableEnd) throw outOfOrder(segment, scanner);
      if (scanner.lastOffset >= upTo) break;
      confirmOffset(segment, scanner);
      startOffset = scanner.baseOffset;
      if (scanner.magic < MAGIC_V2 && startOffset > from) startOffset = from; // told by its last offset only
      if (request.minOneBatch) left = Math.max(left, scanner.sizeBytes);
      // Part of one batch is of no use to anybody (Kafka, since KIP-74, sends nothing then).
      if (left < scanner.sizeBytes) break;
      if (left === scanner.sizeBytes) afterOne = scanner.lastOffset + 1;
      if (left < 2 * scanner.sizeBytes) {
        scanner.bookmarks.put(segment, (scanner.lastOffset + 1) as Offset, scanner.nextPosition);
      }
    }
    const end = endPosition(segment, scanner, request);
    const length = Math.min(end - start, left);
    if (length <= 0) break;
    const loaded = length <= SMALL_READ_BYTES_MAX ? scanner.loaded(segment.file, start, length) : null;
    const baseOffset = byteCount === 0 ? startOffset : segment.baseOffset;
    ranges.push({ segment, file: segment.file, position: start, baseOffset, length, loaded });
    const isCut = start + length < end;
    const beyond = isCut ? (afterOne ?? offsetBeyond(segments, index, start + length, scanner)) : segment.readableEnd;
    endOffset = Math.min(upTo, beyond) as Offset;
    if (!isCut) scanner.bookmarks.put(segment, endOffset, end);
    byteCount += length;
    left -= length;
  }
  return { ranges, byteCount, startOffset, endOffset };
}

/** An offset that is too low would hide aborted transactions from the reader. Only that is worth another read. */
function offsetBeyond(
  segments: readonly ReadableSegment[],
  index: number,
  position: number,
  scanner: HeaderScanner,
): Offset {
  const segment = segments[index]!;
  for (let later = index; later < segments.length; later++) {
    if (segments[later]!.hasTxnIndex === true) return confirmedOffsetBeyond(segment, position, scanner);
  }
  return segment.offsetBeyond(position);
}

/** Index of the last segment that starts at or below `offset`; the first when none does. */
export function floorIndex(segments: readonly ReadableSegment[], offset: Offset): number {
  let low = 0;
  let high = segments.length;
  // Most reads are of the tail.
  if (high > 0 && segments[high - 1]!.baseOffset <= offset) return high - 1;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (segments[middle]!.baseOffset <= offset) low = middle + 1;
    else high = middle;
  }
  return Math.max(0, low - 1);
}

/** Where the whole batches below `upTo` end. */
function endPosition(
  segment: ReadableSegment,
  scanner: HeaderScanner,
  request: ReadRequest,
): number {
  if (request.upTo >= segment.readableEnd) return segment.readableBytes;
  const { known } = request;
  if (known.file === segment.file && known.offset === request.upTo) return known.position;
  const position = positionOf(segment, request.upTo, scanner);
  return position < 0 ? segment.readableBytes : position;
}
