/** Reads the batches of a log that is not open, and may be damaged. Errors: DiskFault. */
import type { Offset } from "../../core/model/offsets.ts";
import { withFile } from "../../io/with_file.ts";
import { LOG_SUFFIX, segmentPath } from "../segment/segment_names.ts";
import { BatchSearch } from "./batch_search.ts";
import type { FoundBatch } from "./batch_search.ts";
import { MISSING_SEGMENT, surveyBreak } from "./log_survey.ts";
import type { SurveyedLog } from "./log_survey.ts";
import { indexedPosition } from "./truncate_files.ts";
import type { Evidence, ScannedLog } from "./verdict.ts";

export interface Stretch {
  readonly position: number;
  /** The offset that is expected at `position`. */
  readonly offset: number;
  /** The base offset of the next segment, if there is one. */
  readonly nextBase: number | undefined;
  readonly durableOffset: number;
}

/** The batches of a segment whose checksum is valid and whose offset, which no checksum covers, fits. */
export function* intactBatches(search: BatchSearch, stretch: Stretch): Generator<FoundBatch, void, undefined> {
  const { durableOffset, nextBase } = stretch;
  let { offset: expected, position: previousEnd } = stretch;
  for (const batch of search.batches(stretch.position, expected)) {
    const { baseOffset, lastOffset, position, sizeBytes } = batch;
    if (baseOffset < expected || lastOffset >= (nextBase ?? Infinity)) continue;
    if (baseOffset > expected && position === previousEnd) {
      // The gap is false if what follows begins where this batch would end without it.
      const following = search.headerAt(position + sizeBytes)?.baseOffset ?? nextBase ?? durableOffset;
      if (following === expected + lastOffset - baseOffset + 1) continue;
    }
    [expected, previousEnd] = [lastOffset + 1, position + sizeBytes];
    yield batch;
  }
}

/** Verifies the log from shortly before `offset` to its first break. */
export function scanFrom(log: SurveyedLog, offset: Offset, { durableOffset, startOffset }: Evidence): ScannedLog {
  const { bases, dir, disk } = log;
  const first = Math.max(
    0,
    bases.findLastIndex((base) => base <= offset),
  );
  let scanned: ScannedLog = { endOffset: startOffset, broken: null };
  for (let index = first; index < bases.length && scanned.broken === null; index++) {
    const baseOffset = bases[index]!;
    const nextBase = bases[index + 1];
    scanned = withFile(disk, segmentPath(dir, baseOffset, LOG_SUFFIX), (file) => {
      const search = new BatchSearch(file);
      const indexed = offset > baseOffset ? indexedPosition(disk, dir, baseOffset, offset) : 0;
      const start = indexed > 0 ? search.batchAt(indexed, baseOffset) : null;
      let position: number = start?.position ?? 0;
      let endOffset: number = start?.baseOffset ?? baseOffset;
      let isDense = !log.isCompacted;
      let hasLater = false;
      for (const batch of intactBatches(search, { position, offset: endOffset, nextBase, durableOffset })) {
        hasLater = batch.position > position;
        if (hasLater) break;
        isDense &&= batch.baseOffset === endOffset;
        [position, endOffset] = [position + batch.sizeBytes, batch.lastOffset + 1];
      }
      const isUnreadable =
        hasLater || (position < file.size() && (nextBase !== undefined || !search.isBlankAt(position)));
      // `missingParts` evaluates the gaps below the durable offset.
      const isBeforeGap = isDense && endOffset >= durableOffset && endOffset < (nextBase ?? 0);
      if (!isUnreadable && !isBeforeGap) return { endOffset, broken: null };
      const reason = isUnreadable ? "no valid batch continues the log" : MISSING_SEGMENT;
      return surveyBreak(log, { baseOffset, position, endOffset, reason });
    });
  }
  return scanned;
}
