import { METADATA_TOPIC_ID } from "../../core/base/uuid.ts";
import type { Disk, DiskFile } from "../../io/disk.ts";
import { JOURNAL_DIRECTORY, parsePartitionDirectory } from "../log/directory_names.ts";
import { PARTITION_METADATA_FILE, parsePartitionMetadata } from "../log/partition_metadata.ts";
import { LOG_SUFFIX, parseSegmentFileName } from "../segment/segment_names.ts";
import { SHARED_SYNC_MIN } from "../segment/syncer.ts";
import { JournalReader } from "./journal_reader.ts";
import type { Entry } from "./journal_format.ts";
import { JournaledRun } from "../segment/journaled_run.ts";
import { DataDirectoryError, DiskFault } from "../../core/model/errors.ts";

export interface ReplayReport {
  readonly entries: number;
  /** Bytes that the files of logs lacked. */
  readonly restoredBytes: number;
  /** Entries of logs that are gone. */
  readonly skippedEntries: number;
  /** Absent: none. */
  readonly corruptBlocks?: number;
}

/**
 * Writes what an unclean stop left in the journal into the files of the logs, syncs them and removes the
 * journal, all durably when it returns. Null: there is none. Before anything else reads or changes a log;
 * may be interrupted anywhere and repeated.
 *
 * An entry goes only where its log still is: a directory of the same topic id, a segment file of the same
 * name. Names are on the device before a journal tells of a file, so what is missing was deleted, unless
 * it is in one of the node's `otherDirs`: that is a DataDirectoryError, and the journal stays.
 */
export function replayJournal(
  disk: Disk,
  dir: string,
  sharedFrom = SHARED_SYNC_MIN,
  otherDirs: readonly string[] = [],
): ReplayReport | null {
  const journalDir = `${dir}/${JOURNAL_DIRECTORY}`;
  if (!disk.isDirectory(journalDir)) return null;
  const replay = new Replay(disk, dir);
  const uses = disk.list(journalDir).map((name) => new JournalReader(disk, `${journalDir}/${name}`));
  uses.sort((one, other) => one.generation - other.generation);
  for (const use of uses) {
    for (const entry of use.entries()) replay.apply(entry);
    use.close();
  }
  replay.settle(sharedFrom);
  for (const other of otherDirs) refuseMoved(disk, dir, other, replay.lastSkipped.values());
  disk.removeTree(journalDir);
  disk.syncDirectory(dir);
  const corruptBlocks = uses.reduce((sum, use) => sum + use.corruptBlocks, 0);
  return { ...replay.report, ...(corruptBlocks > 0 && { corruptBlocks }) };
}

/** The broker retires the journal before it moves a log, but an operator after a crash does not. */
function refuseMoved(disk: Disk, dir: string, otherDir: string, skipped: IteratorObject<Entry>): void {
  const there = new Replay(disk.sibling(), otherDir);
  const folderOf = ({ path }: Entry): string => path.split("/")[0]!;
  // A replica that was deleted here may have been created anew over there.
  const wasDeleted = (entry: Entry): boolean =>
    disk.list(dir).some((name) => name.startsWith(`${folderOf(entry)}.`));
  try {
    const moved = skipped.find((entry) => there.lacks(entry) && !wasDeleted(entry));
    if (moved === undefined) return;
    const what = `${otherDir}/${folderOf(moved)} lacks records that are in the journal of ${dir}`;
    throw new DataDirectoryError("DAMAGED", `${what}. Move it back, and run \`millrace recover\` first`);
  } catch (error) {
    if (!(error instanceof DiskFault)) throw error; // a directory that cannot be read stays offline
  } finally {
    there.close();
  }
}

/**
 * What the journal has and the segment files lack, by the path of the file. Changes nothing, so another
 * process may own the directory. `prefix` selects paths within it.
 */
export function journaledRuns(disk: Disk, dir: string, prefix = ""): Map<string, JournaledRun> {
  const journalDir = `${dir}/${JOURNAL_DIRECTORY}`;
  const replay = new Replay(disk, dir);
  const uses: JournalReader[] = [];
  const runs = new Map<string, { from: number; to: number; pieces: Uint8Array[] }>();
  try {
    for (const name of unlessGone(() => disk.list(journalDir)) ?? []) {
      unlessGone(() => uses.push(new JournalReader(disk, `${journalDir}/${name}`)));
    }
    uses.sort((one, other) => one.generation - other.generation);
    for (const entry of uses.values().flatMap((use) => use.entries())) {
      const { bytes, path, position } = entry;
      if (!path.startsWith(prefix)) continue;
      if (runs.get(path)?.to !== position) {
        if (unlessGone(() => replay.lacks(entry)) !== true) continue;
        // What bypassed the journal in between was fsynced, with all before it.
        runs.set(path, { from: position, to: position, pieces: [] });
      }
      runs.get(path)!.pieces.push(bytes.slice());
      runs.get(path)!.to += bytes.length;
    }
  } finally {
    for (const each of [...uses, replay]) each.close();
  }
  return new Map(
    [...runs].map(([path, run]) => [`${dir}/${path}`, new JournaledRun(run.from, Buffer.concat(run.pieces))]),
  );
}

/** The owner removes a journal once the segments have all of it, and segments when they expire. */
function unlessGone<Result>(read: () => Result): Result | null {
  try {
    return read();
  } catch (error) {
    if (error instanceof DiskFault && error.systemCode === "ENOENT") return null;
    throw error;
  }
}

class Replay {
  /** By path. */
  readonly lastSkipped = new Map<string, Entry>();
  readonly #disk: Disk;
  readonly #dir: string;
  /** By path and topic id; null: gone. */
  readonly #files = new Map<string, DiskFile | null>();
  #found = new Uint8Array(0);
  #entries = 0;
  #restoredBytes = 0;
  #skippedEntries = 0;

  constructor(disk: Disk, dir: string) {
    this.#disk = disk;
    this.#dir = dir;
  }

  get report(): ReplayReport {
    return {
      entries: this.#entries,
      restoredBytes: this.#restoredBytes,
      skippedEntries: this.#skippedEntries,
    };
  }

  apply(entry: Entry): void {
    const { bytes, position } = entry;
    const file = this.#fileOf(entry);
    this.#entries++;
    if (file === null) {
      this.#skippedEntries++;
      this.lastSkipped.set(entry.path, { ...entry, bytes: bytes.slice() });
      return;
    }
    if (this.lacks(entry)) this.#restoredBytes += bytes.length;
    // Also what is there: after a failed write-back the page cache has what the device lacks, and no sync
    // would write it again.
    file.write([bytes], position);
  }

  lacks(entry: Entry): boolean {
    const { bytes, position } = entry;
    if (this.#found.length < bytes.length) this.#found = new Uint8Array(bytes.length);
    const count = this.#fileOf(entry)?.read(this.#found, 0, bytes.length, position);
    return count !== undefined && Buffer.compare(this.#found.subarray(0, count), bytes) !== 0;
  }

  close(): void {
    for (const file of this.#files.values()) file?.close();
  }

  /**
   * Also what was found as it should be may be in the page cache only. From `sharedFrom` files on they share
   * a sync: ten thousand of them take three seconds one by one (bench/load, "partitions").
   */
  settle(sharedFrom: number): void {
    const areSynced = this.#files.size >= sharedFrom && this.#disk.syncFileSystemNow();
    for (const file of this.#files.values()) {
      if (!areSynced) file?.syncNow();
      file?.close();
    }
  }

  #fileOf(place: Entry): DiskFile | null {
    const key = `${place.topicId} ${place.path}`;
    let file = this.#files.get(key);
    if (file === undefined) {
      file = this.#isThere(place) ? this.#disk.file(`${this.#dir}/${place.path}`) : null;
      this.#files.set(key, file);
    }
    return file;
  }

  #isThere({ bytes, path, position, topicId }: Entry): boolean {
    const [directoryName = "", fileName = "", ...rest] = path.split("/");
    const file = parseSegmentFileName(fileName);
    const isLog = file?.kind === LOG_SUFFIX && file.state === "";
    if (!isLog || rest.length > 0 || parsePartitionDirectory(directoryName)?.kind !== "live") return false;
    if (!this.#disk.exists(`${this.#dir}/${path}`)) return false;
    if (topicId === METADATA_TOPIC_ID) return true; // never deleted, never made anew
    const stored = this.#disk.readAll(`${this.#dir}/${directoryName}/${PARTITION_METADATA_FILE}`);
    const metadata = stored === null ? null : parsePartitionMetadata(stored);
    if (metadata?.ok === true) return metadata.value.topicId === topicId;
    // Operators remove that file. The log is known by the batches of its first entry then.
    const [log, found] = [this.#disk.file(`${this.#dir}/${path}`), new Uint8Array(bytes.length)];
    try {
      log.read(found, 0, found.length, position);
      return Buffer.compare(found, bytes) === 0;
    } finally {
      log.close();
    }
  }
}
