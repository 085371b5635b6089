import type { Uuid } from "../../core/base/uuid.ts";
import { Lifetime } from "../../io/async/lifetime.ts";
import type { Clock } from "../../io/clock.ts";
import type { Logger } from "../../io/logger.ts";
import type { Log } from "../../storage/log/log.ts";
import type { LogDirectories } from "../../storage/directory/log_directories.ts";
import type { MetadataImage, PartitionImage, TopicImage } from "../metadata/image.ts";
import { ConfigResourceType, configKey } from "../metadata/image.ts";
import type { ImageDelta } from "../metadata/image_delta.ts";
import { changedTiering, isTiered, tieredReason } from "../metadata/configs/tiered_topics.ts";
import { ownTopicConfigs } from "../metadata/configs/topic_configs.ts";
import type { BrokerConfig } from "../../core/config/broker_config.ts";
import { DataDirectoryError, DiskFault } from "../../core/model/errors.ts";
import { stateKeptIn, withoutHarmfulConfigs } from "../../core/config/internal_topic_config.ts";
import type { LogConfig } from "../../core/config/log_config.ts";
import type { Problem } from "../../core/model/problem.ts";
import { Partition } from "../../storage/partition/partition.ts";
import type { Tier } from "../tier/tier.ts";
import { ConfigWarnings } from "./config_warnings.ts";
import { LazyPartitions, OPEN_AGAIN_MS } from "./lazy_partitions.ts";
import { SharedFolders } from "./letter_case.ts";
import type { Successor } from "../../storage/partition/partition.ts";
import type { ReplicaRoles, Witness } from "./replica_roles.ts";
import type { DirectoryPlace } from "./several_directories.ts";
import { cleanerSettings, scrubSettings } from "./store_settings.ts";
import { DamagedReplicas } from "./damaged_replicas.ts";

/** This node as the latest metadata has it. */
export interface ServedNode {
  readonly nodeId: number;
  readonly image: MetadataImage;
  readonly config: BrokerConfig;
  readonly partitions: Pick<LazyPartitions, "opened">;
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
 *  2  every open log has the config that the image gives it
 *
 * Owner: one Store, which calls `follow` for each image. Concurrency: synchronous. Errors: none; what
 * the disk refuses is told.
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
  /** Of topics with configs of their own; the others share one. */
  readonly #logConfigs = new Map<Uuid, LogConfig>();
  #defaultLogConfig: LogConfig;
  readonly #lifetime: Lifetime;
  /** They are opened when nothing tells of an older topic of their name any more. */
  readonly #heldBack = new Set<Uuid>();
  /** Open when their topic became tiered. A log has one Partition, which serves again if tiering ends. */
  readonly #suspended = new WeakMap<Log, Partition>();
  #isFinishing = false;
  #isOpeningLater = false;

  constructor(options: ServedTopicsOptions) {
    this.#lifetime = new Lifetime(options.clock);
    this.#options = options;
    this.#sharedFolders = new SharedFolders(options.directory, options.places);
    const reopen = (topicId: Uuid): void => this.reopen(topicId);
    this.#damaged = new DamagedReplicas({ ...options, nodeId: this.nodeId, lifetime: this.#lifetime, reopen });
    this.#image = options.image;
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

  #isHere(partition: PartitionImage): boolean {
    return this.#roles?.isHere(partition) ?? partition.leader === this.#options.config.nodeId;
  }

  /** Nobody asks for what is followed: it is opened when the node starts, and when the metadata says so. */
  openReplicas(): void {
    if (this.#roles === null) return;
    this.#clearReplaced();
    for (const topic of this.#image.topics()) {
      this.#openReplicasOf(topic);
      if (this.#isForgetting(topic.name)) this.#holdBack(topic);
    }
  }

  /**
   * While this node was down, replicas may have moved away: others have them. And a topic may have been
   * deleted and made anew.
   */
  #clearReplaced(): void {
    const { directory } = this.#options;
    for (const { partition, topic: name } of [...directory.partitions()]) {
      const topic = this.#image.topic(name);
      const state = topic?.partitions[partition];
      if (topic === undefined || state === undefined) continue;
      const topicId = directory.topicIdOnDisk(name, partition) ?? topic.id;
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
        if (topic !== undefined && !this.#lifetime.isStopped) this.#openReplicasOf(topic);
      }
    }
    this.#isFinishing = false;
  }

  #openReplicasOf(topic: TopicImage): void {
    topic.partitions.forEach((partition, index) => {
      if (partition.replicas.length <= 1) return;
      const isMissing = this.partitions.find(topic.name, index) === undefined;
      if (isMissing && this.partitions.failureOf(topic.id, index) instanceof DiskFault) this.#openLater();
      if (isMissing) this.#damaged.attend(topic, index);
    });
  }

  /** Tiered storage or a repair has released one of its partitions. */
  reopen(topicId: Uuid): void {
    this.partitions.forgetFailures(topicId);
    const topic = this.#image.topicById(topicId);
    if (topic !== undefined) this.#openReplicasOf(topic);
  }

  /** No client asks for what is followed: it is tried again when the disk may have room. */
  #openLater(): void {
    if (this.#isOpeningLater) return;
    this.#isOpeningLater = true;
    this.#lifetime.after(OPEN_AGAIN_MS, () => {
      this.#isOpeningLater = false;
      for (const topic of this.#image.topics()) this.#openReplicasOf(topic);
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
    for (const { name, type } of this.#image.configResources()) {
      if (type !== ConfigResourceType.TOPIC || !this.#lacksTier(name)) continue;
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
    if (own.size === 0 && stateKeptIn(topic.name) === null) return this.#defaultLogConfig;
    this.#warnings.tellTopic(this.#config, topic.name, own);
    const config = withoutHarmfulConfigs(topic.name, this.#config.logConfig(own));
    this.#logConfigs.set(topic.id, config);
    return config;
  }

  /** The image was replaced: everything that hangs on it follows. */
  follow(image: MetadataImage, delta: ImageDelta): void {
    this.#image = image;
    // A cluster goes on while this broker closes its logs: the next start finds out what became of them.
    if (this.#lifetime.isStopped && this.#roles !== null) return;
    for (const topic of delta.deletedTopics.values()) this.#dropTopic(topic);
    // Configs go first: with a smaller ISR and the old min.insync.replicas, a leader would commit records
    // that the eligible leader replicas lack.
    const configured = delta.changedConfigs.size > 0 ? this.#followConfigs(delta) : [];
    for (const topic of configured) this.#configure(topic);
    const retiered = changedTiering(image, delta);
    const changed = [...delta.changedTopics, ...retiered, ...configured.map(({ id }) => id)];
    for (const id of new Set(changed)) this.#followTopic(image.topicById(id)!);
    this.#roles?.followBrokers(delta.base, image);
  }

  /** The stop: readers are woken, and nobody appends any more. */
  retire(): void {
    this.#lifetime.stop();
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

  #followTopic(topic: TopicImage): void {
    this.partitions.forgetFailures(topic.id);
    for (const partition of this.partitions.openedOf(topic.name)) {
      if (partition.topicId !== topic.id) continue;
      const image = topic.partitions[partition.index]!;
      const isHeld = !partition.isLed && this.#options.tier?.emptyLeaders.holds(partition.log) === true;
      if (isHeld || this.#lacksTier(topic.name)) this.#suspend(partition);
      else if (this.#roles === null) {
        if (image.leaderEpoch > partition.leaderEpoch) partition.becomeLeader(image.leaderEpoch);
      } else if (this.#roles.isHere(image)) {
        this.#roles.take(partition, image);
      } else this.#letGo(partition);
    }
    if (this.#roles !== null) this.#followReplicasOf(topic);
  }

  /** Replicas come and go. One that could not be opened goes, too. */
  #followReplicasOf(topic: TopicImage): void {
    const { directory } = this.#options;
    const gone = [...topic.partitions.keys()].filter((index) =>
      !this.#isHere(topic.partitions[index]!) && directory.hasPartition(topic.name, index));
    if (gone.length > 0) this.#deleteLogs(topic.name, gone);
    this.#openReplicasOf(topic);
    if (this.#isForgetting(topic.name)) this.#holdBack(topic);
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

  /** Returns the topics whose configs may have changed. */
  #followConfigs({ changedConfigs }: ImageDelta): TopicImage[] {
    const { nodeId } = this.#options.config;
    const ofBrokers = ["", String(nodeId)].map((name) => configKey(ConfigResourceType.BROKER, name));
    // Brokers' configs are the defaults of topics' - and hold their flush modes.
    if (ofBrokers.some((key) => changedConfigs.has(key))) return this.#followBrokerConfigs();
    this.#warnings.followGroups(this.#config, this.#image);
    const topics = [...changedConfigs].flatMap((key) => this.#image.topic(topicNameOf(key) ?? "") ?? []);
    for (const topic of topics) {
      this.#logConfigs.delete(topic.id);
      this.#warnings.forgetTopic(topic.name);
    }
    return topics;
  }

  #followBrokerConfigs(): TopicImage[] {
    this.#config = withDynamicConfigs(this.#options.config, this.#image);
    this.#warnings.tellBroker(this.#config);
    this.#options.directory.cleaner.configure(cleanerSettings(this.#config));
    this.#options.directory.configureScrub(scrubSettings(this.#config));
    this.#defaultLogConfig = this.#config.logConfig(NO_TEXTS);
    this.#logConfigs.clear();
    const opened = [...this.partitions.opened()].map((partition) => partition.topic);
    const names = new Set([...opened, ...this.#warnings.forgetTopics()]);
    return [...names].flatMap((name) => this.#image.topic(name) ?? []);
  }

  #configure(topic: TopicImage): void {
    const config = this.logConfigOf(topic);
    for (const partition of this.partitions.openedOf(topic.name)) {
      if (partition.topicId === topic.id) partition.log.configure(config);
    }
    // Upkeep opens logs that have no Partition yet.
    for (const index of topic.partitions.keys()) {
      const log = this.#options.directory.findLog(topic.name, index);
      if (log?.topicId === topic.id && log.config !== config) log.configure(config);
    }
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

/** The broker's configs with the dynamic ones that the metadata holds. */
export function withDynamicConfigs(config: BrokerConfig, image: MetadataImage): BrokerConfig {
  const forAll = image.configs(ConfigResourceType.BROKER, "");
  const own = image.configs(ConfigResourceType.BROKER, String(config.nodeId));
  return forAll.size === 0 && own.size === 0 ? config : config.withDynamic(forAll, own);
}

/** The topic that a key of `changedConfigs` names, or null. */
function topicNameOf(key: string): string | null {
  const prefix = configKey(ConfigResourceType.TOPIC, "");
  return key.startsWith(prefix) ? key.slice(prefix.length) : null;
}
