import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import { Upkeep } from "../../core/wire/api/1006_maintain_partition.ts";
import { Lifetime } from "../../io/async/lifetime.ts";
import { ignore } from "../../io/async/wait.ts";
import type { Call, Services } from "../../server/kafka/call.ts";
import type { DatabaseService } from "../../server/kafka/database_service.ts";
import { ALTER_TOPIC, DELETE_TOPIC } from "../../server/security/needs.ts";
import { Erasures } from "../../storage/erasure/erasures.ts";
import { ensureErasureId } from "../erasure/erasure_id.ts";
import { purgeFormerReplicas } from "../erasure/kept_copies.ts";
import type { PurgeOutcome } from "../erasure/purge.ts";
import type { OwnedPartition } from "../owned_partition.ts";
import { SharedEngine } from "../shared_engine.ts";
import { cleanUp } from "../space/clean_up.ts";
import { spendReserveIfFullSoon } from "../space/reserve.ts";
import { countKeys } from "./count_keys.ts";
import { LeaderProofs } from "./leader_proof.ts";
import { LookupCall } from "./lookup_call.ts";
import { invalid } from "./queries.ts";
import { ServedPartitions, refusalOf, requireLed } from "./served_partitions.ts";
import { WriteCall } from "./write_call.ts";

type Service = DatabaseService<Call>;

const UPKEEP_WAIT_MS = 1_000;
const INDEX_WAIT_MS = 10_000;
const DONE = { errorCode: ErrorCode.NONE, left: [], fencedBrokers: [] };

/** Serves the key indexes and the conditions of a broker's store to other processes. */
export class DatabaseServer implements Service {
  readonly #lifetime: Lifetime;
  readonly #served: Promise<ServedPartitions>;
  readonly #proofs: LeaderProofs;
  /** The latest clean-up of each partition. One that has not started yet serves all who ask. */
  readonly #cleanUps = new WeakMap<OwnedPartition, { done: Promise<void>; hasStarted: boolean }>();
  /** Until a client has got its outcome. */
  readonly #purges = new WeakMap<OwnedPartition, { readonly offset: number; readonly done: Promise<PurgeOutcome> }>();

  constructor({ clock, codecs, logger, random, store }: Services) {
    this.#lifetime = new Lifetime(clock);
    this.#proofs = new LeaderProofs(store, this.#lifetime);
    store.retain();
    this.#served = SharedEngine.retain(store, { clock, codecs, logger, random }).then(
      (engine) => new ServedPartitions(engine, this.#lifetime),
    );
  }

  readonly lookUp: Service["lookUp"] = async (request, call) =>
    new LookupCall(await this.#served, this.#proofs, call).respond(request);

  readonly write: Service["write"] = async (request, call) =>
    new WriteCall(await this.#served, request, call).respond();

  readonly maintain: Service["maintain"] = async (request, call) => {
    const served = await this.#served;
    try {
      if (request.upkeep === Upkeep.PURGE_FORMER) {
        const { store } = served.engine;
        const left = await purgeFormerReplicas(store, served.topicOf(call, request.topicId, [DELETE_TOPIC]));
        const fenced = store.image.brokers.values().filter((broker) => broker.fenced);
        return { ...DONE, left, fencedBrokers: Array.from(fenced, ({ id }) => id) };
      }
      const isOfErasure = request.upkeep === Upkeep.ALLOW_ERASURE || request.upkeep === Upkeep.PURGE;
      const target = await served.find(call, request, [isOfErasure ? DELETE_TOPIC : ALTER_TOPIC]);
      if (request.upkeep === Upkeep.PURGE) return await this.#purge(served.engine, target, request.offset);
      requireLed(target.partition);
      if (request.upkeep === Upkeep.ALLOW_ERASURE) {
        const { machine, store } = served.engine;
        const { topic: name, topicId: id } = target.partition;
        return { ...DONE, erasureId: await ensureErasureId(store, { id, name }, machine.random) };
      }
      const done = this.#begin(served.engine, target, request.upkeep).then(() => false);
      const isRunning = await this.#lifetime.within(UPKEEP_WAIT_MS, done, () => true);
      return { ...DONE, isRunning };
    } catch (error) {
      return { ...DONE, ...refusalOf(error) };
    }
  };

  readonly countKeys: Service["countKeys"] = async (partition, prefix) =>
    countKeys(await this.#served, partition, prefix);

  readonly pendingErasures: Service["pendingErasures"] = async (partition) => {
    const { engine } = await this.#served;
    const topic = engine.image.topicById(partition.topicId);
    if (topic === undefined) throw new KafkaError(ErrorCode.UNKNOWN_TOPIC_ID, `${partition.topic} was deleted`);
    const target = await engine.openReplica(topic, partition);
    const end = partition.lastStableOffset;
    const asked = Promise.resolve(target.withIndex((index) => index.erasures(0, Infinity, end)));
    const page = await this.#lifetime.within(INDEX_WAIT_MS, asked);
    if (page !== undefined) return new Erasures(page.notes);
    throw new KafkaError(ErrorCode.REQUEST_TIMED_OUT, "the replica is still building its key index");
  };

  stop(): void {
    this.#lifetime.stop();
  }

  async close(): Promise<void> {
    this.stop();
    // The store's own close reports a failed disk.
    await (await this.#served).engine.release(Promise.resolve()).catch(refusalOf);
  }

  async #purge(
    { eraser, store }: SharedEngine,
    target: OwnedPartition,
    offset: number,
  ): ReturnType<Service["maintain"]> {
    // The client asks only once the leader knows the ID.
    if (target.erasureId === null) {
      throw new KafkaError(
        ErrorCode.REQUEST_TIMED_OUT,
        `this broker's metadata of topic ${target.partition.topic} is behind`,
      );
    }
    let purge = this.#purges.get(target);
    if (purge === undefined || purge.offset < offset) {
      const done = Promise.resolve(spendReserveIfFullSoon(store)).then(() => eraser.purgeNow(target, offset));
      this.#purges.set(target, (purge = { offset, done }));
    }
    const outcome = await this.#lifetime.within(UPKEEP_WAIT_MS, purge.done);
    if (outcome === undefined) return { ...DONE, isRunning: true };
    if (this.#purges.get(target) === purge) this.#purges.delete(target);
    return { ...DONE, ...outcome };
  }

  async #begin(engine: SharedEngine, target: OwnedPartition, upkeep: number): Promise<void> {
    const { reclaimer, store } = engine;
    if (upkeep !== Upkeep.AWAIT_CLEAN_UP) await spendReserveIfFullSoon(store);
    const last = this.#cleanUps.get(target);
    if (upkeep === Upkeep.AWAIT_CLEAN_UP) {
      if (last === undefined) throw new KafkaError(ErrorCode.NOT_LEADER_OR_FOLLOWER, "no clean-up was started here");
      return last.done;
    }
    if (upkeep === Upkeep.FREE_RESERVE) return;
    if (upkeep === Upkeep.DROP_INDEX) return engine.dropIndex(target);
    if (upkeep !== Upkeep.CLEAN_UP) throw invalid(`there is no upkeep of kind ${upkeep}`);
    if (last?.hasStarted === false) return last.done;
    const run = (): Promise<void> => ((next.hasStarted = true), cleanUp(store, reclaimer, target));
    const next = { done: (last?.done.catch(ignore) ?? Promise.resolve()).then(run), hasStarted: false };
    this.#cleanUps.set(target, next);
    return next.done;
  }
}
