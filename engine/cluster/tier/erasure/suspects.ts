/** Which copies may have erased records. Pure. */
import { Erasures } from "../../../storage/erasure/erasures.ts";
import { agreedEnd, countWhile } from "../catalog/remote_segment.ts";
import type { RemoteSegment } from "../catalog/remote_segment.ts";
import type { SegmentList } from "../catalog/segment_list.ts";
import type { TieredLog } from "../plans.ts";

/** `found` is what the key index knows. It knows nothing of deleted records, or of those of another history. */
export function suspectTest(
  list: SegmentList,
  log: TieredLog,
  found: ReadonlyMap<number, number>,
): (segment: RemoteSegment) => boolean {
  const ranges = [...found].sort(([one], [other]) => one - other);
  // A purge was interrupted there, and the index may have been built from its new copy.
  const twins = list.finished.filter((segment) => list.hasTwin(segment));
  return (segment) => {
    const { baseOffset, nextOffset } = segment;
    if (baseOffset < log.logStartOffset || agreedEnd(segment, log) < nextOffset) return true;
    const last = ranges[countWhile(ranges, ([from]) => from < nextOffset) - 1];
    if (last !== undefined && last[1] > baseOffset) return true;
    return twins.some((twin) => twin.baseOffset < nextOffset && baseOffset < twin.nextOffset);
  };
}

/** Runs of segments that overlap. `segments` are sorted by base offset. */
export function overlappingRuns(segments: readonly RemoteSegment[]): RemoteSegment[][] {
  const runs: RemoteSegment[][] = [];
  let end = -1;
  for (const segment of segments) {
    if (segment.baseOffset >= end) runs.push([]);
    runs.at(-1)!.push(segment);
    end = Math.max(end, segment.nextOffset);
  }
  return runs;
}

/** The offsets of another history say nothing about what came before an erasure. */
export function erasuresFor(segment: RemoteSegment, log: TieredLog, erasures: Erasures): Erasures {
  const knowsPast = (log.epochs[0]?.startOffset ?? Infinity) <= log.logStartOffset;
  const end = agreedEnd(segment, log);
  return knowsPast && end < segment.nextOffset ? new ForkedErasures(erasures, end) : erasures;
}

class ForkedErasures extends Erasures {
  readonly #forkOffset: number;
  readonly #unbounded: Erasures;

  constructor({ notes }: Erasures, forkOffset: number) {
    super(notes);
    this.#forkOffset = forkOffset;
    this.#unbounded = new Erasures(notes.filter(({ before }) => before === undefined));
  }

  override hides(key: string, offset: number): boolean {
    return super.hides(key, offset) || (offset >= this.#forkOffset && this.#unbounded.endOf(key) > 0);
  }
}
