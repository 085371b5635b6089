import type { Uuid } from "../../core/base/uuid.ts";
import { ignore } from "../../io/async/wait.ts";
import type { Cancel } from "../../io/clock.ts";
import type { Soon } from "../../io/disk.ts";
import { andThen, attempt } from "../../io/file_steps.ts";
import type { Logger } from "../../io/logger.ts";
import { DataDirectoryError, DiskFault, KafkaError } from "../../core/model/errors.ts";
import type { LogConfig } from "../../core/config/log_config.ts";
import type { Offset, TimestampMs } from "../../core/model/offsets.ts";
import type { Problem } from "../../core/model/problem.ts";
import { expiresAtMs } from "./closed_retention.ts";
import type { DirectoryCheckpoints } from "../log/directory_checkpoints.ts";
import type { Log } from "../log/log.ts";
import { CLEANER_SETTINGS_DEFAULTS } from "../cleaner/log_cleaner.ts";
import type { CleanerSettings } from "../cleaner/log_cleaner.ts";
import type { LogEnvironment } from "../segment/log_environment.ts";
import { previewSteps } from "./long_logs.ts";
import type { UnopenedLog } from "./long_logs.ts";
import type { OpenLogs } from "./open_logs.ts";
import { recoverySummary } from "./recovery_summary.ts";
import type { ReplicaCopies } from "../scrub/copy_stream.ts";
import { SCRUB_SETTINGS_DEFAULTS } from "../scrub/scrub_settings.ts";
import type { ScrubSettings } from "../scrub/scrub_settings.ts";
import { eachSteps } from "../../core/base/steps.ts";
import { Lifetime } from "../../io/async/lifetime.ts";
import type { SpaceGuard } from "./space_guard.ts";
import { tidyLogs } from "./tidy_logs.ts";
import { PRODUCER_BYTES } from "../producers/producer_state.ts";
import { enforceAndTell } from "../log/logged_retention.ts";
import { LogDamaged } from "../log/verdict.ts";

/** Kafka's names: log.retention.check.interval.ms and so on. */
export interface DirectorySettings {
  readonly retentionCheckIntervalMs: number;
  /** The first look comes sooner: a broker that restarts often must delete, too. */
  readonly retentionFirstCheckMs: number;
  /** log.flush.offset.checkpoint.interval.ms */
  readonly recoveryPointIntervalMs: number;
  /** log.flush.start.offset.checkpoint.interval.ms */
  readonly logStartIntervalMs: number;
  /** replica.high.watermark.checkpoint.interval.ms */
  readonly highWatermarkIntervalMs: number;
  /** producer.id.expiration.check.interval.ms */
  readonly producerExpirationIntervalMs: number;
  /** How often free bytes are looked at. */
  readonly spaceCheckIntervalMs: number;
  /** Below this many free bytes records are refused. */
  readonly freeBytesFloor: number;
  /** log.segment.delete.delay.ms, where a topic does not say otherwise. */
  readonly fileDeleteDelayMs: number;
  /** log.flush.stall.timeout.ms */
  readonly stallTimeoutMs: number;
  /** log.cleaner.*. */
  readonly cleaner: CleanerSettings;
  readonly scrub: ScrubSettings;
}

export const DIRECTORY_SETTINGS_DEFAULTS: DirectorySettings = {
  retentionCheckIntervalMs: 300_000,
  retentionFirstCheckMs: 30_000,
  recoveryPointIntervalMs: 60_000,
  logStartIntervalMs: 60_000,
  highWatermarkIntervalMs: 5_000,
  producerExpirationIntervalMs: 600_000,
  spaceCheckIntervalMs: 250,
  // Room for checkpoints, indexes of every active segment and a metadata snapshot.
  freeBytesFloor: 128 * 1024 * 1024,
  fileDeleteDelayMs: 60_000,
  stallTimeoutMs: 5_000,
  cleaner: CLEANER_SETTINGS_DEFAULTS,
  scrub: SCRUB_SETTINGS_DEFAULTS,
};

/** Between slices of recovery: who asks for a log now should not wait for those that nobody asked for. */
const RECOVERY_PAUSE_MS = 5;

/** Between its slices: retention has minutes, and should take a tenth of the processor at most. */
const RETENTION_PAUSE_MS = 20;

/** Each call of retention walks all segments of a log, so it deletes one for every so many. */
const SEGMENTS_PER_DELETION = 100;

/** While the disk is nearly full, a lowered retention should not wait minutes for the next check. */
const RETENTION_WHEN_FULL_MS = 5_000;

/** What the metadata knows, asked by upkeep. */
export interface PartitionSource {
  /** Null: no such partition on this node; its directory is set aside by whoever finds that out. */
  describe(topic: string, partition: number): { topicId: Uuid; config: LogConfig } | null;
  highWatermarkOf(log: Log): Offset;
  /** A repair has closed the partition's log, and opened this one in its place. */
  onReopened?(log: Log): void;
  /** Absent: this node is alone. */
  readonly copiesOf?: ReplicaCopies;
  /** The lowest offset that any other replica stores; null if one of them does not respond. Absent: Infinity. */
  readonly storedElsewhereFrom?: (log: Log) => Promise<number | null>;
}

export interface UpkeepEntry extends UnopenedLog {
  readonly topic: string;
  readonly partition: number;
  readonly log: Log | null;
  readonly needsRecovery: boolean;
  readonly failure: Error | null;
  /** While the log is not open: when retention has to look at it again, under this config. */
  outlook: { readonly config: LogConfig; readonly expiresAtMs: number } | null;
}

export interface UpkeepOptions {
  readonly environment: LogEnvironment;
  readonly settings: DirectorySettings;
  readonly logger: Logger;
  readonly checkpoints: DirectoryCheckpoints;
  readonly space: SpaceGuard;
  readonly entries: () => Iterable<UpkeepEntry>;
  readonly logs: OpenLogs;
  /** False once the partition was deleted, moved or set aside. */
  readonly isCurrent: (entry: UpkeepEntry) => boolean;
  readonly dirOf: (entry: UpkeepEntry) => string;
  readonly openEntry: (entry: UpkeepEntry, topicId: Uuid, config: LogConfig) => Log;
}

/**
 * What goes on beside the requests: retention, checkpoints, expiry of idle producers, free bytes, and
 * the recovery of logs that nobody has asked for yet. Long passes go in slices; a pass never overlaps
 * itself.
 */
export class DirectoryUpkeep {
  readonly #options: UpkeepOptions;
  readonly #lifetime: Lifetime;
  readonly #timers: Cancel[] = [];
  readonly #running = new Map<string, Promise<void>>();
  /** Per log: its written offset when its indexes were last saved. */
  readonly #saved = new WeakMap<Log, Offset>();
  readonly #opening = new Map<UpkeepEntry, Promise<void>>();
  #source: PartitionSource | null = null;
  /** By pass, since it last began. */
  readonly #failures = new Map<string, Problem[]>();
  #recovered: Promise<void> = Promise.resolve();
  #longLogsOpened: Promise<void> = Promise.resolve();

  constructor(options: UpkeepOptions) {
    this.#options = options;
    options.environment.stateMemory.track("producers", () =>
      options.logs.maybeWithProducers().reduce((sum, { producers }) => sum + PRODUCER_BYTES * producers.size, 0));
    this.#lifetime = new Lifetime(options.environment.clock);
  }

  start(source: PartitionSource): void {
    this.#source = source;
    const { settings, space, checkpoints } = this.#options;
    const { clock, hasPeers, thresholds } = this.#options.environment;
    space.look();
    this.#every(thresholds.idleAfterMs, () => this.#once("idle logs", () => this.#findIdleLogs()));
    this.#every(settings.spaceCheckIntervalMs, () => space.look());
    this.#every(RETENTION_WHEN_FULL_MS, () => {
      if (space.isLow) this.#enforceRetention();
    });
    this.#every(settings.highWatermarkIntervalMs, () =>
      this.#once("high watermarks", async () => {
        await this.#forActiveLogs((log) => {
          // The first roll writes an entry, but a replica from Kafka or an earlier release may be past that.
          if (hasPeers && !checkpoints.hasLogStart(log.topic, log.partition)) this.#noteLogStart(log);
          this.#noteFront(log);
          this.#noteHighWatermark(log);
          // Recovery can tell damage from a torn write only below this point, so it should be recent.
          this.#noteRecoveryPoint(log);
        });
        await checkpoints.writeHighWatermarks();
        await checkpoints.writeRecoveryPoints();
        await checkpoints.writeLogStarts();
        await checkpoints.writeFronts();
      }),
    );
    this.#every(settings.recoveryPointIntervalMs, () => void this.checkpointRecoveryPoints());
    this.#every(settings.logStartIntervalMs, () =>
      this.#once("log starts", async () => {
        await this.#forActiveLogs((log) => this.#noteLogStart(log));
        await checkpoints.writeLogStarts();
      }),
    );
    this.#every(settings.producerExpirationIntervalMs, () =>
      this.#once("producer expiration", () => this.#lifetime.turn().each(this.#expireProducers(), ignore)),
    );
    this.#timers.push(
      clock.after(settings.retentionFirstCheckMs, () => {
        this.#enforceRetention();
        this.#every(settings.retentionCheckIntervalMs, () => this.#enforceRetention());
      }),
    );
    const ofCleanStop = this.#once("long logs", () => this.#openLongLogs());
    this.#recovered = this.#once("recovery", () => this.#recoverRest());
    this.#longLogsOpened = Promise.all([ofCleanStop, this.#recovered]).then(ignore);
  }

  /** Resolves when the start has tried to open every log with many segments. */
  get longLogsOpened(): Promise<void> {
    return this.#longLogsOpened;
  }

  /** Resolves when what an unclean stop left behind was opened, as far as that was possible. */
  get recovered(): Promise<void> {
    return this.#recovered;
  }

  /** What the last passes could not do. */
  *problems(): Generator<Problem, void, undefined> {
    for (const failures of this.#failures.values()) yield* failures;
  }

  /** Ends all passes. What is under way at the disk is waited for. */
  async stop(): Promise<void> {
    this.#lifetime.stop();
    for (const cancel of this.#timers.splice(0)) cancel();
    await Promise.all([...this.#running.values(), this.#options.space.looking]);
  }

  checkpointRecoveryPoints(): Promise<void> {
    return this.#once("recovery points", async () => {
      this.#failures.delete("tidy");
      this.#failures.delete("indexes");
      const quiet: Log[] = [];
      await this.#lifetime.turn().each(this.#options.logs.maybeUntidy(), (log) => {
        if (!log.isOpen) return;
        if (log.isOnDisk && this.#saved.get(log) !== log.writtenOffset) return this.#saveIndexes(log);
        if (!log.upkeep.isTidy) quiet.push(log);
      });
      if (quiet.length > 0) await this.#tidy(quiet);
      await this.#forActiveLogs((log) => this.#noteRecoveryPoint(log));
      await this.#options.checkpoints.writeRecoveryPoints();
    });
  }

  *#expireProducers(): Generator<unknown, void, undefined> {
    const { environment: { stateMemory }, logs } = this.#options;
    for (const log of logs.maybeWithProducers()) {
      for (const count of log.producers.expire(log.expiryMs)) yield (stateMemory.dropped.producers += count);
      if (log.isIdle) logs.idled(log);
    }
  }

  async #findIdleLogs(): Promise<void> {
    const recovered: Log[] = [];
    await this.#forActiveLogs((log) => {
      if (!this.#options.logs.isUnchanged(log) || this.#makeIdle(log)) return;
      // Its files await an fsync, and after a crash that may hold for every log.
      if (log.upkeep.isJustRecovered) recovered.push(log);
    });
    const mayTidy =
      !this.#lifetime.isStopped && this.#options.environment.disk.fault === null && !this.#failures.has("tidy");
    if (recovered.length > 0 && mayTidy) void this.#once("recovered logs", () => this.#tidy(recovered));
  }

  /** No pass notes the offsets of an idle log, so this does it for the last time. */
  #makeIdle(log: Log): boolean {
    if (!log.becomeIdle()) return false;
    this.#noteHighWatermark(log);
    this.#noteRecoveryPoint(log);
    this.#noteLogStart(log);
    this.#options.logs.idled(log);
    return true;
  }

  async #tidy(quiet: readonly Log[]): Promise<void> {
    try {
      await tidyLogs(quiet, this.#lifetime, (log) => {
        this.#saved.delete(log);
        this.#makeIdle(log);
      });
    } catch (error) {
      this.#tell({ topic: quiet[0]!.topic, partition: quiet[0]!.partition }, "tidy", error);
    }
  }

  /** Not for one that is being cut: what it says is over. */
  #forActiveLogs(action: (log: Log) => Soon<void>): Promise<void> {
    return this.#lifetime.turn().each(this.#options.logs.active(), (log) => log.isOpen && action(log));
  }

  /** Log starts as they are now: rejects with the DiskFault when they could not be written. */
  async persistLogStarts(): Promise<void> {
    const noting = eachSteps(this.#options.logs.active(), (log) => {
      if (!log.isOpen) return;
      this.#noteHighWatermark(log);
      this.#noteLogStart(log);
    });
    // The caller relies on every log's start, so a stop must not skip any, as it would in `each`.
    await this.#lifetime.turn().finish(noting);
    await this.#options.checkpoints.persistLogStarts();
  }

  /** The same for one log, at a cost that does not grow with the number of open logs. */
  persistLogStart(log: Log): Promise<void> {
    if (!log.isOpen) return this.persistLogStarts();
    const { checkpoints, environment } = this.#options;
    this.#noteLogStart(log);
    if (!environment.hasPeers) return checkpoints.overwriteLogStarts();
    this.#noteHighWatermark(log);
    return checkpoints.persistLogStarts();
  }

  /** Takes down all offsets of a log that was closed, for the checkpoints of a clean stop. */
  noteOffsets({ log }: UpkeepEntry): void {
    if (log === null) return;
    if (log.isOnDisk) {
      // Closing has synced all there is, which a log that was recovered and not touched since may not know.
      const { topic, partition, syncedOffset } = log;
      this.#options.checkpoints.setRecoveryPoint(topic, partition, syncedOffset);
    }
    this.#noteLogStart(log);
    this.#noteHighWatermark(log);
  }

  #noteRecoveryPoint(log: Log): void {
    if (!log.isOnDisk) return;
    this.#options.checkpoints.setRecoveryPoint(log.topic, log.partition, log.recoveryPoint);
  }

  #noteLogStart(log: Log): void {
    if (!log.isOnDisk) return;
    const firstBase = log.sealedSegments[0]?.baseOffset ?? log.activeBaseOffset;
    // A tiered log without an entry starts at 0.
    const isNeeded = log.logStartOffset > firstBase || log.config.remoteStorageEnable;
    const start = isNeeded || this.#options.environment.hasPeers ? log.front.explainedStart : null;
    this.#options.checkpoints.setLogStart(log.topic, log.partition, start);
    this.#noteFront(log);
  }

  /** A log with one segment needs no entry, because it would lose its end too. Remote segments replace local ones. */
  #noteFront({ config, partition, sealedSegments: [first], topic }: Log): void {
    if (first === undefined || this.#options.environment.hasPeers || config.remoteStorageEnable) return;
    this.#options.checkpoints.raiseFront(topic, partition, first.baseOffset);
  }

  #noteHighWatermark(log: Log): void {
    if (!log.isOnDisk) return;
    const highWatermark = this.#source?.highWatermarkOf(log) ?? log.stableOffset;
    this.#options.checkpoints.setHighWatermark(log.topic, log.partition, highWatermark);
  }

  #saveIndexes(log: Log): Soon<void> {
    this.#saved.set(log, log.writtenOffset);
    // A short one is scanned as fast as it is taken up behind a snapshot.
    const { shortLogBytesMax } = this.#options.environment.thresholds;
    if (log.activeBytes > shortLogBytesMax) return this.#guarded(log, "indexes", () => log.upkeep.checkpoint());
  }

  /** The oldest segment of each log, then what is left of those that have more to delete. */
  #enforceRetention(): void {
    const { entries, environment } = this.#options;
    void this.#once("retention", async () => {
      this.#failures.delete("retention");
      const unfinished: Log[] = [];
      await this.#lifetime.turn(RETENTION_PAUSE_MS).each(entries(), (entry) => {
        if (environment.disk.fault !== null || !this.#mayExpire(entry)) return null;
        const log = this.#opened(entry);
        return log && andThen(this.#deleteOldest(log, 0), (isMoreDue) => isMoreDue && unfinished.push(log));
      });
      for (const log of await this.#deleteFirstOfEach(unfinished)) await this.#deleteRest(log);
    });
  }

  /** One write of the checkpoint covers all their new starts or fronts. Returns those with more to delete. */
  async #deleteFirstOfEach(logs: readonly Log[]): Promise<Log[]> {
    await this.#lifetime.turn().each(logs, (log) => log.isOpen && this.#noteLogStart(log));
    const unfinished: Log[] = [];
    const deleteOldest = (log: Log) => andThen(this.#deleteOldest(log), (isDue) => isDue && unfinished.push(log));
    if (!this.#lifetime.isStopped) await this.#lifetime.turn(RETENTION_PAUSE_MS).each(logs, deleteOldest);
    return unfinished;
  }

  /** At most `countMax` segments. True: one is still due. */
  #deleteOldest(log: Log, countMax = 1): Soon<boolean> {
    const { disk } = this.#options.environment;
    if (!log.isOpen || !log.isOnDisk || disk.fault !== null) return false;
    if (log.retention.deletionSync !== null) return true;
    const highWatermark = this.#source?.highWatermarkOf(log) ?? log.stableOffset;
    const enforce = () => enforceAndTell(log, this.#options.logger, log.expiryMs, highWatermark, countMax);
    return andThen(this.#guarded(log, "retention", enforce), (isMoreDue) => isMoreDue === true);
  }

  /** A segment goes once the one before is gone for good; nobody waits for the sync that says so. */
  async #deleteRest(log: Log): Promise<void> {
    try {
      while (!this.#lifetime.isStopped && log.isOpen) {
        await log.retention.deletionSync;
        const countMax = Math.ceil(log.sealedSegments.length / SEGMENTS_PER_DELETION) || 1;
        if (this.#lifetime.isStopped || !await this.#deleteOldest(log, countMax)) return;
      }
    } catch (error) {
      this.#tell(log, "retention", error);
    }
  }

  /** False: the log is idle or closed, and is known to have nothing to delete yet. */
  #mayExpire(entry: UpkeepEntry): boolean {
    if (entry.log !== null) return entry.log.retention.mayBeDue(entry.log.expiryMs);
    if (entry.needsRecovery) return true;
    if (entry.failure instanceof LogDamaged) return false;
    const config = this.#source?.describe(entry.topic, entry.partition)?.config;
    if (config === undefined) return false;
    const { checkpoints, environment: { disk, expiry }, dirOf } = this.#options;
    const nowMs = (expiry.earliestMs() + expiry.heldBackMs()) as TimestampMs;
    if (entry.outlook?.config !== config) {
      try {
        const { logStartOffset } = checkpoints.of(entry.topic, entry.partition);
        const cleanedUpTo = checkpoints.cleanedUpTo(entry.topic, entry.partition);
        const closed = { disk, dir: dirOf(entry), config, logStartOffset, cleanedUpTo };
        entry.outlook = { config, expiresAtMs: expiresAtMs(closed, nowMs) };
      } catch (error) {
        this.#tell(entry, "retention", error);
        return false;
      }
    }
    return entry.outlook.expiresAtMs <= nowMs;
  }

  /** Those of a clean stop. Retention and the scrub, too, would take long over the files of a closed one. */
  #openLongLogs(): Promise<void> {
    const openIfLong = (entry: UpkeepEntry): unknown => entry.needsRecovery || this.openIfLong(entry);
    return this.#lifetime.turn(RECOVERY_PAUSE_MS).each(this.#options.entries(), openIfLong);
  }

  /** Opens a closed log with many segments in slices. Returns null for any other log. */
  openIfLong(entry: UpkeepEntry): Promise<void> | null {
    const { checkpoints, dirOf, environment } = this.#options;
    if (this.#opening.has(entry)) return this.#opening.get(entry)!;
    // A segment has at least one offset.
    if (checkpoints.of(entry.topic, entry.partition).recoveryPoint < environment.thresholds.manySegments) return null;
    const steps = this.#lifetime.isStopped ? null : previewSteps(entry, dirOf(entry), environment);
    if (steps === null) return null;
    const opening = this.#lifetime.turn().each(steps, ignore).then(() => {
      this.#opening.delete(entry);
      if (!this.#lifetime.isStopped && this.#options.isCurrent(entry)) this.#opened(entry);
      entry.preview = null;
    });
    this.#opening.set(entry, opening);
    return opening;
  }

  /** Opens what an unclean stop left behind, one after the other, and tells what that came to. */
  async #recoverRest(): Promise<void> {
    const { entries, environment: { clock }, logger } = this.#options;
    const unclean = [...entries()].filter(({ needsRecovery }) => needsRecovery);
    if (unclean.length === 0) return;
    const startedMs = clock.monotonicMs();
    const recover = (entry: UpkeepEntry): unknown =>
      entry.needsRecovery && (this.openIfLong(entry) ?? this.#opened(entry));
    await this.#lifetime.turn(RECOVERY_PAUSE_MS).each(unclean, recover);
    const tookMs = Math.round(clock.monotonicMs() - startedMs);
    logger.info("logs recovered", { ...recoverySummary(unclean), tookMs });
  }

  #opened(entry: UpkeepEntry): Log | null {
    if (entry.log !== null) return entry.log;
    const known = this.#source?.describe(entry.topic, entry.partition) ?? null;
    if (known === null) return null;
    try {
      return this.#options.openEntry(entry, known.topicId, known.config);
    } catch (error) {
      this.#tell(entry, "open", error);
      return null;
    }
  }

  #guarded<Result>(log: Log, what: string, action: () => Soon<Result>): Soon<Result | void> {
    // A log that is closed or deleted meanwhile fails what it had not done.
    return attempt(action, (error) => {
      if (log.isOpen || !(error instanceof KafkaError)) this.#tell(log, what, error);
    });
  }

  /** Faults of the disk are told and outlived; anything else is a mistake of the program. */
  #tell(where: { topic: string; partition: number }, what: string, error: unknown): void {
    if (!(error instanceof DiskFault || error instanceof DataDirectoryError)) throw error;
    if (error instanceof LogDamaged) return; // LogDirectory has logged it
    const { partition, topic } = where;
    const reason = error.message;
    this.#options.logger.warn("log maintenance failed", { what, topic, partition, reason });
    if (what === "open") return; // whoever opens logs knows
    const failures = this.#failures.get(what) ?? [];
    failures.push({ kind: "upkeep_failed", reason: `${what}: ${reason}`, topic, partition });
    this.#failures.set(what, failures);
  }

  #every(periodMs: number, action: () => void): void {
    this.#timers.push(this.#options.environment.clock.every(periodMs, action));
  }

  /** Starts a pass unless the same one is still under way; the promise of that one then. */
  #once(name: string, pass: () => Promise<void>): Promise<void> {
    const running = this.#running.get(name);
    if (running !== undefined) return running;
    const promise = pass().finally(() => this.#running.delete(name));
    this.#running.set(name, promise);
    return promise;
  }
}
