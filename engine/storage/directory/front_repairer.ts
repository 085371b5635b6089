import { KafkaError } from "../../core/model/errors.ts";
import type { Offset } from "../../core/model/offsets.ts";
import type { Problem } from "../../core/model/problem.ts";
import { Lifetime } from "../../io/async/lifetime.ts";
import { nextBackoffMs } from "../../io/async/wait.ts";
import { CleaningAborted, CleaningBudget, CleaningPace } from "../cleaner/clean_pace.ts";
import type { Log } from "../log/log.ts";
import { LogDamaged } from "../log/verdict.ts";
import { NoGoodCopy } from "../scrub/copy_stream.ts";
import { restoreFront } from "../scrub/restore_front.ts";
import type { RestoredFront } from "../scrub/restore_front.ts";
import type { PartitionSource } from "./directory_upkeep.ts";
import { CHECK_MS, RETRY_MS_FIRST, RETRY_MS_MAX } from "./repairer.ts";
import type { RepairerOptions } from "./repairer.ts";

export type FrontRepairerOptions = Pick<
  RepairerOptions,
  "bytesPerSecond" | "checkpoints" | "cleaner" | "environment" | "logger" | "persistLogStarts"
> & { readonly addFront: (log: Log, front: RestoredFront) => Promise<void> };

interface ShortLog {
  isLogged: boolean;
  /** Why the last repair failed. */
  obstacle: string | null;
  retryAtMs: number;
  retryDelayMs: number;
}

/**
 * Restores the oldest segments of the replicas in one data directory that have lost them (see LogFront), one log at a
 * time. Records that no other replica has either are given up.
 *
 * Owner: the Scrubber. Errors: none; a repair that fails is logged and retried.
 */
export class FrontRepairer {
  readonly #options: FrontRepairerOptions;
  readonly #lifetime: Lifetime;
  readonly #logs = new Map<Log, ShortLog>();
  /** The last step of its repair closes it. */
  #underRepair: Log | null = null;
  #repairs = 0;

  constructor(options: FrontRepairerOptions) {
    this.#options = options;
    this.#lifetime = new Lifetime(options.environment.clock);
  }

  get hasDamage(): boolean {
    return this.#logs.size > 0;
  }

  get repairs(): number {
    return this.#repairs;
  }

  opened(log: Log): void {
    if (log.front.missingBelow === null) return;
    this.#logs.set(log, { isLogged: false, obstacle: null, retryAtMs: 0, retryDelayMs: 0 });
    this.#lifetime.wake();
  }

  *problems(): Generator<Problem, void, undefined> {
    for (const [log, { obstacle }] of this.#logs) {
      if (log.front.missingBelow === null || (!log.isOpen && log !== this.#underRepair)) continue;
      const reason = lossText(log) + (obstacle === null ? "" : `; not repaired: ${obstacle}`);
      yield { kind: "log_damaged", reason, topic: log.topic, partition: log.partition, path: log.dir };
    }
  }

  /** Resolves after `stop`. */
  async run(source: PartitionSource): Promise<void> {
    const { clock } = this.#options.environment;
    while (!this.#lifetime.isStopped) {
      await this.#lifetime.sleep(this.#logs.size > 0 ? CHECK_MS : Infinity);
      for (const [log, state] of this.#logs) {
        const isDue = !this.#lifetime.isStopped && clock.monotonicMs() >= state.retryAtMs;
        if (isDue && isShort(log)) await this.#attend((this.#underRepair = log), state, source);
        this.#underRepair = null;
        if (!isShort(log)) this.#logs.delete(log);
      }
    }
  }

  stop(): void {
    this.#lifetime.stop();
  }

  async #attend(log: Log, state: ShortLog, source: PartitionSource): Promise<void> {
    const { bytesPerSecond, cleaner, environment, logger } = this.#options;
    const { clock } = environment;
    const where = { topic: log.topic, partition: log.partition };
    const pace = new CleaningPace(clock, new CleaningBudget(clock, bytesPerSecond()));
    if (!state.isLogged) logger.error("a log is damaged", { ...where, reason: lossText(log) });
    state.isLogged = true;
    try {
      await cleaner.exclusively(log, pace, () => this.#repair(log, pace, source));
    } catch (error) {
      if (error instanceof CleaningAborted) return;
      if (!(error instanceof NoGoodCopy || error instanceof KafkaError || error instanceof LogDamaged)) throw error;
      const reason = error.message;
      if (state.obstacle === null) logger.warn("a damaged log cannot be repaired yet", { ...where, reason });
      state.obstacle = reason;
      state.retryDelayMs = nextBackoffMs(state.retryDelayMs, RETRY_MS_FIRST, RETRY_MS_MAX);
      state.retryAtMs = clock.monotonicMs() + state.retryDelayMs;
    }
  }

  async #repair(log: Log, pace: CleaningPace, source: PartitionSource): Promise<void> {
    const { logger } = this.#options;
    const where = { topic: log.topic, partition: log.partition };
    const storedFrom = await pace.unlessAborted(source.storedElsewhereFrom?.(log) ?? Promise.resolve(Infinity));
    if (!isShort(log)) return;
    const lostBelow = Math.min(storedFrom ?? 0, log.front.missingBelow!, source.highWatermarkOf(log)) as Offset;
    if (lostBelow > log.logStartOffset) {
      const fields = { ...where, from: log.logStartOffset, to: lostBelow - 1 };
      logger.warn("no replica has the oldest records any more: the log now starts after them", fields);
      log.deleteRecordsBefore(lostBelow);
      if (!isShort(log)) return;
    }
    const fields = { ...where, from: log.logStartOffset, to: log.front.missingBelow! - 1, how: "recopied" };
    const sources = source.copiesOf?.(log) ?? [];
    const repair = { ...this.#options, log, pace, sources, highWatermark: () => source.highWatermarkOf(log) };
    await restoreFront(repair, (front) => this.#options.addFront(log, front));
    this.#repairs++;
    logger.info("a damaged log was repaired from another replica", fields);
  }
}

function isShort(log: Log): boolean {
  return log.isOpen && log.front.missingBelow !== null;
}

function lossText({ dir, front, logStartOffset }: Log): string {
  const offsets = `offsets ${logStartOffset} to ${front.missingBelow! - 1}`;
  return `${dir} lacks the segments with ${offsets}, which neither retention nor DeleteRecords has deleted`;
}
