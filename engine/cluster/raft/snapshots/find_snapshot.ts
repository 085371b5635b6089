import { DataDirectoryError } from "../../../core/model/errors.ts";
import type { Offset } from "../../../core/model/offsets.ts";
import type { DiskLookup } from "../../../io/disk.ts";
import { LOG_SUFFIX, parseSegmentFileName } from "../../../storage/segment/segment_names.ts";
import { parseSnapshotName } from "./snapshot_file.ts";
import type { SnapshotFile, SnapshotId } from "./snapshot_file.ts";

export interface SnapshotListing {
  /** Whole ones, oldest first. */
  readonly snapshots: readonly SnapshotFile[];
  /** Files that a crash left behind. */
  readonly rests: readonly string[];
  /** Snapshots that could not be read, and why. */
  readonly notes: readonly string[];
}

/** The files of a metadata log, and the snapshot from which a replay begins. */
export interface FoundSnapshot<Read> extends SnapshotListing {
  /** Null: there is none. */
  readonly snapshot: Read | null;
  /** Names of the log's segments, oldest first. */
  readonly logs: readonly string[];
}

/** Reads the newest snapshot that is whole, without changing anything. Throws DataDirectoryError. */
export function findSnapshot<Read>(
  disk: DiskLookup,
  metadataDir: string,
  decode: (bytes: Uint8Array, id: SnapshotId) => Read,
): FoundSnapshot<Read> {
  const { logs, rests, snapshots } = listLogFiles(disk, metadataDir);
  const notes: string[] = [];
  const logStart = logs.length === 0 ? null : parseSegmentFileName(logs[0]!)!.baseOffset;
  const snapshot = newestSnapshot(disk, metadataDir, { snapshots, decode, logStart, notes });
  return { snapshot, snapshots, logs, notes, rests };
}

export function listLogFiles(disk: DiskLookup, dir: string): Omit<FoundSnapshot<never>, "notes" | "snapshot"> {
  const names = disk.exists(dir) ? disk.list(dir) : [];
  const files = names.map(parseSnapshotName).filter((file) => file !== null);
  const snapshots = files.filter((file) => !file.isRest)
    .sort((one, other) => one.endOffset - other.endOffset || one.epoch - other.epoch);
  const logs = names.filter((name) => name.endsWith(LOG_SUFFIX) && parseSegmentFileName(name) !== null);
  return { snapshots, logs, rests: names.filter((name) => isRest(name)) };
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
function newestSnapshot<Read>(disk: DiskLookup, dir: string, search: SnapshotSearch<Read>): Read | null {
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
