import type { Uuid } from "../../core/base/uuid.ts";
import type { BrokerConfig } from "../../core/config/broker_config.ts";
import type { TieringConfigName } from "../../core/config/tiering_config.ts";
import type { Problem } from "../../core/model/problem.ts";
import type { Cancel } from "../../io/clock.ts";
import type { Logger } from "../../io/logger.ts";
import type { ObjectStore } from "../../io/object_store.ts";
import { openObjects, storeSetup } from "../../io/objects/open_objects.ts";
import type { Partition } from "../../storage/partition/partition.ts";
import type { RemotePart } from "../../storage/partition/remote_part.ts";
import { Places } from "../../storage/segment/places.ts";
import type { MetadataImage, TopicImage } from "../metadata/image.ts";
import { topicsWithCopies } from "../metadata/tiered_topics.ts";
import { Catalog } from "./catalog.ts";
import { sweepDeletedTopics } from "./deleted_topics.ts";
import { Downloads } from "./downloads.ts";
import { RemoteReader } from "./remote_reader.ts";
import { TierContext, onlyKafkaErrors } from "./tier_context.ts";
import type { TierCounts, TierHost } from "./tier_context.ts";
import { TieredReplica } from "./tiered_replica.ts";
import { TransferThread } from "./transfer_thread.ts";
import { DirectTransfers } from "./transfers.ts";

export interface TierFigures extends TierCounts {
  readonly cacheBytes: number;
  /** Of the partitions that this node leads. */
  readonly topics: ReadonlyMap<string, { lagBytes: number; remoteBytes: number }>;
}

/** When a piece of work runs next. */
interface Task {
  isRunning: boolean;
  dueAtMs: number;
  /** 0: its last run went well. */
  backoffMs: number;
  failure: { readonly reason: string; readonly sinceMs: number; isLogged: boolean } | null;
}

interface ReplicaTask extends Task {
  readonly replica: TieredReplica;
  /** When it last had nothing to copy. */
  caughtUpAtMs: number;
}

const TICK_MS_MAX = 500;
/** Shorter failures are those of leader elections. */
const FAILING_MS = 5_000;
const BEHIND_MS = 600_000;
const READ_FAILURE_MS = 60_000;

/**
 * Tier: one node's tiered storage (KIP-405). It runs a pass for each replica at intervals, and as soon as a
 * leader has a segment to copy.
 *
 * Owner: the Store, from `start` to `stop`. Errors: the constructor throws UsageError; what fails later is
 * tried again, and shows in `problems`.
 */
export class Tier {
  readonly #context: TierContext;
  readonly #catalog: Catalog;
  readonly #downloads: Downloads;
  readonly #passes: Places;
  readonly #tasks = new WeakMap<Partition, ReplicaTask>();
  readonly #sweep = newTask();
  readonly #seen = new Set<Uuid>();
  #scanned: { readonly image: MetadataImage; readonly topics: readonly TopicImage[] } | null = null;
  #cancelTicks: Cancel = () => {};

  /** `host` has no metadata and no partitions yet. */
  constructor(host: TierHost, config: BrokerConfig, logger: Logger, objects?: ObjectStore) {
    const settings = config.remote!;
    const places = (name: TieringConfigName): Places => new Places(Number(config.effectiveText(name)));
    const { clock, random } = host.environment;
    const setup = storeSetup(settings.address);
    const direct = new DirectTransfers(objects ?? openObjects(setup, clock, random), clock);
    // No other thread can reach a store that the platform has given.
    const transfers = objects ? direct : new TransferThread({ setup, logger, fallback: direct });
    const context = (this.#context = new TierContext(host, settings, transfers, logger));
    this.#catalog = new Catalog(context);
    this.#downloads = new Downloads(context, places("remote.log.reader.threads"));
    this.#passes = places("remote.log.manager.copier.thread.pool.size");
  }

  /** For each partition, once: any topic may become tiered. */
  remotePartOf(partition: Partition): RemotePart {
    const replica = new TieredReplica(this.#context, this.#catalog, partition);
    this.#tasks.set(partition, { ...newTask(), replica, caughtUpAtMs: this.#context.clock.monotonicMs() });
    return new RemoteReader(this.#context, this.#downloads, replica);
  }

  start(): void {
    this.#cancelTicks = this.#context.clock.every(Math.min(TICK_MS_MAX, this.#intervalMs), () =>
      this.#tick(),
    );
  }

  /** Its owner must end what it waits for: partitions and connections to other brokers. */
  async stop(): Promise<void> {
    this.#cancelTicks();
    await this.#context.stop();
    await this.#downloads.cache.clear();
  }

  figures(): TierFigures {
    const topics = new Map<string, { lagBytes: number; remoteBytes: number }>();
    for (const { replica } of this.#replicas()) {
      if (!replica.partition.isLed) continue;
      const { lagBytes, remoteBytes } = topics.get(replica.id.topic) ?? { lagBytes: 0, remoteBytes: 0 };
      topics.set(replica.id.topic, {
        lagBytes: lagBytes + replica.lagBytes,
        remoteBytes: remoteBytes + replica.remoteBytes,
      });
    }
    return { ...this.#context.counts, cacheBytes: this.#downloads.cache.usedBytes, topics };
  }

  *problems(): Generator<Problem, void, undefined> {
    const nowMs = this.#context.clock.monotonicMs();
    for (const { partition, reason } of this.#downloads.failures.values()) {
      yield { kind: "remote_read_failed", reason, topic: partition.topic, partition: partition.index };
    }
    for (const { caughtUpAtMs, failure, replica } of this.#replicas()) {
      const isBehind = nowMs - caughtUpAtMs >= BEHIND_MS;
      if (failure?.isLogged !== true && !isBehind) continue;
      const lag = `${replica.lagBytes} bytes wait for remote storage`;
      const reason = `${failure?.reason ?? "copying is too slow"}; ${lag}`;
      yield { kind: "remote_copy_failed", reason, topic: replica.id.topic, partition: replica.id.index };
    }
    const { failure } = this.#sweep;
    if (failure?.isLogged === true)
      yield { kind: "upkeep_failed", reason: `deleted topics: ${failure.reason}` };
  }

  get #intervalMs(): number {
    return this.#context.number("remote.log.manager.task.interval.ms");
  }

  /** It opens them, if nobody else has. */
  *#replicas(): Generator<ReplicaTask> {
    const { image, partitions } = this.#context.host;
    if (this.#scanned?.image !== image) {
      const before = this.#scanned?.topics ?? [];
      this.#scanned = { image, topics: topicsWithCopies(image) };
      for (const { id } of this.#scanned.topics) this.#seen.add(id);
      if (before.some(({ id }) => image.topicById(id) === undefined)) this.#sweep.dueAtMs = 0;
    }
    for (const topic of this.#scanned.topics) {
      for (const index of topic.partitions.keys()) {
        const partition = partitions.find(topic.name, index);
        if (partition !== undefined) yield this.#tasks.get(partition)!;
      }
    }
  }

  #tick(): void {
    const nowMs = this.#context.clock.monotonicMs();
    for (const task of this.#replicas()) {
      const { hasSegmentToCopy, id } = task.replica;
      if (!hasSegmentToCopy) task.caughtUpAtMs = nowMs;
      if (task.isRunning || (nowMs < task.dueAtMs && (task.backoffMs > 0 || !hasSegmentToCopy))) continue;
      this.#run(task, { topic: id.topic, partition: id.index }, async () => {
        await this.#passes.take();
        await task.replica.pass(this.#intervalMs).finally(() => this.#passes.leave());
      });
    }
    if (!this.#sweep.isRunning && nowMs >= this.#sweep.dueAtMs) {
      this.#run(this.#sweep, {}, () => sweepDeletedTopics(this.#context, this.#catalog, this.#seen));
    }
    const { failures } = this.#downloads;
    for (const [key, { atMs }] of failures) if (nowMs - atMs > READ_FAILURE_MS) failures.delete(key);
  }

  #run(task: Task, where: { topic?: string; partition?: number }, work: () => Promise<void>): void {
    const { clock, logger } = this.#context;
    task.isRunning = true;
    const succeeded = (): void => {
      if (task.failure?.isLogged === true) logger.info("tiered storage works again", where);
      Object.assign(task, { failure: null, backoffMs: 0, dueAtMs: clock.monotonicMs() + this.#intervalMs });
    };
    const failed = (error: unknown): void => this.#failed(task, where, onlyKafkaErrors(error).message);
    void this.#context.track(
      work()
        .then(succeeded, failed)
        .finally(() => (task.isRunning = false)),
    );
  }

  #failed(task: Task, where: { topic?: string; partition?: number }, reason: string): void {
    const context = this.#context;
    if (context.isStopped) return;
    const nowMs = context.clock.monotonicMs();
    context.counts.copyErrors++;
    const least = context.number("remote.log.manager.task.retry.backoff.ms");
    const most = context.number("remote.log.manager.task.retry.backoff.max.ms");
    task.backoffMs = Math.min(most, Math.max(least, 2 * task.backoffMs));
    task.dueAtMs = nowMs + task.backoffMs;
    const { isLogged, sinceMs } = task.failure ?? { sinceMs: nowMs, isLogged: false };
    task.failure = { reason, sinceMs, isLogged: nowMs - sinceMs >= FAILING_MS };
    if (task.failure.isLogged && !isLogged)
      context.logger.warn("tiered storage keeps failing", { ...where, reason });
  }
}

function newTask(): Task {
  return { isRunning: false, dueAtMs: 0, backoffMs: 0, failure: null };
}
