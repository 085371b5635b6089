import { assert } from "../../core/base/assert.ts";
import { isSameData } from "../../core/base/same_data.ts";
import { nextBackoffMs } from "../../io/async/wait.ts";
import type { Logger } from "../../io/logger.ts";
import { KafkaError } from "../../core/model/errors.ts";
import { CleaningAborted, CleaningBudget, CleaningPace } from "../cleaner/clean_pace.ts";
import type { LogCleaner } from "../cleaner/log_cleaner.ts";
import type { DirectoryCheckpoints } from "../log/directory_checkpoints.ts";
import type { PartitionSource } from "./directory_upkeep.ts";
import type { Log } from "../log/log.ts";
import type { LogEnvironment } from "../segment/log_environment.ts";
import { NoGoodCopy } from "../scrub/copy_stream.ts";
import type { DamagedRange } from "../log/damage.ts";
import { placeOf } from "../scrub/findings.ts";
import type { Finding, Findings } from "../scrub/findings.ts";
import { repairRange } from "../scrub/repair.ts";
import type { LogPlace } from "../segment/scrub_note.ts";
import { isCurrent } from "../scrub/scrub_targets.ts";
import type { ScrubEntry } from "../scrub/scrub_targets.ts";
import { Lifetime } from "../../io/async/lifetime.ts";

export interface RepairerOptions {
  readonly environment: LogEnvironment;
  readonly logger: Logger;
  readonly checkpoints: DirectoryCheckpoints;
  readonly cleaner: Pick<LogCleaner, "exclusively">;
  readonly source: PartitionSource;
  readonly findings: Findings;
  readonly find: (topic: string, partition: number) => ScrubEntry | null;
  readonly persistLogStarts: () => Promise<void>;
  readonly bytesPerSecond: () => number;
  /** Verifies a segment again, and records what it finds. */
  readonly rescan: (place: LogPlace) => Promise<void>;
  /** Called after a finding was repaired or dropped. */
  readonly changed: () => void;
}

/** While there is damage, the repairer checks at this interval whether the log has changed. */
export const CHECK_MS = 250;
/** Doubled after each repair that failed. */
export const RETRY_MS_FIRST = 1_000;
export const RETRY_MS_MAX = 60_000;

/**
 * Processes the findings of one data directory, one at a time. It repairs them where other
 * replicas exist, and verifies them again when their log was opened, truncated or compacted.
 *
 * Owner: the Scrubber. Errors: none; a repair that fails is logged and retried.
 */
export class Repairer {
  readonly #options: RepairerOptions;
  readonly #lifetime: Lifetime;
  readonly #suspects: LogPlace[] = [];
  #repairs = 0;

  constructor(options: RepairerOptions) {
    this.#options = options;
    this.#lifetime = new Lifetime(options.environment.clock);
  }

  /** Ranges that were repaired since the start. */
  get repairs(): number {
    return this.#repairs;
  }

  /** Resolves after `stop`. */
  async run(): Promise<void> {
    const { findings, rescan } = this.#options;
    while (!this.#lifetime.isStopped) {
      await this.#lifetime.sleep(findings.all.length + this.#suspects.length > 0 ? CHECK_MS : Infinity);
      const suspect = this.#suspects.shift();
      if (suspect !== undefined) await rescan(suspect);
      for (const finding of findings.all) {
        if (!this.#lifetime.isStopped && findings.all.includes(finding)) await this.#attend(finding);
      }
    }
  }

  /** Queues the segment for verification. */
  suspect(place: LogPlace): void {
    if (!this.#suspects.some((each) => isSameData(each, place))) this.#suspects.push(place);
    this.wake();
  }

  wake(): void {
    this.#lifetime.wake();
  }

  stop(): void {
    this.#lifetime.stop();
  }

  async #attend(finding: Finding): Promise<void> {
    const {
      changed,
      environment: { clock },
      find,
      findings,
      rescan,
    } = this.#options;
    const { entry, log } = finding.target;
    const isThere = find(entry.topic, entry.partition) === entry;
    // The log is being truncated or moved, and is rescanned once it is open.
    if (isThere && (entry.log?.isOpen === false || entry.needsRecovery)) return;
    if (!isThere || !isCurrent(finding.target)) {
      await rescan(placeOf(finding));
      if (this.#lifetime.isStopped) return;
      findings.forget(finding);
      return changed();
    }
    if (log === null || clock.monotonicMs() < finding.retryAtMs) return;
    assert(finding.target.file !== null, "a finding in an open log has no segment file", finding.target.path);
    finding.obstacle = null;
    for (const range of findings.liveRanges(finding)) {
      if (this.#lifetime.isStopped || !isCurrent(finding.target)) return;
      await this.#repair(finding, log, range);
    }
    finding.retryDelayMs = nextBackoffMs(finding.retryDelayMs, RETRY_MS_FIRST, RETRY_MS_MAX);
    finding.retryAtMs = clock.monotonicMs() + finding.retryDelayMs;
  }

  async #repair(finding: Finding, log: Log, range: DamagedRange): Promise<void> {
    const { bytesPerSecond, changed, cleaner, findings, logger, source } = this.#options;
    const { clock } = this.#options.environment;
    const fields = { topic: log.topic, partition: log.partition, from: range.from, to: range.to - 1 };
    const pace = new CleaningPace(clock, new CleaningBudget(clock, bytesPerSecond()));
    try {
      const how = await cleaner.exclusively(log, pace, () =>
        repairRange({
          ...this.#options,
          log,
          range,
          pace,
          file: finding.target.file!,
          sources: source.copiesOf?.(log) ?? [],
          highWatermark: () => source.highWatermarkOf(log),
        }),
      );
      this.#repairs++;
      if (how === "patched") findings.repaired(finding, range);
      else findings.forget(finding);
      changed();
      logger.info("a damaged log was repaired from another replica", { ...fields, how });
    } catch (error) {
      if (error instanceof CleaningAborted) return;
      if (!(error instanceof NoGoodCopy || error instanceof KafkaError)) throw error;
      finding.obstacle = error.message;
      if (finding.retryDelayMs > 0) return;
      logger.warn("a damaged log cannot be repaired yet", { ...fields, reason: error.message });
    }
  }
}
