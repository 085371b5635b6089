/** Rewrites a damaged log so that it opens, with every readable record at its offset. */
import { writeInt64 } from "../../core/base/int64.ts";
import { LOG_CONFIG_DEFAULTS } from "../../core/config/log_config.ts";
import type { Offset } from "../../core/model/offsets.ts";
import type { DiskFile } from "../../io/disk.ts";
import type { Logger } from "../../io/logger.ts";
import { withFile } from "../../io/with_file.ts";
import type { StoredLog } from "../../storage/directory/stored_verdicts.ts";
import { replaceDamageNote, withDamageNote } from "../../storage/log/damage_note.ts";
import { KEY_INDEX_FILE } from "../../storage/log/directory_names.ts";
import { EPOCH_CHECKPOINT_FILE, parseEpochCheckpoint } from "../../storage/log/epoch_checkpoint.ts";
import { segmentSettings } from "../../storage/log/log_segments.ts";
import { recoverLog } from "../../storage/log/recovery.ts";
import type { Damage, LogDamaged } from "../../storage/log/verdict.ts";
import { SEGMENT_OFFSET_SPAN_MAX } from "../../storage/segment/active_segment.ts";
import type { LogEnvironment } from "../../storage/segment/log_environment.ts";
import * as names from "../../storage/segment/segment_names.ts";
import { gapBatches, markersIn } from "./gap_batches.ts";
import { planSalvage } from "./salvage_plan.ts";
import type { KeptBytes, NewSegment } from "./salvage_plan.ts";
import type { Gap } from "./lost_markers.ts";
import { addToSalvageNote } from "../../storage/log/salvage_note.ts";
import type { Disk } from "../../io/disk.ts";

export interface Salvaged {
  /** Both ends are inclusive. */
  readonly lost: readonly { readonly firstOffset: number; readonly lastOffset: number }[];
  /** The first offsets of the transactions that were aborted because their outcome is lost. */
  readonly abortedTransactions: readonly number[];
  /** Likewise, but the gap had no offset left for their marker. Each ends with its producer's next marker. */
  readonly undecidedTransactions: readonly number[];
  readonly endOffset: number;
  /** Later records may be lost too, so a partition's only replica continues far beyond their offsets. */
  readonly isEndUnknown: boolean;
  /** The directory with the replaced segments; null if there are none. */
  readonly keptIn: string | null;
}

export interface SalvageTools {
  readonly environment: LogEnvironment;
  readonly logger: Logger;
}

interface Circumstances {
  /** Where the replaced segments go. */
  readonly keptIn: string;
  /** How the node last stopped. */
  readonly wasClean: boolean;
  /** Other replicas may have the later records, and a leader epoch tells those from new ones. */
  readonly hasPeers: boolean;
}

const COPY_BYTES = 1 << 20;
/** More than a partition takes between two checkpoints, or a journal holds. */
const SKIPPED_OFFSETS = 1_000_000_000;

/** The caller holds the directory's lock. It may be interrupted anywhere and repeated. Throws DiskFault. */
export function salvageLog(
  { environment, logger }: SalvageTools,
  log: StoredLog,
  damage: Damage,
  { hasPeers, keptIn, wasClean }: Circumstances,
): Salvaged {
  const { dir, disk } = log;
  const known = planSalvage(log, damage.durableOffset);
  // Only a clean shutdown checkpoints the very end of a log.
  const isEndExact = wasClean || withDamageNote(disk, dir, log.evidence).isEndExact === true;
  const isEndUnknown = damage.isEndUnknown || (!isEndExact && known.gaps.at(-1)?.to === known.endOffset);
  const skips = isEndUnknown && !hasPeers;
  const { endOffset, gaps, segments } = skips ? planSalvage(log, known.endOffset + SKIPPED_OFFSETS) : known;
  const lost = rangesOf(known.gaps);
  // A run that continues an interrupted one no longer sees the gaps that are filled.
  for (const range of lost) logger.error(`${dir}: giving up offsets ${range.firstOffset} to ${range.lastOffset}`);
  const note = withDamageNote(disk, dir, { ...damage, isOrdered: log.evidence.isOrdered, salvagedFrom: gaps[0]?.from });
  replaceDamageNote(disk, dir, { ...note, isEndUnknown, isEndExact: isEndExact && !hasPeers });
  addToSalvageNote(disk, dir, gaps);
  const first = segments[0]?.baseOffset ?? Infinity;
  // A segment that was truncated between two batches stays, but its indexes reach too far.
  const from = log.bases.findLast((base) => base <= first) ?? first;
  // Recovery rebuilds a segment without a time index. The other derived files are evidence until the end.
  removeFrom(log, from, names.TIME_INDEX_SUFFIX);
  for (const segment of segments.flatMap(withinSpan)) replaceSegment(log, segment, keptIn);
  removeFrom(log, from + 1, names.SNAPSHOT_SUFFIX);
  removeFrom(log, from, names.OFFSET_INDEX_SUFFIX);
  rebuildIndexes(environment, log, endOffset);
  replaceDamageNote(disk, dir, { ...note, durableOffset: endOffset, isEndUnknown: false });
  const written = new Set(gaps.flatMap(markersIn));
  const aborted = [...written].filter(({ outcome }) => outcome === "unknown");
  const undecided = gaps.flatMap(({ markers }) => markers).filter((marker) => !written.has(marker));
  return {
    lost,
    abortedTransactions: aborted.map(({ firstOffset }) => firstOffset),
    undecidedTransactions: undecided.map(({ firstOffset }) => firstOffset),
    endOffset,
    isEndUnknown,
    keptIn: disk.exists(keptIn) ? keptIn : null,
  };
}

/**
 * For a tiered partition whose directory is gone. Empty batches would hide the store's records, so it gets only a note
 * of its end, up to which its leader skips once it has found the last upload. Throws DiskFault.
 */
export function salvageTiered(disk: Disk, { damage, dir }: LogDamaged, wasClean: boolean): Salvaged {
  const isEndUnknown = damage.isEndUnknown || !wasClean;
  const endOffset = damage.durableOffset + (isEndUnknown ? SKIPPED_OFFSETS : 0);
  addToSalvageNote(disk, dir, [{ from: damage.endOffset, to: endOffset }]);
  return { lost: [], abortedTransactions: [], undecidedTransactions: [], endOffset, isEndUnknown, keptIn: null };
}

function rangesOf(gaps: readonly Gap[]): Salvaged["lost"] {
  const ranges: { firstOffset: number; lastOffset: number }[] = [];
  for (const { from, to } of gaps) {
    const firstOffset = ranges.at(-1)?.lastOffset === from - 1 ? ranges.pop()!.firstOffset : from;
    ranges.push({ firstOffset, lastOffset: to - 1 });
  }
  return ranges;
}

/** Runs recovery, which also proves that the log opens. */
function rebuildIndexes(environment: LogEnvironment, log: StoredLog, endOffset: number): void {
  const { active, indexFiles, sealed, snapshots, writtenFiles } = recoverLog({
    environment,
    dir: log.dir,
    settings: segmentSettings(LOG_CONFIG_DEFAULTS),
    isCompacted: log.isCompacted,
    // The topic's config is not at hand, and a tiered log needs the snapshot at its first segment.
    isTiered: true,
    runEnd: "unknown",
    recoveryPoint: log.recoveryPoint as Offset,
    logStartOffset: log.evidence.startOffset as Offset,
    evidence: { ...log.evidence, durableOffset: endOffset, isEndUnknown: false },
  });
  for (const file of [...indexFiles, ...writtenFiles]) if (!file.isClosed) file.syncNow();
  for (const each of [...sealed, active, snapshots]) each?.close();
}

/** Also removes the key index of a database, which may point to lost records. */
function removeFrom({ dir, disk }: StoredLog, offset: number, kind: names.SegmentFileKind): void {
  for (const name of disk.list(dir)) {
    const file = names.parseSegmentFileName(name);
    const isStale = file === null ? name.startsWith(KEY_INDEX_FILE) : file.baseOffset >= offset && file.kind === kind;
    if (isStale) disk.remove(`${dir}/${name}`);
  }
  disk.syncDirectory(dir);
}

/** Many missing segments can leave more offsets than one segment may span. */
function withinSpan(segment: NewSegment): NewSegment[] {
  const [gap] = segment.parts;
  if (gap === undefined || "position" in gap || gap.to - gap.from <= SEGMENT_OFFSET_SPAN_MAX) return [segment];
  const middle = (gap.from + SEGMENT_OFFSET_SPAN_MAX) as Offset;
  const rest = { baseOffset: middle, parts: [{ ...gap, from: middle, markers: [] }] };
  return [{ ...segment, parts: [{ ...gap, to: middle }] }, ...withinSpan(rest)];
}

/** The new file passes through the names of a compaction, whose leftovers `settleFiles` handles. */
function replaceSegment({ dir, disk }: StoredLog, { baseOffset, parts }: NewSegment, keptIn: string): void {
  const path = names.segmentPath(dir, baseOffset, names.LOG_SUFFIX);
  const epochs = parseEpochCheckpoint(disk.readAll(`${dir}/${EPOCH_CHECKPOINT_FILE}`) ?? new Uint8Array(0));
  withFile(disk, path + names.CLEANED_SUFFIX, (target) => {
    target.create();
    try {
      for (const part of parts) {
        if ("position" in part) withFile(disk, path, (source) => append(source, part, target));
        else target.write(gapBatches(part, epochs.ok ? epochs.value : []), target.size());
      }
    } catch (error) {
      if (disk.fault === null) disk.remove(target.path); // a full disk needs the space back
      throw error;
    }
    target.syncNow();
  });
  disk.rename(path + names.CLEANED_SUFFIX, path + names.SWAP_SUFFIX);
  disk.syncDirectory(dir);
  if (disk.fileSize(path) > 0) {
    disk.makeDirectory(keptIn);
    disk.syncDirectory(keptIn.slice(0, keptIn.lastIndexOf("/")));
    disk.rename(path, names.segmentPath(keptIn, baseOffset, names.LOG_SUFFIX));
    for (const each of [keptIn, dir]) disk.syncDirectory(each);
  }
  disk.rename(path + names.SWAP_SUFFIX, path);
  disk.syncDirectory(dir);
}

function append(source: DiskFile, { baseOffset, length, position }: KeptBytes, target: DiskFile): void {
  const chunk = new Uint8Array(Math.min(length, COPY_BYTES));
  for (let done = 0; done < length; done += chunk.length) {
    const count = source.read(chunk, 0, Math.min(chunk.length, length - done), position + done);
    if (done === 0 && baseOffset !== undefined) writeInt64(chunk, 0, baseOffset);
    target.write([chunk.subarray(0, count)], target.size());
  }
}
