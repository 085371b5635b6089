import type { Offset } from "../../core/model/offsets.ts";
import { SEGMENT_OFFSET_SPAN_MAX } from "../segment/active_segment.ts";

/** What grouping needs of a segment. */
export interface GroupedSegment {
  readonly baseOffset: Offset;
  /** Where the next segment starts. */
  readonly nextOffset: Offset;
  readonly sizeBytes: number;
  readonly offsetIndexBytes: number;
  readonly timeIndexBytes: number;
}

export interface GroupBounds {
  readonly segmentBytes: number;
  readonly segmentIndexBytes: number;
}

/**
 * Groups of neighbours, each of which becomes one segment: as many as would fit into one even if nothing
 * went away, so that segments do not become smaller with every cleaning. Pure.
 */
export function groupSegments<Segment extends GroupedSegment>(
  segments: readonly Segment[],
  bounds: GroupBounds,
): Segment[][] {
  const groups: Segment[][] = [];
  let group: Segment[] = [];
  let logBytes = 0;
  let offsetIndexBytes = 0;
  let timeIndexBytes = 0;
  for (const segment of segments) {
    logBytes += segment.sizeBytes;
    offsetIndexBytes += segment.offsetIndexBytes;
    timeIndexBytes += segment.timeIndexBytes;
    const last = group.at(-1);
    const fits = last !== undefined &&
      logBytes <= bounds.segmentBytes &&
      offsetIndexBytes <= bounds.segmentIndexBytes &&
      timeIndexBytes <= bounds.segmentIndexBytes &&
      // An empty one has no offsets that an index would have to name.
      (segment.sizeBytes === 0 || segment.nextOffset - 1 - group[0]!.baseOffset <= SEGMENT_OFFSET_SPAN_MAX);
    if (fits) {
      group.push(segment);
      continue;
    }
    group = [segment];
    groups.push(group);
    logBytes = segment.sizeBytes;
    offsetIndexBytes = segment.offsetIndexBytes;
    timeIndexBytes = segment.timeIndexBytes;
  }
  return groups;
}
