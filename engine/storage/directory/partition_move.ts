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
  /** Throws DataDirectoryError if the destination cannot give the partition its name. */
  readonly requireName: () => void;
  /** Hands the reopened log to the users of the old one, which is closed. */
  readonly replace: (log: Log) => void;
}

/** Bounds the bytes copied while appends are paused, so that the pause lasts a fraction of a second. */
const PAUSE_BYTES_MAX = 8 << 20;

/** A round of copying gains on the producers if it leaves at most this share of its bytes for the next. */
const GAINING_SHARE = 0.75;

const SEGMENT_SUFFIXES = [OFFSET_INDEX_SUFFIX, TIME_INDEX_SUFFIX, TXN_INDEX_SUFFIX, LOG_SUFFIX] as const;

/** The move was cancelled, or its log was deleted or truncated. This is not a disk fault. */
export class MoveEnded extends Error {
  override readonly name = "MoveEnded";
}

/**
 * Moves a log from one data directory to another while it is in use.
 *
 *   1  sealed segments are copied into `<topic>-<partition>.<unique>-future`, until little is left
 *   2  the log is closed; the rest is copied; the log is added to the destination's checkpoint files
 *   3  the copy gets the name of the partition
 *   4  the old folder is renamed, to be deleted
 *   5  the log is opened in its new place
 *
 * A crash up to 3 leaves the log where it was, and after 4 it is in the new place. Between them both folders
 * exist and are identical, because nothing is appended before 5: either may be kept (LogDirectories).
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
    const source = { disk: from.disk, background: from.directory.background, path: log.dir };
    const target = { disk: to.disk, background: to.directory.background, path: this.#folder };
    this.#copy = new FolderCopy(source, target, clock, () => this.#check());
  }

  get bytesCopied(): number {
    return this.#copy.bytesCopied;
  }

  /** Has no effect once the final switch is imminent. */
  cancel(): void {
    this.#isCancelled = true;
  }

  /** After a rejection (MoveEnded, DiskFault, DataDirectoryError), the log stays in use in the source directory. */
  async run(): Promise<void> {
    const { from, log } = this.#options;
    const { cleaner } = from.directory;
    await cleaner.leave(log);
    try {
      this.#check();
      this.#options.requireName();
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

  /** Whether the log has been neither deleted nor replaced. */
  #isThere(): boolean {
    const {
      from: { directory },
      log,
    } = this.#options;
    return directory.findLog(log.topic, log.partition) === log;
  }

  async #copySealed(): Promise<void> {
    const { log } = this.#options;
    const isCopied = ({ baseOffset }: { baseOffset: Offset }): boolean =>
      this.#copy.has(segmentFileName(baseOffset, LOG_SUFFIX));
    for (let yieldsToAcks = true, leftBefore = Infinity; ;) {
      const left = log.sealedSegments.reduce((sum, one) => sum + (isCopied(one) ? 0 : one.readableBytes), 0);
      // A copy that does not gain on its producers would never end.
      yieldsToAcks &&= left <= leftBefore * GAINING_SHARE;
      leftBefore = left || leftBefore;
      for (const { baseOffset } of log.sealedSegments.slice()) {
        for (const suffix of SEGMENT_SUFFIXES) {
          const name = segmentFileName(baseOffset, suffix);
          if (!this.#copy.has(name)) await this.#copy.copy(name, yieldsToAcks);
        }
      }
      this.#check();
      if (!log.isOpen) throw new MoveEnded("the partition is being truncated");
      if (!log.sealedSegments.every(isCopied)) continue;
      if (log.activeBytes <= PAUSE_BYTES_MAX) return;
      await log.roll();
    }
  }

  async #changePlaces(): Promise<void> {
    const { from, highWatermark, log, replace, to } = this.#options;
    const { partition, topic } = log;
    const name = partitionDirectoryName(topic, partition);
    const cleanedUpTo = from.directory.moves.cleanedUpTo(topic, partition);
    const arriving = { highWatermark: highWatermark(), cleanedUpTo };
    try {
      await from.directory.moves.closeLog(log);
      const { isOnDisk } = log;
      if (isOnDisk) await this.#copy.finish();
      await to.directory.moves.expectLog(log, arriving);
      if (!this.#isThere()) throw new MoveEnded("the partition was deleted");
      // From here on nothing is awaited.
      this.#options.requireName();
      if (isOnDisk) {
        to.disk.rename(this.#folder, `${to.directory.dir}/${name}`);
        to.disk.syncDirectory(to.directory.dir);
      }
    } catch (error) {
      to.directory.moves.unexpectLog(log);
      if (this.#isThere()) replace(from.directory.moves.reviveLog(log));
      throw error;
    }
    let fault: unknown = null;
    try {
      from.directory.moves.dropLog(log);
    } catch (error) {
      fault = error; // a failing source disk must not stop the move
    }
    replace(to.directory.moves.takeInLog(log));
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
