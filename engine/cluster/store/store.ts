import { assert } from "../../core/base/assert.ts";
import type { Uuid } from "../../core/base/uuid.ts";
import type { Clock } from "../../io/clock.ts";
import type { Disk } from "../../io/disk.ts";
import { systemDisk } from "../../io/system/disk_system.ts";
import { keepProcessAlive } from "../../io/keep_alive.ts";
import type { Logger } from "../../io/logger.ts";
import type { Random } from "../../io/random.ts";
import type { LogDirectories } from "../../storage/directory/log_directories.ts";
import { NO_BROKER_EPOCH } from "../../storage/directory/clean_shutdown.ts";
import type { Log } from "../../storage/log/log.ts";
import type { DirectoryFigures, LastStop } from "../../storage/directory/log_directory.ts";
import type { LogEnvironment } from "../../storage/segment/log_environment.ts";
import type { MetadataImage, TopicImage } from "../metadata/image.ts";
import type { ImageDelta } from "../metadata/image_delta.ts";
import { MetadataLog } from "../metadata/metadata_log.ts";
import { planMovedReplica } from "../metadata/place_replicas.ts";
import type { Outcome, PlanContext } from "../metadata/plan.ts";
import { DONE, refused } from "../metadata/plan.ts";
import type { CreatedTopic, TopicRequest } from "../metadata/plan_topics.ts";
import { planCreateTopics } from "../metadata/plan_topics.ts";
import type { BrokerConfig } from "../../core/config/broker_config.ts";
import type { Codecs } from "../../core/model/compression.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError, UsageError } from "../../core/model/errors.ts";
import type { LogConfig } from "../../core/config/log_config.ts";
import type { Offset } from "../../core/model/offsets.ts";
import { Problems } from "../../core/model/problem.ts";
import { isInternalTopic } from "../../core/model/topic_name.ts";
import type { AppendStart } from "./adoption.ts";
import { holdAll, makeDirectories } from "./held_directories.ts";
import type { LazyPartitions } from "./lazy_partitions.ts";
import { refuseDamage, refuseLost, topicsWithoutMetadata } from "./lost_metadata.ts";
import type { Peers } from "./peers.ts";
import { ProducerIds, plannedBlock } from "./producer_ids.ts";
import type { RemoteController, Requester } from "./remote_controller.ts";
import { replicaCopies } from "./replica_copies.ts";
import { ReplicaMoves } from "./replica_moves.ts";
import { ServedTopics } from "./served_topics.ts";
import type { ServedTopicsOptions } from "./served_topics.ts";
import { checkServable, openIdentity, startRecords } from "./store_start.ts";
import { hasDamagedReplica, keepCrashNotes } from "./crash_claim.ts";
import { CrashNotes } from "./crash_notes.ts";
import type { MetadataAccess } from "./metadata_changes.ts";
import {
  identifyDirectories,
  missingDirectories,
  refuseMisplaced,
  refuseNew,
} from "./several_directories.ts";
import type { BrokerDirectories, DirectoryPlace } from "./several_directories.ts";
import { SharedInstances } from "./shared_instances.ts";
import { CHANGE, OwnMetadata, refuseGranted } from "./store_metadata.ts";
import type { Planner, StoreMetadata, Validation } from "./store_metadata.ts";
import { metadataLogSettings } from "./store_settings.ts";

export interface StoreOptions {
  readonly dir: string;
  readonly config: BrokerConfig;
  readonly clock: Clock;
  readonly random: Random;
  readonly codecs: Codecs;
  readonly logger: Logger;
  /** Absent: the disk of this machine; then all opens of one directory share one Store. */
  readonly disk?: Disk;
  /** More data directories of this node (log.dirs). `dir` has the metadata log. */
  readonly others?: readonly DirectoryPlace[];
  /** Makes topics of folders that the metadata does not know. Absent: these are put aside. */
  readonly adopt?: AppendStart;
}

export type ImageListener = (image: MetadataImage, delta: ImageDelta) => void;

interface StoreParts {
  readonly options: StoreOptions;
  readonly environment: LogEnvironment;
  readonly directory: LogDirectories;
  readonly places: readonly DirectoryPlace[];
  readonly metadata: StoreMetadata;
  readonly clusterId: string;
  readonly directoryId: Uuid;
  readonly config: BrokerConfig;
  readonly roles: ServedTopicsOptions["roles"];
  readonly peers: Peers | null;
  readonly controller?: RemoteController;
  readonly replicaMoved?: (topicId: Uuid) => void;
}

/** A broker on its way into a cluster, as its data directory tells of it. */
export interface Joining {
  readonly directoryId: Uuid;
  /** Of the run before, if that has lost nothing that it acknowledged; else -1. */
  readonly previousEpoch: number;
  readonly directory: LogDirectories;
  /** Of the first directory, which has the metadata log. */
  readonly environment: LogEnvironment;
  readonly directories: BrokerDirectories;
}

/** What a cluster gives to a broker that has been let in. */
export interface Joined {
  readonly metadata: StoreMetadata;
  readonly roles: NonNullable<ServedTopicsOptions["roles"]>;
  readonly peers: Peers;
  /** Recovery has disproved `previousEpoch`. Returns the broker epoch that was registered with it. */
  readonly retractCleanShutdown: () => number;
  /** Absent: the controller plans what it is sent. */
  readonly controller?: RemoteController;
  /** Called when a replica of the topic has changed directories. */
  readonly replicaMoved?: (topicId: Uuid) => void;
}

/**
 * Store: the data of one node in use, in one directory or several: its locks, its metadata, its partitions.
 * What the broker and the embedded log open, and share when they are in one process.
 *
 *   request -> plan (on the latest image) -> one batch of the metadata log -> on the device
 *           -> the image is replaced -> partitions, logs and listeners follow -> answer
 *
 * Invariants:
 *  T1  `image` is on the device: what it says cannot vanish
 *  T2  a partition is served exactly while the image has it; its directory comes with its first batch
 *  T3  when an answer says that a topic is gone, its partitions have been retired
 *  T4  a change of configs is in force in every open log when its answer is given
 *
 * Owner: whoever opened it, each with a `close` of his own. Concurrency: operations may overlap; they
 * take effect in the order of the calls. Errors: DataDirectoryError from `open`; results carry codes.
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
  /** What is wrong now. */
  readonly problems = new Problems();
  readonly #parts: StoreParts;
  readonly #topics: ServedTopics;
  readonly #producerIds: ProducerIds;
  readonly #listeners = new Set<ImageListener>();
  /** Topics that are being created because somebody asked for them. */
  readonly #creating = new Map<string, Promise<Outcome>>();
  #users = 1;
  #closing: Promise<void> | null = null;
  /** Null: this node is the whole cluster. */
  #notes: CrashNotes | null = null;
  /** A clean stop must not vouch for this broker epoch. */
  #retractedEpoch = NO_BROKER_EPOCH;

  /**
   * Opens a data directory, which is made and formatted when there is none. Throws DataDirectoryError
   * with one line that says what to do, UsageError, or DiskFault.
   */
  static open(options: StoreOptions): Promise<Store> {
    if (options.disk !== undefined) return Store.#openAlone(options, options.disk, options.dir);
    const disk = systemDisk({ readOnly: false });
    makeDirectories(disk, options.dir);
    const dir = disk.realPath(options.dir);
    return STORES.share(dir, {
      open: () => Store.#openAlone(options, disk, dir),
      join: (store) => store.#users++,
      closed: (store) => store.#closing,
    });
  }

  static async #openAlone(options: StoreOptions, disk: Disk, dir: string): Promise<Store> {
    makeDirectories(disk, dir);
    const { adopt, clock, config, logger, random } = options;
    let store: Store | null = null;
    const nodeId = config.isSet("node.id") ? config.nodeId : null;
    const expected = { clusterId: null, nodeId, mayAdopt: adopt !== undefined };
    refuseMisplaced(dir, options.others ?? []);
    if (adopt === undefined && disk.isWritable(dir)) refuseLost(dir, topicsWithoutMetadata(disk, dir));
    const held = { ...options, disk, dir, expected, configNow: () => store?.config ?? config };
    if (adopt !== undefined && (options.others ?? []).length > 0) {
      throw new UsageError("--adopt works with one data directory: leave it out, or name one in log.dirs");
    }
    const { directory, environment, first, others, places } = holdAll(held);
    let metadata: MetadataLog | null = null;
    let missing: readonly Uuid[] = [];
    let isUnchanged = true;
    try {
      const identity = openIdentity({ directory: first, config, disk, clock, random });
      metadata = MetadataLog.open({
        environment,
        logger,
        dir,
        nodeId: identity.nodeId,
        // Whoever adopts goes on behind damage: recovery cuts it off.
        cleanStop: (config.isMetadataApart ? directory : first).wasCleanlyClosed && adopt === undefined,
        settings: metadataLogSettings(config),
        check: (image) => {
          const directoryId = config.isMetadataApart ? null : identity.directoryId; // not registered then
          checkServable(dir, image, { ...identity, directoryId }, places.length > 1);
          missing = missingDirectories(image, identity, others);
          if (adopt === undefined) refuseDamage(disk, directory, image);
        },
      });
      directory.recall(metadata.epoch - 1);
      const directories = identifyDirectories(directory, others, identity, missing, options);
      const records = startRecords({
        metadata,
        directory,
        config: identity.config,
        disk,
        incarnationId: random.uuid(),
        directories,
      });
      isUnchanged = false;
      metadata.lead();
      const start = records(metadata.nextOffset);
      if (adopt === undefined) await metadata.append(start);
      else await adopt(start, { ...options, config: identity.config, directory: first, disk, metadata });
      const own = new OwnMetadata({
        log: metadata,
        nodeId: identity.nodeId,
        logger,
        random,
        config: () => store!.config,
        placeOf: directories.placeOf,
      });
      const alone = { roles: null, peers: null };
      const held = { environment, directory, places };
      store = new Store({ options, ...held, metadata: own, ...alone, ...identity });
      return store;
    } catch (error) {
      metadata?.discard();
      directory.abandon(isUnchanged);
      throw error;
    }
  }

  /**
   * Opens the data directory of one broker of several, for a cluster that decides elsewhere. `join`
   * registers the broker and resolves when its metadata has caught up with that. Rejects as `open` does,
   * and with what `join` rejects with.
   */
  static async openMember(
    options: StoreOptions & { readonly disk: Disk; readonly clusterId: string },
    join: (joining: Joining) => Promise<Joined>,
  ): Promise<Store> {
    const { clock, clusterId, config, dir, disk, random } = options;
    makeDirectories(disk, dir);
    let store: Store | null = null;
    const expected = { clusterId, nodeId: config.nodeId };
    const held = { ...options, hasPeers: true, expected, configNow: () => store?.config ?? config };
    const { directory, environment, first, others, places } = holdAll(held);
    const notes = new CrashNotes([{ directory: first, disk }, ...others]);
    const killedEpoch = directory.lastStop === "unclean" ? notes.read() : NO_BROKER_EPOCH;
    try {
      const identity = openIdentity({ directory: first, config, disk, clock, random, clusterId });
      const { directoryId } = identity;
      refuseNew(others);
      // Replicas that a missing directory had are copied from other brokers.
      const directories: BrokerDirectories = {
        ...identifyDirectories(directory, others, identity, [], options),
        failedIds: () => directory.failedIds(),
        disks: places.map((place) => place.disk),
      };
      const previousEpoch = Math.max(directory.previousBrokerEpoch, killedEpoch);
      const joined = await join({ directoryId, previousEpoch, directory, environment, directories });
      store = new Store({ options, environment, directory, places, ...identity, ...joined });
      store.#notes = notes;
      if (killedEpoch !== NO_BROKER_EPOCH && hasDamagedReplica(store, directory)) {
        store.#retractedEpoch = joined.retractCleanShutdown();
      }
      keepCrashNotes(store, notes);
      return store;
    } catch (error) {
      // The first node back after an outage may give up waiting for a quorum: its notes stay valid.
      directory.abandon(false, killedEpoch !== NO_BROKER_EPOCH);
      throw error;
    }
  }

  /** Partitions and logs follow the metadata from here on, and the directory's upkeep begins. */
  private constructor(parts: StoreParts) {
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
    const { config, roles } = parts;
    const { clock, logger } = options;
    this.#topics = new ServedTopics({ directory, config, image: metadata.image, clock, logger, roles });
    this.partitions = this.#topics.partitions;
    this.moves = this.#prepareMoves(directory);
    this.problems.add(() => directory.problems());
    this.problems.add(() => this.#topics.problems());
    this.#producerIds = new ProducerIds(() =>
      this.controller?.allocateProducerIds() ?? plannedBlock(metadata, this.nodeId));
    metadata.onCommit((image, delta) => {
      this.#topics.follow(image, delta);
      for (const listener of this.#listeners) listener(image, delta);
    });
    const strays: [topic: string, partition: number][] = [];
    for (const { topic, partition } of directory.partitions()) {
      if (metadata.image.topic(topic)?.partitions[partition] === undefined) strays.push([topic, partition]);
    }
    for (const [topic, partition] of strays) directory.setAside(topic, partition);
    directory.start({
      describe: (topic, partition) => this.#topics.describe(topic, partition),
      highWatermarkOf: (log) => this.#highWatermarkOf(log),
      copiesOf: (log) => (this.peers === null ? [] : replicaCopies(this.peers, this.image, this.nodeId, log)),
    });
    this.#topics.openReplicas();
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

  /** How whoever used the directory before left it. */
  get lastStop(): LastStop {
    return this.#parts.directory.lastStop;
  }

  /** Called after every change of the image, when partitions and logs have followed it. */
  onImage(listener: ImageListener): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** A controller elsewhere judges `requester`; without one, this node. */
  async createTopics(
    requests: readonly TopicRequest[],
    how: Validation,
    requester?: Requester,
  ): Promise<readonly CreatedTopic[]> {
    if (this.controller !== null) return this.controller.createTopics(requests, this.config, how, requester);
    const plan = (context: PlanContext) => planCreateTopics(context, requests);
    try {
      if (!how.validateOnly) await this.#forgetDeleted(requests.map(({ name }) => name));
    } catch (error) {
      return refuseGranted(await this.change(plan, { validateOnly: true }), error);
    }
    return this.change(plan, how);
  }

  /** Until no checkpoint file tells of deleted topics of these names, be their deletion under way only. */
  async #forgetDeleted(names: readonly string[]): Promise<void> {
    const { directory, metadata } = this.#parts;
    while (names.some((name) => metadata.isDeleting(name) || directory.isForgetting(name))) {
      await metadata.settled();
      await directory.persistDeletions();
    }
  }

  change<Result extends Outcome>(plan: Planner<Result>, how = CHANGE): Promise<readonly Result[]> {
    return this.#parts.metadata.change(plan, how);
  }

  /**
   * Creates a topic that a client asked for, with the broker's defaults (auto.create.topics.enable is the
   * caller's to ask). An internal topic is not created this way.
   */
  ensureTopic(
    name: string,
    create = (requests: TopicRequest[]): Promise<readonly Outcome[]> => this.createTopics(requests, CHANGE),
  ): Promise<Outcome> {
    if (this.image.topic(name) !== undefined) return Promise.resolve(DONE);
    if (isInternalTopic(name)) {
      const text = `${name} is an internal topic and is not created on demand`;
      return Promise.resolve(refused(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, text));
    }
    const underWay = this.#creating.get(name);
    if (underWay !== undefined) return underWay;
    const request = { name, numPartitions: -1, replicationFactor: -1, assignments: [], configs: [] };
    const created = create([request]).then(([result]) => {
      const isThere = result!.errorCode === ErrorCode.TOPIC_ALREADY_EXISTS;
      return isThere ? DONE : { errorCode: result!.errorCode, errorMessage: result!.errorMessage };
    }, (error: unknown) => {
      if (!(error instanceof KafkaError)) throw error;
      return refused(ErrorCode.LEADER_NOT_AVAILABLE, error.message); // no controller: clients retry this
    }).finally(() => this.#creating.delete(name));
    this.#creating.set(name, created);
    return created;
  }

  /** Records deleted before this call stay deleted, whatever happens. Rejects with a DiskFault. */
  persistLogStarts(): Promise<void> {
    return this.#parts.directory.persistLogStarts();
  }

  /** An id that no producer ever had. Throws KafkaError when none can be recorded. */
  allocateProducerId(): Promise<number> {
    return this.#producerIds.next();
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
    this.#closing = this.#closeNow().finally(keepProcessAlive());
    return this.#closing;
  }

  /** After `close`: whether the disk did not take all that a clean stop writes. The log says what it was. */
  get hasCloseFailed(): boolean {
    return this.#parts.directory.hasCloseFailed;
  }

  async #closeNow(): Promise<void> {
    const { directory, metadata } = this.#parts;
    await this.moves.stop();
    this.#topics.retire();
    this.peers?.stop();
    const epoch = this.image.brokers.get(this.nodeId)?.epoch;
    const isMetadataClosed = await metadata.close();
    this.#notes?.write(NO_BROKER_EPOCH); // from here on the clean-shutdown marker alone decides
    await directory.close(epoch === this.#retractedEpoch ? NO_BROKER_EPOCH : epoch, isMetadataClosed);
  }
}

/** Of this process, by the real path of their directory. */
const STORES = new SharedInstances<Store>();
