import type { Soon } from "../../io/disk.ts";
import { andThen, attempt, runSoon } from "../../io/file_steps.ts";
import type { Logger } from "../../io/logger.ts";
import { DiskFault } from "../../core/model/errors.ts";
import type { Offset } from "../../core/model/offsets.ts";
import type { Problem } from "../../core/model/problem.ts";
import { scans } from "../../io/scans.ts";
import type { LogCleaner } from "../cleaner/log_cleaner.ts";
import type { DirectoryCheckpoints } from "../log/directory_checkpoints.ts";
import type { PartitionSource } from "./directory_upkeep.ts";
import type { Log } from "../log/log.ts";
import type { LogEnvironment } from "../segment/log_environment.ts";
import { Findings, placeOf } from "../scrub/findings.ts";
import type { PartitionDamage } from "../scrub/findings.ts";
import { damageInRecovery } from "../scrub/recovery_check.ts";
import { FrontRepairer } from "./front_repairer.ts";
import type { FrontRepairerOptions } from "./front_repairer.ts";
import { Repairer } from "./repairer.ts";
import { NO_SCRUB_NOTE, readScrubNote, writeScrubNote } from "../segment/scrub_note.ts";
import type { LogPlace, ScrubNote } from "../segment/scrub_note.ts";
import { SEGMENT_COST_BYTES, fitsInterval, repairRate, scrubRate } from "../scrub/scrub_settings.ts";
import type { ScrubSettings } from "../scrub/scrub_settings.ts";
import { isCurrent, segmentSizes, targetAt } from "../scrub/scrub_targets.ts";
import type { ScrubEntry, ScrubTarget } from "../scrub/scrub_targets.ts";
import { SegmentReader } from "../scrub/segment_reader.ts";
import { scanSegment } from "../scrub/segment_scan.ts";
import { Lifetime } from "../../io/async/lifetime.ts";

export interface ScrubberOptions {
  readonly dir: string;
  readonly environment: LogEnvironment;
  readonly logger: Logger;
  readonly checkpoints: DirectoryCheckpoints;
  readonly cleaner: Pick<LogCleaner, "exclusively">;
  /** By topic and number. */
  readonly entries: () => Iterable<ScrubEntry>;
  readonly find: (topic: string, partition: number) => ScrubEntry | null;
  readonly persistLogStarts: () => Promise<void>;
  readonly addFront: FrontRepairerOptions["addFront"];
}

/** For metrics. */
export interface ScrubFigures {
  readonly readBytes: number;
  /** By the wall clock; 0: no pass was ever completed. */
  readonly completedMs: number;
  readonly repairs: number;
  readonly damage: readonly PartitionDamage[];
}

/** The first pass is delayed so that it does not compete with reads at startup. */
const START_DELAY_MS_MAX = 60_000;
const BETWEEN_PASSES_MS_MIN = 1_000;
/** How much of a pass a crash may repeat. */
const NOTE_INTERVAL_MS = 60_000;
/** The pause between slices while the scrubber sums up log sizes. */
const MEASURE_PAUSE_MS = 20;

/** The scrub was stopped or turned off, or the segment is not part of its log any more. */
class ScanEnded extends Error {}

/**
 * Scrubber: reads all segments of one data directory in the background, one pass per interval, and verifies
 * every batch. What it finds is not served (`Log.damage`), is reported, and goes to the Repairer.
 *
 * Owner: LogDirectory. Concurrency: one read at a time, off the event loop. Errors: none; they are logged.
 */
export class Scrubber {
  readonly #options: ScrubberOptions;
  readonly #findings: Findings;
  readonly #fronts: FrontRepairer;
  readonly #lifetime: Lifetime;
  #settings: ScrubSettings;
  #repairer: Repairer | null = null;
  #running: Promise<unknown> = Promise.resolve();
  #note: ScrubNote = NO_SCRUB_NOTE;
  /** The last write of the note, which begins when the one before it has ended. */
  #noteWrite: Soon<void> = undefined;
  #notedAtMs = 0;
  #totalBytes = 0;
  #readBytes = 0;
  #unsleptMs = 0;

  constructor(options: ScrubberOptions, settings: ScrubSettings) {
    const {
      checkpoints,
      environment: { clock },
      logger,
    } = options;
    this.#options = options;
    this.#settings = settings;
    this.#lifetime = new Lifetime(clock);
    this.#fronts = new FrontRepairer({ ...options, bytesPerSecond: () => repairRate(this.#settings) });
    this.#findings = new Findings(
      logger,
      ({ log, partition, topic }) => log?.logStartOffset ?? checkpoints.of(topic, partition).logStartOffset,
    );
  }

  get hasDamage(): boolean {
    return this.#findings.all.length > 0 || this.#fronts.hasDamage;
  }

  get figures(): ScrubFigures {
    const { completedMs } = this.#note;
    const repairs = (this.#repairer?.repairs ?? 0) + this.#fronts.repairs;
    return { readBytes: this.#readBytes, completedMs, repairs, damage: [...this.#findings.damage()] };
  }

  *problems(): Generator<Problem, void, undefined> {
    yield* this.#findings.problems();
    yield* this.#fronts.problems();
    if (fitsInterval(this.#settings, this.#totalBytes)) return;
    const reason =
      `the scrub cannot read ${this.#totalBytes} bytes within log.scrub.interval.ms: ` +
      "raise that, or log.scrub.max.bytes.per.second";
    yield { kind: "config_not_in_force", reason, path: this.#options.dir };
  }

  configure(settings: ScrubSettings): void {
    const { bytesPerSecondMax, intervalMs } = this.#settings;
    this.#settings = settings;
    if (settings.intervalMs !== intervalMs || settings.bytesPerSecondMax !== bytesPerSecondMax) {
      this.#lifetime.wake();
    }
  }

  start(source: PartitionSource): void {
    this.#repairer = new Repairer({
      ...this.#options,
      source,
      findings: this.#findings,
      bytesPerSecond: () => repairRate(this.#settings),
      rescan: (place) => this.#rescan(place),
      changed: () => this.#saveNote(),
    });
    this.#options.environment.suspects.listener = (place, isCertain) => {
      // A bad batch is reported and repaired even where no passes are wanted.
      if (isCertain ? !this.#hasEnded : !this.#isPaused) this.#repairer!.suspect(place);
    };
    this.#running = Promise.all([this.#run(), this.#repairer.run(), this.#fronts.run(source)]);
  }

  /** Called for every log that the directory opens. */
  opened(log: Log): void {
    this.#fronts.opened(log);
  }

  /**
   * Whether a truncation at `offset` would drop records below `committed`, because its recovery meets damage.
   * Then the repair begins. Rejects with a DiskFault or a KafkaError.
   */
  async truncationNeedsRepair(log: Log, offset: Offset, committed: Offset): Promise<boolean> {
    const {
      dir,
      environment: { disk },
      find,
    } = this.#options;
    const { partition, topic } = log;
    const entry = find(topic, partition);
    const target = entry?.log === log ? targetAt(disk, dir, entry, offset) : null;
    if (target === null) return false;
    const ranges = await damageInRecovery(disk, log, target, offset);
    const keptUpTo = Math.min(offset, committed);
    if (!ranges.some(({ from, to }) => from < keptUpTo && to > log.logStartOffset)) return false;
    const isKnown = log.damage.known.some(({ file }) => file === target.file);
    if (!isKnown) this.#repairer?.suspect({ topic, partition, offset: target.baseOffset });
    return true;
  }

  /** Must be called before the cleaner stops, which aborts a running repair. */
  async stop(): Promise<void> {
    this.#lifetime.stop();
    this.#repairer?.stop();
    this.#fronts.stop();
    await this.#running;
    await this.#noteWrite;
  }

  async #run(): Promise<void> {
    const {
      dir,
      environment: { clock, disk },
    } = this.#options;
    let restedFromMs = clock.monotonicMs();
    let restMsMax = START_DELAY_MS_MAX;
    this.#guarded(() => (this.#note = readScrubNote(disk, dir)));
    for (const place of this.#note.damaged) await this.#rescan(place);
    if (!this.#lifetime.isStopped) this.#note = { ...this.#note, damaged: [] };
    while (!this.#lifetime.isStopped) {
      const restMs = Math.max(BETWEEN_PASSES_MS_MIN, Math.min(restMsMax, this.#settings.intervalMs));
      const waitMs = Math.max(this.#dueInMs(), restedFromMs + restMs - clock.monotonicMs());
      if (waitMs > 0) {
        await this.#lifetime.sleep(Math.ceil(waitMs));
        continue;
      }
      await this.#pass();
      restedFromMs = clock.monotonicMs();
      restMsMax = BETWEEN_PASSES_MS_MIN;
    }
  }

  #dueInMs(): number {
    const { intervalMs } = this.#settings;
    const { next, startedMs } = this.#note;
    const sinceMs = this.#options.environment.clock.wallMs() - startedMs;
    if (this.#isPaused) return Infinity;
    // A start time in the future was recorded by a wrong clock.
    return next !== null || startedMs === 0 || sinceMs < 0 ? 0 : intervalMs - sinceMs;
  }

  get #isPaused(): boolean {
    return this.#hasEnded || this.#settings.intervalMs < 0;
  }

  get #hasEnded(): boolean {
    // The files of a failed disk may end in a torn write, and nothing can be repaired there.
    return this.#lifetime.isStopped || this.#options.environment.disk.fault !== null;
  }

  /** 0 ends a scan. */
  get #passRate(): number {
    return this.#isPaused ? 0 : scrubRate(this.#settings, this.#totalBytes);
  }

  async #pass(): Promise<void> {
    const {
      dir,
      environment: { clock },
      logger,
    } = this.#options;
    const resumeAt = this.#note.next;
    const startedMs = resumeAt === null ? clock.wallMs() : this.#note.startedMs;
    await this.#measure(this.#options.entries());
    const turn = this.#lifetime.turn();
    for (const entry of this.#options.entries()) {
      // Skipped and empty logs wait for nothing.
      if (turn.isOver) await turn.next();
      const order = resumeAt === null ? 1 : compareNames(entry, resumeAt);
      let offset: Offset | null = order < 0 ? null : order === 0 ? resumeAt!.offset : (0 as Offset);
      while (offset !== null && !this.#isPaused) {
        const next: LogPlace = { topic: entry.topic, partition: entry.partition, offset };
        this.#note = { ...this.#note, startedMs, next };
        if (clock.monotonicMs() - this.#notedAtMs >= NOTE_INTERVAL_MS) this.#saveNote();
        offset = await this.#scrubSegment(entry, offset, false);
      }
      entry.log?.closeIdleFiles();
      if (this.#isPaused) break;
    }
    if (!this.#isPaused) {
      this.#note = { ...this.#note, startedMs, completedMs: clock.wallMs(), next: null };
      logger.debug("scrub pass completed", { dir, tookMs: clock.wallMs() - startedMs });
    }
    this.#saveNote();
  }

  async #measure(entries: Iterable<ScrubEntry>): Promise<void> {
    const {
      dir,
      environment: { disk },
    } = this.#options;
    let totalBytes = 0;
    await this.#lifetime.turn(MEASURE_PAUSE_MS).each(entries, (entry) =>
      this.#guarded(() => {
        for (const size of segmentSizes(disk, dir, entry)) totalBytes += SEGMENT_COST_BYTES + size;
      }),
    );
    this.#totalBytes = totalBytes;
  }

  /** Scans at the repair rate and yields to no ack, because known damage may be served until the scan completes. */
  async #rescan({ offset, partition, topic }: LogPlace): Promise<void> {
    const entry = this.#options.find(topic, partition);
    for (let log: Log | null | undefined; entry !== null && entry.log !== log && !this.#lifetime.isStopped;) {
      ({ log } = entry);
      await this.#scrubSegment(entry, offset, true);
    }
  }

  /** Verifies the segment that holds `offset`. Returns the next offset to scan, or null when the log is done. */
  async #scrubSegment(entry: ScrubEntry, offset: Offset, isUrgent: boolean): Promise<Offset | null> {
    const {
      dir,
      environment: { disk },
      find,
    } = this.#options;
    if (find(entry.topic, entry.partition) !== entry) return null;
    const target = this.#guarded(() => targetAt(disk, dir, entry, offset));
    if (target === null) return null;
    const rate = (): number => (isUrgent ? repairRate(this.#settings) : this.#passRate);
    try {
      await this.#scan(target, rate, isUrgent);
    } catch (error) {
      if (!(error instanceof ScanEnded || error instanceof DiskFault)) throw error;
      if (this.#lifetime.isStopped || rate() === 0 || entry.log !== target.log) return offset;
      // A segment that is gone needs no second try: compaction verifies what it copies.
      await target.log?.retention.running;
      if (this.#isCurrent(target)) this.#report(error);
    }
    return target.isActive ? null : target.endOffset;
  }

  #isCurrent(target: ScrubTarget): boolean {
    const { entry } = target;
    return this.#options.find(entry.topic, entry.partition) === entry && isCurrent(target);
  }

  async #scan(target: ScrubTarget, rate: () => number, isUrgent: boolean): Promise<void> {
    const { background, clock, disk } = this.#options.environment;
    const repairs = this.#repairer!.repairs;
    let owedBytes = SEGMENT_COST_BYTES;
    let paidAtMs = clock.monotonicMs();
    const pay = async (): Promise<void> => {
      if (rate() > 0) await this.#sleepUntil(paidAtMs + (owedBytes * 1000) / rate());
      paidAtMs = clock.monotonicMs();
      owedBytes = 0;
      if (this.#lifetime.isStopped || rate() === 0 || !this.#isCurrent(target)) throw new ScanEnded();
    };
    const reader = new SegmentReader(disk, target);
    try {
      const ranges = await scanSegment(scans(), target, async (position, length) => {
        owedBytes += length;
        await pay();
        this.#readBytes += length;
        if (isUrgent || !background.isPacing || reader.isCached(position, length)) return reader.read(position, length);
        return background.read(
          length,
          (ms) => this.#lifetime.sleep(ms),
          () => reader.read(position, length),
        );
      });
      await pay();
      if (disk.fault !== null) return;
      // A patch may have overwritten what this scan has read.
      if (ranges.length > 0 && repairs !== this.#repairer!.repairs) return await this.#scan(target, rate, true);
      if (!this.#findings.record(target, ranges)) return;
      this.#saveNote();
      this.#repairer!.wake();
    } finally {
      reader.close();
    }
  }

  /** A timer drops the fraction of a millisecond, so the next sleep makes up for it. A wake-up forgives the rest. */
  async #sleepUntil(atMs: number): Promise<void> {
    const { clock } = this.#options.environment;
    const dueMs = atMs + this.#unsleptMs;
    await this.#lifetime.sleep(Math.max(0, dueMs - clock.monotonicMs()));
    this.#unsleptMs = Math.min(1, Math.max(0, dueMs - clock.monotonicMs()));
  }

  #saveNote(): void {
    const {
      dir,
      environment: { clock, disk },
    } = this.#options;
    this.#notedAtMs = clock.monotonicMs();
    const damaged = [...this.#note.damaged, ...this.#findings.all.map(placeOf)];
    const steps = writeScrubNote(disk, dir, { ...this.#note, damaged });
    this.#noteWrite = attempt(
      () => andThen(this.#noteWrite, () => runSoon(steps)),
      (error) => {
        if (!(error instanceof DiskFault)) throw error; // a restart repeats more of the pass
      },
    );
  }

  #guarded<Result>(action: () => Result): Result | null {
    try {
      return action();
    } catch (error) {
      this.#report(error);
      return null;
    }
  }

  #report(error: unknown): void {
    if (!(error instanceof DiskFault)) throw error;
    this.#options.logger.warn("the scrub skips a file that it cannot read", { reason: error.message });
  }
}

function compareNames(one: Omit<LogPlace, "offset">, other: Omit<LogPlace, "offset">): number {
  if (one.topic === other.topic) return one.partition - other.partition;
  return one.topic < other.topic ? -1 : 1;
}
