import type { Offset } from "../../core/model/offsets.ts";
import type { ReadableSegment } from "./segment.ts";
import type { SegmentFile } from "./segment_file.ts";

/** Bytes [position, position + length) of a segment file: what sendfile or a read is told. */
export interface FileRange {
  readonly segment: ReadableSegment;
  readonly file: SegmentFile;
  /** A batch starts there, and has no offset below `baseOffset`. */
  readonly position: number;
  readonly baseOffset: Offset;
  readonly length: number;
  /** The same bytes, if they were read when the range was looked for. */
  readonly loaded?: LoadedBytes | null;
}

/** Bytes that lie in a buffer which others use, too. */
export interface LoadedBytes {
  /** Valid until anything else is read; null: they are gone, read the file. */
  take(): Uint8Array | null;
  /** Lets the other plans of this tick use them: the consumers of a tail all want the same. */
  share(): void;
}

/**
 * What to send for a fetch: whole batches, except that the last may be cut at the byte limit (clients
 * expect that). A plan owns plain data: executing it touches no state of the log. The bytes stay
 * readable through their `SegmentFile` even when retention deletes the segment meanwhile.
 */
export interface ReadPlan {
  readonly ranges: readonly FileRange[];
  readonly byteCount: number;
  /** Base offset of the first batch: at or below the offset that was asked for. The asked one when empty. */
  readonly startOffset: Offset;
  /** All offsets in the ranges are below it. Not far above them: as near as the offset index can tell. */
  readonly endOffset: Offset;
}

/** The offset asked for is below the log start offset or beyond the bound. */
export interface OutOfRange {
  readonly outOfRange: true;
}

export const OUT_OF_RANGE: OutOfRange = { outOfRange: true };

export function isOutOfRange(plan: ReadPlan | OutOfRange): plan is OutOfRange {
  return "outOfRange" in plan;
}
