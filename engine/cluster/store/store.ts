import { assert } from "../../core/base/assert.ts";
import type { Uuid } from "../../core/base/uuid.ts";
import type { Cancel, Clock } from "../../io/clock.ts";
import type { Disk } from "../../io/disk.ts";
import { keepingAlive } from "../../io/keep_alive.ts";
import type { LogDirectories } from "../../storage/directory/log_directories.ts";
import type { CleaningPace } from "../../storage/cleaner/clean_pace.ts";
import type { Log } from "../../storage/log/log.ts";
import type { DirectoryFigures } from "../../storage/directory/log_directory.ts";
import type { MetadataImage, TopicImage } from "../metadata/image.ts";
import type { ImageDelta } from "../metadata/image_delta.ts";
import { planMovedReplica } from "../metadata/plans/place_replicas.ts";
import type { Outcome } from "../metadata/plans/plan.ts";
import { DONE } from "../metadata/plans/plan.ts";
import type { CreatedTopic, TopicRequest } from "../metadata/plans/plan_topics.ts";
import type { BrokerConfig } from "../../core/config/broker_config.ts";
import type { LogConfig } from "../../core/config/log_config.ts";
import type { Offset } from "../../core/model/offsets.ts";
import { Problems } from "../../core/model/problem.ts";
import type * as Tiers from "../tier/tier.ts";
import type { LazyPartitions } from "./lazy_partitions.ts";
import { CLOCK_CHECK_MS, ClockWatch } from "./clock_watch.ts";
import type { Partition, Successor } from "../../storage/partition/partition.ts";
import type { Peers } from "./peers.ts";
import { producerIdFloor } from "../metadata/rewound.ts";
import { slicesOf } from "../metadata/slices.ts";
import { ProducerIds, plannedBlock } from "./producer_ids.ts";
import type { RemoteController, Requester } from "./remote_controller.ts";
import { replicaCopies, storedElsewhereFrom } from "./replica_copies.ts";
import { ReplicaMoves } from "./replica_moves.ts";
import type { Witness } from "./replica_roles.ts";
import { ServedTopics } from "./served_topics.ts";
import type { DeletionGuard, MetadataAccess } from "./metadata_changes.ts";
import type { DirectoryPlace } from "./several_directories.ts";
import { CHANGE } from "./store_metadata.ts";
import type { Planner, Validation } from "./store_metadata.ts";
import type { StoreParts } from "./store_parts.ts";
import { OnDemandTopics, createOwnTopics } from "./topic_creation.ts";
import type { CreateTopics } from "./topic_creation.ts";
import { METADATA_LOG_DIRECTORY } from "../../storage/log/directory_names.ts";
import { deletedByLastRun } from "./interrupted_deletions.ts";
import { isRemoved, reconcileFolders, resolveLostFolders } from "./reconcile_folders.ts";
import type { RunEnd } from "../../storage/log/run_end.ts";
import { ClockMemory } from "./clock_memory.ts";
import { DiskFault } from "../../core/model/errors.ts";

export type ImageListener = (image: MetadataImage, delta: ImageDelta) => void;

/**
 * Store: the data of one node in use, in one directory or several: its locks, its metadata, its partitions.
 * What the broker and the embedded log open, and share when they are in one process.
 *
 *   request -> plan (on the latest image) -> batches of the metadata log -> on the device
 *           -> the image is replaced -> partitions, logs and listeners follow -> answer
 *
 * Invariants:
 *  T1  `image` is on the device: what it says cannot vanish
 *  T2  a partition is served exactly while the image has it; its directory comes with its first batch
 *  T3  when an answer says that a topic is gone, its partitions have been retired
 *  T4  a change of configs is in force in every open log when its answer is given
 *
 * Owner: whoever opened it, each with a `close` of his own. Concurrency: operations may overlap; they
 * take effect in the order of the calls. Errors: results carry codes.
 */
export class Store implements MetadataAccess {
  readonly dir: string;
  readonly disk: Disk;
  readonly clusterId: string;
  readonly nodeId: number;
  readonly directoryId: Uuid;
  /** All data directories. The first is `dir`, on `disk`. */
  readonly directories: readonly DirectoryPlace[];
  /** Those that may hold partitions: log.dirs. */
  readonly logDirectories: readonly DirectoryPlace[];
  readonly partitions: LazyPartitions;
  /** Null: this node is the whole cluster. */
  readonly peers: Peers | null;
  /** Who answers the requests of administrators; null: this store does. */
  readonly controller: RemoteController | null;
  readonly moves: ReplicaMoves;
  /** Null: tiered storage is off, and nothing of it is loaded. */
  readonly tier: Tiers.Tier | null;
  /** What is wrong now. */
  readonly problems = new Problems();
  deletionGuard: DeletionGuard | null = null;
  readonly #parts: StoreParts;
  readonly #topics: ServedTopics;
  readonly #producerIds: ProducerIds;
  readonly #listeners = new Set<ImageListener>();
  readonly #onDemand = new OnDemandTopics();
  readonly #cancelClockChecks: Cancel;
  readonly #clockMemory: ClockMemory;
  readonly #ended = Promise.withResolvers<void>();
  #users = 1;
  #closing: Promise<void> | null = null;

  /** Partitions and logs follow the metadata from here on, and the directory's upkeep begins. */
  constructor(parts: StoreParts) {
    const { directory, metadata, options } = parts;
    this.#parts = parts;
    this.dir = directory.dir;
    this.disk = parts.environment.disk;
    this.clusterId = parts.clusterId;
    this.nodeId = parts.config.nodeId;
    this.directoryId = parts.directoryId;
    this.directories = parts.places;
    this.logDirectories = parts.places.slice(directory.isFirstApart ? 1 : 0);
    this.peers = parts.peers;
    this.controller = parts.controller ?? null;
    const { expiry } = parts.environment;
    const { config, roles } = parts;
    const slot = config.number("machine.slot");
    this.#clockMemory = new ClockMemory(expiry, parts.places[0]!, this.logDirectories[0]!, slot);
    const { clock, logger } = options;
    const released = (topicId: Uuid): void => this.#topics.reopen(topicId);
    const ofTier = { host: this, config, logger, directory, released, objects: options.objects };
    const tier = this.tier = config.remote && new (tiers().Tier)(ofTier);
    const { image } = metadata;
    const served = { directory, places: parts.places, config, image, clock, logger, roles, tier };
    const { turnSteps } = slicesOf(options.tuning);
    this.#topics = new ServedTopics({ ...served, turnSteps, isMetadataNew: parts.isMetadataNew });
    this.partitions = this.#topics.partitions;
    expiry.hold.confirmedMs = () => this.config.number("log.retention.confirmed.timestamp");
    this.moves = this.#prepareMoves(directory);
    this.problems.add(() => directory.problems());
    this.problems.add(() => this.#topics.problems());
    this.problems.add(() => parts.environment.stateMemory.problems());
    parts.environment.stateMemory.track("settings", () => this.image.parts.settingBytes);
    const floor = parts.isClusterNew === true ? 0 : producerIdFloor(clock.wallMs());
    this.#producerIds = new ProducerIds(() =>
      this.controller?.allocateProducerIds() ?? plannedBlock(metadata, this.nodeId, floor));
    metadata.onCommit((image, delta) => {
      this.#topics.follow(image, delta);
      for (const listener of this.#listeners) listener(image, delta);
    });
    // After a clean stop, a deleted topic's directory is there only if somebody has put it back.
    const wasInterrupted = this.peers === null && directory.runEnd !== "clean";
    reconcileFolders(directory, metadata.image, this.nodeId, () =>
      wasInterrupted ? deletedByLastRun(options.disk, `${options.dir}/${METADATA_LOG_DIRECTORY}`) : new Set());
    resolveLostFolders(directory, this, logger);
    directory.start({
      onReopened: (log) => this.partitions.openedAt(log.topic, log.partition)?.replaceLog(log),
      describe: (topic, partition) => this.#topics.describe(topic, partition),
      highWatermarkOf: (log) => this.#highWatermarkOf(log),
      copiesOf: (log) => (this.peers === null ? [] : replicaCopies(this.peers, this.image, this.nodeId, log)),
      storedElsewhereFrom: (log) => storedElsewhereFrom(this.peers!, this.image, this.nodeId, log),
    });
    void directory.longLogsOpened.then(() => (this.partitions.mayHaveLongLogsToOpen = false));
    if (parts.atStart !== undefined) this.#topics.openReplicas(parts.atStart);
    tier?.start();
    this.problems.add(() => tier?.problems() ?? []);
    const clockWatch = new ClockWatch(expiry, logger);
    this.problems.add(() => clockWatch.problems());
    this.#cancelClockChecks = clock.every(CLOCK_CHECK_MS, () => {
      clockWatch.check();
      this.#clockMemory.save();
    });
    void this.moves.resume();
    options.clock.after(0, () => void directory.noteRun(metadata.epoch));
  }

  /** Upkeep also opens logs whose partition is not open. Only a sole replica's end counts as committed. */
  #highWatermarkOf({ logStartOffset, partition, stableOffset, topic }: Log): Offset {
    const opened = this.partitions.openedAt(topic, partition);
    if (opened != null) return opened.highWatermark;
    if ((this.image.topic(topic)?.partitions[partition]?.replicas.length ?? 1) === 1) return stableOffset;
    const known = this.#parts.directory.checkpointedHighWatermark(topic, partition) ?? 0;
    return Math.max(Math.min(known, stableOffset), logStartOffset) as Offset;
  }

  wipeJournals(): Promise<void> {
    return this.#parts.directory.wipeJournals();
  }

  #prepareMoves(directories: LogDirectories): ReplicaMoves {
    const { metadata, options: { clock, logger, random }, replicaMoved } = this.#parts;
    const { nodeId, partitions } = this;
    const moves = new ReplicaMoves({
      directories, partitions, clock, random, logger,
      moved: ({ index: partition, topicId }, to) => {
        if (replicaMoved !== undefined) return replicaMoved(topicId);
        const move = { topicId, partition, nodeId, to };
        void metadata.change((context) => planMovedReplica(context, move), CHANGE);
      },
    });
    this.problems.add(() => moves.problems());
    return moves;
  }

  /** What the metadata says now. Replaced at each change, never changed itself. */
  get image(): MetadataImage {
    return this.#topics.image;
  }

  /** The broker's configs, dynamic ones included. */
  get config(): BrokerConfig {
    return this.#topics.config;
  }

  get clock(): Clock {
    return this.#parts.options.clock;
  }

  /** Of the first directory. */
  get environment(): StoreParts["environment"] {
    return this.#parts.environment;
  }

  /** Bytes of the metadata log. */
  get metadataBytes(): number {
    return this.#parts.metadata.sizeBytes;
  }

  directoryFigures(): DirectoryFigures[] {
    return this.#parts.directory.figures();
  }

  logConfigOf(topic: TopicImage): LogConfig {
    return this.#topics.logConfigOf(topic);
  }

  /** Stops leading the partition, because a follower knows of a later leader. */
  yieldTo(partition: Partition, successor: Successor, witness: Witness): void {
    this.#topics.yieldTo(partition, successor, witness);
  }

  /** How whoever used the directory before left it. */
  get runEnd(): RunEnd {
    return this.#parts.directory.dataRunEnd;
  }

  /** Called after every change of the image, when partitions and logs have followed it. */
  onImage(listener: ImageListener): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** A controller elsewhere authorizes `requester`; without one, this node has. */
  createTopics(
    requests: readonly TopicRequest[],
    how: Validation,
    requester?: Requester,
  ): Promise<readonly CreatedTopic[]> {
    return this.controller?.createTopics(requests, this.config, how, requester) ??
      createOwnTopics(this.#parts, requests.map(this.completeTopic), how);
  }

  /** Whoever serves a single node's directory can add configs to the topics that clients create. */
  completeTopic = (request: TopicRequest): TopicRequest => request;

  async change<Result extends Outcome>(plan: Planner<Result>, how = CHANGE): Promise<readonly Result[]> {
    const results = await this.#parts.metadata.change(plan, how);
    await this.followed; // T4
    return results;
  }

  /** Resolves when all logs have their configs, and all replicas were opened or have failed. Null: that is so. */
  get followed(): Promise<void> | null {
    return this.#topics.followed;
  }

  /** A start finds no directory of a partition that was deleted before this. */
  deletionsDone(): Promise<unknown> {
    return this.#parts.directory.deletionsDone();
  }

  /**
   * Creates a topic that a client asked for, with the broker's defaults (auto.create.topics.enable is the
   * caller's to ask). An internal topic is not created this way.
   */
  ensureTopic(
    name: string,
    create: CreateTopics = (requests) => this.createTopics(requests, CHANGE),
  ): Promise<Outcome> {
    if (this.image.topic(name) !== undefined) return Promise.resolve(DONE);
    return this.#onDemand.create(name, create);
  }

  /** Records deleted before this call stay deleted, whatever happens. Rejects with a DiskFault. */
  persistLogStarts(): Promise<void> {
    return this.#parts.directory.persistLogStarts();
  }

  /** The same for one log, which a program may call after each record that it has processed. */
  persistLogStart(log: Log): Promise<void> {
    return this.#parts.directory.persistLogStart(log);
  }

  /** Makes the checkpoints name the open logs whose directory was removed, so that the next start misses them. */
  async noteRemoved(): Promise<void> {
    if (this.peers !== null || !Iterator.from(this.partitions.opened()).some(({ log }) => isRemoved(log))) return;
    try {
      await this.persistLogStarts();
    } catch (error) {
      if (!(error instanceof DiskFault)) throw error; // the checkpoints have logged it
    }
  }

  /** See LogCleaner.compact. */
  compact(log: Log): Promise<boolean> {
    return this.#parts.directory.compact(log);
  }

  /** See LogCleaner.trimFront. */
  trimFront(log: Log): Promise<boolean> {
    return this.#parts.directory.trimFront(log);
  }

  /** See LogCleaner.rewrite. */
  rewrite(log: Log, work: (pace: CleaningPace) => Promise<void>): Promise<boolean> {
    return this.#parts.directory.rewrite(log, work);
  }

  /** After files were removed: records are accepted again without waiting for the next periodic check. */
  checkSpace(): Promise<void> {
    return this.#parts.directory.checkSpace();
  }

  /** Whether the log was ever compacted here, whatever its cleanup policy is now. */
  wasCompacted({ partition, topic }: Log): boolean {
    const members = this.logDirectories.map(({ dir }) => this.#parts.directory.memberAt(dir));
    return members.some((member) => member?.directory.wasCompacted(topic, partition) === true);
  }

  /** The cleaner's checkpoint of an open log. Null: it was never compacted. */
  cleanedUpTo({ dir, partition, topic }: Log): Offset | null {
    const member = this.#parts.directory.memberAt(dir.slice(0, dir.lastIndexOf("/")));
    return member!.directory.moves.cleanedUpTo(topic, partition);
  }

  /** An id that no producer ever had. Throws KafkaError when none can be recorded. */
  allocateProducerId(): Promise<number> {
    return this.#producerIds.next();
  }

  /** Counts one more owner, who must call `close` too. */
  retain(): void {
    this.#users++;
  }

  /** Resolves when the stop has ended, well or not. */
  get ended(): Promise<void> {
    return this.#ended.promise;
  }

  /** The clean stop, once the last owner has begun it. */
  get closing(): Promise<void> | null {
    return this.#closing;
  }

  /**
   * Clean stop, once everybody who opened this Store has closed it: parked readers are woken, logs are
   * synced, the next start need not recover.
   */
  close(): Promise<void> {
    assert(this.#users > 0, "a store closed more often than opened", this.dir);
    this.#users--;
    if (this.#users > 0) return Promise.resolve();
    // What goes on in slices waits for timers, and these let a process end.
    this.#closing = keepingAlive(this.#closeNow().finally(this.#ended.resolve));
    return this.#closing;
  }

  /** After `close`: whether the disk did not take all that a clean stop writes. The log says what it was. */
  get hasCloseFailed(): boolean {
    return this.#parts.directory.hasCloseFailed;
  }

  async #closeNow(): Promise<void> {
    const { directory, metadata, vouchForStop = (epoch) => epoch } = this.#parts;
    this.#cancelClockChecks();
    const tierStopped = this.tier?.stop();
    await this.moves.stop();
    await this.#clockMemory.saveForStop();
    await this.noteRemoved();
    this.#topics.retire();
    this.peers?.stop();
    if (tierStopped !== undefined) await tierStopped;
    const epoch = this.image.brokers.get(this.nodeId)?.epoch;
    const isMetadataClosed = await metadata.close();
    await directory.close(vouchForStop(epoch), isMetadataClosed);
  }
}

function tiers(): typeof Tiers {
  return require("../tier/tier.ts") as typeof Tiers;
}
