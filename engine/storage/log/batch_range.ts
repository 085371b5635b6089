/** Finds whole batches for a reader that follows the end of a log, and has to know exactly where each read ends. */
import type { Offset } from "../../core/model/offsets.ts";
import type { HeaderScanner } from "../segment/header_scanner.ts";
import type { FileRange } from "../segment/read_plan.ts";
import type { ReadableSegment } from "../segment/segment.ts";
import { positionOf } from "../segment/segment_lookup.ts";
import { floorIndex } from "./read_planner.ts";

/** Consecutive whole batches of one segment. */
export interface BatchRange extends FileRange {
  readonly endOffset: Offset;
}

export interface RangeRequest {
  readonly from: Offset;
  readonly upTo: Offset;
  /** The first batch may exceed it. */
  readonly maxBytes: number;
  /** The range that ended at `from`, which saves the lookup. */
  readonly previous: BatchRange | null;
}

/** Null if no batch starts at `from`. Throws DiskFault, KafkaError for damage, and PendingRead for a cold header. */
export function findBatchRange(
  segments: readonly ReadableSegment[],
  scanner: HeaderScanner,
  request: RangeRequest,
): BatchRange | null {
  const { from, maxBytes, previous, upTo } = request;
  const segment = segments[floorIndex(segments, from)];
  if (segment === undefined) return null;
  const { file, readableBytes, readableEnd } = segment;
  const known = previous?.file === file ? previous.position + previous.length : null;
  if (known !== null && known < readableBytes && readableBytes - known <= maxBytes && readableEnd <= upTo) {
    return { segment, file, position: known, baseOffset: from, length: readableBytes - known, endOffset: readableEnd };
  }
  return scanner.run(false, () => walk(segment, scanner, known ?? positionOf(segment, from, scanner), request));
}

function walk(
  segment: ReadableSegment,
  scanner: HeaderScanner,
  position: number,
  { from, maxBytes, upTo }: RangeRequest,
): BatchRange | null {
  const { file, readableBytes } = segment;
  if (position < 0 || position >= readableBytes) return null;
  let length = 0;
  let endOffset = from;
  scanner.start(file, position, readableBytes);
  while (scanner.next() && scanner.baseOffset === endOffset && scanner.lastOffset < upTo) {
    if (length > 0 && length + scanner.sizeBytes > maxBytes) break;
    length += scanner.sizeBytes;
    endOffset = (scanner.lastOffset + 1) as Offset;
  }
  return endOffset > from ? { segment, file, position, baseOffset: from, length, endOffset } : null;
}
