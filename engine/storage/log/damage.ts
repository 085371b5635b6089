import type { SegmentFile } from "../segment/segment_file.ts";
import type { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import type { Offset, TimestampMs } from "../../core/model/offsets.ts";
import { floorIndex } from "./read_planner.ts";
import type { ReadableSegment, TimestampOffset } from "../segment/segment.ts";

/** Bytes [position, endPosition) of a segment that should hold the offsets [from, to), and do not. */
export interface DamagedRange {
  readonly position: number;
  readonly endPosition: number;
  readonly from: Offset;
  /** Infinity at the end of a log that is not open. */
  readonly to: Offset;
  readonly reason: string;
  /** The device returns an error there, so the blocks cannot be overwritten in part. */
  readonly isUnreadable: boolean;
}

/** What the scrub has found in one segment of an open log. Compaction writes another file. */
export interface SegmentDamage {
  readonly file: SegmentFile;
  /** Ascending. */
  readonly ranges: readonly DamagedRange[];
}

export function damageText(path: string, { endPosition, from, position, reason, to }: DamagedRange): string {
  const last = Math.max(from, to - 1);
  const offsets = to === Infinity ? `from offset ${from} on` : `at offsets ${from} to ${last}`;
  return `${path} is damaged ${offsets} (bytes ${position} to ${endPosition}): ${reason}`;
}

/**
 * The segments for a read at `from` in a log with damage: the read ends before the next damaged range, and no
 * walk over batch headers enters one. Throws KafkaError with `errorCode` if `from` itself is damaged.
 */
export function intactSegments(
  segments: readonly ReadableSegment[],
  damage: readonly SegmentDamage[],
  from: Offset,
  errorCode: ErrorCode,
): readonly ReadableSegment[] {
  const intact: ReadableSegment[] = [];
  for (const segment of segments.slice(floorIndex(segments, from))) {
    const ranges = damage.find(({ file }) => file === segment.file)?.ranges ?? [];
    const before = ranges.findLast(({ to }) => to <= from);
    const ahead = ranges.find(({ to }) => to > from);
    if (ahead !== undefined && ahead.from <= from) {
      throw new KafkaError(errorCode, damageText(segment.file.path, ahead));
    }
    intact.push(ranges.length === 0 ? segment : new IntactStretch(segment, before, ahead));
    if (ahead !== undefined) break;
  }
  return intact;
}

/** The part of a segment between two damaged ranges. */
class IntactStretch implements ReadableSegment {
  readonly baseOffset: Offset;
  readonly readableEnd: Offset;
  readonly readableBytes: number;
  readonly file: SegmentFile;
  readonly #segment: ReadableSegment;
  readonly #start: number;

  constructor(segment: ReadableSegment, before: DamagedRange | undefined, ahead: DamagedRange | undefined) {
    this.#segment = segment;
    this.#start = before?.endPosition ?? 0;
    this.baseOffset = before?.to ?? segment.baseOffset;
    this.readableEnd = ahead?.from ?? segment.readableEnd;
    this.readableBytes = ahead?.position ?? segment.readableBytes;
    this.file = segment.file;
  }

  positionBefore(offset: Offset): number {
    const position = this.#segment.positionBefore(offset);
    return position < this.#start || position >= this.readableBytes ? this.#start : position;
  }

  likelyPosition(): number {
    return -1;
  }

  offsetBeyond(position: number): Offset {
    return Math.min(this.#segment.offsetBeyond(position), this.readableEnd) as Offset;
  }

  offsetBefore(timestamp: TimestampMs): Offset {
    return this.#segment.offsetBefore(timestamp);
  }

  largestTimestamp(): TimestampOffset {
    return this.#segment.largestTimestamp();
  }

  abortedTransactions(): Uint8Array {
    return this.#segment.abortedTransactions();
  }
}
