import type { Disk } from "../../io/disk.ts";
import type { Offset } from "../../core/model/offsets.ts";
import { HeaderScanner } from "../segment/header_scanner.ts";
import {
  CLEANED_SUFFIX,
  DELETED_SUFFIX,
  LOG_SUFFIX,
  OFFSET_INDEX_SUFFIX,
  SNAPSHOT_SUFFIX,
  SWAP_SUFFIX,
  TIME_INDEX_SUFFIX,
  TXN_INDEX_SUFFIX,
  parseSegmentFileName,
  segmentPath,
} from "../segment/segment_names.ts";
import type { NamedFile, SegmentFileKind } from "../segment/segment_names.ts";
import type { SegmentNames } from "./log_survey.ts";

/** One segment as its files' names tell of it. */
export interface SegmentListing {
  readonly baseOffset: Offset;
  readonly hasOffsetIndex: boolean;
  readonly hasTimeIndex: boolean;
  readonly hasTxnIndex: boolean;
}

export interface LogListing {
  /** False: the log has no directory yet. */
  readonly isThere: boolean;
  /** By base offset, ascending. */
  readonly segments: readonly SegmentListing[];
  readonly snapshotOffsets: readonly Offset[];
  /** Names changed: the directory needs a sync. */
  readonly changed: boolean;
  readonly notes: readonly string[];
}

/**
 * Settles what an interrupted deletion or compaction left behind, and lists what is there:
 *
 *  A  `.deleted`: removed
 *  B  `.cleaned`: an unfinished replacement, removed; so is every `.swap` at or above the smallest of
 *     them, which belongs to the same unfinished split, unless the segment that it replaces is gone
 *  C  `.swap`: a finished replacement; the segments in its range are removed, then it takes its name
 *  D  an index without its log: removed
 *
 * `inspect` runs before D, and may throw: such an index can be the only trace of a lost segment.
 * `listed`: the files, if the caller has just listed them.
 */
export function settleFiles(
  disk: Disk,
  dir: string,
  inspect?: (names: SegmentNames) => void,
  listed?: NamedFile[],
): LogListing {
  if (!disk.isDirectory(dir)) {
    return { isThere: false, segments: [], snapshotOffsets: [], changed: false, notes: [] };
  }
  const notes: string[] = [];
  const files = finishReplacements(disk, dir, notes, listed);
  inspect?.(namesOf(files));
  const logs = new Set(ofKind(files, LOG_SUFFIX));
  for (const file of files) {
    if (file.kind === SNAPSHOT_SUFFIX || logs.has(file.baseOffset)) continue;
    notes.push(removeFile(disk, dir, file, "there is no log file with it")); // D
  }
  return { isThere: true, ...listing(files), changed: notes.length > 0, notes };
}

/** Lists a log that is about to be truncated. It omits step D, so that a crash meanwhile hides no lost segment. */
export function listForTruncation(disk: Disk, dir: string): Pick<LogListing, "segments" | "snapshotOffsets"> {
  return listing(disk.isDirectory(dir) ? finishReplacements(disk, dir) : []);
}

/** A to C of `settleFiles`. Adds a note for each change, and returns the files that are left. */
export function finishReplacements(
  disk: Disk,
  dir: string,
  notes: string[] = [],
  found = listFiles(disk, dir),
): NamedFile[] {
  if (found.every(({ state }) => state === "")) return found;
  const remove = (file: NamedFile, why: string) => notes.push(removeFile(disk, dir, file, why));
  const inState = (state: string) => found.filter((file) => file.state === state);
  // These go first, because only the `.deleted` segment beside them shows that it was not lost.
  const abandoned = indexesOfDeleted(found);
  for (const file of abandoned) remove(file, "there is no log file with it");
  if (abandoned.length > 0) found = found.filter((file) => !abandoned.includes(file));
  // Segments go before their indexes, for `indexesOfDeleted` after another crash.
  const rank = ({ kind }: NamedFile): number => Number(kind !== LOG_SUFFIX);
  const marked = inState(DELETED_SUFFIX).sort((one, other) => rank(one) - rank(other));
  for (const file of marked) remove(file, "its deletion was under way"); // A
  const cleaned = inState(CLEANED_SUFFIX);
  const cleanedFrom = Math.min(...cleaned.map((file) => file.baseOffset));
  const swaps: NamedFile[] = [];
  const halves: NamedFile[] = [];
  // A power cut can undo the last rename of one compaction, and keep the first file of the next.
  const onlyCopies = ofKind(inState(SWAP_SUFFIX), LOG_SUFFIX)
    .filter((base) => base >= cleanedFrom && !hasSegmentWith(disk, dir, inState(""), base));
  for (const file of inState(SWAP_SUFFIX)) {
    (file.baseOffset >= cleanedFrom && !onlyCopies.includes(file.baseOffset) ? halves : swaps).push(file);
  }
  for (const file of halves) remove(file, "its compaction was under way"); // B
  // First and durably: without the `.cleaned` ones they would look like a whole.
  if (halves.length > 0) disk.syncDirectory(dir);
  for (const file of cleaned) remove(file, "its compaction was under way"); // B
  let files = inState("");
  if (swaps.length > 0) {
    const replaced = replacedBy(disk, dir, swaps, files);
    for (const file of replaced) remove(file, "it was compacted"); // C
    // Else the replacement could be in its place beside some of what it replaces.
    if (replaced.length > 0) disk.syncDirectory(dir);
    for (const file of swaps) {
      disk.rename(`${dir}/${file.name}`, segmentPath(dir, file.baseOffset, file.kind));
    }
    notes.push(`${dir}: a compaction was completed`);
    files = listFiles(disk, dir).filter((file) => file.state === "");
  }
  return files;
}

function removeFile(disk: Disk, dir: string, file: NamedFile, why: string): string {
  disk.remove(`${dir}/${file.name}`);
  return `${dir}/${file.name} removed: ${why}`;
}

/** Changes nothing. Null: a compaction is replacing segments, so their names mean nothing yet. */
export function segmentNames(disk: Disk, dir: string): SegmentNames | null {
  const found = listFiles(disk, dir);
  if (found.some(({ state }) => state === SWAP_SUFFIX)) return null;
  const abandoned = indexesOfDeleted(found);
  return namesOf(found.filter((file) => file.state === "" && !abandoned.includes(file)));
}

function namesOf(files: readonly NamedFile[]): SegmentNames {
  const bases = ofKind(files, LOG_SUFFIX).sort((one, other) => one - other);
  const present = new Set(bases);
  const orphans = ofKind(files, OFFSET_INDEX_SUFFIX).filter((base) => !present.has(base));
  return { bases, orphans, snapshots: ofKind(files, SNAPSHOT_SUFFIX) };
}

/** A deletion renames the segment before its index. */
function indexesOfDeleted(found: readonly NamedFile[]): NamedFile[] {
  const marked = found.filter(({ state }) => state === DELETED_SUFFIX);
  const deleted = new Set(ofKind(marked, LOG_SUFFIX));
  if (deleted.size === 0) return [];
  // If the deleted segment has its own index, the other index is of the segment that compaction put in its place.
  for (const base of ofKind(marked, OFFSET_INDEX_SUFFIX)) deleted.delete(base);
  for (const base of ofKind(found.filter(({ state }) => state !== DELETED_SUFFIX), LOG_SUFFIX)) deleted.delete(base);
  const indexes = found.filter(({ kind, state }) => kind === OFFSET_INDEX_SUFFIX && state === "");
  return indexes.filter(({ baseOffset }) => deleted.has(baseOffset));
}

/** What is there, with nothing changed. */
function listing(files: readonly NamedFile[]): Pick<LogListing, "segments" | "snapshotOffsets"> {
  const offsetIndexes = new Set(ofKind(files, OFFSET_INDEX_SUFFIX));
  const timeIndexes = new Set(ofKind(files, TIME_INDEX_SUFFIX));
  const txnIndexes = new Set(ofKind(files, TXN_INDEX_SUFFIX));
  const segments = ofKind(files, LOG_SUFFIX)
    .sort((one, other) => one - other)
    .map((baseOffset) => ({
      baseOffset,
      hasOffsetIndex: offsetIndexes.has(baseOffset),
      hasTimeIndex: timeIndexes.has(baseOffset),
      hasTxnIndex: txnIndexes.has(baseOffset),
    }));
  return { segments, snapshotOffsets: ofKind(files, SNAPSHOT_SUFFIX) };
}

function listFiles(disk: Disk, dir: string): NamedFile[] {
  const found: NamedFile[] = [];
  for (const name of disk.list(dir)) {
    const parsed = parseSegmentFileName(name);
    if (parsed !== null) found.push({ baseOffset: parsed.baseOffset, kind: parsed.kind, state: parsed.state, name });
  }
  return found;
}

function ofKind(files: readonly NamedFile[], kind: SegmentFileKind): Offset[] {
  const bases: Offset[] = [];
  for (const file of files) if (file.kind === kind) bases.push(file.baseOffset);
  return bases;
}

/** The files in use whose segments the swapped ones replace: bases in [first base, end of the last). */
function replacedBy(
  disk: Disk,
  dir: string,
  swaps: readonly NamedFile[],
  files: readonly NamedFile[],
): NamedFile[] {
  const logs = swaps.filter((file) => file.kind === LOG_SUFFIX);
  if (logs.length === 0) return []; // only the indexes were left to be renamed
  const from = Math.min(...logs.map((file) => file.baseOffset));
  const upTo = Math.max(from, ...logs.map((log) => endOffsetOf(disk, `${dir}/${log.name}`)));
  return files.filter((file) =>
    file.kind !== SNAPSHOT_SUFFIX && file.baseOffset >= from && file.baseOffset < upTo
  );
}

/** Whether one of these segments begins at `offset`, or reaches it. */
function hasSegmentWith(disk: Disk, dir: string, files: readonly NamedFile[], offset: Offset): boolean {
  const base = ofKind(files, LOG_SUFFIX).reduce((most, each) => (each <= offset ? Math.max(most, each) : most), -1);
  return base === offset || (base >= 0 && endOffsetOf(disk, segmentPath(dir, base as Offset, LOG_SUFFIX)) > offset);
}

/** 0 if the file has no batch. */
function endOffsetOf(disk: Disk, path: string): number {
  const [file, scanner] = [disk.file(path), new HeaderScanner()];
  let endOffset = 0;
  scanner.start(file, 0, file.size());
  while (scanner.next()) endOffset = Math.max(endOffset, scanner.lastOffset + 1);
  file.close();
  return endOffset;
}
