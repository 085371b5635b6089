import type { Uuid } from "../../core/base/uuid.ts";
import type { BrokerConfig } from "../../core/config/broker_config.ts";
import type { LogConfig } from "../../core/config/log_config.ts";
import type { RemoteSettings } from "../../core/config/remote_settings.ts";
import type { TieringConfigName } from "../../core/config/tiering_config.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import { Lifetime } from "../../io/async/lifetime.ts";
import type { Turn } from "../../io/async/turn.ts";
import type { Clock } from "../../io/clock.ts";
import type { Logger } from "../../io/logger.ts";
import type { Partition } from "../../storage/partition/partition.ts";
import type { Log } from "../../storage/log/log.ts";
import type { LogEnvironment } from "../../storage/segment/log_environment.ts";
import type { MetadataImage, TopicImage } from "../metadata/image.ts";
import type { Outcome } from "../metadata/plans/plan.ts";
import type { TopicRequest } from "../metadata/plans/plan_topics.ts";
import type { OtherBrokers } from "../replication/leader_append.ts";
import { StoreNotes } from "./ownership/store_notes.ts";
import type { Transfers } from "./transfer/transfers.ts";

/** What tiered storage needs of its Store. */
export interface TierHost {
  readonly nodeId: number;
  readonly clusterId: string;
  readonly directoryId: Uuid;
  readonly dir: string;
  readonly environment: LogEnvironment;
  readonly image: MetadataImage;
  readonly config: BrokerConfig;
  readonly partitions: { find(topic: string, index: number): Partition | undefined };
  /** Null on a single node. */
  readonly peers: OtherBrokers | null;
  createTopics(requests: readonly TopicRequest[], how: { validateOnly: boolean }): Promise<readonly Outcome[]>;
  logConfigOf(topic: TopicImage): LogConfig;
  persistLogStarts(): Promise<void>;
  trimFront(log: Log): Promise<boolean>;
}

/** Totals since startup. */
export interface TierCounts {
  copiedBytes: number;
  downloadedBytes: number;
  copyErrors: number;
  readErrors: number;
}

const STALE_INTERVALS = 20;

/** TierContext: the shared state of a node's tiered storage, and the waits that shutdown cancels. */
export class TierContext {
  readonly host: TierHost;
  readonly settings: RemoteSettings;
  readonly transfers: Transfers;
  readonly notes: StoreNotes;
  readonly logger: Logger;
  readonly counts: TierCounts = { copiedBytes: 0, downloadedBytes: 0, copyErrors: 0, readErrors: 0 };
  readonly #dueAtMs = { upload: -Infinity, download: -Infinity };
  readonly #startedAtMs: number;
  readonly #lifetime: Lifetime;

  constructor(host: TierHost, settings: RemoteSettings, transfers: Transfers, logger: Logger) {
    this.#lifetime = new Lifetime(host.environment.clock);
    this.host = host;
    this.settings = settings;
    this.transfers = transfers;
    this.notes = new StoreNotes(transfers, settings.keyPrefix);
    this.logger = logger;
    this.#startedAtMs = this.clock.monotonicMs();
  }

  get clock(): Clock {
    return this.host.environment.clock;
  }

  get isStopped(): boolean {
    return this.#lifetime.isStopped;
  }

  turn(): Turn {
    return this.#lifetime.turn();
  }

  number(name: TieringConfigName): number {
    return Number(this.host.config.effectiveText(name));
  }

  get intervalMs(): number {
    return this.number("remote.log.manager.task.interval.ms");
  }

  /** Whether a broker that was writing to the store at `sinceMs` must have finished or given up. */
  isStale(sinceMs: number): boolean {
    return this.clock.monotonicMs() - sinceMs >= STALE_INTERVALS * this.intervalMs;
  }

  /** An operator who sets log.initial.task.delay.ms wants time to raise the retention of restored topics. */
  get delaysRetention(): boolean {
    const { config } = this.host;
    const name = "log.initial.task.delay.ms" as const;
    return config.isSet(name) && this.clock.monotonicMs() - this.#startedAtMs < config.number(name);
  }

  requireRunning(): void {
    if (this.#lifetime.isStopped) throw new KafkaError(ErrorCode.NOT_LEADER_OR_FOLLOWER, "this broker is stopping");
  }

  /** Rejects with KafkaError on shutdown. */
  async sleep(ms: number): Promise<void> {
    await this.#lifetime.sleep(ms);
    this.requireRunning();
  }

  /** Throttles a transfer of `bytes` to the configured rate. */
  async pace(way: "upload" | "download", bytes: number): Promise<void> {
    const rate =
      way === "upload"
        ? Math.min(this.settings.uploadBytesPerSecond, this.number("remote.log.manager.copy.max.bytes.per.second"))
        : this.number("remote.log.manager.fetch.max.bytes.per.second");
    const nowMs = this.clock.monotonicMs();
    const waitMs = Math.max(0, this.#dueAtMs[way] - nowMs);
    this.#dueAtMs[way] = nowMs + waitMs + (1000 * bytes) / rate;
    if (waitMs >= 1) await this.sleep(waitMs);
  }

  /** Makes `stop` wait for the task. The caller handles a KafkaError; any other error ends the process. */
  track<Result>(task: Promise<Result>): Promise<Result> {
    this.#lifetime.track(task.catch(onlyKafkaErrors));
    return task;
  }

  async stop(): Promise<void> {
    this.#lifetime.stop();
    void this.track(this.transfers.close());
    await this.#lifetime.idle();
  }
}

export function onlyKafkaErrors(error: unknown): KafkaError {
  if (error instanceof KafkaError) return error;
  throw error;
}
