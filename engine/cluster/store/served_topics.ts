import type { Uuid } from "../../core/base/uuid.ts";
import { Lifetime } from "../../io/async/lifetime.ts";
import type { Clock } from "../../io/clock.ts";
import type { Logger } from "../../io/logger.ts";
import type { Log } from "../../storage/log/log.ts";
import type { LogDirectories } from "../../storage/directory/log_directories.ts";
import { changedIndexes } from "../metadata/changed_partitions.ts";
import type { MetadataImage, PartitionImage, TopicImage } from "../metadata/image.ts";
import { ConfigResourceType, configKey } from "../metadata/image.ts";
import type { ImageDelta } from "../metadata/image_delta.ts";
import { isTiered, tieredReason } from "../metadata/configs/tiered_topics.ts";
import { ownTopicConfigs, reconfiguredTopics } from "../metadata/configs/topic_configs.ts";
import { configResourcesOf, withDynamicConfigs } from "../metadata/configs/broker_configs.ts";
import type { BrokerConfig } from "../../core/config/broker_config.ts";
import { DataDirectoryError, DiskFault } from "../../core/model/errors.ts";
import { stateKeptIn, withoutHarmfulConfigs } from "../../core/config/internal_topic_config.ts";
import type { LogConfig } from "../../core/config/log_config.ts";
import { TOPIC_CONFIGS } from "../../core/config/topic_config.ts";
import type { Problem } from "../../core/model/problem.ts";
import { Partition } from "../../storage/partition/partition.ts";
import type { Tier } from "../tier/tier.ts";
import { Backlog } from "./backlog.ts";
import type { Job } from "./backlog.ts";
import { ConfigWarnings } from "./config_warnings.ts";
import { LazyPartitions, OPEN_AGAIN_MS } from "./lazy_partitions.ts";
import { SharedFolders } from "./letter_case.ts";
import type { Successor } from "../../storage/partition/partition.ts";
import type { ReplicaRoles, Witness } from "./replica_roles.ts";
import type { DirectoryPlace } from "./several_directories.ts";
import { cleanerSettings, scrubSettings } from "./store_settings.ts";
import type { StoredPartition } from "./stored_partitions.ts";
import { DamagedReplicas } from "./damaged_replicas.ts";

/** This node as the latest metadata has it. */
export interface ServedNode {
  readonly nodeId: number;
  readonly image: MetadataImage;
  readonly config: BrokerConfig;
  readonly partitions: Pick<LazyPartitions, "opened">;
  /** The start has not tried to open every replica yet. */
  readonly isOpening: boolean;
}

/** What the start of a cluster member hands over. */
export interface ReplicasAtStart {
  readonly stored: readonly StoredPartition[];
  /** Sees a replica as recovery has left it, before replication changes it. `log` is absent if it is not served. */
  readonly inspect: (topic: TopicImage, index: number, log?: Log) => void;
}

export interface ServedTopicsOptions {
  /** See StoreParts. */
  readonly isMetadataNew?: boolean | undefined;
  readonly directory: LogDirectories;
  readonly places: readonly DirectoryPlace[];
  /** server.properties and the command line, without what the metadata adds. */
  readonly config: BrokerConfig;
  readonly image: MetadataImage;
  readonly clock: Clock;
  readonly logger: Logger;
  /** See MetadataSlices. */
  readonly turnSteps: number;
  /** In a cluster of several brokers; null: this node leads everything. */
  readonly roles: ((node: ServedNode) => ReplicaRoles) | null;
  /** Null: this node has no tiered storage. */
  readonly tier: Pick<Tier, "emptyLeaders" | "remotePartOf"> | null;
}

/** After a disk would not take what is forgotten. */
const FORGET_AGAIN_MS = 1_000;

const NO_TEXTS: ReadonlyMap<string, string> = new Map();

/**
 * ServedTopics: the partitions of this node and the configs of their logs, in step with the metadata.
 *
 * Invariants:
 *  1  a partition is found exactly while the image has it and names this node its leader, or a replica in a
 *     cluster; none that was not open is found after the stop began
 *  2  an open partition has the role that the image gives it, and got its topic's config before that role
 *  3  once the backlog is drained, every open log has the config that the image gives it, and every replica that
 *     has peers was opened or has failed
 *
 * Owner: one Store, which calls `follow` for each image. Concurrency: synchronous, but for the backlog.
 * Errors: none; what the disk refuses is told.
 */
export class ServedTopics {
  readonly partitions: LazyPartitions;
  readonly #options: ServedTopicsOptions;
  readonly #roles: ReplicaRoles | null;
  readonly #warnings: ConfigWarnings;
  readonly #sharedFolders: SharedFolders;
  readonly #damaged: DamagedReplicas;
  #image: MetadataImage;
  #config: BrokerConfig;
  /** Topics without configs of their own share one. */
  readonly #logConfigs = new Map<Uuid, LogConfig>();
  #defaultLogConfig: LogConfig;
  readonly #lifetime: Lifetime;
  /** They are opened when nothing tells of an older topic of their name any more. */
  readonly #heldBack = new Set<Uuid>();
  /** Open when their topic became tiered. A log has one Partition, which serves again if tiering ends. */
  readonly #suspended = new WeakMap<Log, Partition>();
  readonly #backlog: Backlog;
  /** The names of tiered topics, on a node without tiered storage. */
  readonly #unsupported = new Set<string>();
  /** Null once the start has tried to open every replica. */
  #atStart: ReplicasAtStart | null = null;
  #isFinishing = false;
  #isOpeningLater = false;

  constructor(options: ServedTopicsOptions) {
    this.#lifetime = new Lifetime(options.clock);
    this.#options = options;
    this.#backlog = new Backlog(options.clock, options.turnSteps);
    this.#sharedFolders = new SharedFolders(options.directory, options.places);
    const reopen = (topicId: Uuid): void => this.reopen(topicId);
    this.#damaged = new DamagedReplicas({ ...options, nodeId: this.nodeId, lifetime: this.#lifetime, reopen });
    this.#image = options.image;
    for (const { name, type } of options.image.configResources()) {
      if (type === ConfigResourceType.TOPIC) this.#noteTiering(name);
    }
    this.#config = withDynamicConfigs(options.config, options.image);
    this.#warnings = new ConfigWarnings(options.logger);
    this.#warnings.tellBroker(this.#config);
    this.#warnings.tellGroups(this.#config, options.image);
    options.directory.cleaner.configure(cleanerSettings(this.#config));
    options.directory.configureScrub(scrubSettings(this.#config));
    this.#defaultLogConfig = this.#config.logConfig(NO_TEXTS);
    this.#roles = options.roles?.(this) ?? null;
    this.partitions = new LazyPartitions({
      image: () => this.#image,
      isServed: (topic, index) =>
        !this.#lifetime.isStopped && !this.#isForgetting(topic.name) && this.#isHere(topic.partitions[index]!),
      open: (topic, index) => this.#openPartition(topic, index),
      openIfLong: (topic, index) => options.directory.openIfLong(topic, index),
      clock: options.clock,
      logger: options.logger,
    });
  }

  get nodeId(): number {
    return this.#options.config.nodeId;
  }

  get image(): MetadataImage {
    return this.#image;
  }

  #lacksTier(topic: string): boolean {
    return this.#options.tier === null && isTiered(this.#image, topic);
  }

  #noteTiering(topic: string): void {
    if (this.#lacksTier(topic)) this.#unsupported.add(topic);
    else this.#unsupported.delete(topic);
  }

  get isOpening(): boolean {
    return this.#atStart !== null;
  }

  /** Resolves when everything has followed the image (3). Null: it has. */
  get followed(): Promise<void> | null {
    return this.#backlog.drained;
  }

  #isHere(partition: PartitionImage): boolean {
    return this.#roles?.isHere(partition) ?? partition.leader === this.#options.config.nodeId;
  }

  /** Nobody asks for what is followed: it is opened when the node starts, and when the metadata says so. */
  openReplicas(atStart: ReplicasAtStart): void {
    this.#atStart = atStart;
    this.#clearReplaced(atStart.stored);
    this.#backlog.add(this.#openAtStart());
  }

  *#openAtStart(): Job {
    // This node already takes part in the quorum, which a long log that opens in one turn would hold up.
    yield* this.#each(this.#image.topics(), ({ name, partitions }, index) =>
      partitions[index]!.replicas.length > 1 && this.#options.directory.openIfLong(name, index));
    yield* this.#openReplicasOf(this.#image.topics());
    this.#atStart = null;
  }

  /**
   * While this node was down, replicas may have moved away: others have them. And a topic may have been
   * deleted and made anew.
   */
  #clearReplaced(stored: readonly StoredPartition[]): void {
    const { directory } = this.#options;
    for (const { partition, topic: name, topicId: storedId } of stored) {
      const topic = this.#image.topic(name);
      const state = topic?.partitions[partition];
      if (topic === undefined || state === undefined || !directory.hasPartition(name, partition)) continue;
      const topicId = storedId ?? topic.id;
      if (topicId === topic.id && this.#isHere(state)) continue;
      // Metadata that does not continue this node's own may be from before the replica was assigned here.
      if (topicId !== topic.id || this.#options.isMetadataNew === true) directory.setAside(name, partition);
      else this.#deleteLogs(name, [partition]);
    }
  }

  /**
   * On a single node a topic is created when its forerunner is forgotten. Here others decide: what is of the
   * same name is opened then.
   */
  #isForgetting(name: string): boolean {
    return this.#roles !== null && this.#options.directory.isForgetting(name);
  }

  #holdBack(topic: TopicImage): void {
    this.#heldBack.add(topic.id);
    void this.#finishForgetting();
  }

  async #finishForgetting(): Promise<void> {
    const { directory, logger } = this.#options;
    if (this.#isFinishing) return;
    this.#isFinishing = true;
    while (this.#heldBack.size > 0 && !this.#lifetime.isStopped) {
      try {
        await directory.persistDeletions();
      } catch (error) {
        if (!(error instanceof DiskFault)) throw error;
        logger.warn("new partitions wait until the deleted ones are removed", { reason: error.message });
        await this.#lifetime.sleep(FORGET_AGAIN_MS);
      }
      for (const id of this.#heldBack) {
        const topic = this.#image.topicById(id);
        if (topic !== undefined && directory.isForgetting(topic.name)) continue;
        this.#heldBack.delete(id);
        if (topic !== undefined) this.#backlog.add(this.#openReplicasOf([topic]));
      }
    }
    this.#isFinishing = false;
  }

  /** Visits partitions as they are in the image of the moment. `indexesOf` absent: all. */
  *#each(
    topics: Iterable<TopicImage>,
    visit: (topic: TopicImage, index: number) => unknown,
    indexesOf = ({ partitions }: TopicImage): Iterable<number> => partitions.keys(),
  ): Generator<unknown> {
    for (const known of topics) {
      for (const index of indexesOf(known)) {
        const topic = this.#image.topicById(known.id);
        if (topic?.partitions[index] === undefined) break;
        yield visit(topic, index);
      }
    }
  }

  #openReplicasOf(topics: Iterable<TopicImage>): Generator<unknown> {
    return this.#each(topics, (topic, index) => this.#openReplica(topic, index));
  }

  #openReplica(topic: TopicImage, index: number): void {
    const state = topic.partitions[index]!;
    if (state.replicas.length <= 1 || !this.#isHere(state)) return;
    if (this.partitions.find(topic.name, index) !== undefined) return;
    this.#atStart?.inspect(topic, index);
    if (this.partitions.failureOf(topic.id, index) instanceof DiskFault) this.#openLater();
    this.#damaged.attend(topic, index);
    if (this.#isForgetting(topic.name)) this.#holdBack(topic);
  }

  /** Tiered storage or a repair has released one of its partitions. */
  reopen(topicId: Uuid): void {
    this.partitions.forgetFailures(topicId);
    const topic = this.#image.topicById(topicId);
    if (topic !== undefined) this.#backlog.add(this.#openReplicasOf([topic]));
  }

  /** No client asks for what is followed: it is tried again when the disk may have room. */
  #openLater(): void {
    if (this.#isOpeningLater) return;
    this.#isOpeningLater = true;
    this.#lifetime.after(OPEN_AGAIN_MS, () => {
      this.#isOpeningLater = false;
      this.#backlog.add(this.#openReplicasOf(this.#image.topics()));
    });
  }

  /** With what the metadata adds. */
  get config(): BrokerConfig {
    return this.#config;
  }

  /** Configs that are not in force as they stand, and topics that cannot be served or replicated. */
  *problems(): Generator<Problem, void, undefined> {
    yield* this.#warnings.problems();
    yield* this.#roles?.problems() ?? [];
    for (const name of this.#unsupported) {
      const isAssigned = this.#image.topic(name)?.partitions.some((each) => this.#isHere(each)) === true;
      if (isAssigned) yield { kind: "topic_not_supported", reason: tieredReason(name), topic: name };
    }
  }

  /** For the upkeep of logs that nobody has asked for yet. Null: no partition of this node. */
  describe(topicName: string, partition: number): { topicId: Uuid; config: LogConfig } | null {
    const topic = this.#image.topic(topicName);
    const state = topic?.partitions[partition];
    if (topic === undefined || state === undefined || this.#roles?.isHere(state) === false) return null;
    if (this.#lacksTier(topicName) || this.#mayShareFolder(topicName, partition)) return null;
    return { topicId: topic.id, config: this.logConfigOf(topic) };
  }

  #mayShareFolder(topic: string, partition: number): boolean {
    try {
      return this.#sharedFolders.conflict(this.#image, topic, partition) !== null;
    } catch (error) {
      if (error instanceof DiskFault) return true;
      throw error;
    }
  }

  logConfigOf(topic: TopicImage): LogConfig {
    const known = this.#logConfigs.get(topic.id);
    if (known !== undefined) return known;
    const own = ownTopicConfigs(this.#image, topic);
    const isPlain = own.size === 0 && stateKeptIn(topic.name) === null;
    if (!isPlain) this.#warnings.tellTopic(this.#config, topic.name, own);
    const config = isPlain ? this.#defaultLogConfig : withoutHarmfulConfigs(topic.name, this.#config.logConfig(own));
    this.#logConfigs.set(topic.id, config);
    return config;
  }

  /** The image was replaced: everything that hangs on it follows. */
  follow(image: MetadataImage, delta: ImageDelta): void {
    this.#image = image;
    // A cluster goes on while this broker closes its logs: the next start finds out what became of them.
    if (this.#lifetime.isStopped && this.#roles !== null) return;
    for (const topic of delta.deletedTopics.values()) this.#dropTopic(topic);
    if (delta.changedConfigs.size > 0) this.#followConfigs(delta);
    const unopened = new Map<TopicImage, number[]>();
    for (const id of delta.changedTopics) {
      const topic = image.topicById(id)!;
      const indexes = this.#followPartitions(topic, changedIndexes(delta.base.topicById(id), topic));
      if (indexes.length > 0) unopened.set(topic, indexes);
    }
    if (unopened.size > 0) {
      const open = (topic: TopicImage, index: number): void => this.#openReplica(topic, index);
      this.#backlog.add(this.#each(unopened.keys(), open, (topic) => unopened.get(topic)!));
    }
    this.#roles?.followBrokers(delta.base, image);
  }

  /** The stop: readers are woken, and nobody appends any more. */
  retire(): void {
    this.#lifetime.stop();
    this.#backlog.stop();
    this.#roles?.stop();
    for (const partition of this.partitions.opened()) partition.retire();
  }

  #dropTopic(topic: TopicImage): void {
    for (const partition of [...this.partitions.openedOf(topic.name)]) {
      if (partition.topicId === topic.id) this.#letGo(partition);
    }
    this.partitions.forgetFailures(topic.id);
    this.partitions.traffic.forget(topic.id);
    this.#logConfigs.delete(topic.id);
    this.#warnings.forgetTopic(topic.name);
    this.#noteTiering(topic.name);
    this.#deleteLogs(topic.name, topic.partitions.keys());
  }

  #deleteLogs(topic: string, partitions: Iterable<number>): void {
    try {
      this.#options.directory.deleteLogs(topic, this.#sharedFolders.deletable(this.#image, topic, partitions));
    } catch (error) {
      if (!(error instanceof DiskFault)) throw error;
      // Gone from the metadata all the same; the next start sets the directories aside.
      this.#options.logger.error("a deleted topic's directories remain", { topic, reason: error.message });
    }
  }

  /** Replicas come and go. One that could not be opened goes, too. Returns those that are left to open. */
  #followPartitions(topic: TopicImage, indexes: readonly number[]): number[] {
    const { directory } = this.#options;
    this.partitions.forgetFailures(topic.id);
    const closed = indexes.filter((index) => !this.#followPartition(topic, index));
    if (this.#roles === null) return [];
    const isHere = (index: number): boolean => this.#isHere(topic.partitions[index]!);
    const gone = closed.filter((index) => !isHere(index) && directory.hasPartition(topic.name, index));
    if (gone.length > 0) this.#deleteLogs(topic.name, gone);
    if (this.#isForgetting(topic.name)) this.#holdBack(topic);
    return closed.filter(isHere);
  }

  /** Returns whether the partition is open afterwards. */
  #followPartition(topic: TopicImage, index: number): boolean {
    const partition = this.partitions.openedAt(topic.name, index);
    // Upkeep opens logs that have no Partition yet.
    const log = partition?.log ?? this.#options.directory.findLog(topic.name, index);
    if (log?.topicId !== topic.id) return false;
    // The config goes first: with a smaller ISR and the old min.insync.replicas, a leader would commit records
    // that the eligible leader replicas lack.
    const config = this.logConfigOf(topic);
    if (log.config !== config) log.configure(config);
    if (partition === undefined) return false;
    const state = topic.partitions[index]!;
    const isHeld = !partition.isLed && this.#options.tier?.emptyLeaders.holds(log) === true;
    if (isHeld || this.#lacksTier(topic.name)) this.#suspend(partition);
    else if (this.#roles === null) {
      if (state.leaderEpoch > partition.leaderEpoch) partition.becomeLeader(state.leaderEpoch);
    } else if (this.#roles.isHere(state)) this.#roles.take(partition, state);
    else this.#letGo(partition);
    return this.partitions.openedAt(topic.name, index) !== undefined;
  }

  yieldTo(partition: Partition, successor: Successor, witness: Witness): void {
    this.#roles?.yieldTo(partition, successor, witness);
  }

  #suspend(partition: Partition): void {
    this.partitions.remove(partition);
    this.#roles?.letGo(partition);
    partition.follow(partition.leaderEpoch, null);
    this.#suspended.set(partition.log, partition);
  }

  #letGo(partition: Partition): void {
    this.partitions.remove(partition);
    this.#roles?.letGo(partition);
    partition.retire();
  }

  #followConfigs(delta: ImageDelta): void {
    const ofBrokers = configResourcesOf(this.#config).map((name) => configKey(ConfigResourceType.BROKER, name));
    const hasNewDefaults = ofBrokers.some((key) => delta.changedConfigs.has(key)) && this.#followBrokerConfigs();
    this.#warnings.followGroups(this.#config, this.#image);
    const topics = reconfiguredTopics(this.#image, delta);
    for (const { id, name } of topics) {
      this.#logConfigs.delete(id);
      this.#warnings.forgetTopic(name);
      this.#noteTiering(name);
      this.partitions.forgetFailures(id);
    }
    const warned = hasNewDefaults ? this.#warnings.forgetTopics().flatMap((name) => this.#image.topic(name) ?? []) : [];
    this.#backlog.add(this.#reconfigure([...topics, ...warned], hasNewDefaults ? this.#image.topics() : topics));
  }

  /** The configs of `checked` are parsed for their warnings, whether or not they have an open log. */
  *#reconfigure(checked: readonly TopicImage[], topics: Iterable<TopicImage>): Job {
    yield* this.#each(checked, (topic) => void this.logConfigOf(topic), () => [0]);
    yield* this.#each(topics, (topic, index) => {
      if (!this.#followPartition(topic, index) && this.#roles !== null) this.#openReplica(topic, index);
    });
  }

  /** Returns whether the defaults of topic configs have changed. */
  #followBrokerConfigs(): boolean {
    const before = this.#config;
    const now = this.#config = withDynamicConfigs(this.#options.config, this.#image);
    this.#warnings.tellBroker(now);
    this.#options.directory.cleaner.configure(cleanerSettings(now));
    this.#options.directory.configureScrub(scrubSettings(now));
    if (TOPIC_CONFIGS.values().every((each) => before.topicDefault(each) === now.topicDefault(each))) return false;
    this.#defaultLogConfig = now.logConfig(NO_TEXTS);
    this.#logConfigs.clear();
    return true;
  }

  #openPartition(topic: TopicImage, index: number): Partition | undefined {
    const { config: { nodeId }, directory, logger, tier } = this.#options;
    if (tier?.emptyLeaders.isRewriting(topic.id, index) === true) return undefined;
    if (this.#lacksTier(topic.name)) throw new DataDirectoryError("FOREIGN", tieredReason(topic.name));
    const conflict = this.#sharedFolders.conflict(this.#image, topic.name, index);
    if (conflict !== null) throw conflict;
    const state = topic.partitions[index]!;
    const named = state.directories[state.replicas.indexOf(nodeId)];
    const open = (): Log => directory.openLog(topic.name, index, topic.id, this.logConfigOf(topic), named);
    const log = this.#damaged.open(topic, index, open);
    this.#atStart?.inspect(topic, index, log);
    const { deletedSegments, mendedEpochs, truncatedBytes } = log.recovery;
    if (mendedEpochs > 0) {
      const fields = { topic: topic.name, partition: index, mendedEpochs };
      logger.warn("damaged leader epochs were repaired", fields);
    }
    if (truncatedBytes > 0 || deletedSegments > 0) {
      const fields = { topic: topic.name, partition: index, truncatedBytes, deletedSegments };
      logger.warn("the torn tail of a log was truncated", fields);
    }
    if (log.config !== this.logConfigOf(topic)) log.configure(this.logConfigOf(topic));
    if (tier?.emptyLeaders.holds(log) === true) return undefined;
    const partition = this.#suspended.get(log) ??
      new Partition(log, state.leaderEpoch, this.partitions.traffic.of(topic.id));
    if (tier != null) partition.attachRemote(tier.remotePartOf(partition));
    this.#roles?.take(partition, state);
    return partition;
  }
}
