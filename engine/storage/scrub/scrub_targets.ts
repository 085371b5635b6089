import type { Disk } from "../../io/disk.ts";
import type { SegmentFile } from "../segment/segment_file.ts";
import type { Offset } from "../../core/model/offsets.ts";
import { partitionDirectoryName } from "../log/directory_names.ts";
import { EPOCH_CHECKPOINT_FILE, parseEpochCheckpoint } from "../log/epoch_checkpoint.ts";
import type { Log } from "../log/log.ts";
import { floorIndex } from "../log/read_planner.ts";
import { LOG_SUFFIX, parseSegmentFileName, segmentPath } from "../segment/segment_names.ts";
import type { ScanTarget } from "./segment_scan.ts";

/** A partition of the data directory. The scrub opens no log: a directory may have a hundred thousand. */
export interface ScrubEntry {
  readonly topic: string;
  readonly partition: number;
  readonly log: Log | null;
  /** Its files may end in a torn write. */
  readonly needsRecovery: boolean;
}

/** One segment to verify. */
export interface ScrubTarget extends ScanTarget {
  readonly entry: ScrubEntry;
  /** Both null if the log was not open. */
  readonly log: Log | null;
  readonly file: SegmentFile | null;
  readonly path: string;
  readonly isActive: boolean;
}

/** The segment that holds `offset`, or else the first. Null: the log has none now. Throws DiskFault. */
export function targetAt(disk: Disk, dir: string, entry: ScrubEntry, offset: Offset): ScrubTarget | null {
  const { log } = entry;
  if (log === null) return closedTargetAt(disk, dir, entry, offset);
  const segments = log.readableSegments;
  const segment = segments[floorIndex(segments, offset)];
  if (!log.isOpen || segment === undefined) return null;
  const { baseOffset, file, readableBytes: sizeBytes, readableEnd: endOffset } = segment;
  const isActive = segment === segments.at(-1);
  const epochs = log.epochs.entries;
  return { entry, log, file, path: file.path, isActive, baseOffset, endOffset, sizeBytes, epochs };
}

function closedTargetAt(disk: Disk, dir: string, entry: ScrubEntry, offset: Offset): ScrubTarget | null {
  const folder = folderOf(dir, entry);
  const bases = closedBases(disk, folder, entry);
  const index = Math.max(
    0,
    bases.findLastIndex((base) => base <= offset),
  );
  const baseOffset = bases[index];
  if (baseOffset === undefined) return null;
  const path = segmentPath(folder, baseOffset, LOG_SUFFIX);
  const epochs = parseEpochCheckpoint(disk.readAll(`${folder}/${EPOCH_CHECKPOINT_FILE}`) ?? new Uint8Array());
  return {
    entry,
    path,
    baseOffset,
    log: null,
    file: null,
    isActive: index === bases.length - 1,
    endOffset: bases[index + 1] ?? (Infinity as Offset),
    sizeBytes: disk.fileSize(path),
    epochs: epochs.ok ? epochs.value : [],
  };
}

/** Throws DiskFault. */
export function segmentSizes(disk: Disk, dir: string, entry: ScrubEntry): number[] {
  if (entry.log !== null) return entry.log.readableSegments.map(({ readableBytes }) => readableBytes);
  const folder = folderOf(dir, entry);
  return closedBases(disk, folder, entry).map((base) => disk.fileSize(segmentPath(folder, base, LOG_SUFFIX)));
}

/** False once the log was opened, closed or truncated, or the segment was deleted or compacted. */
export function isCurrent({ baseOffset, entry, file, log }: ScrubTarget): boolean {
  if (entry.log !== log) return false;
  if (log === null) return !entry.needsRecovery;
  const segments = log.readableSegments;
  return log.isOpen && segments[floorIndex(segments, baseOffset)]?.file === file;
}

function closedBases(disk: Disk, folder: string, { needsRecovery }: ScrubEntry): Offset[] {
  if (needsRecovery || !disk.isDirectory(folder)) return [];
  return disk.list(folder).flatMap((name) => {
    const file = parseSegmentFileName(name);
    return file?.kind === LOG_SUFFIX && file.state === "" ? [file.baseOffset] : [];
  });
}

function folderOf(dir: string, { partition, topic }: ScrubEntry): string {
  return `${dir}/${partitionDirectoryName(topic, partition)}`;
}
