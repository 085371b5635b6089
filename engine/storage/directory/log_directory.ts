import { assert } from "../../core/base/assert.ts";
import type { Uuid } from "../../core/base/uuid.ts";
import { Turn } from "../../io/async/turn.ts";
import { ignore } from "../../io/async/wait.ts";
import type { Disk, DiskLock } from "../../io/disk.ts";
import type { Logger } from "../../io/logger.ts";
import { DiskFault } from "../../core/model/errors.ts";
import { Impairment } from "../../core/model/impairment.ts";
import type { LogConfig } from "../../core/config/log_config.ts";
import type { Offset } from "../../core/model/offsets.ts";
import type { Problem } from "../../core/model/problem.ts";
import {
  CLEAN_SHUTDOWN_FILE,
  NO_BROKER_EPOCH,
  formatCleanShutdown,
  parseCleanShutdown,
} from "./clean_shutdown.ts";
import { DirectoryMoves } from "./directory_moves.ts";
import { UNUSED_KINDS, whyUnused } from "./directory_parts.ts";
import type { DirectoryParts } from "./directory_parts.ts";
import { LogRemoval } from "./log_removal.ts";
import { LogTruncation } from "./log_truncation.ts";
import { OpenLogs } from "./open_logs.ts";
import { PartitionEntries } from "./partition_entries.ts";
import type { PartitionEntry } from "./partition_entries.ts";
import { DeletedFolders } from "./deleted_folders.ts";
import { ClosingPace } from "../log/closing_pace.ts";
import { DirectoryCheckpoints } from "../log/directory_checkpoints.ts";
import { LOCK_FILE, parsePartitionDirectory, partitionDirectoryName } from "../log/directory_names.ts";
import { inspectDirectory } from "./directory_state.ts";
import type { DirectoryState, ExpectedIdentity } from "./directory_state.ts";
import { DirectoryUpkeep } from "./directory_upkeep.ts";
import type { DirectorySettings, PartitionSource } from "./directory_upkeep.ts";
import { replayJournal } from "../journal/journal_replay.ts";
import { Log } from "../log/log.ts";
import { policyOfTopic } from "../log/log_policy.ts";
import { LogCleaner } from "../cleaner/log_cleaner.ts";
import type { LogEnvironment } from "../segment/log_environment.ts";
import type { MetaProperties } from "./meta_properties.ts";
import {
  PARTITION_METADATA_FILE,
  formatPartitionMetadata,
  parsePartitionMetadata,
} from "../log/partition_metadata.ts";
import { ReplicaEntries } from "./replica_entries.ts";
import { readRunNote, removeRunNote, writeRunNote } from "./run_note.ts";
import type { ScrubSettings } from "../scrub/scrub_settings.ts";
import { Scrubber } from "./scrubber.ts";
import type { ScrubFigures } from "./scrubber.ts";
import { SpaceGuard } from "./space_guard.ts";
import type { Syncer } from "../segment/syncer.ts";
import { returningStrays } from "./strays.ts";
import type { LastRun } from "./run_note.ts";
import { LogVerdicts, isRebuilt } from "./log_verdicts.ts";
import { LogDamaged } from "../log/verdict.ts";
import { notWritable, takeLock } from "./directory_lock.ts";
import { isUnclean, keepsOrder, runEndOf } from "../log/run_end.ts";
import type { RunEnd, RunFacts } from "../log/run_end.ts";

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
 *  L6  a damaged log is not opened, and keeps its segments until LogTruncation.setAsideDamage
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
  readonly background: LogEnvironment["background"];
  readonly verdicts: LogVerdicts;
  readonly truncation: LogTruncation;
  readonly removal: LogRemoval;
  readonly moves: DirectoryMoves;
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
  readonly #entries = new PartitionEntries();
  readonly #logs = new OpenLogs();
  /** Those that had a `failure` at some time, so that `problems` need not walk all. */
  readonly #failed = new Set<PartitionEntry>();
  #isClosed = false;
  #hasCloseFailed = false;
  #hasStrangers = false;
  /** Folders that nothing opens, and why. */
  readonly #unused = new Map<string, string>();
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
    this.background = options.environment.background;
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
    const { clock, hasPeers } = this.#environment;
    this.#checkpoints = new DirectoryCheckpoints(this.#disk, this.dir, this.#logger, clock, hasPeers);
    this.#checkpoints.removeOutdatedFronts();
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
    // A single node keeps the evidence of a loss, until `settleLost`.
    const isKept = (topic: string, index: number): boolean =>
      isThere(topic, index) || (!hasPeers && this.lostFolders.has(partitionDirectoryName(topic, index)));
    this.lacksFolders = this.#checkpoints.keepOnly(isKept);
    const parts = this.#sharedParts();
    this.truncation = new LogTruncation(parts);
    this.removal = new LogRemoval(parts, this.#deleted);
    const others = { truncation: this.truncation, removal: this.removal, deleted: this.#deleted };
    this.moves = new DirectoryMoves(parts, others, state.partitions);
    const { freeBytesFloor } = options.settings;
    this.space = new SpaceGuard(this.#environment, this.dir, freeBytesFloor, this.#logger);
    this.#upkeep = new DirectoryUpkeep({
      environment: this.#environment,
      settings: options.settings,
      logger: this.#logger,
      checkpoints: this.#checkpoints,
      space: this.space,
      logs: this.#logs,
      entries: () => this.#entries.all(),
      isCurrent: (entry) => this.#entries.find(entry.topic, entry.partition) === entry,
      dirOf: ({ topic, partition }) => `${this.dir}/${partitionDirectoryName(topic, partition)}`,
      openEntry: (entry, topicId, config) => this.openLog(entry.topic, entry.partition, topicId, config),
    });
    this.#cleaner = new LogCleaner({
      environment: this.#environment,
      logger: this.#logger,
      checkpoints: this.#checkpoints,
      logs: () => this.#logs.maybeCompacted(),
      dismiss: (log) => this.#logs.needsNoCleaning(log),
      highWatermarkOf: (log) => this.#source?.highWatermarkOf(log) ?? log.stableOffset,
    }, options.settings.cleaner);
    this.#scrubber = new Scrubber({
      ...options,
      checkpoints: this.#checkpoints,
      cleaner: this.#cleaner,
      entries: () => this.#entries.sorted(),
      find: (topic, partition) => this.#entries.find(topic, partition),
      persistLogStarts: () => this.persistLogStarts(),
      addFront: (log, front) => this.truncation.addFront(log, front),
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

  #sharedParts(): DirectoryParts {
    return {
      dir: this.dir,
      environment: this.#environment,
      logger: this.#logger,
      checkpoints: this.#checkpoints,
      entries: this.#entries,
      verdicts: this.verdicts,
      unused: this.#unused,
      isClosed: () => this.#isClosed,
      openLog: (topic, partition, topicId, config) => this.openLog(topic, partition, topicId, config),
      openSuccessor: ({ config, partition, topic, topicId }, known) => {
        const log = Log.open({ ...this.#placeOf(topic, partition), ...known, topicId, config });
        this.#opened(log);
        return log;
      },
      onReopened: (log) => this.#source?.onReopened?.(log),
    };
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

  /** Removes the bytes of the entries that no log needs. */
  async wipeJournal(): Promise<void> {
    await this.#environment.syncer.wipe?.();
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
    for (const entry of this.#failed) {
      const { failure, partition, topic } = entry;
      if (failure === null || this.#entries.find(topic, partition) !== entry) {
        this.#failed.delete(entry);
        continue;
      }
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
    for (const entry of this.#entries.all()) if (entry.log !== null) yield entry.log;
  }

  /** Partitions that are open or have a directory. */
  *partitions(): Generator<{ readonly topic: string; readonly partition: number }, void, undefined> {
    yield* this.#entries.all();
  }

  /** How many `partitions` gives. */
  get partitionCount(): number {
    return this.#entries.count;
  }

  /** Whether it is open or has a directory. */
  hasPartition(topic: string, partition: number): boolean {
    return this.#entries.find(topic, partition) !== null;
  }

  findLog(topic: string, partition: number): Log | null {
    return this.#entries.findLog(topic, partition);
  }

  /**
   * The log of a partition, opened and, after an unclean stop, recovered if it is not open yet. One
   * that has no directory gets it at its first append. A directory of another topic id is set aside
   * first: it belonged to a topic that was deleted.
   */
  openLog(topic: string, partition: number, topicId: Uuid, config: LogConfig): Log {
    assert(!this.#isClosed, "log opened in a closed directory", topic, partition);
    const known = this.#entries.find(topic, partition);
    if (known?.log != null) {
      assert(known.log.topicId === topicId, "log is open under another topic id", topic, partition);
      return known.log;
    }
    try {
      return this.#open(topic, partition, topicId, config);
    } catch (error) {
      if (known !== null && error instanceof Error) {
        known.failure = error;
        this.#failed.add(known);
      }
      throw error;
    }
  }

  /** See DirectoryUpkeep.longLogsOpened. */
  get longLogsOpened(): Promise<void> {
    return this.#upkeep.longLogsOpened;
  }

  /** See DirectoryUpkeep.openIfLong. */
  openIfLong(topic: string, partition: number): Promise<void> | null {
    const entry = this.#entries.find(topic, partition);
    return entry && this.#upkeep.openIfLong(entry);
  }

  #open(topic: string, partition: number, topicId: Uuid, config: LogConfig): Log {
    let entry = this.#entries.find(topic, partition);
    const preview = entry?.preview ?? undefined;
    if (entry !== null) entry.preview = null;
    // The checkpoints forget a deleted topic before its name is used again, so a foreign topic id is a loss, too.
    const { highWatermark, recoveryPoint } = this.#checkpoints.of(topic, partition);
    const hadRecords = entry !== null && Math.max(highWatermark ?? 0, recoveryPoint) > 0;
    const isOnlyCopy = hadRecords && !this.#environment.hasPeers && !isRebuilt(topic);
    if (entry !== null && !this.#isOfTopic(entry, topicId)) {
      this.removal.setAside(topic, partition, isOnlyCopy);
      entry = null;
    }
    if (entry?.failure instanceof LogDamaged) throw entry.failure;
    if (isOnlyCopy && !this.#disk.exists(`${this.dir}/${partitionDirectoryName(topic, partition)}`)) {
      throw this.refuseRemoved(topic, partition);
    }
    const options = {
      ...this.#placeOf(topic, partition),
      topicId,
      config,
      runEnd: this.#runEndOf(entry),
      preview: entry === null ? undefined : preview,
      ...this.#checkpoints.of(topic, partition),
      ...(this.#environment.hasPeers && entry?.isDistrusted === false && {
        compactedBelow: this.#checkpoints.compactedBelow(topic, partition),
      }),
    };
    const needsVerdict = entry !== null && !entry.isTruncating;
    const frontOffset = this.#checkpoints.frontOf(topic, partition);
    const log = needsVerdict ? this.verdicts.open(options, frontOffset) : Log.open(options);
    if (entry === null) this.#entries.add({ topic, partition, log });
    else {
      entry.log = log;
      entry.failure = null;
      entry.isTruncating = false;
      entry.isDistrusted = false;
      entry.needsRecovery = false;
    }
    this.#opened(log);
    if (!log.isOnDisk) this.#checkpoints.dropFront(topic, partition);
    // Recovery empties a log that ends below its start. After a DiskFault the checkpoint file still has it.
    if (!log.isOnDisk && log.logEndOffset > 0) log.persistEmptyStart().catch(ignore);
    return log;
  }

  #opened(log: Log): void {
    log.watch(this.#logs);
    this.#scrubber.opened(log);
  }

  /** A stranger's files are not as the last run left them, and no fsync of this run has failed. */
  #runEndOf(entry: PartitionEntry | null): RunEnd {
    if (entry === null) return "clean";
    if (entry.isDistrusted) return "crashed";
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
      ...(!this.#environment.hasPeers && { frontCheckpoint: this.#checkpoints }),
      ...(this.#environment.hasPeers && {
        replica: new ReplicaEntries(this.#checkpoints, topic, partition),
        isStartKnown: this.#checkpoints.hasLogStart(topic, partition),
        purgedBelow: this.#checkpoints.purgedBelow(topic, partition),
      }),
    };
  }

  /** What recovery found, if the log could not be opened for that. */
  damageOf(topic: string, partition: number): LogDamaged | null {
    const failure = this.#entries.find(topic, partition)?.failure;
    return failure instanceof LogDamaged ? failure : null;
  }

  /** See Scrubber.truncationNeedsRepair. */
  truncationNeedsRepair(log: Log, offset: Offset, committed: Offset): Promise<boolean> {
    return this.#scrubber.truncationNeedsRepair(log, offset, committed);
  }

  /**
   * A directory that the metadata did not know was not closed with the others, however clean their stop was:
   * its log is recovered.
   */
  distrust(topic: string, partition: number): void {
    const entry = this.#entries.find(topic, partition);
    if (entry === null) return;
    entry.isDistrusted = true;
    entry.needsRecovery = true;
    this.#hasStrangers = true;
  }

  /** Whether a log of the topic was ever compacted. */
  wasCompacted(topic: string, partition: number): boolean {
    return this.#checkpoints.cleanedUpTo(topic, partition) !== null;
  }

  /** The topic id that a partition's directory carries; null when there is none, or none that reads. */
  topicIdOnDisk(topic: string, partition: number): Uuid | null {
    const entry = this.#entries.find(topic, partition);
    // A start asks several times. Opening the log reads the file again.
    if (entry === null || entry.log !== null) return this.#readTopicId(topic, partition);
    return entry.foundTopicId ??= this.#readTopicId(topic, partition);
  }

  #readTopicId(topic: string, partition: number): Uuid | null {
    const path = `${this.dir}/${partitionDirectoryName(topic, partition)}/${PARTITION_METADATA_FILE}`;
    const bytes = this.#disk.readAll(path);
    const metadata = bytes === null ? null : parsePartitionMetadata(bytes);
    return metadata !== null && metadata.ok ? metadata.value.topicId : null;
  }

  /** The high watermark as the last run left it; null when it did not say. */
  checkpointedHighWatermark(topic: string, partition: number): Offset | null {
    return this.#checkpoints.of(topic, partition).highWatermark;
  }

  /** At the start: undoes LogRemoval.setAside for replicas that the metadata places here after all. */
  takeBackStrays(assignedId: (topic: string, partition: number) => Uuid | null): void {
    for (const { partition, path, topic } of returningStrays(this.#disk, this.#unused.keys(), assignedId)) {
      this.#disk.rename(path, `${this.dir}/${partitionDirectoryName(topic, partition)}`);
      this.#disk.syncDirectory(this.dir);
      this.#unused.delete(path);
      this.#entries.add({ topic, partition });
      this.distrust(topic, partition);
      this.#logger.warn("partition directory taken back: the metadata knows it again", { path });
    }
  }

  /** At the start of a single node: those of `lostFolders` that are not `refused` were deleted, or are elsewhere. */
  settleLost(refused: ReadonlySet<string>): void {
    for (const folder of this.lostFolders) {
      const { partition, topic } = parsePartitionDirectory(folder)!;
      if (refused.has(folder) && !isRebuilt(topic)) this.refuseRemoved(topic, partition);
      else if (!this.hasPartition(topic, partition)) this.#checkpoints.forget(topic, partition);
    }
  }

  /** For a removed partition that continues from tiered storage. Throws DiskFault. */
  forgetRemoved(topic: string, partition: number): void {
    this.#checkpoints.forgetNow(topic, partition);
  }

  /** The partition had records and has no directory. It stays closed until that is back, or the loss is accepted. */
  refuseRemoved(topic: string, partition: number): LogDamaged {
    const path = `${this.dir}/${partitionDirectoryName(topic, partition)}`;
    const failure = this.verdicts.removed(path, this.#checkpoints.of(topic, partition));
    this.#logger.error("a log is damaged", { topic, partition, reason: failure.message });
    // Without the clean shutdown marker, a salvage knows that the checkpoints may lag behind the log's end.
    this.#entries.add({ topic, partition, failure, needsRecovery: this.#runEnd !== "clean" });
    this.#failed.add(this.#entries.find(topic, partition)!);
    return failure;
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
    const truncations = this.truncation.ended();
    if (truncations !== null) await truncations;
    assert(!this.#isClosed, "directory closed twice", this.dir);
    this.#isClosed = true;
    this.#deleted.stop();
    this.#hasCloseFailed = !othersClosed;
    this.#environment.stall.stop();
    const works = [this.#upkeep, this.#scrubber, this.#cleaner];
    await Promise.all([...works.map((work) => work.stop()), this.removal.deletionsDone()]);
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
      const turn = new Turn(this.#environment.clock);
      for (const entry of this.#entries.all()) {
        this.#upkeep.noteOffsets(entry);
        if (turn.isOver) await turn.next();
      }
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
    for (const entry of this.#entries.all()) if (entry.needsRecovery) return true;
    return false;
  }

  /** All logs, a few at a time; the first fault is thrown when every one has ended. */
  async #closeLogs(): Promise<void> {
    const waiting = [...this.logs()].filter((log) => log.isOpen);
    let fault: unknown = null;
    const pace = new ClosingPace(this.#environment.clock);
    const closeNext = async () => {
      for (let log = waiting.pop(); log !== undefined; log = waiting.pop()) {
        try {
          await pace.inTurn();
          if (log.isOpen) await log.close(pace);
        } catch (error) {
          fault ??= error;
        }
      }
    };
    await Promise.all(Array.from({ length: Math.min(waiting.length, CLOSES_AT_ONCE) }, closeNext));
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
        this.#entries.add({ topic, partition, needsRecovery: this.#runEnd !== "clean" });
      } else if (kind === "delete") {
        this.#deleted.add(path, null);
      } else {
        this.#logger.warn("partition directory is not used", { path, kind });
        const live = `${this.dir}/${partitionDirectoryName(topic, partition)}`;
        const isFragment = kind === "stray" && this.#disk.exists(live);
        this.#unused.set(path, whyUnused(this.#environment.hasPeers, isFragment ? "fragment" : kind));
      }
    }
  }

  #isOfTopic(entry: PartitionEntry, topicId: Uuid): boolean {
    const path = `${this.dir}/${partitionDirectoryName(entry.topic, entry.partition)}`;
    const found = this.#readTopicId(entry.topic, entry.partition);
    entry.foundTopicId = null;
    if (found !== null) return found === topicId;
    if (!this.#disk.isDirectory(path)) return true; // a log that never had files, opened again
    this.#logger.warn("partition.metadata is missing or damaged, and written again", { path });
    const bytes = formatPartitionMetadata({ topicId });
    this.#disk.replaceFile(`${path}/${PARTITION_METADATA_FILE}`, bytes);
    return true;
  }

}

/**
 * Logs that are closed together share their syncs. Writing what each still lacks takes a tenth of a
 * millisecond.
 */
const CLOSES_AT_ONCE = 4096;
