import { erasureIdOf, erasureIds } from "../../cluster/metadata/configs/topic_configs.ts";
import type { TopicImage } from "../../cluster/metadata/image.ts";
import type { Store } from "../../cluster/store/store.ts";
import { isCompacted } from "../../core/config/log_config.ts";
import { DataDirectoryError, KafkaError } from "../../core/model/errors.ts";
import type { Problem } from "../../core/model/problem.ts";
import { Lifetime } from "../../io/async/lifetime.ts";
import { ignore } from "../../io/async/wait.ts";
import type { Soon } from "../../io/disk.ts";
import type { Logger } from "../../io/logger.ts";
import { setFrontGuards } from "../../storage/erasure/front_guard.ts";
import { DeletedKeys } from "../../storage/log/deleted_keys.ts";
import type { Partition } from "../../storage/partition/partition.ts";
import { CorruptIndex } from "../keys/runs/run_store.ts";
import type { OwnedPartition } from "../owned_partition.ts";
import type { Reclaimer } from "../space/reclaimer.ts";
import { carryExpiries, dueTimeOf, expireStreams } from "./expire_streams.ts";
import { keptCopies } from "./kept_copies.ts";
import type { TopicContext } from "./other_partitions.ts";
import { heldBack, purge, untilStable } from "./purge.ts";
import type { PurgeContext, PurgeOutcome } from "./purge.ts";

const CHECK_MS = 500;
/** The erasures of this time share one purge. */
export const PURGE_DELAY_MS = 60_000;
/** Steady erasures in large segments must not use up the disk's bandwidth. */
const PAUSE_PER_PURGE_TIME = 10;
const PAUSE_MS_MAX = 3_600_000;
const OPENING_MS_MAX = 2_000;
const SWEEPS_AT_OPENING = 4;
const CARRY_MS_MAX = 15_000;
/** After this time, a deletion goes ahead although it loses expiries. */
const HOLD_MS_MAX = 3_600_000;

type Work = "purge" | "expiry" | "carry";

/** What the eraser keeps of one replica. All times are monotonic. */
interface Progress {
  pendingSinceMs: number | null;
  pausedUntilMs: number;
  heldSinceMs: number | null;
  isQueued: boolean;
  expiring: Promise<void> | null;
  readonly problems: Map<Work, string>;
}

export interface EraserHost {
  readonly store: Store;
  readonly reclaimer: Reclaimer;
  openReplica(topic: TopicImage, partition: Partition): Soon<OwnedPartition>;
}

/** Expires the streams of this node's replicas, and purges them, if their topic has an erasure ID. */
export class Eraser {
  readonly #host: EraserHost;
  readonly #logger: Logger;
  readonly #context: PurgeContext & TopicContext;
  readonly #progress = new Map<OwnedPartition, Progress>();
  /** One purge at a time. */
  #queue: Promise<unknown> = Promise.resolve();

  constructor(host: EraserHost, logger: Logger) {
    const { reclaimer, store } = host;
    const lifetime = new Lifetime(store.clock);
    this.#host = host;
    this.#logger = logger;
    this.#context = { store, reclaimer, lifetime, replicaOf: (topic, index) => this.#replicaOf(topic, index) };
    setFrontGuards(store.environment.expiry, ({ partition, topicId }) => {
      const topic = erasureIdOf(store.image, topicId) === null ? undefined : store.image.topicById(topicId);
      return topic === undefined ? null : (end) => this.#beforeDeletion(topic, partition, end);
    });
    const begin = (): void => {
      if (erasureIds(store.image).size === 0) return;
      stopWaiting();
      lifetime.after(0, () => lifetime.track(this.#run()));
    };
    const stopWaiting = store.onImage(begin);
    lifetime.onStop(stopWaiting);
    lifetime.onStop(store.problems.add(() => this.#problems()));
    begin();
  }

  /** Purges what was erased below `offset`. */
  async purgeNow(target: OwnedPartition, offset: number): Promise<PurgeOutcome> {
    await untilStable(this.#context, target, offset);
    const late = target.partition.lastStableOffset < offset ? [heldBack(target)] : [];
    const { left, rewrittenBytes } = await this.#enqueue(target);
    const kept = await keptCopies(this.#context.store, target.partition);
    return { left: [...new Set([...late, ...left, ...kept])], rewrittenBytes };
  }

  /** Does not wait long for an index that has to be built. */
  async expireNow(targets: readonly OwnedPartition[]): Promise<void> {
    if (targets[0]?.erasureId == null) return;
    const expiring = targets.map(async (target) => {
      // For each ExpiryTime, and in between to see what the last sweep has appended.
      for (let sweep = 0; sweep < SWEEPS_AT_OPENING && !this.#context.lifetime.isStopped; sweep++) {
        await target.index?.follow();
        await this.#progressOf(target).expiring;
        await this.#expire(target);
      }
    });
    await this.#context.lifetime.within(OPENING_MS_MAX, Promise.all(expiring));
  }

  /** Runs `work` while no purge of the partition does. */
  betweenPurges(target: OwnedPartition, work: () => Promise<void>): Promise<void> {
    if (target.erasureId === null) return work();
    const done = this.#queue.then(work);
    this.#queue = done.catch(ignore);
    return done;
  }

  /** A purge that is under way ends when its partition is closed. */
  stop(): Promise<void> {
    this.#context.lifetime.stop();
    return this.#context.lifetime.idle();
  }

  async #run(): Promise<void> {
    const { lifetime, store } = this.#context;
    for (; !lifetime.isStopped; await lifetime.sleep(CHECK_MS)) {
      const turn = lifetime.turn();
      for (const topic of [...erasureIds(store.image).keys()].flatMap((id) => store.image.topicById(id) ?? [])) {
        for (const index of topic.partitions.keys()) {
          const target = lifetime.isStopped ? null : await this.#replicaOf(topic, index);
          if (target !== null && !lifetime.isStopped) this.#visit(target);
          if (turn.isOver) await turn.next();
        }
      }
      for (const target of this.#progress.keys()) if (target.partition.isRetired) this.#progress.delete(target);
    }
  }

  /** Null if this node has none that it can open. Whoever needs it reports why. */
  async #replicaOf(topic: TopicImage, index: number): Promise<OwnedPartition | null> {
    const { lifetime, store } = this.#context;
    try {
      if (store.partitions.mayHaveLongLogsToOpen) await store.partitions.openLongLogs([[topic, index]]);
      const partition = lifetime.isStopped ? undefined : store.partitions.findById(topic.id, index);
      return partition === undefined || partition.isGone ? null : await this.#host.openReplica(topic, partition);
    } catch (error) {
      if (error instanceof KafkaError || error instanceof DataDirectoryError) return null;
      throw error;
    }
  }

  #visit(target: OwnedPartition): void {
    const { store } = this.#context;
    const { index, partition } = target;
    const progress = this.#progressOf(target);
    const { clock, environment } = store;
    const { log } = partition;
    log.compaction.keepsErasures = true;
    DeletedKeys.of(log, environment).lacksOnlyErased = !isCompacted(log.config) && !store.wasCompacted(log);
    const ledger = index?.state?.ledger;
    if (ledger === undefined || !index!.covers(null, partition.lastStableOffset)) void index?.follow();
    if (ledger === undefined) return;
    // A repair may have brought erased records back, and an index that is built anew finds them.
    if (!progress.isQueued) void index!.followCompaction();
    void this.#expire(target);
    const isTiered = partition.log.config.remoteStorageEnable;
    if (isTiered && ledger.dueSinceMs === Infinity) partition.remote?.noteNothingToPurge(index!.endOffset);
    const nowMs = clock.monotonicMs();
    progress.pendingSinceMs = ledger.dueSinceMs === Infinity ? null : (progress.pendingSinceMs ?? nowMs);
    if (progress.pendingSinceMs === null || progress.isQueued || nowMs < progress.pausedUntilMs) return;
    // A follower of a tiered log can only purge after its leader.
    const delayMs = (isTiered && !partition.isLed ? 2 : 1) * PURGE_DELAY_MS;
    // The timestamp outlasts a restart, and the monotonic clock a wrong one.
    if (Math.max(nowMs - progress.pendingSinceMs, clock.wallMs() - ledger.dueSinceMs) < delayMs) return;
    progress.isQueued = true;
    void this.#enqueue(target).then(() => (progress.isQueued = false));
  }

  #expire(target: OwnedPartition): Soon<void> {
    const { indexInUse: index, partition } = target;
    const progress = this.#progressOf(target);
    const { lifetime } = this.#context;
    const state = index?.state ?? null;
    if (state === null || lifetime.isStopped || !partition.isLed || progress.expiring !== null) return;
    const time = dueTimeOf(this.#context, state);
    if (time === null) return;
    const failed = (error: unknown): void => {
      if (error instanceof CorruptIndex) state.runs.isCorrupt = true;
      else if (index!.state !== state || !partition.isLed || lifetime.isStopped) return;
      else if (error instanceof KafkaError) this.#report(target, "expiry", error.message);
      else throw error;
    };
    progress.expiring = expireStreams({ context: this.#context, target, index: index!, state }, time)
      .then(() => this.#report(target, "expiry", null), failed)
      .finally(() => (progress.expiring = null));
    lifetime.track(progress.expiring);
    return progress.expiring;
  }

  /** See FrontGuard. */
  async #beforeDeletion(topic: TopicImage, index: number, end: number): Promise<string | null> {
    const { lifetime, store } = this.#context;
    const target = await this.#replicaOf(topic, index);
    if (lifetime.isStopped) return "the node or the database is closing";
    if (target === null || end <= target.partition.log.logStartOffset) return null;
    const { partition } = target;
    const progress = this.#progressOf(target);
    const isFull = (): boolean => partition.log.retention.gate.reason !== null;
    // It may lead next, so it waits for the leader's log start.
    if (!partition.isLed) return isFull() ? null : `${target.name} has another leader`;
    const carrying = this.#carry(target, end).then(async (failure) => {
      if (failure === null || lifetime.isStopped) return failure;
      // It may have met an append that was not committed yet.
      await untilStable(this.#context, target, partition.log.logEndOffset);
      return this.#carry(target, end);
    });
    lifetime.track(carrying);
    const reason = await lifetime.within(CARRY_MS_MAX, carrying, () => "the key index or another partition is slow");
    if (lifetime.isStopped) return reason;
    const nowMs = store.clock.monotonicMs();
    const isHeld = reason !== null && !isFull() && nowMs - (progress.heldSinceMs ??= nowMs) < HOLD_MS_MAX;
    this.#report(target, "carry", isHeld ? reason : null);
    if (isHeld) return reason;
    progress.heldSinceMs = null;
    const fields = { topic: topic.name, partition: index, before: end, reason };
    if (reason !== null) this.#logger.warn("deleted records may have had expiries: set them again", fields);
    return null;
  }

  /** Resolves to the reason for a failure. */
  async #carry(target: OwnedPartition, end: number): Promise<string | null> {
    const index = await target.whenIndex();
    if (!index.covers(null, target.partition.lastStableOffset)) await index.follow();
    const { state } = index;
    try {
      if (state === null) return `the key index of ${target.name} cannot be built`;
      if (state.endOffset < end) return heldBack(target);
      await carryExpiries({ context: this.#context, target, index, state }, end);
      return null;
    } catch (error) {
      if (error instanceof CorruptIndex) state!.runs.isCorrupt = true;
      else if (!(error instanceof KafkaError) && index.state === state) throw error;
      return (error as Error).message;
    }
  }

  #enqueue(target: OwnedPartition): Promise<PurgeOutcome> {
    const { lifetime, store } = this.#context;
    const done = this.#queue.then(async () => {
      if (lifetime.isStopped) return { left: ["the node or the database is closing"], rewrittenBytes: 0 };
      const startMs = store.clock.monotonicMs();
      const progress = this.#progressOf(target);
      const outcome = await purge(this.#context, target);
      const endMs = store.clock.monotonicMs();
      const { left, rewrittenBytes } = outcome;
      const pauseMs = Math.max(left.length > 0 ? PURGE_DELAY_MS : 0, PAUSE_PER_PURGE_TIME * (endMs - startMs));
      progress.pausedUntilMs = endMs + Math.min(pauseMs, PAUSE_MS_MAX);
      if (left.length === 0) progress.pendingSinceMs = null;
      const { index: partition, topic } = target.partition;
      const tookMs = Math.round(endMs - startMs);
      if (rewrittenBytes > 0) this.#logger.info("erased records purged", { topic, partition, rewrittenBytes, tookMs });
      if (!lifetime.isStopped) this.#report(target, "purge", left[0] ?? null);
      return outcome;
    });
    lifetime.track((this.#queue = done.catch(ignore)));
    return done;
  }

  #report(target: OwnedPartition, work: Work, reason: string | null): void {
    const { problems } = this.#progressOf(target);
    const { index: partition, isGone, topic } = target.partition;
    if (reason === null || isGone) return void problems.delete(work);
    if (problems.get(work) === reason) return;
    problems.set(work, reason);
    if (work === "purge") this.#logger.warn("erased records are still on the disk", { topic, partition, reason });
    else if (work === "carry") this.#logger.warn("a deletion waits for expiries", { topic, partition, reason });
    else this.#logger.warn("streams could not be expired", { topic, partition, reason });
  }

  *#problems(): Generator<Problem, void, undefined> {
    for (const [{ partition: replica }, { problems }] of this.#progress) {
      const { index: partition, isGone, topic } = replica;
      for (const reason of isGone ? [] : problems.values()) yield { kind: "erasure_delayed", reason, topic, partition };
    }
  }

  #progressOf(target: OwnedPartition): Progress {
    return this.#progress.getOrInsertComputed(target, () => ({
      pendingSinceMs: null,
      pausedUntilMs: 0,
      heldSinceMs: null,
      isQueued: false,
      expiring: null,
      problems: new Map(),
    }));
  }
}
