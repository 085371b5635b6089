/** Gathers the facts for a verdict from the files of one partition. Nothing here writes. Errors: DiskFault. */
import type { Offset } from "../../core/model/offsets.ts";
import { BATCH_HEADER_BYTES } from "../../core/model/record_batch.ts";
import type { Disk, DiskFile } from "../../io/disk.ts";
import { withFile } from "../../io/with_file.ts";
import type { HeaderScanner } from "../segment/header_scanner.ts";
import { OFFSET_ENTRY_BYTES, entryOffset, entryPosition } from "../segment/offset_index.ts";
import { LOG_SUFFIX, OFFSET_INDEX_SUFFIX, segmentFileName, segmentPath } from "../segment/segment_names.ts";
import { BatchSearch } from "./batch_search.ts";
import type { Evidence, ScannedLog } from "./verdict.ts";
import type { NamedFile } from "../segment/segment_names.ts";

export interface SegmentNames {
  /** The base offsets of the segments, ascending. */
  readonly bases: readonly Offset[];
  /** The base offsets of indexes without a segment, unless an interrupted deletion explains that. */
  readonly orphans: readonly Offset[];
  /** The offsets of the producer snapshots, ascending. */
  readonly snapshots: readonly Offset[];
}

/** Of a segment whose last batch ends with its file. */
export interface SegmentEnd {
  readonly sizeBytes: number;
  readonly endOffset: number;
}

/** What was read of a closed log just before it opens. */
export interface LogPreview {
  /** Of sealed segments, by base offset. */
  readonly ends: ReadonlyMap<Offset, SegmentEnd>;
  /** Absent: the listing is unfinished. */
  readonly files?: NamedFile[];
}

interface LogFolder {
  readonly disk: Disk;
  readonly scanner: HeaderScanner;
  readonly dir: string;
}

export interface SurveyedLog extends SegmentNames, LogFolder {
  readonly preview?: LogPreview | undefined;
  /** Compaction may have left gaps between offsets. */
  readonly isCompacted: boolean;
}

/** Where a reader could not continue. */
export interface Stop {
  readonly baseOffset: Offset;
  readonly position: number;
  readonly endOffset: number;
  readonly reason: string;
}

export const MISSING_SEGMENT = "the file was truncated, or the segment after it is missing";

/** Looks at what follows the stop. */
export function surveyBreak(log: SurveyedLog, { baseOffset, endOffset, position, reason }: Stop): ScannedLog {
  const later = log.bases.filter((base) => base > baseOffset);
  const rest = log.bases.includes(baseOffset) ? validRest(log, baseOffset, position, endOffset) : null;
  const laterEnds = later
    .toReversed()
    .values()
    .map((base) => validRest(log, base, 0, base).to);
  const resumeOffset = rest?.from ?? later[0];
  const broken = {
    segment: segmentFileName(baseOffset, LOG_SUFFIX),
    position,
    reason,
    laterOffset: laterEnds.find((end) => end > 0) ?? rest?.to ?? 0,
    isBitFlip: rest?.isBitFlip === true,
    ...(resumeOffset !== undefined && { resumeOffset }),
  };
  return { endOffset, broken };
}

interface ValidRest {
  from: number | undefined;
  to: number;
  readonly isBitFlip: boolean;
}

function validRest({ dir, disk }: SurveyedLog, baseOffset: Offset, position: number, leastOffset: number): ValidRest {
  return withFile(disk, segmentPath(dir, baseOffset, LOG_SUFFIX), (file) => {
    const search = new BatchSearch(file);
    const rest: ValidRest = { from: undefined, to: 0, isBitFlip: search.hasFlippedBitAt(position) };
    for (const batch of search.batches(position, leastOffset)) {
      // No checksum covers an offset, so this is the batch at which the reader stopped.
      if (batch.position === position && batch.baseOffset > leastOffset) continue;
      rest.from ??= batch.baseOffset;
      rest.to = batch.lastOffset + 1;
    }
    return rest;
  });
}

/**
 * The sealed segments with durable records that are truncated or missing. It reads only the end of each one: corrupt
 * bytes are left to the scrub, which repairs them while the log stays in service.
 */
export function* missingParts(log: SurveyedLog, evidence: Evidence): Generator<Stop, void, undefined> {
  const { durableOffset, isOrdered, startOffset } = evidence;
  // A power cut can keep the removal of a segment and lose that of its index.
  const orphans = new Set(isOrdered ? log.orphans : []);
  const bases = [...log.bases, ...orphans].sort((one, other) => one - other);
  const front = Math.max(evidence.frontOffset ?? Infinity, startOffset) as Offset;
  if (front < Math.min(bases[0] ?? 0, durableOffset)) {
    yield { baseOffset: front, position: 0, endOffset: front, reason: "the file is missing" };
  }
  for (const [index, baseOffset] of bases.entries()) {
    const nextBase = bases[index + 1];
    const upTo = (orphans.has(baseOffset) ? nextBase : null) ?? Math.min(nextBase ?? Infinity, durableOffset);
    if (upTo <= Math.max(baseOffset, startOffset)) continue;
    if (orphans.has(baseOffset))
      yield { baseOffset, position: 0, endOffset: baseOffset, reason: "the file is missing" };
    if (nextBase === undefined || orphans.has(baseOffset)) continue;
    const end = log.preview?.ends.get(baseOffset) ?? readSegmentEnd(log, baseOffset);
    if (end !== null && (log.isCompacted || end.endOffset >= upTo)) continue;
    const path = segmentPath(log.dir, baseOffset, LOG_SUFFIX);
    const stop = withFile(log.disk, path, (file) => truncationIn(log, file, baseOffset, upTo));
    if (stop !== null) yield stop;
  }
}

/** Reads the headers from the last index entry on. Null: they do not lead to the end of the file. */
export function readSegmentEnd(log: LogFolder, baseOffset: Offset): SegmentEnd | null {
  return withFile(log.disk, segmentPath(log.dir, baseOffset, LOG_SUFFIX), (file) => {
    const sizeBytes = file.size();
    const indexed = lastIndexed(log, baseOffset);
    if (indexed.position > 0 && indexed.position >= sizeBytes) return null;
    const { endOffset, position } = walkHeaders(log.scanner, file, baseOffset, indexed.position, sizeBytes);
    return position === sizeBytes ? { sizeBytes, endOffset } : null;
  });
}

function truncationIn(log: SurveyedLog, file: DiskFile, baseOffset: Offset, upTo: number): Stop | null {
  const sizeBytes = file.size();
  const indexed = lastIndexed(log, baseOffset);
  const isIndexInside = indexed.position === 0 || indexed.position < sizeBytes;
  // The index may be the file that is wrong.
  const { endOffset, isDense, position } = walkHeaders(log.scanner, file, baseOffset, 0, sizeBytes);
  if (endOffset >= upTo) return null;
  const stop = { baseOffset, position, endOffset, reason: "the file was truncated" };
  if (!isIndexInside && indexed.offset >= endOffset && indexed.offset < upTo) return stop;
  if (position < sizeBytes) return endsInsideBatch(file, position, endOffset) ? stop : null;
  return isDense && !log.isCompacted ? { ...stop, reason: MISSING_SEGMENT } : null;
}

function endsInsideBatch(file: DiskFile, position: number, offset: number): boolean {
  const search = new BatchSearch(file);
  const needed = search.headerAt(position)?.sizeBytes ?? BATCH_HEADER_BYTES;
  return position + needed > file.size() && search.batches(position, offset).next().done === true;
}

function lastIndexed({ dir, disk }: LogFolder, baseOffset: Offset): { offset: number; position: number } {
  const path = segmentPath(dir, baseOffset, OFFSET_INDEX_SUFFIX);
  const count = Math.floor(disk.fileSize(path) / OFFSET_ENTRY_BYTES);
  const entry = new Uint8Array(OFFSET_ENTRY_BYTES);
  if (count > 0) withFile(disk, path, (file) => file.read(entry, 0, entry.length, (count - 1) * entry.length));
  return { offset: entryOffset(entry, 0, baseOffset), position: Math.max(0, entryPosition(entry, 0)) };
}

interface Walked {
  readonly position: number;
  readonly endOffset: number;
  /** No batch shows a trace of compaction. */
  readonly isDense: boolean;
}

function walkHeaders(scanner: HeaderScanner, file: DiskFile, baseOffset: Offset, from: number, to: number): Walked {
  let endOffset: number = baseOffset;
  let isDense = true;
  scanner.start(file, from, to);
  while (scanner.next()) {
    const { lastOffsetDelta, recordsCount } = scanner;
    isDense &&= scanner.baseOffset === endOffset && (recordsCount === 0 || recordsCount === lastOffsetDelta + 1);
    endOffset = scanner.lastOffset + 1;
  }
  return { position: scanner.nextPosition, endOffset, isDense };
}
