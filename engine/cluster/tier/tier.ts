import type { Stepwise } from "../../core/base/steps.ts";
import type { Uuid } from "../../core/base/uuid.ts";
import type { BrokerConfig } from "../../core/config/broker_config.ts";
import { TAKE_OVER } from "../../core/config/remote_settings.ts";
import type { TieringConfigName } from "../../core/config/tiering_config.ts";
import type { Problem } from "../../core/model/problem.ts";
import { REMOTE_METADATA_TOPIC } from "../../core/model/topic_name.ts";
import type { Cancel } from "../../io/clock.ts";
import type { Logger } from "../../io/logger.ts";
import type { ObjectStore } from "../../io/object_store.ts";
import { openObjects, storeSetup } from "../../io/objects/open_objects.ts";
import type { Partition } from "../../storage/partition/partition.ts";
import type { RemotePart } from "../../storage/partition/remote_part.ts";
import { Semaphore } from "../../io/async/semaphore.ts";
import type { MetadataImage, TopicImage } from "../metadata/image.ts";
import { topicsWithCopies } from "../metadata/configs/tiered_topics.ts";
import { Catalog } from "./catalog/catalog.ts";
import { DeletedTopics } from "./deletion/deleted_topics.ts";
import { DisabledTopics } from "./deletion/disabled_topics.ts";
import type { PartitionId } from "./catalog/remote_segment.ts";
import { Downloads } from "./reads/downloads.ts";
import { EmptyLeaders } from "./empty_leaders.ts";
import type { EmptyLeaderParts } from "./empty_leaders.ts";
import { Job } from "./job.ts";
import { Ownership } from "./ownership/ownership.ts";
import { probeStore } from "./probe.ts";
import { RemoteReader } from "./reads/remote_reader.ts";
import { SURVEY_INTERVALS } from "./remote_history.ts";
import { inGroups, listCopies } from "./objects/stored_segments.ts";
import { LATER_RECORDS } from "./objects/survey.ts";
import { TierContext } from "./tier_context.ts";
import type { TierCounts, TierHost } from "./tier_context.ts";
import { TieredReplica } from "./tiered_replica.ts";
import { TopicOwner } from "./ownership/topic_owner.ts";
import { TransferThread } from "./transfer/transfer_thread.ts";
import { DirectTransfers } from "./transfer/transfers.ts";

export interface TopicFigures {
  readonly lagBytes: number;
  readonly delayedBytes: number;
  readonly remoteBytes: number;
}

export interface TierFigures extends TierCounts {
  readonly cacheBytes: number;
}

export interface TierParts extends Pick<EmptyLeaderParts, "directory" | "released"> {
  /** The host has no metadata or partitions yet when the Tier is constructed. */
  readonly host: TierHost;
  readonly config: BrokerConfig;
  readonly logger: Logger;
  readonly objects: ObjectStore | undefined;
}

interface ReplicaJobs {
  readonly replica: TieredReplica;
  readonly retain: Job;
  readonly copy: Job;
  readonly clean: Job;
  /** When it last had nothing to copy. */
  caughtUpAtMs: number;
  /** Whether this node owned the store at the last visit. */
  wasOwner: boolean;
}

const TICK_MS_MAX = 500;
/** How often in a task interval the replicas are visited that have nothing to do. */
const WALKS_PER_INTERVAL = 6;
/** A new node waits twice this long for another to confirm it. */
const OWNER_POLL_MS_MAX = 1_000;
const UNCONFIRMED_MS = 5_000;
const BEHIND_MS = 600_000;
const READ_FAILURE_MS = 60_000;

/**
 * Tier: one node's tiered storage (KIP-405). It runs each replica's jobs at intervals, and copies as soon as
 * a leader has a sealed segment that is due.
 *
 * Owner: the Store, from `start` to `stop`. Errors: the constructor throws UsageError and DiskFault; later failures are
 * retried and reported in `problems`.
 */
export class Tier {
  readonly emptyLeaders: EmptyLeaders;
  readonly #context: TierContext;
  readonly #catalog: Catalog;
  readonly #downloads: Downloads;
  readonly #ownership: Ownership;
  readonly #deleted: DeletedTopics;
  readonly #disabled: DisabledTopics;
  readonly #copiers: Semaphore;
  readonly #cleaners: Semaphore;
  readonly #jobs: Readonly<Record<"audit" | "own" | "probe" | "sweep" | "takeOver", Job>>;
  readonly #replicaJobs = new WeakMap<Partition, ReplicaJobs>();
  readonly #owners = new Map<Uuid, TopicOwner>();
  #scanned: { readonly image: MetadataImage; readonly topics: readonly TopicImage[] } | null = null;
  #refused: { readonly sinceMs: number; logged: string | null } | null = null;
  /** The replicas that each tick visits. */
  #busy = new Set<ReplicaJobs>();
  /** The last visit of all replicas. */
  #walked: { readonly atMs: number; readonly image: MetadataImage; readonly isOwner: boolean } | null = null;
  #isVisiting = false;
  #cancelTicks: Cancel = () => {};

  constructor(parts: TierParts) {
    const { config, host, logger, objects } = parts;
    const settings = config.remote!;
    const permits = (name: TieringConfigName): Semaphore => new Semaphore(Number(config.effectiveText(name)));
    const { clock, random } = host.environment;
    const setup = storeSetup(settings.address);
    const direct = new DirectTransfers(objects ?? openObjects(setup, clock, random), clock);
    // An object store injected by the platform is not accessible from other threads.
    const transfers = objects ? direct : new TransferThread({ setup, logger, fallback: direct });
    const context = (this.#context = new TierContext(host, settings, transfers, logger));
    const catalog = (this.#catalog = new Catalog(context));
    this.#downloads = new Downloads(context, catalog, permits("remote.log.reader.threads"), (id) =>
      this.#reconcile(id),
    );
    this.#copiers = permits("remote.log.manager.copier.thread.pool.size");
    this.#cleaners = permits("remote.log.manager.copier.thread.pool.size");
    const findLacking = (isStrict: boolean): Promise<string | null> => this.#findLacking(isStrict);
    this.#ownership = new Ownership(context, catalog, findLacking, parts.directory.mayBeSnapshot);
    this.#disabled = new DisabledTopics(context, this.#ownership, (id) => this.#ownerOf(id));
    this.#deleted = new DeletedTopics(context, catalog, this.#ownership, this.#disabled);
    this.emptyLeaders = new EmptyLeaders({ ...parts, context, catalog, downloads: this.#downloads });
    this.#jobs = {
      audit: new Job(context, {}, async () => this.#audit()),
      own: new Job(context, {}, () => this.#ownership.poll()),
      probe: new Job(context, {}, () => probeStore(context)),
      sweep: new Job(context, {}, () => this.#sweep()),
      takeOver: new Job(context, {}, () => this.#takeOverTopics()),
    };
  }

  /** Null while this node may not write to the store. */
  get storeId(): Uuid | null {
    return this.#ownership.isOwner ? this.#ownership.storeId : null;
  }

  /** Called once for every partition, because any topic may become tiered. */
  remotePartOf(partition: Partition): RemotePart {
    this.#replicaJobs.delete(partition);
    this.#walked = null;
    const parts = { context: this.#context, catalog: this.#catalog, downloads: this.#downloads };
    return new RemoteReader(parts, () => this.#jobsOf(partition).replica);
  }

  #jobsOf(partition: Partition): ReplicaJobs {
    if (!this.#replicaJobs.has(partition)) this.#replicaJobs.set(partition, this.#newJobs(partition));
    return this.#replicaJobs.get(partition)!;
  }

  async #reconcile({ index, topic }: PartitionId): Promise<void> {
    const partition = this.#context.host.partitions.find(topic, index);
    if (partition !== undefined) await this.#jobsOf(partition).replica.history.reconcile();
  }

  #newJobs(partition: Partition): ReplicaJobs {
    const context = this.#context;
    const replica = new TieredReplica(context, this.#catalog, partition, () => this.#ownerOf(partition.topicId));
    const where = { topic: partition.topic, partition: partition.index };
    return {
      replica,
      retain: new Job(context, where, () => replica.retain()),
      // Retention needs the catalog also while all copiers wait for the store.
      copy: new Job(context, where, () =>
        replica.history.readCatalog().then(() => this.#copiers.run(() => replica.copy())),
      ),
      clean: new Job(context, where, () => this.#cleaners.run(() => replica.clean())),
      caughtUpAtMs: context.clock.monotonicMs(),
      wasOwner: false,
    };
  }

  start(): void {
    const { clock, intervalMs } = this.#context;
    this.#topics();
    this.emptyLeaders.tick();
    this.#cancelTicks = clock.every(Math.min(TICK_MS_MAX, intervalMs), () => this.#tick());
  }

  /** The owner must also close the partitions and broker connections that running jobs wait for. */
  async stop(): Promise<void> {
    this.#cancelTicks();
    await this.#context.stop();
    await this.#downloads.cache.clear();
  }

  figures(): TierFigures {
    return { ...this.#context.counts, cacheBytes: this.#downloads.cache.usedBytes };
  }

  /** Covers only the partitions that this node leads, one in each step. */
  *topicFigures(): Stepwise<ReadonlyMap<string, TopicFigures>> {
    const topics = new Map<string, TopicFigures>();
    for (const { replica } of this.#replicas()) {
      yield;
      if (!replica.partition.isLed) continue;
      const { delayedBytes = 0, lagBytes = 0, remoteBytes = 0 } = topics.get(replica.id.topic) ?? {};
      topics.set(replica.id.topic, {
        lagBytes: lagBytes + replica.lagBytes,
        delayedBytes: delayedBytes + replica.delayedBytes,
        remoteBytes: remoteBytes + replica.remoteBytes,
      });
    }
    return topics;
  }

  *problems(): Generator<Problem, void, undefined> {
    const { own, probe, sweep } = this.#jobs;
    const { clock } = this.#context;
    for (const { partition, reason } of this.#downloads.failures.values()) {
      yield { kind: "remote_read_failed", reason, topic: partition.topic, partition: partition.index };
    }
    yield* this.emptyLeaders.problems();
    const ofReplicas = [...this.#replicas()].flatMap((jobs) => [
      ...problemsOf(jobs, this.#ownership.isOwner, clock.monotonicMs()),
    ]);
    yield* ofReplicas;
    if (this.#refused?.logged != null) yield { kind: "remote_read_only", reason: this.#refused.logged };
    yield* this.#deleted.problems();
    // An outage fails every job, and the partitions have reported it.
    if (ofReplicas.some(({ kind }) => kind === "remote_copy_failed")) return;
    const failure = own.failure ?? probe.failure;
    if (failure !== null) yield { kind: "remote_copy_failed", reason: `checking the store: ${failure}` };
    else if (sweep.failure !== null) yield { kind: "upkeep_failed", reason: `deleted topics: ${sweep.failure}` };
  }

  #ownerOf(topicId: Uuid): TopicOwner {
    const owner = this.#owners.get(topicId) ?? new TopicOwner(this.#context, this.#ownership, topicId);
    this.#owners.set(topicId, owner);
    return owner;
  }

  /** One listing serves all topics, and shows a note that has vanished. */
  async #sweep(): Promise<void> {
    const noted = new Set(await this.#context.notes.topicIds());
    for (const [id, owner] of this.#owners) if (!noted.has(id)) owner.doubt();
    await this.#deleted.sweep(noted);
  }

  /** Idle partitions take turns, so missing objects are found at a cost that does not grow with their number. */
  #audit(): void {
    let oldest: TieredReplica | undefined;
    for (const { replica } of this.#replicas()) {
      if (!replica.partition.isLed || !replica.history.isTiered) continue;
      if (replica.checkedAtMs < (oldest?.checkedAtMs ?? Infinity)) oldest = replica;
    }
    oldest?.askForCheck();
  }

  /** Includes topics without a replica on this node. */
  async #takeOverTopics(): Promise<void> {
    await inGroups(this.#topics(), ({ id }) => this.#ownerOf(id).takeOver());
    const advice = `leave out --take-over (${TAKE_OVER}) from now on, or a copy would take over too`;
    this.#context.logger.warn(`this cluster owns the store: ${advice}`);
  }

  async #findLacking(isStrict: boolean): Promise<string | null> {
    for (const { replica } of [...this.#replicas()]) {
      const { id, log } = replica;
      const { finished } = await this.#catalog.refresh(id);
      const isListed = finished.some(({ nextOffset }) => nextOffset > log.logStartOffset);
      if (log.logStartOffset === log.localStartOffset || !(isStrict || isListed)) continue;
      if ((await listCopies(this.#context.notes, id)).length === 0) return `${id.topic}-${id.index}`;
    }
    return null;
  }

  #topics(): readonly TopicImage[] {
    const { image } = this.#context.host;
    if (this.#scanned?.image === image) return this.#scanned.topics;
    const topics = topicsWithCopies(image);
    const ids = new Set(topics.map(({ id }) => id));
    for (const topic of this.#scanned?.topics ?? []) {
      if (ids.has(topic.id)) continue;
      if (image.topicById(topic.id) === undefined) this.#deleted.sawDeletion(topic);
      this.#jobs.sweep.wake();
    }
    for (const id of this.#owners.keys()) if (image.topicById(id) === undefined) this.#owners.delete(id);
    this.#disabled.follow(topics);
    return (this.#scanned = { image, topics }).topics;
  }

  /** Opens the partitions that are not open yet. */
  *#replicas(): Generator<ReplicaJobs> {
    for (const topic of [...this.#topics(), ...this.#disabled.topics]) {
      for (const index of topic.partitions.keys()) {
        const partition = this.#context.host.partitions.find(topic.name, index);
        if (partition !== undefined) yield this.#jobsOf(partition);
      }
    }
  }

  #tick(): void {
    const { clock, host, intervalMs, settings } = this.#context;
    const nowMs = clock.monotonicMs();
    const { isCopy, isOwner } = this.#ownership;
    const isInUse = this.#topics().length > 0 || host.image.topic(REMOTE_METADATA_TOPIC) !== undefined;
    if (isInUse) this.#jobs.own.tick(Math.min(OWNER_POLL_MS_MAX, intervalMs), OWNER_POLL_MS_MAX);
    if (isInUse ? isOwner : !isCopy) this.#jobs.probe.tick(Infinity);
    if (isOwner && settings.takesOver) this.#jobs.takeOver.tick(Infinity);
    if (isOwner) this.#jobs.sweep.tick(intervalMs);
    if (isOwner && this.#walked?.isOwner === true) this.#jobs.audit.tick(SURVEY_INTERVALS * intervalMs);
    this.#noteRefusal(nowMs);
    this.emptyLeaders.tick();
    if (!this.#isVisiting) void this.#visitReplicas(nowMs);
    const { failures } = this.#downloads;
    for (const [key, { atMs }] of failures) if (nowMs - atMs > READ_FAILURE_MS) failures.delete(key);
  }

  async #visitReplicas(nowMs: number): Promise<void> {
    const { host, intervalMs } = this.#context;
    const { image } = host;
    const { isOwner } = this.#ownership;
    const walked = this.#walked;
    const busy = this.#busy;
    const isSame = walked?.image === image && walked.isOwner === isOwner;
    const walksAll = !isSame || nowMs + TICK_MS_MAX > walked.atMs + intervalMs / WALKS_PER_INTERVAL;
    if (walksAll) this.#walked = { atMs: nowMs, image, isOwner };
    if (walked?.image !== image && this.#downloads.cache.usedBytes > 0) this.#evictDeparted(image);
    this.#busy = new Set();
    this.#isVisiting = true;
    await this.#context.turn().each(walksAll ? this.#replicas() : busy, (jobs) => this.#visit(jobs));
    this.#isVisiting = false;
  }

  /** No purge would reach the chunks of a partition that has left this node. */
  #evictDeparted(image: MetadataImage): void {
    const { nodeId } = this.#context.host;
    const evicting = this.#downloads.cache.evict(
      ({ partition: { index, topicId } }) =>
        image.topicById(topicId)?.partitions[index]?.replicas.includes(nodeId) !== true,
    );
    void this.#context.track(evicting);
  }

  #visit(jobs: ReplicaJobs): void {
    const { clock, host, intervalMs } = this.#context;
    const { isOwner } = this.#ownership;
    const { clean, copy, replica, retain } = jobs;
    const { log, obstacle, partition } = replica;
    if (host.partitions.find(partition.topic, partition.index) !== partition) return;
    if (!isOwner) log.tiering.forgetCopies();
    if (obstacle === null) jobs.caughtUpAtMs = clock.monotonicMs();
    if (isOwner && (!jobs.wasOwner || replica.needsStore)) copy.wake();
    jobs.wasOwner = isOwner;
    retain.tick(intervalMs);
    copy.tick(intervalMs);
    if (isOwner) clean.tick(intervalMs);
    const isResting = retain.isResting && copy.isResting && (!isOwner || clean.isResting);
    if (!log.isIdle || obstacle !== null || !isResting) this.#busy.add(jobs);
  }

  #noteRefusal(nowMs: number): void {
    const reason = this.#ownership.isWaiting ? null : this.#ownership.refusal;
    const refused = (this.#refused = reason === null ? null : (this.#refused ?? { sinceMs: nowMs, logged: null }));
    if (refused === null || nowMs - refused.sinceMs < UNCONFIRMED_MS) return;
    if (refused.logged === null)
      this.#context.logger.warn("this node only reads from the store, and keeps its local segments", { reason });
    refused.logged = reason;
  }
}

function* problemsOf(
  { caughtUpAtMs, clean, copy, replica, retain }: ReplicaJobs,
  isOwner: boolean,
  nowMs: number,
): Generator<Problem> {
  const { history, id, lagBytes, obstacle } = replica;
  const where = { topic: id.topic, partition: id.index };
  const [gap] = history.survey === null ? [] : history.gaps;
  if (gap !== undefined) {
    const advice = "restore the objects, or delete the records before the end of that range";
    yield {
      kind: "remote_read_failed",
      reason: `the store lacks offsets ${gap.from} to ${gap.upTo - 1}: ${advice}`,
      ...where,
    };
  }
  if (isOwner && history.hasLaterRecords) yield { kind: "remote_data_unused", reason: LATER_RECORDS, ...where };
  if (isOwner && history.survey?.unlisted.values().some(({ copy }) => history.isBeforeFirstNote(copy)) === true) {
    const reason = "the store has records before this log's start, which stay until that start moves";
    yield { kind: "remote_data_unused", reason, ...where };
  }
  const stuck = copy.failure ?? (isOwner && nowMs - caughtUpAtMs >= BEHIND_MS ? obstacle : null);
  const leftOver = retain.failure ?? (isOwner ? clean.failure : null);
  if (stuck !== null)
    yield { kind: "remote_copy_failed", reason: `${stuck}; ${lagBytes} bytes wait for remote storage`, ...where };
  else if (leftOver !== null) yield { kind: "upkeep_failed", reason: `deleting segments: ${leftOver}`, ...where };
}
