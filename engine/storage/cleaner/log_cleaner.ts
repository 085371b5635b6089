import type { Soon } from "../../io/disk.ts";
import { attempt } from "../../io/file_steps.ts";
import type { Cancel } from "../../io/clock.ts";
import type { Logger } from "../../io/logger.ts";
import { ignore } from "../../io/async/wait.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { DiskFault, KafkaError } from "../../core/model/errors.ts";
import { isCompacted } from "../../core/config/log_config.ts";
import type { LogConfig } from "../../core/config/log_config.ts";
import type { Offset, TimestampMs } from "../../core/model/offsets.ts";
import type { Problem } from "../../core/model/problem.ts";
import { cleanLog } from "./clean_log.ts";
import type { CleaningResult, CleaningSettings } from "./clean_log.ts";
import { CleaningAborted, CleaningBudget, CleaningPace, MATCHED_SLICE_MS_MAX } from "./clean_pace.ts";
import { SLICE_MS } from "../../io/async/turn.ts";
import { dependsOnTime, dirtiestFirst, dirtyRange, isDirtyEnough } from "./clean_selection.ts";
import type { CleanableSegment, DirtyRange } from "./clean_selection.ts";
import type { DirectoryCheckpoints } from "../log/directory_checkpoints.ts";
import type { Log } from "../log/log.ts";
import type { LogEnvironment } from "../segment/log_environment.ts";
import type { SealedSegment } from "../segment/sealed_segment.ts";
import { Lifetime } from "../../io/async/lifetime.ts";
import { enforceAndTell } from "../log/logged_retention.ts";
import { trimFront } from "./trim_front.ts";

/** Kafka's log.cleaner.* configs. */
export interface CleanerSettings {
  readonly enabled: boolean;
  /** Logs that are cleaned at a time; 0: none ever. They share the buffers. */
  readonly threads: number;
  /** How long to wait when there was nothing to clean. */
  readonly backoffMs: number;
  /** Read and written together; Infinity: no limit. */
  readonly ioBytesPerSecond: number;
  readonly dedupeBufferBytes: number;
  readonly loadFactor: number;
  readonly ioBufferBytes: number;
}

export const CLEANER_SETTINGS_DEFAULTS: CleanerSettings = {
  enabled: true,
  threads: 1,
  backoffMs: 15_000,
  ioBytesPerSecond: Infinity,
  dedupeBufferBytes: 128 * 1024 * 1024,
  loadFactor: 0.9,
  ioBufferBytes: 512 * 1024,
};

export interface LogCleanerOptions {
  readonly environment: LogEnvironment;
  readonly logger: Logger;
  readonly checkpoints: DirectoryCheckpoints;
  /** The open logs that may be compacted, as a copy. */
  readonly logs: () => Iterable<Log>;
  /** `logs` may leave this idle log out until it has changed. */
  readonly dismiss: (log: Log) => void;
  readonly highWatermarkOf: (log: Log) => Offset;
}

/**
 * LogCleaner: compaction of the logs of one data directory, beside everything else.
 *
 *   wait backoff -> dirtiest log of all -> clean it -> note how far -> the next one, until none is worth it
 *                                                                      `-> retention of compacted logs
 *
 * Invariants:
 *  C1  a log is cleaned by one cleaning at a time
 *  C2  before a segment of a log is replaced for the first time, cleaner-offset-checkpoint names the log: who
 *      finds gaps in it knows why
 *  C3  the checkpoint names an offset only once all below it is clean, and on the device
 *  C4  a log that could not be cleaned for what is in it is left alone until a repair or the next start
 *
 * Owner: LogDirectory. Concurrency: cleanings take turns of 2 ms on the loop; waits for the disk and for
 * large batches to be unpacked are off it. Errors: none; what goes wrong is told.
 */
export class LogCleaner {
  readonly #options: LogCleanerOptions;
  readonly #budget: CleaningBudget;
  #settings: CleanerSettings;
  readonly #running = new Map<Log, CleaningPace>();
  /** And why. */
  readonly #uncleanable = new Map<Log, string>();
  /** Until the next look. */
  readonly #postponed = new Set<Log>();
  /** Their files are being copied, and have to stay as they are. */
  readonly #left = new Set<Log>();
  readonly #whenFree = new Map<Log, () => void>();
  readonly #lifetime: Lifetime;
  readonly #workers = new Set<Promise<void>>();
  /** Worth a cleaning at the last look, the dirtiest last. A look after each cleaning would take quadratic time. */
  #ranked: DirtyLog[] = [];
  #lookedAtMs = -Infinity;
  #cancelWait: Cancel = () => {};
  #isStarted = false;
  #cleanings = 0;
  #backlogBytes = 0;
  #longestSliceMs = 0;

  constructor(options: LogCleanerOptions, settings: CleanerSettings) {
    this.#options = options;
    this.#settings = settings;
    this.#lifetime = new Lifetime(options.environment.clock);
    const { background, clock } = options.environment;
    this.#budget = new CleaningBudget(clock, settings.ioBytesPerSecond, background);
  }

  /** Cleanings that ended well since the start. */
  get cleanings(): number {
    return this.#cleanings;
  }

  /** Dirty bytes of the logs that were worth a cleaning at the last look. */
  get backlogBytes(): number {
    return this.#backlogBytes;
  }

  /** Logs that are left alone (C4). */
  *problems(): Generator<Problem, void, undefined> {
    for (const [{ isOpen, partition, topic }, reason] of this.#uncleanable) {
      if (isOpen) yield { kind: "compaction_stopped", reason, topic, partition };
    }
  }

  /** The longest that a cleaning has held the loop. */
  get longestSliceMs(): number {
    return this.#longestSliceMs;
  }

  /** Applies to cleanings that start from now on; the limit on bytes at once. */
  configure(settings: CleanerSettings): void {
    this.#settings = settings;
    this.#budget.bytesPerSecond = settings.ioBytesPerSecond;
    if (this.#isStarted && !this.#lifetime.isStopped) this.#wait();
  }

  start(): void {
    this.#isStarted = true;
    this.#wait();
  }

  /** Calls every cleaning off and waits until they have let go of their files. */
  async stop(): Promise<void> {
    this.#lifetime.stop();
    this.#cancelWait();
    for (const pace of this.#running.values()) pace.abort();
    await Promise.all(this.#workers);
  }

  /** Cleans all that is worth it now. Resolves when nothing is left to do, or all are stopped. */
  async cleanNow(): Promise<void> {
    this.#postponed.clear();
    for (const log of this.#uncleanable.keys()) if (!log.isOpen) this.#uncleanable.delete(log);
    this.#hire();
    await Promise.all(this.#workers);
  }

  /**
   * Compacts a log's sealed segments now, whatever their dirty ratio. Resolves to false, with nothing done, while
   * the log is being compacted, repaired or moved. Rejects with KafkaError.
   */
  async compact(log: Log): Promise<boolean> {
    if (this.#running.has(log) || this.#left.has(log)) return false;
    await this.#asWorker(this.#compactFully(log));
    return true;
  }

  /** See trim_front.ts and `rewrite`. */
  trimFront(log: Log, offset: Offset): Promise<boolean> {
    return this.rewrite(log, (pace) => trimFront(log, offset, this.#options.environment, pace));
  }

  /** Runs `work` like a cleaning. False: the log is busy, or has changed meanwhile. Rejects with KafkaError. */
  async rewrite(log: Log, work: (pace: CleaningPace) => Promise<void>): Promise<boolean> {
    const pace = this.#newPace(1);
    try {
      await this.#asWorker(this.exclusively(log, pace, () => work(pace)));
      return true;
    } catch (error) {
      if (error instanceof CleaningAborted) return false;
      throw error;
    }
  }

  /** `stop` waits for the workers. */
  #asWorker(work: Promise<void>): Promise<void> {
    const worker = work.then(ignore, ignore).finally(() => this.#workers.delete(worker));
    this.#workers.add(worker);
    return work;
  }

  /** A pass ends early when its offset map is full, so several may be needed. */
  async #compactFully(log: Log): Promise<void> {
    const { activeBaseOffset: endOffset, partition, topic } = log;
    for (let isFirst = true; ; isFirst = false) {
      this.#postponed.delete(log);
      const isFree = log.isOpen && !this.#lifetime.isStopped && !this.#running.has(log) && !this.#left.has(log);
      if (isFree && !this.#uncleanable.has(log)) {
        const range = this.#rangeOf(log, log.expiryMs);
        if (range.dirtyBytes === 0 || range.firstDirtyOffset >= Math.min(endOffset, range.endOffset)) return;
        const pace = this.#newPace(Math.max(1, this.#settings.threads));
        this.#running.set(log, pace);
        await this.#clean({ log, config: log.config, range, pace });
        if (!this.#uncleanable.has(log) && !this.#postponed.has(log)) continue;
      } else if (!isFirst && this.#running.has(log)) return; // a background pass has taken over
      const reason = this.#uncleanable.get(log) ?? "it was closed or changed meanwhile, or its disk is full";
      throw new KafkaError(ErrorCode.KAFKA_STORAGE_ERROR, `${topic}-${partition} could not be compacted: ${reason}`);
    }
  }

  /** Does not touch this log until `takeBack`. Resolves when a cleaning that was under way has ended. */
  leave(log: Log): Promise<void> {
    this.#left.add(log);
    const pace = this.#running.get(log);
    if (pace === undefined) return Promise.resolve();
    pace.abort();
    return new Promise((resolve) => this.#whenFree.set(log, resolve));
  }

  takeBack(log: Log): void {
    this.#left.delete(log);
  }

  /**
   * Runs a repair in the place of a cleaning: no compaction or move touches the log meanwhile, and `leave`
   * and `stop` abort `pace`. Rejects with CleaningAborted if the log is busy. A repaired log is compacted
   * again.
   */
  async exclusively<Result>(log: Log, pace: CleaningPace, repair: () => Promise<Result>): Promise<Result> {
    if (this.#lifetime.isStopped || this.#running.has(log) || this.#left.has(log)) {
      throw new CleaningAborted("the log is being compacted or moved");
    }
    this.#running.set(log, pace);
    try {
      const result = await repair();
      this.#uncleanable.delete(log);
      return result;
    } finally {
      this.#free(log);
    }
  }

  #free(log: Log): void {
    log.compaction.finishedSwapCount = log.compaction.swapCount;
    this.#running.delete(log);
    this.#whenFree.get(log)?.();
    this.#whenFree.delete(log);
  }

  /** A disk has threads while a broker serves it, whose clients must not wait behind long slices. */
  #newPace(cleaningsAtOnce: number): CleaningPace {
    const { clock, disk } = this.#options.environment;
    return new CleaningPace(clock, this.#budget, cleaningsAtOnce, disk.hasThreads ? SLICE_MS : MATCHED_SLICE_MS_MAX);
  }

  #wait(): void {
    const { clock } = this.#options.environment;
    this.#cancelWait();
    this.#cancelWait = clock.after(this.#settings.backoffMs, () => {
      void this.cleanNow().then(() => {
        if (!this.#lifetime.isStopped) this.#wait();
      });
    });
  }

  #hire(): void {
    const { enabled, threads } = this.#settings;
    while (enabled && !this.#lifetime.isStopped && this.#workers.size < threads) {
      const work = this.#work().finally(() => this.#workers.delete(work));
      this.#workers.add(work);
    }
  }

  async #work(): Promise<void> {
    const { environment, logs } = this.#options;
    for (;;) {
      const found = await this.#take();
      if (found === null) break;
      await this.#clean(found);
    }
    // Also what was forgotten while the file was being written.
    await this.#options.checkpoints.writeCleaned();
    // Compacted logs are looked after here, too, and not only when all others are.
    const nowMs = environment.expiry.earliestMs();
    await this.#lifetime.turn().each(logs(), (log) => {
      if (!isCompacted(log.config) || !log.isOpen || environment.disk.fault !== null) return null;
      if (log.retention.mayBeDue(nowMs)) return this.#deleteExpired(log);
      return this.#needsNothing(log) && this.#options.dismiss(log);
    });
  }

  #needsNothing(log: Log): boolean {
    if (!log.isIdle || log.retention.mayBeDue(Number.MAX_SAFE_INTEGER as TimestampMs)) return false;
    if (log.sealedSegments.length === 0) return true;
    if (dependsOnTime(log.config) || this.#running.has(log)) return false;
    return !isDirtyEnough(this.#rangeOf(log, log.expiryMs), log.config);
  }

  /** The dirtiest log that nobody is cleaning, as taken. */
  async #take(): Promise<TakenLog | null> {
    const isRecent = this.#options.environment.clock.monotonicMs() - this.#lookedAtMs < this.#settings.backoffMs;
    const found = isRecent ? this.#takeRanked() : null;
    if (found !== null) return found;
    await this.#look();
    return this.#takeRanked();
  }

  async #look(): Promise<void> {
    const { environment, logs } = this.#options;
    const candidates: DirtyLog[] = [];
    await this.#lifetime.turn().each(logs(), (log) => {
      const candidate = this.#candidate(log);
      if (candidate !== null) candidates.push(candidate);
    });
    this.#ranked = dirtiestFirst(candidates).reverse();
    this.#lookedAtMs = environment.clock.monotonicMs();
    this.#backlogBytes = this.#ranked.reduce((sum, { range }) => sum + range.dirtyBytes, 0);
  }

  #takeRanked(): TakenLog | null {
    if (this.#lifetime.isStopped || this.#options.environment.disk.fault !== null) return null;
    for (let next = this.#ranked.pop(); next !== undefined; next = this.#ranked.pop()) {
      const now = this.#running.has(next.log) ? null : this.#candidate(next.log);
      if (now === null || !isDirtyEnough(now.range, now.config)) continue;
      const pace = this.#newPace(this.#settings.threads);
      this.#running.set(now.log, pace);
      return { ...now, pace };
    }
    return null;
  }

  /** Null: it is not to be cleaned now, however dirty. */
  #candidate(log: Log): DirtyLog | null {
    if (!isCompacted(log.config) || !log.isOpen || log.sealedSegments.length === 0) return null;
    if (this.#uncleanable.has(log) || this.#postponed.has(log) || this.#left.has(log)) return null;
    if (log.front.missingBelow !== null) return null; // its tombstones and markers are needed for what is restored
    try {
      return { log, config: log.config, range: this.#rangeOf(log, log.expiryMs) };
    } catch (error) {
      this.#leaveAlone(log, error);
      return null;
    }
  }

  #rangeOf(log: Log, nowMs: TimestampMs): DirtyRange {
    const { checkpoints, environment } = this.#options;
    const { logEndOffset, logStartOffset, partition, topic } = log;
    const highWatermark = this.#options.highWatermarkOf(log);
    const stableOffset = Math.min(highWatermark, log.firstUnstableOffset ?? Infinity);
    const range = dirtyRange({
      config: log.config,
      logStartOffset,
      logEndOffset,
      sealed: log.sealedSegments.map((segment) => seenSegment(segment, environment)),
      activeBase: log.activeBaseOffset,
      stableOffset: stableOffset as Offset,
      cleanedUpTo: checkpoints.cleanedUpTo(topic, partition),
    }, nowMs);
    if (range.isCheckpointWrong) checkpoints.setCleanedUpTo(topic, partition, range.firstDirtyOffset);
    return range;
  }

  async #clean({ log, range, pace }: TakenLog): Promise<void> {
    const { environment } = this.#options;
    const startedMs = environment.clock.monotonicMs();
    try {
      // What makes a record superfluous must outlive a crash that the record would have survived.
      if (log.syncedOffset < range.endOffset) await pace.during(log.flush());
      const result = await cleanLog({
        log,
        environment,
        range,
        settings: this.#shareOfSettings(),
        pace,
        beforeFirstSwap: () => {
          log.compaction.reachedOffset = Math.max(log.compaction.reachedOffset, range.endOffset);
          return this.#nameBefore(log, range);
        },
      });
      this.#cleanings++;
      this.#note(log, range, result, environment.clock.monotonicMs() - startedMs);
    } catch (error) {
      this.#leaveAlone(log, error);
    } finally {
      this.#longestSliceMs = Math.max(this.#longestSliceMs, pace.longestSliceMs);
      this.#free(log);
    }
    await this.#options.checkpoints.writeCleaned();
  }

  #shareOfSettings(): CleaningSettings {
    const { dedupeBufferBytes, ioBufferBytes, loadFactor } = this.#settings;
    const threads = Math.max(1, this.#settings.threads);
    return {
      dedupeBufferBytes: Math.floor(dedupeBufferBytes / threads),
      ioBufferBytes: Math.floor(ioBufferBytes / threads),
      loadFactor,
    };
  }

  /** C2. */
  async #nameBefore(log: Log, range: DirtyRange): Promise<void> {
    const { checkpoints } = this.#options;
    await log.compaction.notePurge(log.compaction.purgedBelow); // without an entry it follows the cleaner's checkpoint
    if (checkpoints.cleanedUpTo(log.topic, log.partition) === null) {
      checkpoints.setCleanedUpTo(log.topic, log.partition, range.firstDirtyOffset);
    }
    await checkpoints.persistCleaned();
  }

  #note(log: Log, range: DirtyRange, result: CleaningResult, tookMs: number): void {
    const { checkpoints, logger } = this.#options;
    // Deleted meanwhile, its place may be another's by now.
    if (log.isOpen) checkpoints.setCleanedUpTo(log.topic, log.partition, result.endOffset);
    logger.info("log compacted", {
      topic: log.topic,
      partition: log.partition,
      from: range.firstDirtyOffset,
      upTo: result.endOffset,
      bytesRead: result.bytesRead,
      bytesWritten: result.bytesWritten,
      recordsRead: result.recordsRead,
      recordsKept: result.recordsKept,
      tookMs: Math.round(tookMs),
    });
  }

  /**
   * A log that changed under its cleaning, or a full disk: again after the next wait. What is wrong inside a
   * log stays wrong (C4). Anything else is a mistake of the program.
   */
  #leaveAlone(log: Log, error: unknown): void {
    const { logger } = this.#options;
    if (error instanceof CleaningAborted) {
      this.#postponed.add(log);
      return;
    }
    if (!(error instanceof KafkaError)) throw error;
    const fields = { topic: log.topic, partition: log.partition, reason: error.message };
    if (!log.isOpen) {
      // What it was cleaned for is gone, and so are its files.
    } else if (error instanceof DiskFault) {
      this.#postponed.add(log);
      logger.warn("a log could not be compacted for now", fields);
    } else {
      this.#uncleanable.set(log, error.message);
      logger.error("a log cannot be compacted, and is left as it is until the next start", fields);
    }
  }

  #deleteExpired(log: Log): Soon<unknown> {
    const { highWatermarkOf, logger } = this.#options;
    const failed = (error: unknown): void => {
      if (!log.isOpen && error instanceof KafkaError) return;
      if (!(error instanceof DiskFault)) throw error;
      const fields = { topic: log.topic, partition: log.partition, reason: error.message };
      logger.warn("retention of a compacted log failed", fields);
    };
    return attempt(() => enforceAndTell(log, logger, log.expiryMs, highWatermarkOf(log)), failed);
  }
}

interface DirtyLog {
  readonly log: Log;
  readonly config: LogConfig;
  readonly range: DirtyRange;
}

interface TakenLog extends DirtyLog {
  readonly pace: CleaningPace;
}

function seenSegment(segment: SealedSegment, { disk }: LogEnvironment): CleanableSegment {
  return {
    baseOffset: segment.baseOffset,
    sizeBytes: segment.readableBytes,
    newestMs: () => {
      const { timestamp } = segment.largestTimestamp();
      return timestamp >= 0 ? timestamp : disk.modifiedMs(segment.file.path) as TimestampMs;
    },
    firstMs: () => segment.firstTimestamp(),
  };
}
