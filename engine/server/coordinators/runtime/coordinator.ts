import { serviceCount } from "../../../cluster/metadata/plans/machines.ts";
import { Lifetime } from "../../../io/async/lifetime.ts";
import { ignore, within } from "../../../io/async/wait.ts";
import type { Cancel, Clock } from "../../../io/clock.ts";
import type { Logger } from "../../../io/logger.ts";
import { endOfTick } from "../../../io/async/turn.ts";
import type { PartitionImage, TopicImage } from "../../../cluster/metadata/image.ts";
import type { Codecs } from "../../../core/model/compression.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { KafkaError } from "../../../core/model/errors.ts";
import type { MonotonicMs } from "../../../core/model/offsets.ts";
import type { Problem } from "../../../core/model/problem.ts";
import type { Crc32c } from "../../../core/model/records.ts";
import type { Partition } from "../../../storage/partition/partition.ts";
import type { Store } from "../../../cluster/store/store.ts";
import { scans } from "../../../io/scans.ts";
import type { InternalTopic } from "./internal_topic.ts";
import { partitionOfKey } from "./key_partition.ts";
import { PartitionShard } from "./partition_shard.ts";
import type { Shard } from "./shard.ts";
import { SharedTurn } from "./shared_turn.ts";
import type { StateMachine } from "./state_machine.ts";

export interface CoordinatorOptions<S extends StateMachine> {
  readonly store: Store;
  readonly clock: Clock;
  readonly codecs: Codecs;
  readonly logger: Logger;
  readonly topic: InternalTopic;
  makeState(shard: Shard<S>): S;
}

/** How long a request waits for its shard to be loaded before the client is told to come again. */
const LOAD_WAIT_MS_MAX = 1000;
/** A partition that could not be loaded is tried again when somebody asks, but not more often than this. */
const RETRY_MS = 1000;
/** While nobody asks, each try comes twice as long after the last one, up to this. */
const RETRY_MS_MAX = 30_000;
/** A load that takes longer is worth a line. */
const SLOW_LOAD_MS = 1000;

interface Slot<S extends StateMachine> {
  readonly shard: PartitionShard<S>;
  /** Resolves when it is loaded or was given up; never rejects. */
  readonly settled: Promise<void>;
  /** Resolves then, or as soon as the load waits for other replicas: the next load need not wait for that. */
  readonly idle: Promise<void>;
}

interface Failure {
  readonly error: Error;
  readonly at: MonotonicMs;
  /** So many in a row. */
  readonly count: number;
}

/**
 * Coordinator: the states of all partitions of one internal topic.
 *
 *   key -> partition of the topic -> shard: loaded in the background, or when it is first asked for
 *
 * Invariants:
 *  C1  at most one shard per partition is loading or loaded; a shard that was unloaded is forgotten
 *  C2  nothing is read or opened before `start` has returned
 *  C3  a shard belongs to the topic as the image has it: a topic that is deleted takes its shards along
 *  C4  what was unloaded by a failure is loaded again, asked for or not: its timers, what was under way in
 *      it, concern others too
 *  C5  a shard is here exactly while this node leads its partition
 *  C6  keys stay in their partitions when a Kafka controller adds more, until the next start. Kafka's brokers
 *      do the same, and all brokers must agree on a key's coordinator
 *
 * Owner: the broker. Errors: KafkaError with the codes that clients take as "find the coordinator again"
 * or "come again": NOT_COORDINATOR, COORDINATOR_NOT_AVAILABLE, COORDINATOR_LOAD_IN_PROGRESS.
 */
export class Coordinator<S extends StateMachine> {
  readonly #options: CoordinatorOptions<S>;
  readonly #crc32c: Crc32c;
  readonly #slots = new Map<number, Slot<S>>();
  readonly #failures = new Map<number, Failure>();
  /** Loads that are to be tried again (C4), by partition. */
  readonly #retries = new Map<number, Cancel>();
  /** Why partitions were unloaded, until they are loaded: each try would say it again. */
  readonly #told = new Map<number, string>();
  #creating: Promise<void> | null = null;
  /** C6. Null: no partitions were added since the start. */
  #keptCount: number | null = null;
  readonly #lifetime: Lifetime;
  readonly #turn: SharedTurn;

  constructor(options: CoordinatorOptions<S>) {
    this.#options = options;
    this.#lifetime = new Lifetime(options.clock);
    this.#turn = new SharedTurn(options.clock);
    const native = scans();
    this.#crc32c = native.crc32c;
  }

  get topicName(): string {
    return this.#options.topic.name;
  }

  /** Returns at once; what has files is loaded in the background, one partition after the other. */
  start(): void {
    const { store, topic } = this.#options;
    this.#lifetime.onStop(store.problems.add(() => this.#problems()));
    this.#lifetime.onStop(store.onImage((image, delta) => {
      for (const deleted of delta.deletedTopics.values()) {
        if (deleted.name === topic.name) this.#unloadAll(`${topic.name} was deleted`);
      }
      const present = image.topic(topic.name);
      this.#keepCount(delta.base.topic(topic.name), present);
      if (store.peers === null || present === undefined) return;
      if (delta.changedTopics.has(present.id)) this.#followLeaders();
    }));
    if (store.image.topic(topic.name) === undefined) return;
    this.#lifetime.after(0, () => void this.#loadAll());
  }

  /** C6 */
  #keepCount(before: TopicImage | undefined, now: TopicImage | undefined): void {
    if (now === undefined || before?.id !== now.id) this.#keptCount = null;
    else if (before.partitions.length > 0 && now.partitions.length > before.partitions.length) {
      this.#keptCount ??= before.partitions.length;
      this.#options.logger.warn("partitions were added to an internal topic", { reason: this.#growthReason });
    }
  }

  get #growthReason(): string {
    return `${this.topicName} has grown from ${this.#keptCount} to ${this.#partitionCount} partitions. ` +
      "After its next start, a broker no longer finds the state in it: stop the clients, export the " +
      "groups' offsets, restart all brokers, and import the offsets";
  }

  /** C5 */
  #followLeaders(): void {
    for (const { shard } of [...this.#slots.values()]) {
      if (!shard.partition.isLed) shard.unload(this.#notLed(shard.index));
    }
    this.#lifetime.after(0, () => void this.#loadAll());
  }

  /** Creates the internal topic when it is not there. Rejects with COORDINATOR_NOT_AVAILABLE. */
  ensureTopic(): Promise<void> {
    const { store, topic } = this.#options;
    if (store.image.topic(topic.name) !== undefined) return Promise.resolve();
    this.#creating ??= this.#createTopic().finally(() => {
      this.#creating = null;
    });
    return this.#creating;
  }

  async #createTopic(): Promise<void> {
    const { logger, store, topic } = this.#options;
    const wanted = topic.replicationFactor(store.config);
    // A cluster that grows by itself adds the missing replicas when it has the services for them.
    const services = serviceCount(store.image.brokers);
    const isSmall = store.peers === null ||
      store.config.flag("controller.quorum.auto.grow.enable") && services < wanted;
    const [created] = await store.createTopics([{
      name: topic.name,
      numPartitions: topic.partitionCount(store.config),
      replicationFactor: isSmall ? services : wanted,
      assignments: [],
      configs: topic.configs(store.config, isSmall),
    }], { validateOnly: false });
    const { errorCode, errorMessage } = created!;
    if (errorCode === ErrorCode.NONE || errorCode === ErrorCode.TOPIC_ALREADY_EXISTS) return;
    logger.error("an internal topic cannot be created", { topic: topic.name, reason: errorMessage });
    throw new KafkaError(ErrorCode.COORDINATOR_NOT_AVAILABLE, `${topic.name}: ${errorMessage ?? errorCode}`);
  }

  /** Also before the topic exists: then it is where the key will be. */
  partitionOf(key: string): number {
    return partitionOfKey(key, this.#keptCount ?? this.#partitionCount);
  }

  get #partitionCount(): number {
    const { store, topic } = this.#options;
    return store.image.topic(topic.name)?.partitions.length ?? topic.partitionCount(store.config);
  }

  /** Waits while it loads, but not long: see the codes above. */
  shardFor(key: string): Promise<PartitionShard<S>> {
    const { store, topic } = this.#options;
    if (store.image.topic(topic.name) === undefined) {
      const error = new KafkaError(ErrorCode.NOT_COORDINATOR, `${topic.name} does not exist yet`);
      return Promise.reject(error);
    }
    return this.#shardAt(this.partitionOf(key));
  }

  /** The broker that coordinates what has this key; -1 while there is none. */
  leaderFor(key: string): number {
    return this.#options.store.image.topic(this.topicName)?.partitions[this.partitionOf(key)]?.leader ?? -1;
  }

  /**
   * Of every partition that is led here; empty while the topic does not exist. Rejects as `shardFor` does.
   */
  async allShards(): Promise<readonly Shard<S>[]> {
    const { store } = this.#options;
    const partitions = store.image.topic(this.topicName)?.partitions ?? [];
    const isHere = ({ leader }: PartitionImage) => store.peers === null || leader === store.nodeId;
    const here = partitions.flatMap((partition, index) => (isHere(partition) ? [index] : []));
    const shards: Promise<Shard<S>>[] = [];
    for (const index of here) {
      // The start of a load opens a log and reads a megabyte of it.
      if (!this.#slots.has(index) && this.#turn.isOver) await this.#turn.next();
      shards.push(this.#shardAt(index));
      shards.at(-1)!.catch(ignore);
    }
    return Promise.all(shards);
  }

  *loadedShards(): Iterable<Shard<S>> {
    for (const { shard } of this.#slots.values()) {
      if (shard.isLoaded) yield shard;
    }
  }

  /** Unloads everything: who is parked is answered NOT_COORDINATOR. What was appended stays on its way. */
  stop(): void {
    if (this.#lifetime.isStopped) return;
    this.#lifetime.stop();
    this.#unloadAll("the broker stops");
  }

  #shardAt(index: number): Promise<PartitionShard<S>> {
    let slot: Slot<S>;
    try {
      slot = this.#slots.get(index) ?? this.#open(index);
    } catch (error) {
      return Promise.reject(error);
    }
    if (slot.shard.isLoaded) return Promise.resolve(slot.shard);
    return this.#whenLoaded(slot, index);
  }

  async #whenLoaded(slot: Slot<S>, index: number): Promise<PartitionShard<S>> {
    const { clock } = this.#options;
    await within(clock, LOAD_WAIT_MS_MAX, slot.settled);
    if (slot.shard.isLoaded) return slot.shard;
    if (this.#slots.get(index) === slot) {
      const text = `${this.topicName}-${index} is being loaded`;
      throw new KafkaError(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS, text);
    }
    throw this.#unavailable(index, this.#failures.get(index)?.error);
  }

  /** Begins to load. Throws KafkaError. */
  #open(index: number): Slot<S> {
    const { clock, store, topic } = this.#options;
    if (this.#lifetime.isStopped) throw new KafkaError(ErrorCode.NOT_COORDINATOR, "the broker stops");
    const failure = this.#failures.get(index);
    if (failure !== undefined && clock.monotonicMs() - failure.at < RETRY_MS) {
      throw this.#unavailable(index, failure.error);
    }
    const partition = store.partitions.find(topic.name, index);
    if (store.peers !== null && partition?.isLed !== true) throw this.#notLed(index);
    if (partition === undefined) throw this.#unavailable(index);
    const shard = this.#makeShard(partition);
    const { promise: idle, resolve: onIdle } = Promise.withResolvers<void>();
    const slot = { shard, idle, settled: this.#load(shard, onIdle) };
    void slot.settled.then(onIdle);
    if (!shard.isGone) this.#slots.set(index, slot);
    return slot;
  }

  #makeShard(partition: Partition): PartitionShard<S> {
    const { clock, codecs, store, topic } = this.#options;
    return new PartitionShard<S>({
      partition,
      clock,
      turn: this.#turn,
      codecs,
      crc32c: this.#crc32c,
      makeState: (shard) => this.#options.makeState(shard),
      codec: () => topic.codec(store.config),
      writeTimeoutMs: () => topic.writeTimeoutMs(store.config),
      onUnloaded: (shard, error) => this.#forget(shard, error),
    });
  }

  async #load(shard: PartitionShard<S>, onWait: () => void): Promise<void> {
    const { clock, logger, topic } = this.#options;
    const startedAt = clock.monotonicMs();
    try {
      const { byteCount, recordCount } = await shard.load(onWait);
      this.#failures.delete(shard.index);
      this.#told.delete(shard.index);
      const tookMs = Math.round(clock.monotonicMs() - startedAt);
      if (tookMs < SLOW_LOAD_MS) return;
      const fields = { topic: topic.name, partition: shard.index, recordCount, byteCount, tookMs };
      logger.info("an internal topic's partition was loaded", fields);
    } catch (error) {
      const cause = error instanceof Error ? error : new Error(String(error));
      const count = (this.#failures.get(shard.index)?.count ?? 0) + 1;
      if (!shard.isGone) this.#failures.set(shard.index, { error: cause, at: clock.monotonicMs(), count });
      shard.unload(new KafkaError(ErrorCode.COORDINATOR_NOT_AVAILABLE, cause.message, cause));
    }
  }

  #forget(shard: PartitionShard<S>, error: KafkaError): void {
    if (this.#slots.get(shard.index)?.shard === shard) this.#slots.delete(shard.index);
    if (this.#lifetime.isStopped || !shard.partition.isLed) return;
    const reason = error.message;
    if (this.#told.get(shard.index) !== reason) {
      this.#told.set(shard.index, reason);
      const fields = { topic: this.topicName, partition: shard.index, reason };
      this.#options.logger.error("an internal topic's partition must be loaded again", fields);
    }
    this.#retryLater(shard.index);
  }

  /** C4. */
  #retryLater(index: number): void {
    const { clock, store, topic } = this.#options;
    const failures = this.#failures.get(index)?.count ?? 1;
    const delayMs = Math.min(RETRY_MS * 2 ** (failures - 1), RETRY_MS_MAX);
    this.#retries.get(index)?.();
    this.#retries.set(index, clock.after(delayMs, () => {
      this.#retries.delete(index);
      if (this.#slots.has(index) || store.image.topic(topic.name) === undefined) return;
      try {
        this.#open(index);
      } catch (error) {
        // The partition cannot be opened for now, or somebody has just tried.
        if (!(error instanceof KafkaError)) throw error;
        if (error.errorCode !== ErrorCode.NOT_COORDINATOR) this.#retryLater(index);
      }
    }));
  }

  *#problems(): Generator<Problem, void, undefined> {
    const { name: topic } = this.#options.topic;
    if (this.#keptCount !== null) yield { kind: "config_not_in_force", reason: this.#growthReason, topic };
    for (const partition of new Set([...this.#failures.keys(), ...this.#retries.keys()])) {
      if (this.#slots.get(partition)?.shard.isLoaded === true) continue;
      if (this.#options.store.partitions.openedAt(topic, partition)?.isFollowing === true) continue;
      const reason = this.#failures.get(partition)?.error.message ?? "it is about to be loaded again";
      yield { kind: "coordinator_not_loaded", reason, topic, partition };
    }
  }

  #unloadAll(reason: string): void {
    const error = new KafkaError(ErrorCode.NOT_COORDINATOR, reason);
    for (const { shard } of [...this.#slots.values()]) shard.unload(error);
    this.#failures.clear();
    this.#told.clear();
    for (const cancel of this.#retries.values()) cancel();
    this.#retries.clear();
  }

  async #loadAll(): Promise<void> {
    const { clock } = this.#options;
    for (let index = 0; index < this.#partitionCount && !this.#lifetime.isStopped; index++) {
      try {
        await (this.#slots.get(index) ?? this.#open(index)).idle;
      } catch {
        // Told where it happened; whoever asks for it is answered so.
      }
      await endOfTick(clock);
    }
  }

  #notLed(index: number): KafkaError {
    return new KafkaError(ErrorCode.NOT_COORDINATOR, `${this.topicName}-${index} is led by another broker`);
  }

  #unavailable(index: number, cause?: Error): KafkaError {
    const where = `${this.topicName}-${index}`;
    const text = `${where} cannot be used${cause === undefined ? "" : `: ${cause.message}`}`;
    return new KafkaError(ErrorCode.COORDINATOR_NOT_AVAILABLE, text, cause);
  }
}
