import { assert } from "../../core/base/assert.ts";
import type { Uuid } from "../../core/base/uuid.ts";
import { ignore } from "../../io/async/wait.ts";
import type { Disk, DiskLock } from "../../io/disk.ts";
import type { Logger } from "../../io/logger.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { DiskFault, KafkaError } from "../../core/model/errors.ts";
import { Impairment } from "../../core/model/impairment.ts";
import { isCompacted } from "../../core/config/log_config.ts";
import type { LogConfig } from "../../core/config/log_config.ts";
import type { Offset } from "../../core/model/offsets.ts";
import type { Problem } from "../../core/model/problem.ts";
import {
  CLEAN_SHUTDOWN_FILE,
  NO_BROKER_EPOCH,
  formatCleanShutdown,
  parseCleanShutdown,
} from "./clean_shutdown.ts";
import { DeletedFolders } from "./deleted_folders.ts";
import { DirectoryCheckpoints } from "../log/directory_checkpoints.ts";
import { LOCK_FILE, partitionDirectoryName, suffixedDirectoryName } from "../log/directory_names.ts";
import { inspectDirectory } from "./directory_state.ts";
import type { DirectoryState, ExpectedIdentity, FoundPartition } from "./directory_state.ts";
import { DirectoryUpkeep } from "./directory_upkeep.ts";
import type { DirectorySettings, PartitionSource, UpkeepEntry } from "./directory_upkeep.ts";
import { replayJournal } from "../journal/journal_replay.ts";
import { Log } from "../log/log.ts";
import { policyOfTopic } from "../log/log_policy.ts";
import { LogCleaner } from "../cleaner/log_cleaner.ts";
import type { LogEnvironment } from "../segment/log_environment.ts";
import { keepSegments } from "./kept_segments.ts";
import type { MetaProperties } from "./meta_properties.ts";
import {
  PARTITION_METADATA_FILE,
  formatPartitionMetadata,
  parsePartitionMetadata,
} from "../log/partition_metadata.ts";
import { ReplicaEntries } from "./replica_entries.ts";
import { readRunNote, removeRunNote, writeRunNote } from "./run_note.ts";
import type { ScrubSettings } from "../scrub/scrub_settings.ts";
import type { RestoredFront } from "../scrub/restore_front.ts";
import { Scrubber } from "./scrubber.ts";
import type { ScrubFigures } from "./scrubber.ts";
import { SpaceGuard } from "./space_guard.ts";
import type { Syncer } from "../segment/syncer.ts";
import { endAfterTruncation, removeSegments, removeSnapshots, truncateFiles } from "../log/truncate_files.ts";
import { writeRemoteStart } from "../log/remote_start.ts";
import type { RemoteStart } from "../log/remote_start.ts";
import { returningStrays } from "./strays.ts";
import type { LastRun } from "./run_note.ts";
import { LogVerdicts } from "./log_verdicts.ts";
import { LogDamaged, LogSalvaged } from "../log/verdict.ts";
import { removeDamageNote, replaceDamageNote, withDamageNote, writeDamageNote } from "../log/damage_note.ts";
import { notWritable, takeLock } from "./directory_lock.ts";
import { isUnclean, keepsOrder, runEndOf } from "../log/run_end.ts";
import type { RunEnd, RunFacts } from "../log/run_end.ts";

const REOPEN_MS = 1_000;

/** For metrics: the work that goes on in one data directory beside appends and reads. */
export interface DirectoryFigures {
  readonly dir: string;
  readonly cleaner: Pick<LogCleaner, "backlogBytes" | "cleanings">;
  readonly journal: Syncer["journaled"];
  readonly isStalled: boolean;
  readonly scrub: ScrubFigures;
}

export interface LogDirectoryOptions {
  readonly dir: string;
  readonly environment: LogEnvironment;
  readonly logger: Logger;
  readonly settings: DirectorySettings;
  readonly expected: ExpectedIdentity;
  /** All data directories of the node, for `replayJournal`. */
  readonly nodeDirs?: readonly string[] | undefined;
}

/**
 * LogDirectory: one data directory, held by this process alone.
 *
 *   open      inspect without a lock -> lock -> inspect again -> replay the journal -> checkpoints -> note
 *             and remove the clean-shutdown marker
 *   in use    logs are opened when asked for; a directory is made at a log's first append
 *   close     logs: sync, trim, snapshot -> journal removed -> checkpoints -> marker, last of all -> lock
 *             file unlinked
 *
 * Invariants:
 *  L1  a directory that is refused is left as it was: nothing is written before the lock is held, and
 *      nothing but the lock file before the second look. Replaying a journal only completes what was
 *      acknowledged
 *  L2  the marker is durable only while every log is closed, synced and trimmed; its removal is
 *      durable before anything else changes
 *  L3  a partition that was not opened keeps its checkpoint entries; the marker is not written while
 *      one that needs recovery was not opened
 *  L4  a recovery point that is written never passes what is synced
 *  L5  the note of a run (run_note.ts) is written only when every log is clean, recovered or remembered
 *  L6  a damaged log is not opened, and keeps its segments until `setAsideDamage`
 *
 * Owner: the Store. Concurrency: everything but `close` is synchronous; upkeep runs in slices between.
 * Errors: DataDirectoryError from `open`, DiskFault from everything that touches files.
 */
export class LogDirectory {
  readonly dir: string;
  /** Null: not formatted. Whoever formats it reads it again with `readMeta`. */
  meta: MetaProperties | null;
  /** The broker epoch of the run before, if that one closed cleanly and had one; else -1. */
  readonly previousBrokerEpoch: number;
  /** When it was opened, its checkpoint files named partitions that have no folder. */
  readonly lacksFolders: boolean;
  /** The names of those folders that had records. */
  readonly lostFolders: ReadonlySet<string>;
  readonly space: SpaceGuard;
  readonly verdicts: LogVerdicts;
  readonly #environment: LogEnvironment;
  readonly #disk: Disk;
  readonly #logger: Logger;
  readonly #lock: DiskLock;
  readonly #checkpoints: DirectoryCheckpoints;
  readonly #lastRun: LastRun & Omit<RunFacts, "isOfLastEpoch">;
  #runEnd: RunEnd;
  readonly #upkeep: DirectoryUpkeep;
  readonly #cleaner: LogCleaner;
  readonly #scrubber: Scrubber;
  #source: PartitionSource | null = null;
  readonly #topics = new Map<string, Map<number, PartitionEntry>>();
  #partitionCount = 0;
  /** Truncations under way. A log that is left in the middle of one would make the stop an unclean one. */
  readonly #replacing = new Set<Promise<unknown>>();
  #isClosed = false;
  #hasCloseFailed = false;
  #hasStrangers = false;
  /** Folders that nothing opens, and why. */
  readonly #unused = new Map<string, string>();
  readonly #arrivals: FoundPartition[] = [];
  readonly #deleted: DeletedFolders;

  /** Throws DataDirectoryError with one line that says what to do. */
  static open(options: LogDirectoryOptions): LogDirectory {
    const { disk } = options.environment;
    const { dir, expected } = options;
    // First: what may not be looked at cannot be inspected.
    if (disk.isDirectory(dir) && !disk.isWritable(dir)) throw notWritable(dir);
    inspectDirectory(disk, dir, expected);
    const lockPath = `${dir}/${LOCK_FILE}`;
    const lockFileWasThere = disk.exists(lockPath);
    const lock = takeLock(disk, dir, lockPath);
    try {
      return new LogDirectory(options, lock, inspectDirectory(disk, dir, expected));
    } catch (error) {
      if (lockFileWasThere) lock.release();
      else lock.unlinkAndRelease();
      throw error;
    }
  }

  private constructor(options: LogDirectoryOptions, lock: DiskLock, state: DirectoryState) {
    this.dir = options.dir;
    this.meta = state.meta;
    this.#environment = options.environment;
    this.#disk = options.environment.disk;
    this.#logger = options.logger;
    this.#lock = lock;
    this.#deleted = new DeletedFolders({
      ...options,
      delayMs: options.settings.fileDeleteDelayMs,
      onLeft: (path) => this.#unused.set(path, UNUSED_KINDS.delete),
    });
    const journalEnds = this.#replayJournal(options.nodeDirs);
    const note = readRunNote(this.#disk, this.dir, lock);
    this.#checkpoints = new DirectoryCheckpoints(this.#disk, this.dir, this.#logger);
    const marker = this.#takeMarker();
    this.#lastRun = { ...note, isFormatted: state.meta !== null, hasCleanMarker: marker !== null };
    this.#runEnd = runEndOf({ ...this.#lastRun, isOfLastEpoch: false });
    this.verdicts = new LogVerdicts({ ...options, disk: this.#disk, isOrdered: keepsOrder(this.#runEnd), journalEnds });
    // The last run may have renamed a checkpoint file into place, and then died or failed to fsync that.
    if (isUnclean(this.#runEnd)) this.#disk.syncDirectory(this.dir);
    if (isUnclean(this.#runEnd)) this.#checkpoints.syncLogStarts();
    if (this.#runEnd === "clean") this.#checkpoints.warnIfLogStartsMissing();
    this.previousBrokerEpoch = marker ?? NO_BROKER_EPOCH;
    this.#register(state);
    const isThere = (topic: string, index: number): boolean => this.hasPartition(topic, index);
    const lost = this.#checkpoints.missing(isThere);
    this.lostFolders = new Set(lost.map(({ partition, topic }) => partitionDirectoryName(topic, partition)));
    this.lacksFolders = this.#checkpoints.keepOnly(isThere);
    const { freeBytesFloor } = options.settings;
    this.space = new SpaceGuard(this.#environment, this.dir, freeBytesFloor, this.#logger);
    this.#upkeep = new DirectoryUpkeep({
      environment: this.#environment,
      settings: options.settings,
      logger: this.#logger,
      checkpoints: this.#checkpoints,
      space: this.space,
      entries: () => this.#entries(),
      dirOf: ({ topic, partition }) => `${this.dir}/${partitionDirectoryName(topic, partition)}`,
      openEntry: (entry, topicId, config) => this.openLog(entry.topic, entry.partition, topicId, config),
    });
    this.#cleaner = new LogCleaner({
      environment: this.#environment,
      logger: this.#logger,
      checkpoints: this.#checkpoints,
      logs: () => this.logs(),
      highWatermarkOf: (log) => this.#source?.highWatermarkOf(log) ?? log.stableOffset,
    }, options.settings.cleaner);
    this.#scrubber = new Scrubber({
      ...options,
      checkpoints: this.#checkpoints,
      cleaner: this.#cleaner,
      entries: () => this.#entries(),
      find: (topic, partition) => this.#find(topic, partition),
      persistLogStarts: () => this.persistLogStarts(),
      addFront: (log, front) => this.#whileReplacing(this.#addFront(log, front)),
    }, options.settings.scrub);
    this.#disk.onFault((fault) => {
      this.#logger.error("disk failed: this directory accepts no more writes", {
        dir: this.dir,
        stage: fault.stage,
        path: fault.path,
        code: fault.systemCode,
      });
    });
    this.#environment.stall.start(this.dir, options.settings.stallTimeoutMs, this.#logger);
  }

  get runEnd(): RunEnd {
    return this.#runEnd;
  }

  /**
   * Before any log is opened: `lastEpoch` is that of the last run by the metadata. After a stop that killed
   * only the process its logs need less of a recovery.
   */
  recall(lastEpoch: number): void {
    this.#runEnd = runEndOf({ ...this.#lastRun, isOfLastEpoch: this.#lastRun.epoch === lastEpoch });
  }

  /**
   * For the next start, should this run be killed. Resolves once that is written, or cannot be (L5).
   */
  async noteRun(epoch: number): Promise<void> {
    const isWhole = !this.#hasStrangers && (this.#runEnd === "clean" || this.#runEnd === "killed");
    if (!isWhole) await this.#upkeep.recovered;
    if (this.#isClosed || (!isWhole && this.#needsRecovery())) return;
    try {
      writeRunNote(this.#disk, this.dir, this.#lock, epoch);
    } catch (error) {
      if (!(error instanceof DiskFault)) throw error; // the next start takes longer
    }
  }

  /** See DiskLock. */
  get pageCache(): string | null {
    return this.#lock.pageCache;
  }

  /** Begins the background work. `source` says what the metadata knows of each partition. */
  start(source: PartitionSource): void {
    this.#source = source;
    this.#upkeep.start(source);
    this.#cleaner.start();
    this.#scrubber.start(source);
  }

  configureScrub(settings: ScrubSettings): void {
    this.#scrubber.configure(settings);
  }

  /** What is wrong with it now. */
  *problems(): Generator<Problem, void, undefined> {
    const { fault } = this.#disk;
    if (fault !== null) yield { kind: "disk_failed", reason: fault.message, path: fault.path };
    const { stall, syncer } = this.#environment;
    if (stall.reason !== null) yield { kind: "disk_stalled", reason: stall.reason, path: this.dir };
    const { reason } = this.space;
    if (reason !== null) yield { kind: "disk_nearly_full", reason, path: this.dir };
    yield* syncer.problems?.() ?? [];
    for (const { failure, partition, topic } of this.#entries()) {
      if (failure === null) continue;
      const where = { reason: failure.message, topic, partition };
      if (failure instanceof LogDamaged) yield { kind: "log_damaged", ...where, path: failure.dir };
      else yield { kind: "partition_unreadable", ...where };
    }
    for (const [path, why] of this.#unused) yield { kind: "folder_not_used", reason: why, path };
    yield* this.#checkpoints.problems();
    yield* this.#upkeep.problems();
    yield* this.#cleaner.problems();
    yield* this.#scrubber.problems();
  }

  /** The worst impairment that any of its logs has. */
  get impairment(): Impairment {
    if (this.#environment.stall.isStalled) return Impairment.DISK_STALLED;
    if (this.space.isLow) return Impairment.DISK_FULL;
    return this.#scrubber.hasDamage ? Impairment.DAMAGED : Impairment.NONE;
  }

  figures(): DirectoryFigures[] {
    const { stall: { isStalled }, syncer } = this.#environment;
    const scrub = this.#scrubber.figures;
    return [{ dir: this.dir, cleaner: this.#cleaner, journal: syncer.journaled, isStalled, scrub }];
  }

  /** The compaction of its logs. */
  get cleaner(): LogCleaner {
    return this.#cleaner;
  }

  /** Logs that are open now. */
  *logs(): Generator<Log, void, undefined> {
    for (const entry of this.#entries()) if (entry.log !== null) yield entry.log;
  }

  /** Partitions that are open or have a directory. */
  *partitions(): Generator<{ readonly topic: string; readonly partition: number }, void, undefined> {
    yield* this.#entries();
  }

  /** How many `partitions` gives. */
  get partitionCount(): number {
    return this.#partitionCount;
  }

  /** Whether it is open or has a directory. */
  hasPartition(topic: string, partition: number): boolean {
    return this.#find(topic, partition) !== null;
  }

  findLog(topic: string, partition: number): Log | null {
    return this.#find(topic, partition)?.log ?? null;
  }

  /**
   * The log of a partition, opened and, after an unclean stop, recovered if it is not open yet. One
   * that has no directory gets it at its first append. A directory of another topic id is set aside
   * first: it belonged to a topic that was deleted.
   */
  openLog(topic: string, partition: number, topicId: Uuid, config: LogConfig): Log {
    assert(!this.#isClosed, "log opened in a closed directory", topic, partition);
    const known = this.#find(topic, partition);
    if (known?.log != null) {
      assert(known.log.topicId === topicId, "log is open under another topic id", topic, partition);
      return known.log;
    }
    try {
      return this.#open(topic, partition, topicId, config);
    } catch (error) {
      if (known !== null && error instanceof Error) known.failure = error;
      throw error;
    }
  }

  #open(topic: string, partition: number, topicId: Uuid, config: LogConfig): Log {
    let entry = this.#find(topic, partition);
    // The checkpoints forget a deleted topic before its name is used again, so a foreign topic id is a loss, too.
    const { highWatermark, recoveryPoint } = this.#checkpoints.of(topic, partition);
    const hadRecords = entry !== null && Math.max(highWatermark ?? 0, recoveryPoint) > 0;
    if (entry !== null && !this.#isOfTopic(entry, topicId)) {
      this.setAside(topic, partition);
      entry = null;
    }
    if (entry?.failure instanceof LogDamaged) throw entry.failure;
    const isRemoved = hadRecords && !this.#disk.exists(`${this.dir}/${partitionDirectoryName(topic, partition)}`);
    const options = {
      ...this.#placeOf(topic, partition),
      topicId,
      config,
      runEnd: this.#runEndOf(entry),
      ...this.#checkpoints.of(topic, partition),
      ...(this.#environment.hasPeers && entry?.isStranger === false && {
        compactedBelow: this.#checkpoints.compactedBelow(topic, partition),
      }),
    };
    const needsVerdict = entry !== null && !entry.isTruncating;
    const log = needsVerdict ? this.verdicts.open(options) : Log.open(options);
    if (entry === null) this.#add({ ...NEW_ENTRY, topic, partition, log });
    else {
      entry.log = log;
      entry.failure = null;
      entry.isTruncating = false;
      entry.isStranger = false;
      entry.needsRecovery = false;
    }
    this.#scrubber.opened(log);
    if (isRemoved) this.#source?.onEmptied?.(log);
    // Recovery empties a log that ends below its start. After a DiskFault the checkpoint file still has it.
    if (!log.isOnDisk && log.logEndOffset > 0) log.persistEmptyStart().catch(ignore);
    return log;
  }

  /** A stranger's files are not as the last run left them, and no fsync of this run has failed. */
  #runEndOf(entry: PartitionEntry | null): RunEnd {
    if (entry === null) return "clean";
    if (entry.isStranger) return "crashed";
    return this.#runEnd === "none" ? "unknown" : this.#runEnd;
  }

  #placeOf(topic: string, partition: number) {
    return {
      environment: this.#environment,
      dir: `${this.dir}/${partitionDirectoryName(topic, partition)}`,
      topic,
      partition,
      policy: policyOfTopic(topic),
      wasCompacted: this.wasCompacted(topic, partition),
      ...(this.#environment.hasPeers && {
        replica: new ReplicaEntries(this.#checkpoints, topic, partition),
        isStartKnown: this.#checkpoints.hasLogStart(topic, partition),
        purgedBelow: this.#checkpoints.purgedBelow(topic, partition),
      }),
    };
  }

  /** What recovery found, if the log could not be opened for that. */
  damageOf(topic: string, partition: number): LogDamaged | null {
    const failure = this.#find(topic, partition)?.failure;
    return failure instanceof LogDamaged ? failure : null;
  }

  /** For a salvaged replica that was elected: its log gets an ordinary verdict from now on. Throws DiskFault. */
  acceptSalvage(topic: string, partition: number): void {
    const entry = this.#find(topic, partition);
    assert(entry?.failure instanceof LogSalvaged, "a log that was not salvaged is accepted", topic, partition);
    const note = withDamageNote(this.#disk, entry.failure.dir, { durableOffset: 0, isOrdered: false });
    replaceDamageNote(this.#disk, entry.failure.dir, { ...note, salvagedFrom: undefined });
    entry.failure = null;
  }

  /**
   * For a replica whose leader has the records: moves the damage and all that follows it to a stray directory, after
   * which the log can be opened. One call at a time for a partition. Rejects with a DiskFault, and is safe to retry.
   */
  setAsideDamage(topic: string, partition: number): Promise<void> {
    return this.#whileReplacing(this.#setAsideDamage(this.#find(topic, partition)!));
  }

  async #setAsideDamage(entry: PartitionEntry): Promise<void> {
    const { failure, partition, topic } = entry;
    assert(failure instanceof LogDamaged, "an intact log is set aside", topic, partition);
    const { damage, dir } = failure;
    const { disk, scanner } = this.#environment;
    const endOffset = damage.endOffset as Offset;
    const keptOffset = endAfterTruncation(disk, scanner, dir, endOffset);
    const steps = [
      () => this.#checkpoints.persistCut(topic, partition, { endOffset, keptOffset, startsAnew: false }),
      () => (damage.broken !== null || failure instanceof LogSalvaged) && this.#keepFrom(entry, endOffset, "damaged"),
      () => (keptOffset === 0 ? removeSegments(disk, dir) : truncateFiles(disk, scanner, dir, endOffset)),
      () => removeDamageNote(disk, dir),
    ];
    for (const step of steps) if (this.#find(topic, partition) === entry) await step();
    this.verdicts.forget(partitionDirectoryName(topic, partition));
    markForRecovery(entry, true);
    entry.failure = null;
  }

  /** Whatever fails, the log is opened again with the segments that it has by then. */
  async #addFront(log: Log, { addSegments, mustRescan }: RestoredFront): Promise<void> {
    const { dir, front, partition, topic } = log;
    const isThere = (): boolean => this.findLog(topic, partition) === log;
    this.#checkpoints.setLogStart(topic, partition, front.explainedStart);
    try {
      await this.closeLog(log);
      if (isThere()) await this.#checkpoints.persistRecoveryPoint(topic, partition, log.syncedOffset);
      if (isThere() && mustRescan) {
        // The note takes over from the recovery point as the evidence of what was durable.
        writeDamageNote(this.#disk, dir, { durableOffset: log.syncedOffset, isOrdered: true });
        await this.#checkpoints.persistRecoveryPoint(topic, partition, 0 as Offset);
        if (isThere()) await removeSnapshots(this.#disk, dir, log.snapshotOffsets);
      }
      if (isThere()) await addSegments();
    } finally {
      if (isThere()) {
        const entry = this.#find(topic, partition)!;
        markForRecovery(entry, false);
        this.#reopenRepaired(entry, log);
      }
    }
  }

  /** The partition keeps the closed log until this succeeds. Meanwhile `problems` has the entry's failure. */
  #reopenRepaired(entry: PartitionEntry, closed: Log): void {
    if (this.#isClosed || this.#find(entry.topic, entry.partition) !== entry) return;
    try {
      const reopened = this.reopenLog(closed);
      this.#source?.onReopened?.(reopened);
    } catch (error) {
      if (error instanceof LogDamaged) return; // the next start sets it aside
      if (!(error instanceof DiskFault)) throw error;
      this.#environment.clock.after(REOPEN_MS, () => this.#reopenRepaired(entry, closed));
    }
  }

  /** See Scrubber.truncationNeedsRepair. */
  truncationNeedsRepair(log: Log, offset: Offset, committed: Offset): Promise<boolean> {
    return this.#scrubber.truncationNeedsRepair(log, offset, committed);
  }

  /**
   * Takes everything at and beyond `offset` off a log whose leader has something else there. Resolves to
   * the log that takes its place when the cut is on the device: nothing brings back what went. The old one
   * is closed, and nobody appends to it from the call on. Rejects with a DiskFault; who asks for the log
   * opens it again then.
   */
  truncateLog(log: Log, offset: Offset, losesCommitted = false): Promise<Log> {
    assert(offset >= log.logStartOffset, "cut off more than there is", offset, log.logStartOffset);
    const keptOffset = () => endAfterTruncation(this.#disk, this.#environment.scanner, log.dir, offset);
    // The recovery that follows ends the log at damage in its last segment.
    const last = log.readableSegments.findLast(({ baseOffset }) => baseOffset <= offset);
    const isDamaged = log.damage.known.some(({ file, ranges }) => file === last?.file && ranges[0]!.from < offset);
    return this.#replaceLog(log, { logStartOffset: log.logStartOffset, endOffset: offset, keptOffset }, async (dir) => {
      if (log.isOnDisk && losesCommitted) await this.#keepFrom(log, offset, "committed");
      else if (isDamaged) await this.#keepFrom(log, offset, "damaged");
      if (log.config.remoteStorageEnable) await this.#persistStart(log, log.logStartOffset);
      if (log.isOnDisk) await truncateFiles(this.#disk, this.#environment.scanner, dir, offset);
    });
  }

  /** This may be the last copy of these records. */
  async #keepFrom({ partition, topic }: Log | PartitionEntry, offset: Offset, why: keyof typeof KEPT): Promise<void> {
    const { from, to } = this.#pathsFor(topic, partition, "stray");
    await keepSegments(this.#disk, from, to, offset);
    this.#unused.set(to, KEPT[why].problem);
    this.#logger.warn(KEPT[why].warning, { path: to, offset });
  }

  /**
   * Empties a log, which goes on at `offset`: its leader has nothing any more of where it ends. As
   * `truncateLog`.
   */
  restartLog(log: Log, offset: Offset, remote?: RemoteStart): Promise<Log> {
    const logStartOffset = remote?.logStartOffset ?? offset;
    return this.#replaceLog(log, { logStartOffset, endOffset: offset, keptOffset: () => 0 as Offset }, async (dir) => {
      if (log.isOnDisk) await removeSegments(this.#disk, dir);
      if (remote !== undefined) await writeRemoteStart(this.#disk, dir, log.topicId, remote);
      else if (log.config.remoteStorageEnable) await this.#persistStart(log, offset);
    });
  }

  /** A tiered log cannot tell its start from its first segment. */
  async #persistStart({ partition, topic }: Log, offset: Offset): Promise<void> {
    this.#checkpoints.setLogStart(topic, partition, offset);
    await this.#checkpoints.persistLogStarts();
  }

  /**
   * What is there of a log whose cut was rejected. Throws DiskFault, and KafkaError when the log is of nobody
   * any more.
   */
  reopenLog({ config, partition, topic, topicId }: Log): Log {
    if (this.#isClosed || this.#find(topic, partition) === null) throw gone(topic, partition);
    return this.openLog(topic, partition, topicId, config);
  }

  #replaceLog(log: Log, bounds: NewBounds, cut: (dir: string) => Promise<void>): Promise<Log> {
    return this.#whileReplacing(this.#cutAndReopen(log, bounds, cut));
  }

  #whileReplacing<Result>(replacing: Promise<Result>): Promise<Result> {
    this.#replacing.add(replacing);
    return replacing.finally(() => this.#replacing.delete(replacing));
  }

  async #cutAndReopen(
    log: Log,
    { endOffset, keptOffset, logStartOffset }: NewBounds,
    cut: (dir: string) => Promise<void>,
  ): Promise<Log> {
    const { config, partition, topic, topicId } = log;
    const entry = this.#find(topic, partition);
    assert(entry?.log === log, "a log of another directory is cut", topic, partition);
    try {
      await log.close();
      // What the journal has of it lies where other bytes will be.
      await this.#environment.syncer.retire();
      const startsAnew = logStartOffset !== log.logStartOffset;
      if (entry.log === log) {
        await this.#checkpoints.persistCut(topic, partition, { endOffset, keptOffset: keptOffset(), startsAnew });
      }
      if (entry.log === log) await cut(log.dir);
    } finally {
      if (entry.log === log) markForRecovery(entry, true);
    }
    if (this.#find(topic, partition) !== entry || this.#isClosed) {
      throw gone(topic, partition);
    }
    const isStartKnown = log.front.missingBelow !== null || (config.remoteStorageEnable && log.front.isStartKnown);
    const offsets = { recoveryPoint: log.syncedOffset, logStartOffset, isStartKnown };
    const replacement = entry.log = Log.open({
      ...this.#placeOf(topic, partition), ...offsets, topicId, config, runEnd: "killed",
    });
    entry.needsRecovery = false;
    entry.isStranger = false;
    entry.isTruncating = false;
    this.#scrubber.opened(replacement);
    try {
      await replacement.persistEmptyStart();
    } catch (error) {
      // Its offsets are in memory alone: whoever asks for the log gets what a restart would find.
      replacement.discard();
      if (entry.log === replacement) markForRecovery(entry, true);
      throw error;
    }
    return replacement;
  }

  // Moves between directories: partition_move.ts has the order of the steps

  /** Closes a log, which keeps its place until `dropLog` or `reviveLog`. Rejects with the DiskFault. */
  async closeLog(log: Log): Promise<void> {
    await log.close();
    // What the journal has of it must not come back, should the partition ever return.
    await this.#environment.syncer.retire();
  }

  /** Opens a log again that `closeLog` has closed, or failed to. Throws as `openLog`. */
  reviveLog(log: Log): Log {
    const entry = this.#find(log.topic, log.partition);
    assert(entry?.log === log, "a log of another directory is opened again", log.topic, log.partition);
    this.#checkpoints.setRecoveryPoint(log.topic, log.partition, log.syncedOffset);
    markForRecovery(entry, false);
    return this.reopenLog(log);
  }

  /** The partition lies elsewhere: its folder goes. Throws as `deleteLogs`. */
  dropLog(log: Log): void {
    const entry = this.#find(log.topic, log.partition);
    if (entry !== null) entry.log = null;
    this.#deleteNow(log.topic, [log.partition]);
  }

  /** Null: no compaction ever went over it. */
  cleanedUpTo(topic: string, partition: number): Offset | null {
    return this.#checkpoints.cleanedUpTo(topic, partition);
  }

  /** What is known of a closed log of another directory is on the device here when this resolves. */
  async expectLog(log: Log, { cleanedUpTo, highWatermark }: ArrivingLog): Promise<void> {
    const { compaction, front, logStartOffset, partition, syncedOffset, topic } = log;
    const { hasPeers } = this.#environment;
    await this.#environment.syncer.release(`${this.dir}/${partitionDirectoryName(topic, partition)}`);
    this.#checkpoints.setRecoveryPoint(topic, partition, syncedOffset);
    this.#checkpoints.setLogStart(topic, partition, hasPeers ? front.explainedStart : logStartOffset || null);
    if (hasPeers && isCompacted(log.config)) this.#checkpoints.setPurgedBelow(topic, partition, compaction.purgedBelow);
    this.#checkpoints.setHighWatermark(topic, partition, highWatermark);
    if (cleanedUpTo !== null) this.#checkpoints.setCleanedUpTo(topic, partition, cleanedUpTo);
    await this.#checkpoints.persistAll();
  }

  /** It does not come: whoever gets its name later must not inherit what was said of it. */
  unexpectLog({ partition, topic }: Log): void {
    if (this.#find(topic, partition) === null) this.#checkpoints.forget(topic, partition);
  }

  /** Removes what a move that did not end has left here; what it was of. */
  async clearArrivals(): Promise<FoundPartition[]> {
    const arrivals = this.#arrivals.splice(0);
    for (const { directoryName } of arrivals) {
      const path = `${this.dir}/${directoryName}`;
      this.#unused.delete(path);
      await this.#deleted.remove(path);
    }
    return arrivals;
  }

  /** Opens what came from another directory, whose files are in their place. Throws as `openLog`. */
  takeInLog({ config, partition, topic, topicId }: Log): Log {
    const log = Log.open({
      ...this.#placeOf(topic, partition),
      ...this.#checkpoints.of(topic, partition),
      topicId,
      config,
      runEnd: "clean",
    });
    this.#add({ ...NEW_ENTRY, topic, partition, log });
    this.#scrubber.opened(log);
    return log;
  }

  /**
   * A directory that the metadata did not know was not closed with the others, however clean their stop was:
   * its log is recovered.
   */
  distrust(topic: string, partition: number): void {
    const entry = this.#find(topic, partition);
    if (entry === null) return;
    entry.isStranger = true;
    entry.needsRecovery = true;
    this.#hasStrangers = true;
  }

  /** Whether a log of the topic was ever compacted. */
  wasCompacted(topic: string, partition: number): boolean {
    return this.#checkpoints.cleanedUpTo(topic, partition) !== null;
  }

  /** The topic id that a partition's directory carries; null when there is none, or none that reads. */
  topicIdOnDisk(topic: string, partition: number): Uuid | null {
    const path = `${this.dir}/${partitionDirectoryName(topic, partition)}/${PARTITION_METADATA_FILE}`;
    const bytes = this.#disk.readAll(path);
    const metadata = bytes === null ? null : parsePartitionMetadata(bytes);
    return metadata !== null && metadata.ok ? metadata.value.topicId : null;
  }

  /** The high watermark as the last run left it; null when it did not say. */
  checkpointedHighWatermark(topic: string, partition: number): Offset | null {
    return this.#checkpoints.of(topic, partition).highWatermark;
  }

  /** Deletes a partition: out of use at once, off the disk after the delay of its topic. */
  deleteLog(topic: string, partition: number): void {
    this.deleteLogs(topic, [partition]);
  }

  /**
   * Deletes partitions of a topic with one sync of the directory for all. Throws the DiskFault for which some
   * of their directories are still there: whoever opens a log in their place sets them aside first. With I/O
   * threads the directories follow later, and `isForgetting` holds until then.
   */
  deleteLogs(topic: string, partitions: Iterable<number>): void {
    if (!this.#disk.hasThreads) return this.#deleteNow(topic, partitions);
    const folders = Array.from(partitions, (partition) => {
      const log = this.findLog(topic, partition);
      log?.withdraw();
      this.#drop(topic, partition);
      return { partition, log, ...this.#pathsFor(topic, partition, "delete") };
    });
    this.#deleted.rename(topic, folders, (left) => {
      for (const { partition } of left) this.#add({ ...NEW_ENTRY, topic, partition });
      // Not earlier: a directory that a crash brings back needs its checkpoints.
      for (const { partition } of folders) this.#checkpoints.forget(topic, partition);
      void this.#checkpoints.writeCleaned();
    });
  }

  /** Resolves when the directories of the partitions that were deleted so far have their other names. */
  deletionsDone(): Promise<unknown> {
    return this.#deleted.renamed();
  }

  #deleteNow(topic: string, partitions: Iterable<number>): void {
    let isRenamed = false;
    let fault: DiskFault | null = null;
    for (const partition of partitions) {
      const log = this.findLog(topic, partition);
      log?.withdraw();
      let path: string | null = null;
      try {
        path = this.#putAway(topic, partition, "delete");
      } catch (error) {
        if (!(error instanceof DiskFault)) throw error;
        fault ??= error; // the others go all the same
      }
      if (path === null) {
        log?.closeFiles();
        continue;
      }
      isRenamed = true;
      this.#deleted.add(path, log);
    }
    if (isRenamed) this.#disk.syncDirectory(this.dir);
    // A topic of the same name must not be taken for clean where the old one was.
    void this.#checkpoints.writeCleaned();
    if (fault !== null) throw fault;
  }

  /**
   * After this a topic may be made anew under the name of a deleted one: a crash would otherwise have its
   * logs start where the old ones did, and lose what lies below. Rejects with the DiskFault.
   */
  async persistDeletions(): Promise<void> {
    await this.deletionsDone();
    return this.#checkpoints.persistForgotten();
  }

  /** Whether `persistDeletions` has to come before a topic of this name. */
  isForgetting(topic: string): boolean {
    return this.#checkpoints.isForgetting(topic) || this.#deleted.isRenaming(topic);
  }

  /** Keeps a directory that the metadata does not know, under a name that nothing opens. */
  setAside(topic: string, partition: number): void {
    this.findLog(topic, partition)?.discard();
    const path = this.#putAway(topic, partition, "stray");
    if (path === null) return;
    this.#unused.set(path, this.#whyUnused("stray"));
    this.#disk.syncDirectory(this.dir);
    this.#logger.warn("partition directory set aside: the metadata does not know it", { path });
  }

  /** A broker in a cluster cannot adopt a directory, because only the controllers create topics. */
  #whyUnused(kind: keyof typeof UNUSED_KINDS): string {
    return UNUSED_KINDS[kind === "stray" && this.#environment.hasPeers ? "unassigned" : kind];
  }

  /** At the start: undoes `setAside` for replicas that the metadata places here after all. */
  takeBackStrays(assignedId: (topic: string, partition: number) => Uuid | null): void {
    for (const { partition, path, topic } of returningStrays(this.#disk, this.#unused.keys(), assignedId)) {
      this.#disk.rename(path, `${this.dir}/${partitionDirectoryName(topic, partition)}`);
      this.#disk.syncDirectory(this.dir);
      this.#unused.delete(path);
      this.#add({ ...NEW_ENTRY, topic, partition });
      this.distrust(topic, partition);
      this.#logger.warn("partition directory taken back: the metadata knows it again", { path });
    }
  }

  /** Writes the recovery points now: after a truncation, before anything is appended again. */
  async checkpointRecoveryPoints(): Promise<void> {
    await this.#upkeep.checkpointRecoveryPoints();
  }

  /**
   * Where logs start now is on the device when this resolves: what was deleted before stays deleted
   * whatever happens next. Rejects with a DiskFault.
   */
  persistLogStarts(): Promise<void> {
    return this.#upkeep.persistLogStarts();
  }

  persistLogStart(log: Log): Promise<void> {
    return this.#upkeep.persistLogStart(log);
  }

  /** Whether the disk failed `close`. A stop that only left logs for the next start to recover is none. */
  get hasCloseFailed(): boolean {
    return this.#hasCloseFailed;
  }

  /**
   * Clean stop. Resolves to false when it was not clean: the next start recovers. Appends must have
   * ended, and a log of this directory that was opened elsewhere (the metadata log) must be closed:
   * `othersClosed` false says that this failed. The lock is given up in any case.
   */
  async close(brokerEpoch = NO_BROKER_EPOCH, othersClosed = true): Promise<boolean> {
    if (this.#replacing.size > 0) await Promise.allSettled(this.#replacing);
    assert(!this.#isClosed, "directory closed twice", this.dir);
    this.#isClosed = true;
    this.#deleted.stop();
    this.#hasCloseFailed = !othersClosed;
    this.#environment.stall.stop();
    const works = [this.#upkeep, this.#scrubber, this.#cleaner];
    await Promise.all([...works.map((work) => work.stop()), this.deletionsDone()]);
    // Nobody is served any more, and thousands of logs close faster without.
    this.#disk.leaveThreads();
    try {
      return await this.#closeCleanly(brokerEpoch, othersClosed);
    } finally {
      await this.#environment.syncer.stop();
      this.#disk.closeIdle();
      this.#lock.unlinkAndRelease();
    }
  }

  /**
   * Lets go of a directory that turned out not to be for this program. `isUnchanged`:
   * nothing was written to it since `open`; the marker that was there comes back then.
   */
  abandon(isUnchanged: boolean, keepsPageCache = false): void {
    assert(!this.#isClosed, "a directory that is closed is abandoned", this.dir);
    this.#isClosed = true;
    this.#deleted.stop();
    // A start can fail after the background work has begun, which must not outlive the lock.
    for (const work of [this.#upkeep, this.#scrubber, this.#cleaner]) void work.stop();
    this.#environment.stall.stop();
    void this.#environment.syncer.stop();
    try {
      if (isUnchanged && this.#lastRun.hasCleanMarker) {
        const marker = formatCleanShutdown({ brokerEpoch: this.previousBrokerEpoch });
        this.#disk.replaceFile(`${this.dir}/${CLEAN_SHUTDOWN_FILE}`, marker);
      }
    } finally {
      this.#disk.closeIdle();
      // `pageCache` names the lock file, so a new one would be another page cache.
      if (keepsPageCache) this.#lock.release();
      else this.#lock.unlinkAndRelease();
    }
  }

  async #closeCleanly(brokerEpoch: number, othersClosed: boolean): Promise<boolean> {
    try {
      await this.#closeLogs();
      // The delay is for readers, of whom none is left; and their files were not trimmed.
      await this.#deleted.removeAll();
      if (othersClosed) await this.#environment.syncer.close();
      for (const entry of this.#entries()) this.#upkeep.noteOffsets(entry);
      await this.#checkpoints.writeAllNow();
      if (this.#needsRecovery() || !othersClosed) return false;
      removeRunNote(this.#disk, this.dir);
      const path = `${this.dir}/${CLEAN_SHUTDOWN_FILE}`;
      this.#disk.replaceFile(path, formatCleanShutdown({ brokerEpoch }));
      return true;
    } catch (error) {
      if (!(error instanceof DiskFault)) throw error;
      this.#hasCloseFailed = true;
      this.#logger.error("not closed cleanly: the next start recovers", {
        dir: this.dir,
        reason: error.message,
      });
      return false;
    }
  }

  #needsRecovery(): boolean {
    for (const entry of this.#entries()) if (entry.needsRecovery) return true;
    return false;
  }

  /** All logs, a few at a time; the first fault is thrown when every one has ended. */
  async #closeLogs(): Promise<void> {
    const waiting = [...this.logs()].filter((log) => log.isOpen);
    let fault: unknown = null;
    const closeNext = async () => {
      for (let log = waiting.pop(); log !== undefined; log = waiting.pop()) {
        try {
          await log.close();
        } catch (error) {
          fault ??= error;
        }
      }
    };
    await Promise.all(Array.from({ length: CLOSES_AT_ONCE }, closeNext));
    if (fault !== null) throw fault;
  }

  #replayJournal(nodeDirs: LogDirectoryOptions["nodeDirs"]): ReadonlyMap<string, number> {
    const report = replayJournal(this.#disk, this.dir, this.#environment.thresholds.sharedSyncMin, nodeDirs);
    if (report === null) return new Map();
    const { damage, ends, entries, restoredBytes, skippedEntries } = report;
    if (damage !== undefined) {
      this.#logger.warn("the journal has corrupt blocks, or does not fit the segments: it is kept", { ...damage });
      this.#unused.set(damage.keptAs, `${damage.reason}. Delete this copy of the journal once no log is damaged`);
    }
    this.#logger.info("journal replayed", { dir: this.dir, entries, restoredBytes, skippedEntries });
    return ends;
  }

  /** The broker epoch in the marker, which is gone when this returns; null: there was none. */
  #takeMarker(): number | null {
    const path = `${this.dir}/${CLEAN_SHUTDOWN_FILE}`;
    const bytes = this.#disk.readAll(path);
    if (bytes === null) return null;
    const marker = parseCleanShutdown(bytes);
    if (!marker.ok) this.#logger.warn("clean-shutdown marker is damaged", { path, reason: marker.reason });
    this.#disk.remove(path);
    this.#disk.syncDirectory(this.dir);
    return marker.ok ? marker.value.brokerEpoch : NO_BROKER_EPOCH;
  }

  #register(state: DirectoryState): void {
    for (const { topic, partition, kind, directoryName } of state.partitions) {
      const path = `${this.dir}/${directoryName}`;
      if (kind === "live") {
        this.#add({ ...NEW_ENTRY, topic, partition, needsRecovery: this.#runEnd !== "clean" });
      } else if (kind === "delete") {
        this.#deleted.add(path, null);
      } else {
        this.#logger.warn("partition directory is not used", { path, kind });
        const live = `${this.dir}/${partitionDirectoryName(topic, partition)}`;
        const isFragment = kind === "stray" && this.#disk.exists(live);
        this.#unused.set(path, this.#whyUnused(isFragment ? "fragment" : kind));
        if (kind === "future") this.#arrivals.push({ topic, partition, kind, directoryName });
      }
    }
  }

  #isOfTopic(entry: PartitionEntry, topicId: Uuid): boolean {
    const path = `${this.dir}/${partitionDirectoryName(entry.topic, entry.partition)}`;
    const found = this.topicIdOnDisk(entry.topic, entry.partition);
    if (found !== null) return found === topicId;
    if (!this.#disk.isDirectory(path)) return true; // a log that never had files, opened again
    this.#logger.warn("partition.metadata is missing or damaged, and written again", { path });
    const bytes = formatPartitionMetadata({ topicId });
    this.#disk.replaceFile(`${path}/${PARTITION_METADATA_FILE}`, bytes);
    return true;
  }

  /**
   * Takes a partition whose log is closed out of use and renames its directory, which the caller syncs; the
   * new path, or null without one. After a DiskFault the directory is known still, as one without a log.
   */
  #putAway(topic: string, partition: number, kind: "delete" | "stray"): string | null {
    this.#checkpoints.forget(topic, partition);
    const entry = this.#find(topic, partition);
    if (entry !== null) {
      entry.log = null;
      entry.needsRecovery = false;
    }
    const { from, to } = this.#pathsFor(topic, partition, kind);
    const isThere = this.#disk.exists(from);
    if (isThere) this.#disk.rename(from, to);
    this.#drop(topic, partition);
    return isThere ? to : null;
  }

  #pathsFor(topic: string, partition: number, kind: "delete" | "stray"): { from: string; to: string } {
    const unique = this.#environment.random.uuid();
    return {
      from: `${this.dir}/${partitionDirectoryName(topic, partition)}`,
      to: `${this.dir}/${suffixedDirectoryName(topic, partition, kind, unique)}`,
    };
  }

  #find(topic: string, partition: number): PartitionEntry | null {
    return this.#topics.get(topic)?.get(partition) ?? null;
  }

  #add(entry: PartitionEntry): void {
    let partitions = this.#topics.get(entry.topic);
    if (partitions === undefined) this.#topics.set(entry.topic, (partitions = new Map()));
    if (!partitions.has(entry.partition)) this.#partitionCount++;
    partitions.set(entry.partition, entry);
  }

  #drop(topic: string, partition: number): void {
    this.verdicts.forget(partitionDirectoryName(topic, partition));
    const partitions = this.#topics.get(topic);
    if (partitions?.delete(partition) === true) this.#partitionCount--;
    if (partitions?.size === 0) this.#topics.delete(topic);
  }

  *#entries(): Generator<PartitionEntry, void, undefined> {
    for (const partitions of this.#topics.values()) yield* partitions.values();
  }
}

/** What the checkpoint files say of a log that comes from another directory. */
export interface ArrivingLog {
  readonly highWatermark: Offset;
  readonly cleanedUpTo: Offset | null;
}

/** One partition of the directory, whether its log is open or not. */
export interface PartitionEntry {
  readonly topic: string;
  readonly partition: number;
  log: Log | null;
  /** The last stop was unclean and the log was not opened since. */
  needsRecovery: boolean;
  outlook: UpkeepEntry["outlook"];
  /** Why it could not be opened when that was last tried. */
  failure: Error | null;
  /** See `distrust`. */
  isStranger: boolean;
  /** A follower is removing the end of this log, and fetches again whatever follows its valid batches. */
  isTruncating: boolean;
}

/** Where a log starts and ends after a truncation. */
interface NewBounds {
  readonly logStartOffset: Offset;
  readonly endOffset: Offset;
  /** See Cut. It is asked for once the log is closed. */
  readonly keptOffset: () => Offset;
}

const NEW_ENTRY = {
  log: null, needsRecovery: false, outlook: null, failure: null, isStranger: false, isTruncating: false,
};

const KEPT = {
  committed: {
    warning: "the leader lacks committed records: they are set aside",
    problem: "it has committed records that the leader lacks: save or delete it",
  },
  damaged: {
    warning: "the damaged part of a replica is set aside, and fetched again from the leader",
    problem: "it has the damaged part of a replica: delete it if the leader has all of its records",
  },
};

const UNUSED_KINDS = {
  delete: "it was deleted and could not be removed: the next start tries again",
  stray: "the metadata does not know it: delete it, or take off the suffix and start once with --adopt",
  unassigned:
    "the metadata does not assign it to this broker: " +
    "read its segments with `millrace dump --print-data-log`, or delete it",
  fragment: "it has files that were set aside from a partition that is in use: save or delete it",
  future: "it was being moved here from another directory",
};

/**
 * Logs that are closed together share their syncs. Writing what each still lacks takes a tenth of a
 * millisecond.
 */
const CLOSES_AT_ONCE = 4096;

/** Its log is closed, and its files are not trusted until they are scanned. */
function markForRecovery(entry: PartitionEntry, isTruncating: boolean): void {
  entry.isTruncating = isTruncating;
  entry.log = null;
  entry.needsRecovery = true;
  entry.isStranger = true;
}

function gone(topic: string, partition: number): KafkaError {
  return new KafkaError(ErrorCode.NOT_LEADER_OR_FOLLOWER, `${topic}-${partition} is gone`);
}
