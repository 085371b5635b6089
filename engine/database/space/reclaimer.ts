import type { Store } from "../../cluster/store/store.ts";
import { isCompacted } from "../../core/config/log_config.ts";
import { KafkaError } from "../../core/model/errors.ts";
import { isInternalTopic } from "../../core/model/topic_name.ts";
import type { Lifetime } from "../../io/async/lifetime.ts";
import { ignore } from "../../io/async/wait.ts";
import type { Logger } from "../../io/logger.ts";
import { deletedBytesOf } from "../../storage/cleaner/trim_front.ts";
import type { Log } from "../../storage/log/log.ts";
import { enforceAndTell } from "../../storage/log/logged_retention.ts";
import type { Partition } from "../../storage/partition/partition.ts";
import type { ConfigValues } from "../options.ts";
import { keepReserve } from "./reserve.ts";
import type { OpenPartition } from "../open_partition.ts";

/** A database's default for log.segment.delete.delay.ms. Kafka's minute is meant for slow consumers. */
export const DELETE_DELAY_MS = 1_000;

export const SPACE_DEFAULTS: ConfigValues = {
  "log.segment.delete.delay.ms": DELETE_DELAY_MS,
  // With Kafka's 0.5, a log and its key index can take more than three times the live data.
  "log.cleaner.min.cleanable.ratio": 0.4,
};

const CHECK_MS = 1_000;
/** The background leaves this much per partition, because a roll takes several fsyncs. Its key index comes on top. */
const SLACK_BYTES = 4 << 20;
const ACTIVE_SHARE_MAX = 1 / 8;

/**
 * Keeps a database's disk use in proportion to its live records. Retention and compaction work on sealed segments, and
 * Kafka seals one only at 1 GiB, so this rolls earlier. It also rewrites a segment that is mostly deleted.
 */
export class Reclaimer {
  readonly #store: Store;
  readonly #logger: Logger;
  readonly #lifetime: Lifetime;
  readonly #partitions: ReadonlyMap<Partition, OpenPartition>;
  /** The log start offset at the last complete pass. */
  readonly #reclaimedTo = new WeakMap<Log, number>();
  #queue: Promise<void> = Promise.resolve();
  #lastWarning = "";
  #scope: "opened" | "all" | null = null;

  constructor(store: Store, logger: Logger, lifetime: Lifetime, partitions: ReadonlyMap<Partition, OpenPartition>) {
    this.#store = store;
    this.#logger = logger;
    this.#lifetime = lifetime;
    this.#partitions = partitions;
  }

  get isRunning(): boolean {
    return this.#scope !== null;
  }

  /** The owner of a directory does not learn which topics other processes have opened, so it takes "all". */
  start(scope: "opened" | "all"): void {
    if (this.#scope === null) this.#lifetime.track(this.#run());
    if (this.#scope !== "all") this.#scope = scope;
  }

  /** Rejects with KafkaError. */
  reclaimNow(partition: Partition): Promise<void> {
    partition.log.retention.releaseCopies();
    return this.#enqueue(partition, 0);
  }

  #enqueue(partition: Partition, slackBytes: number): Promise<void> {
    const done = this.#queue.then(() => this.#reclaim(partition, slackBytes));
    this.#queue = done.catch(ignore);
    return done;
  }

  async #run(): Promise<void> {
    for (; !this.#lifetime.isStopped; await this.#lifetime.sleep(CHECK_MS)) {
      if (this.#store.disk.fault !== null) return;
      await keepReserve(this.#store).catch(this.#warn);
      for (const partition of [...this.#store.partitions.opened()].filter((each) => this.#isDue(each))) {
        if (!this.#lifetime.isStopped) await this.#enqueue(partition, SLACK_BYTES).catch(this.#warn);
      }
      for (const { indexInUse } of this.#partitions.values()) void indexInUse?.followCompaction();
    }
  }

  #isDue(partition: Partition): boolean {
    const { log, topic } = partition;
    if (this.#scope !== "all" && !this.#partitions.has(partition) && !isInternalTopic(topic)) return false;
    return isRollDue(log) || log.logStartOffset > (this.#reclaimedTo.get(log) ?? 0);
  }

  async #reclaim(partition: Partition, slackBytes: number): Promise<void> {
    const { log } = partition;
    const { logStartOffset } = log;
    if (log.isOpen && isRollDue(log)) await log.roll();
    await this.#enforceRetention(partition);
    if (this.#isMostlyDeleted(log, slackBytes) && log.sealedSegments.length === 0) {
      await log.roll();
      await this.#enforceRetention(partition);
    }
    if (this.#isMostlyDeleted(log, slackBytes) && !(await this.#store.trimFront(log))) return;
    this.#reclaimedTo.set(log, logStartOffset);
  }

  /** Copying the rest and rebuilding the key index then costs less than writing the deleted records did. */
  #isMostlyDeleted(log: Log, slackBytes: number): boolean {
    if (!log.isOpen || log.config.remoteStorageEnable) return false;
    return deletedBytesOf(log, this.#store.environment.scanner) > Math.max(slackBytes, log.sizeBytes / 2);
  }

  async #enforceRetention(partition: Partition): Promise<void> {
    const { log } = partition;
    // A pass that is already running may have started before records expired.
    while (log.retention.running !== null) await log.retention.running;
    await enforceAndTell(log, this.#logger, log.expiryMs, partition.highWatermark);
    await log.retention.deletionSync;
  }

  readonly #warn = (error: unknown): void => {
    if (!(error instanceof KafkaError)) throw error;
    if (error.message !== this.#lastWarning)
      this.#logger.warn("disk space could not be reclaimed", { reason: error.message });
    this.#lastWarning = error.message;
  };
}

function isRollDue(log: Log): boolean {
  const { activeBytes, config, logStartOffset } = log;
  if (activeBytes <= SLACK_BYTES || config.remoteStorageEnable) return false;
  const losesRecords =
    isCompacted(config) || config.retentionMs >= 0 || config.retentionBytes >= 0 || logStartOffset > 0;
  return losesRecords && activeBytes > log.sizeBytes * ACTIVE_SHARE_MAX;
}
