import { probe } from "../../core/base/probes.ts";
import { DiskFault } from "../../core/model/errors.ts";
import type { Offset } from "../../core/model/offsets.ts";
import { readSegmentEnd } from "../log/log_survey.ts";
import type { LogPreview, SegmentEnd } from "../log/log_survey.ts";
import type { LogEnvironment } from "../segment/log_environment.ts";
import { LOG_SUFFIX, SWAP_SUFFIX, parseSegmentFileName } from "../segment/segment_names.ts";
import type { NamedFile } from "../segment/segment_names.ts";

export interface UnopenedLog {
  readonly log: unknown;
  readonly failure: Error | null;
  /** An attempt to open the log takes it, however much it has by then. */
  preview: LogPreview | null;
}

/**
 * Opening a log is synchronous, and its verdict needs the end of every sealed segment. For a log with many, this
 * returns the steps that read them beforehand; for any other, null. A fault is left for the opening to meet and report.
 */
export function previewSteps(entry: UnopenedLog, dir: string, environment: LogEnvironment): Iterable<void> | null {
  if (entry.log !== null || entry.failure !== null) return null;
  const names = unlessFault(() => environment.disk.list(dir)) ?? [];
  const segments = names.filter((name) => name.endsWith(LOG_SUFFIX));
  // While a compaction replaces segments, their names mean nothing yet.
  const isSwapping = names.some((name) => name.endsWith(SWAP_SUFFIX));
  if (segments.length < environment.thresholds.manySegments || isSwapping) return null;
  probe("segment ends are read before the log opens");
  const { disk, scanner } = environment;
  const ends = new Map<Offset, SegmentEnd>();
  const partial = (entry.preview = { ends });
  return (function* () {
    const files: NamedFile[] = [];
    for (const name of names) {
      yield;
      if (entry.preview !== partial) return;
      const parsed = parseSegmentFileName(name);
      if (parsed === null) continue;
      files.push({ baseOffset: parsed.baseOffset, kind: parsed.kind, state: parsed.state, name });
      if (!name.endsWith(LOG_SUFFIX) || name === segments.at(-1)) continue;
      const end = unlessFault(() => readSegmentEnd({ disk, scanner, dir }, parsed.baseOffset));
      if (end !== null) ends.set(parsed.baseOffset, end);
    }
    entry.preview = { ends, files };
  })();
}

function unlessFault<Result>(read: () => Result): Result | null {
  try {
    return read();
  } catch (error) {
    if (error instanceof DiskFault) return null;
    throw error;
  }
}
