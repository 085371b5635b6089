import type { Clock } from "../../io/clock.ts";
import type { Random } from "../../io/random.ts";
import { DiskFault } from "../../core/model/errors.ts";
import type { Offset } from "../../core/model/offsets.ts";
import { partitionDirectoryName, suffixedDirectoryName } from "../log/directory_names.ts";
import { FolderCopy } from "./folder_copy.ts";
import type { Log } from "../log/log.ts";
import type { MemberDirectory } from "./log_directories.ts";
import {
  LOG_SUFFIX,
  OFFSET_INDEX_SUFFIX,
  TIME_INDEX_SUFFIX,
  TXN_INDEX_SUFFIX,
  segmentFileName,
} from "../segment/segment_names.ts";

export interface PartitionMoveOptions {
  readonly log: Log;
  readonly from: MemberDirectory;
  readonly to: MemberDirectory;
  readonly clock: Clock;
  readonly random: Random;
  readonly highWatermark: () => Offset;
  /** Whoever uses the log goes on with this one: the old one is closed. */
  readonly replace: (log: Log) => void;
}

/** What is copied while nobody can append: a fraction of a second. */
const PAUSE_BYTES_MAX = 8 << 20;

const SEGMENT_SUFFIXES = [OFFSET_INDEX_SUFFIX, TIME_INDEX_SUFFIX, TXN_INDEX_SUFFIX, LOG_SUFFIX] as const;

/** Not the fault of a disk: the log went away, or the move was called off. */
export class MoveEnded extends Error {
  override readonly name = "MoveEnded";
}

/**
 * PartitionMove: takes a log from one data directory to another while it is in use.
 *
 *   1  sealed segments are copied into `<topic>-<partition>.<unique>-future`, until little is left
 *   2  the log is closed; what is left is copied; the checkpoint files over there tell of it
 *   3  the copy gets the name of the partition
 *   4  the old folder is renamed, to be deleted
 *   5  the log is opened in its new place
 *
 * A crash up to 3 leaves the log where it was, and after 4 it is in the new place. Between them both folders
 * are there and equal, for nothing is appended before 5: either may be kept (LogDirectories).
 */
export class PartitionMove {
  readonly #options: PartitionMoveOptions;
  readonly #folder: string;
  readonly #copy: FolderCopy;
  #isCancelled = false;

  constructor(options: PartitionMoveOptions) {
    this.#options = options;
    const { clock, from, log, random, to } = options;
    const name = suffixedDirectoryName(log.topic, log.partition, "future", random.uuid());
    this.#folder = `${to.directory.dir}/${name}`;
    const [source, target] = [{ disk: from.disk, path: log.dir }, { disk: to.disk, path: this.#folder }];
    this.#copy = new FolderCopy(source, target, clock, () => this.#check());
  }

  get bytesCopied(): number {
    return this.#copy.bytesCopied;
  }

  /** Takes effect unless the log is about to change places. */
  cancel(): void {
    this.#isCancelled = true;
  }

  /** Rejects with MoveEnded or DiskFault; the log is in use where it was then. */
  async run(): Promise<void> {
    const { from, log } = this.#options;
    const { cleaner } = from.directory;
    await cleaner.leave(log);
    try {
      this.#check();
      this.#copy.begin();
      await this.#copySealed();
      await this.#changePlaces();
    } catch (error) {
      await this.#removeCopy();
      throw error;
    } finally {
      cleaner.takeBack(log);
    }
  }

  #check(): void {
    if (this.#isCancelled) throw new MoveEnded("called off");
    if (!this.#isThere()) throw new MoveEnded("the partition was deleted or truncated");
  }

  /** Nobody has deleted it or put another log in its place. */
  #isThere(): boolean {
    const { from: { directory }, log } = this.#options;
    return directory.findLog(log.topic, log.partition) === log;
  }

  async #copySealed(): Promise<void> {
    const { log } = this.#options;
    for (;;) {
      for (const { baseOffset } of log.sealedSegments.slice()) {
        for (const suffix of SEGMENT_SUFFIXES) {
          const name = segmentFileName(baseOffset, suffix);
          if (!this.#copy.has(name)) await this.#copy.copy(name);
        }
      }
      this.#check();
      if (!log.isOpen) throw new MoveEnded("the partition is being truncated");
      const isCopied = ({ baseOffset }: { baseOffset: Offset }) =>
        this.#copy.has(segmentFileName(baseOffset, LOG_SUFFIX));
      if (!log.sealedSegments.every(isCopied)) continue;
      if (log.activeBytes <= PAUSE_BYTES_MAX) return;
      await log.roll();
    }
  }

  async #changePlaces(): Promise<void> {
    const { from, highWatermark, log, replace, to } = this.#options;
    const { partition, topic } = log;
    const name = partitionDirectoryName(topic, partition);
    const cleanedUpTo = from.directory.cleanedUpTo(topic, partition);
    const arriving = { highWatermark: highWatermark(), cleanedUpTo };
    try {
      await from.directory.closeLog(log);
      const { isOnDisk } = log;
      if (isOnDisk) await this.#copy.finish();
      await to.directory.expectLog(log, arriving);
      if (!this.#isThere()) throw new MoveEnded("the partition was deleted");
      // From here on nothing is awaited.
      if (isOnDisk) {
        to.disk.rename(this.#folder, `${to.directory.dir}/${name}`);
        to.disk.syncDirectory(to.directory.dir);
      }
    } catch (error) {
      to.directory.unexpectLog(log);
      if (this.#isThere()) replace(from.directory.reviveLog(log));
      throw error;
    }
    let fault: unknown = null;
    try {
      from.directory.dropLog(log);
    } catch (error) {
      fault = error; // the disk that it comes from fails: all the better that it has left
    }
    replace(to.directory.takeInLog(log));
    if (fault !== null && !(fault instanceof DiskFault)) throw fault;
  }

  async #removeCopy(): Promise<void> {
    try {
      await this.#options.to.disk.removeLater(this.#folder);
    } catch (error) {
      if (!(error instanceof DiskFault)) throw error; // the next start finds it by its name
    }
  }
}
