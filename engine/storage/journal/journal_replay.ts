import { probe } from "../../core/base/probes.ts";
import { DataDirectoryError, DiskFault } from "../../core/model/errors.ts";
import type { Disk } from "../../io/disk.ts";
import { headerAt } from "../log/batch_header.ts";
import { CRASH_NOTE_FILE, JOURNAL_DIRECTORY, WITNESS_NOTE_FILE } from "../log/directory_names.ts";
import { SHARED_SYNC_MIN } from "../segment/syncer.ts";
import { keepJournal, noteLogEnds } from "./damaged_journal.ts";
import type { Entry } from "./journal_format.ts";
import type { JournalReader } from "./journal_reader.ts";
import { ReplayTargets } from "./replay_target.ts";
import type { ReplayTarget } from "./replay_target.ts";
import { readJournal } from "./stored_journal.ts";
import { dropReceipts } from "./receipts.ts";

export interface ReplayReport {
  readonly entries: number;
  /** Bytes that the files of logs lacked. */
  readonly restoredBytes: number;
  /** Entries of logs that are gone. */
  readonly skippedEntries: number;
  /** By partition directory, the offset below which its log is durable. */
  readonly ends: ReadonlyMap<string, number>;
  /** Absent: nothing was wrong. */
  readonly damage?: { readonly reason: string; readonly keptAs: string };
}

/**
 * Writes what an unclean stop left in the journal into the files of the logs, syncs them and removes the
 * journal, all durably when it returns. Null: there is none. Before anything else reads or changes a log;
 * may be interrupted anywhere and repeated.
 *
 * An entry goes only where its log still is: a directory of the same topic id, a segment file of the same
 * name. Names are on the device before a journal tells of a file, so what is missing was deleted, unless
 * it is in one of the node's `otherDirs`: that is a DataDirectoryError, and the journal stays.
 *
 * A journal that is damaged, or does not fit the segments, is kept under another name. Whether a log has lost
 * records by that is decided when it is opened.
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
  const files = readJournal(disk, dir, (found) => {
    for (const file of found) replay.applyAll(file);
    return found;
  });
  replay.settle(sharedFrom);
  for (const other of otherDirs) refuseMoved(disk, dir, other, replay.lastSkipped.values());
  const reason = files.find(({ damage }) => damage !== null)?.damage ?? replay.misfit;
  // The note would let the broker claim that it has every record that it acknowledged.
  if (reason !== null || files.some(({ isTorn }) => isTorn)) disk.remove(`${dir}/${CRASH_NOTE_FILE}`);
  if (reason !== null) disk.remove(`${dir}/${WITNESS_NOTE_FILE}`);
  if (reason !== null) noteLogEnds(disk, dir, files, replay.report.ends, replay.accounted);
  const damage = reason === null ? {} : { damage: { reason, keptAs: keepJournal(disk, dir) } };
  for (const { path } of files) dropReceipts(disk, path);
  // The files with the uses go last: without them, a repeated replay could take a torn first block for damage.
  for (const { path } of files) disk.remove(path);
  disk.syncDirectory(journalDir);
  disk.removeTree(journalDir);
  disk.syncDirectory(dir);
  return { ...replay.report, ...damage };
}

/** The broker retires the journal before it moves a log, but an operator after a crash does not. */
function refuseMoved(disk: Disk, dir: string, otherDir: string, skipped: IteratorObject<Entry>): void {
  const there = new ReplayTargets(disk.sibling(), otherDir);
  const folderOf = ({ path }: Entry): string => path.split("/")[0]!;
  // A replica that was deleted here may have been created anew over there.
  const wasDeleted = (entry: Entry): boolean =>
    disk.list(dir).some((name) => name.startsWith(`${folderOf(entry)}.`));
  try {
    const moved = skipped.find((entry) => there.of(entry, false)?.has(entry) === false && !wasDeleted(entry));
    if (moved === undefined) return;
    const what = `${otherDir}/${folderOf(moved)} lacks records that are in the journal of ${dir}`;
    throw new DataDirectoryError("DAMAGED", `${what}. Move it back, and run \`millrace recover\` first`);
  } catch (error) {
    if (!(error instanceof DiskFault)) throw error; // a directory that cannot be read stays offline
  } finally {
    there.close();
  }
}

class Replay {
  readonly report = { entries: 0, restoredBytes: 0, skippedEntries: 0, ends: new Map<string, number>() };
  /** By path. */
  readonly lastSkipped = new Map<string, Entry>();
  /** The partition directories with an entry after the last lost block that has no receipt. */
  readonly accounted = new Set<string>();
  /** Describes the first entry that did not continue its segment. */
  misfit: string | null = null;
  readonly #disk: Disk;
  readonly #dir: string;
  readonly #targets: ReplayTargets;
  #lifeStarts: ReadonlyMap<string, number> | null = null;
  #hasLostBlocks = false;

  constructor(disk: Disk, dir: string) {
    this.#disk = disk;
    this.#dir = dir;
    this.#targets = new ReplayTargets(disk, dir);
  }

  applyAll(file: JournalReader): void {
    let unknownLosses = 0;
    const noteLosses = (): void => {
      if (file.unknownLosses > unknownLosses) this.accounted.clear();
      ({ unknownLosses } = file);
      this.#hasLostBlocks ||= file.damage !== null;
    };
    for (const entry of file.entries()) {
      noteLosses();
      // Only releases that write receipts void a log's entries before another log takes its name.
      this.#apply(entry, file.receipts !== null);
      this.report.entries++;
    }
    noteLosses();
  }

  #apply(entry: Entry, isOfThisLife: boolean): void {
    const target = this.#targets.of(entry, isOfThisLife);
    if (target === null) this.lastSkipped.set(entry.path, { ...entry, bytes: entry.bytes.slice() });
    const isWanted = target !== null && (isOfThisLife || !this.#isSuperseded(entry));
    const isWritten = isWanted && this.#write(target, entry, isOfThisLife);
    if (!isWritten) this.report.skippedEntries++;
    if (target === null || !(isWritten || isOfThisLife)) return;
    this.report.ends.set(target.folder, endOffsetOf(entry));
    this.accounted.add(target.folder);
  }

  #write(target: ReplayTarget, entry: Entry, isOfThisLife: boolean): boolean {
    const { bytes, path, position } = entry;
    const fit = target.fitOf(entry);
    if (fit === "conflicts" || fit === "detached") {
      probe("journal entry does not continue its segment");
      this.misfit ??= `the entry for byte ${position} of ${path} does not continue that segment`;
      target.hasConflict ||= fit === "conflicts";
      if (target.hasConflict || !(isOfThisLife || this.#hasLostBlocks)) return false;
    }
    if (fit !== "present") this.report.restoredBytes += bytes.length;
    target.write(entry);
    return true;
  }

  #isSuperseded({ path }: Entry): boolean {
    this.#lifeStarts ??= readJournal(this.#disk, this.#dir, lifeStartsIn);
    return this.report.entries < (this.#lifeStarts.get(path) ?? 0);
  }

  /**
   * Also what was found as it should be may be in the page cache only. From `sharedFrom` files on they share
   * a sync: ten thousand of them take three seconds one by one (bench/load, "partitions").
   */
  settle(sharedFrom: number): void {
    const { all } = this.#targets;
    const areSynced = all.length >= sharedFrom && this.#disk.syncFileSystemNow();
    for (const { file } of all) {
      if (!areSynced) file.syncNow();
      file.close();
    }
  }
}

/** A file only grows, so an entry that goes back begins another life of its name. Maps paths to entry numbers. */
function lifeStartsIn(files: readonly JournalReader[]): Map<string, number> {
  const [starts, sizes] = [new Map<string, number>(), new Map<string, number>()];
  files.values().flatMap((file) => file.entries()).forEach(({ bytes, path, position }, index) => {
    if (position < (sizes.get(path) ?? 0)) starts.set(path, index);
    sizes.set(path, position + bytes.length);
  });
  return starts;
}

function endOffsetOf({ bytes }: Entry): number {
  let endOffset = 0;
  for (let at = 0, header = headerAt(bytes, 0); header !== null; header = headerAt(bytes, (at += header.sizeBytes))) {
    endOffset = header.lastOffset + 1;
  }
  return endOffset;
}
