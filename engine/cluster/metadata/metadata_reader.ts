import type { Disk } from "../../io/disk.ts";
import { LOG_SUFFIX, parseSegmentFileName } from "../../storage/segment/segment_names.ts";
import { DataDirectoryError } from "../../core/model/errors.ts";
import type { LeaderEpoch, Offset } from "../../core/model/offsets.ts";
import { NO_EPOCH } from "../../core/model/offsets.ts";
import type { Crc32c } from "../../core/model/records.ts";
import { scans } from "../../io/scans.ts";
import type { MetadataImage } from "./image.ts";
import { EMPTY_IMAGE } from "./image.ts";
import { MetadataReplay } from "./metadata_replay.ts";
import type { ControlRecord } from "./raft_batch.ts";
import { RaftBatchError, readRaftBatches } from "./raft_batch.ts";
import type { SnapshotFile, SnapshotId } from "./snapshot.ts";
import { decodeSnapshot, parseSnapshotName } from "./snapshot.ts";

/** What a metadata log says, as it lies on the disk. */
export interface LoadedMetadata {
  readonly image: MetadataImage;
  /** Raft's kraft.version and voters, the latest of each; none in a quorum that cannot change. */
  readonly controls: readonly ControlRecord[];
  /** Behind the last whole batch. */
  readonly endOffset: Offset;
  /** Of the last batch or of the snapshot; -1 when there is neither. */
  readonly epoch: LeaderEpoch;
  /** The log ends inside a metadata transaction: its records are not in the image. */
  readonly isInTransaction: boolean;
  /** Of the snapshot that was loaded; 0 without one. */
  readonly snapshotEndOffset: Offset;
  /** Bytes of log behind that snapshot. */
  readonly bytesSinceSnapshot: number;
  /** Whole ones, oldest first. */
  readonly snapshots: readonly SnapshotFile[];
  /** Files that a crash left behind. */
  readonly rests: readonly string[];
  /** Snapshots that could not be read, and why. */
  readonly notes: readonly string[];
}

/**
 * Reads snapshot and log without changing anything; also beside a running broker. Starts from the
 * newest snapshot that is whole. `endOffset` tells where the log is known to end; without it reading
 * stops at the first batch that is not whole, as the end of a log in use may be.
 *
 * Throws DataDirectoryError: DAMAGED, NEWER_FORMAT.
 */
export function loadMetadata(
  disk: Disk,
  metadataDir: string,
  endOffset: Offset | null,
): LoadedMetadata {
  const { crc32c } = scans();
  const found = findSnapshot(disk, metadataDir, (bytes, id) => decodeSnapshot(bytes, id, crc32c));
  const replay = new MetadataReplay(found.snapshot ?? { image: EMPTY_IMAGE, controls: [] });
  const snapshotEndOffset = replay.endOffset;
  let bytesSinceSnapshot = 0;
  for (const name of found.logs) {
    const bytes = disk.readAll(`${metadataDir}/${name}`);
    if (bytes === null || replay.endOffset === endOffset) continue;
    const { isEnd, replayedBytes } = replayLog(replay, bytes, crc32c, endOffset);
    bytesSinceSnapshot += replayedBytes;
    if (isEnd) break;
  }
  const { image } = replay.next();
  return {
    image,
    controls: replay.controls,
    endOffset: replay.endOffset,
    epoch: Math.max(image.position.epoch, NO_EPOCH) as LeaderEpoch,
    isInTransaction: replay.isInTransaction,
    snapshotEndOffset,
    bytesSinceSnapshot,
    snapshots: found.snapshots,
    rests: found.rests,
    notes: found.notes,
  };
}

/** The files of a metadata log, and the snapshot from which a replay begins. */
export interface FoundSnapshot<Read> extends Pick<LoadedMetadata, "snapshots" | "rests" | "notes"> {
  /** Null: there is none. */
  readonly snapshot: Read | null;
  /** Names of the log's segments, oldest first. */
  readonly logs: readonly string[];
}

/** Reads the newest snapshot that is whole, without changing anything. Throws DataDirectoryError. */
export function findSnapshot<Read>(
  disk: Disk,
  metadataDir: string,
  decode: (bytes: Uint8Array, id: SnapshotId) => Read,
): FoundSnapshot<Read> {
  const names = disk.exists(metadataDir) ? disk.list(metadataDir) : [];
  const files = names.map(parseSnapshotName).filter((file) => file !== null);
  const snapshots = files.filter((file) => !file.isRest)
    .sort((one, other) => one.endOffset - other.endOffset || one.epoch - other.epoch);
  const notes: string[] = [];
  const logs = names.filter((name) => name.endsWith(LOG_SUFFIX) && parseSegmentFileName(name) !== null);
  const logStart = logs.length === 0 ? null : parseSegmentFileName(logs[0]!)!.baseOffset;
  const snapshot = newestSnapshot(disk, metadataDir, { snapshots, decode, logStart, notes });
  return { snapshot, snapshots, logs, notes, rests: names.filter((name) => isRest(name)) };
}

/** Snapshots that are not whole, and what replaceFile had not yet put in their place. */
function isRest(name: string): boolean {
  return parseSnapshotName(name)?.isRest === true || /^\d{20}-\d{10}\.checkpoint\.tmp$/.test(name);
}

interface SnapshotSearch<Read> {
  readonly snapshots: readonly SnapshotFile[];
  readonly decode: (bytes: Uint8Array, id: SnapshotId) => Read;
  readonly logStart: Offset | null;
  readonly notes: string[];
}

/** The newest that is whole. An older one will do as long as the log begins no later than it ends. */
function newestSnapshot<Read>(disk: Disk, dir: string, search: SnapshotSearch<Read>): Read | null {
  const { snapshots, decode, logStart, notes } = search;
  let failure: unknown = null;
  for (const file of snapshots.toReversed()) {
    if (logStart !== null && file.endOffset < logStart) break;
    const bytes = disk.readAll(`${dir}/${file.name}`);
    if (bytes === null) continue;
    try {
      return decode(bytes, file);
    } catch (error) {
      if (!(error instanceof DataDirectoryError) || error.code !== "DAMAGED") throw error;
      failure = error;
      notes.push(error.message);
    }
  }
  if (logStart === 0 || (logStart === null && failure === null)) return null;
  throw new DataDirectoryError(
    "DAMAGED",
    `${dir}: the metadata log starts at ${logStart ?? "nowhere"} and no snapshot says what was before`,
    failure,
  );
}

/** `isEnd`: the log goes on no further than here. */
function replayLog(
  replay: MetadataReplay,
  bytes: Uint8Array,
  crc32c: Crc32c,
  endOffset: Offset | null,
): { readonly isEnd: boolean; readonly replayedBytes: number } {
  let replayedBytes = 0;
  try {
    for (const batch of readRaftBatches(bytes, crc32c, { from: replay.endOffset })) {
      replay.take(batch);
      replayedBytes += batch.sizeBytes;
      if (replay.endOffset === endOffset) return { isEnd: true, replayedBytes };
    }
  } catch (error) {
    if (!(error instanceof RaftBatchError) || endOffset !== null) throw error;
    return { isEnd: true, replayedBytes };
  }
  return { isEnd: false, replayedBytes };
}
