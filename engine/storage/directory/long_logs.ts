import { probe } from "../../core/base/probes.ts";
import { DiskFault } from "../../core/model/errors.ts";
import type { Offset } from "../../core/model/offsets.ts";
import type { SlicedWork } from "../../io/async/sliced_work.ts";
import { readSegmentEnd } from "../log/log_survey.ts";
import type { SegmentEnd } from "../log/log_survey.ts";
import { segmentNames } from "../log/recovery_files.ts";
import type { LogEnvironment } from "../segment/log_environment.ts";

export interface UnopenedLog {
  readonly log: unknown;
  readonly failure: Error | null;
  /** An attempt to open the log takes them, however many there are by then. */
  segmentEnds: Map<Offset, SegmentEnd> | null;
}

/**
 * Opening a log is synchronous, and its verdict needs the end of every sealed segment. For a log with many, this reads
 * them beforehand, in slices. Returns null for any other log. A fault is left for the opening to meet and report.
 */
export function readSegmentEnds(
  entry: UnopenedLog,
  dir: string,
  { disk, scanner, thresholds }: LogEnvironment,
  work: SlicedWork,
): Promise<void> | null {
  if (entry.log !== null || entry.failure !== null) return null;
  const bases = unlessFault(() => segmentNames(disk, dir))?.bases ?? [];
  if (bases.length < thresholds.manySegments) return null;
  probe("segment ends are read before the log opens");
  const ends = (entry.segmentEnds = new Map());
  return work.run(bases.slice(0, -1), (baseOffset) => {
    const end =
      entry.segmentEnds === ends ? unlessFault(() => readSegmentEnd({ disk, scanner, dir }, baseOffset)) : null;
    if (end !== null) ends.set(baseOffset, end);
  });
}

function unlessFault<Result>(read: () => Result): Result | null {
  try {
    return read();
  } catch (error) {
    if (error instanceof DiskFault) return null;
    throw error;
  }
}
