import { writeInTurns } from "../runtime/bulk_writes.ts";
import type { RecordWalk } from "../runtime/bulk_writes.ts";
import { Coordinator } from "../runtime/coordinator.ts";
import { SHARE_STATE_TOPIC } from "../runtime/internal_topic.ts";
import type { Shard } from "../runtime/shard.ts";
import type { StateRecord } from "../runtime/state_machine.ts";
import type { Cancel, Clock } from "../../../io/clock.ts";
import type { Logger } from "../../../io/logger.ts";
import type { Codecs } from "../../../core/model/compression.ts";
import { KafkaError } from "../../../core/model/errors.ts";
import type { Offset } from "../../../core/model/offsets.ts";
import type { Store } from "../../../cluster/store/store.ts";
import { UNINITIALIZED, shareKeyText } from "./share_state.ts";
import type { ShareKey, ShareState } from "./share_state.ts";
import { ShareStateShard } from "./share_state_shard.ts";
import type { Refusal, ShareWrite } from "./share_state_shard.ts";

export interface ShareCoordinatorOptions {
  readonly store: Store;
  readonly clock: Clock;
  readonly codecs: Codecs;
  readonly logger: Logger;
}

type ResetListener = (key: ShareKey) => void;
type Planned = readonly StateRecord[] | Refusal;

/**
 * ShareCoordinator: what is stored of all share partitions, over the partitions of `__share_group_state`. It
 * serves this broker's own share partitions and groups, and the requests that Kafka's brokers send.
 *
 * Every method resolves when what it did, or tells, is durable; with why it was not done, or null. Nothing
 * rejects for what the world does.
 *
 * Owner: the broker.
 */
export class ShareCoordinator {
  readonly #options: ShareCoordinatorOptions;
  readonly #coordinator: Coordinator<ShareStateShard>;
  readonly #cancels: Cancel[] = [];
  readonly #resetListeners = new Set<ResetListener>();
  /** By partition of the topic: below which offset records were deleted last. */
  readonly #pruned = new Map<number, number>();

  constructor(options: ShareCoordinatorOptions) {
    this.#options = options;
    const { clock, logger, store } = options;
    const settings = {
      clock,
      logger,
      memory: store.environment.stateMemory,
      image: () => store.image,
      updatesPerSnapshot: () => store.config.number("share.coordinator.snapshot.update.records.per.snapshot"),
      coldSnapshotMs: () => store.config.number("share.coordinator.cold.partition.snapshot.interval.ms"),
    };
    this.#coordinator = new Coordinator<ShareStateShard>({
      ...options,
      topic: SHARE_STATE_TOPIC,
      makeState: (shard) => new ShareStateShard(shard, settings),
    });
  }

  start(): void {
    const { clock, store } = this.#options;
    this.#coordinator.start();
    const pruneMs = store.config.number("share.coordinator.state.topic.prune.interval.ms");
    const coldMs = store.config.number("share.coordinator.cold.partition.snapshot.interval.ms");
    this.#cancels.push(
      clock.every(pruneMs, () => this.prune()),
      clock.every(coldMs, () => void this.snapshotCold()),
      store.onImage((_, { deletedTopics }) => {
        if (deletedTopics.size === 0) return;
        const gone = [...deletedTopics.keys()];
        void this.#writeAll((shard) => shard.planTopicsGone(gone));
      }),
    );
  }

  stop(): void {
    for (const cancel of this.#cancels) cancel();
    this.#coordinator.stop();
  }

  ensureTopic(): Promise<void> {
    return this.#coordinator.ensureTopic();
  }

  /** The broker that coordinates it; -1 while there is none. */
  leaderFor(key: string): number {
    return this.#coordinator.leaderFor(key);
  }

  partitionOf(key: string): number {
    return this.#coordinator.partitionOf(key);
  }

  /** Called when somebody begins a share partition anew, or deletes it: who works on it must read again. */
  onReset(listener: ResetListener): Cancel {
    this.#resetListeners.add(listener);
    return () => this.#resetListeners.delete(listener);
  }

  /** Begins a share partition at `startOffset`, or leaves that to its first reader (UNINITIALIZED). */
  async initialize(key: ShareKey, stateEpoch: number, startOffset: Offset): Promise<Refusal | null> {
    const refusal = await this.#change(key, (state) => state.planInitialize(key, stateEpoch, startOffset));
    if (refusal === null) this.#tellReset(key);
    return refusal;
  }

  async delete(key: ShareKey): Promise<Refusal | null> {
    const refusal = await this.#change(key, (state) => state.planDelete(key));
    if (refusal === null) this.#tellReset(key);
    return refusal;
  }

  write(key: ShareKey, write: ShareWrite): Promise<Refusal | null> {
    return this.#change(key, (state) => state.planWrite(key, write));
  }

  /** `leaderEpoch` UNINITIALIZED: it stays what it is. */
  read(key: ShareKey, leaderEpoch: number): Promise<ShareState | Refusal> {
    return this.#inShard(key, async (shard) => {
      const planned = shard.state.planRead(key, leaderEpoch);
      if (isRefusal(planned)) return planned;
      const state = shard.state.find(key)!;
      await shard.write(planned);
      return state;
    });
  }

  /** Null: nothing is stored. */
  readSummary(key: ShareKey): Promise<ShareState | Refusal | null> {
    return this.#inShard(key, async (shard) => {
      const refusal = shard.state.refuseSummary(key);
      if (refusal !== null) return refusal;
      const state = shard.state.find(key);
      await shard.write([]);
      return state;
    });
  }

  /** Deletes what snapshots have made superfluous. */
  prune(): void {
    const { store } = this.#options;
    for (const { index, state } of this.#coordinator.loadedShards()) {
      const below = state.redundantBelow;
      if (below <= (this.#pruned.get(index) ?? 0)) continue;
      const partition = store.partitions.find(SHARE_STATE_TOPIC.name, index);
      if (partition === undefined || below > partition.highWatermark) continue;
      partition.deleteRecordsBefore(below as Offset);
      this.#pruned.set(index, below);
    }
  }

  async snapshotCold(): Promise<void> {
    await this.#writeAll((shard) => shard.planColdSnapshots());
  }

  async #writeAll(plan: (shard: ShareStateShard) => RecordWalk): Promise<void> {
    for (const shard of [...this.#coordinator.loadedShards()]) {
      try {
        await writeInTurns(shard, plan(shard.state));
      } catch (error) {
        if (!(error instanceof KafkaError)) throw error;
        const fields = { partition: shard.index, reason: error.message };
        this.#options.logger.error("states of share partitions could not be written", fields);
      }
    }
  }

  #change(key: ShareKey, plan: (state: ShareStateShard) => Planned): Promise<Refusal | null> {
    return this.#inShard(key, async (shard) => {
      const planned = plan(shard.state);
      if (isRefusal(planned)) return planned;
      await shard.write(planned);
      return null;
    });
  }

  async #inShard<Result>(
    key: ShareKey,
    work: (shard: Shard<ShareStateShard>) => Promise<Result>,
  ): Promise<Result | Refusal> {
    try {
      return await work(await this.#coordinator.shardFor(shareKeyText(key)));
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error;
      return { errorCode: error.errorCode, message: error.message };
    }
  }

  #tellReset(key: ShareKey): void {
    for (const listener of this.#resetListeners) listener(key);
  }
}

export function isRefusal(result: unknown): result is Refusal {
  return typeof result === "object" && result !== null && "errorCode" in result;
}

/** What a state that is not there reads as. */
export const NO_SUMMARY = {
  startOffset: UNINITIALIZED,
  deliveryCompleteCount: UNINITIALIZED,
  leaderEpoch: 0,
  stateEpoch: 0,
} as const;
