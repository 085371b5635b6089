import { Coordinator } from "../runtime/coordinator.ts";
import { TRANSACTION_STATE_TOPIC } from "../runtime/internal_topic.ts";
import { Lifetime } from "../../../io/async/lifetime.ts";
import type { Clock } from "../../../io/clock.ts";
import type { Logger } from "../../../io/logger.ts";
import { Turn } from "../../../io/async/turn.ts";
import { ONGOING_ONLY, VerificationGuard } from "../../../storage/segment/verification.ts";
import { TRANSACTION_VERSION_FEATURE } from "../../../cluster/metadata/record_versions.ts";
import type { Codecs } from "../../../core/model/compression.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { KafkaError } from "../../../core/model/errors.ts";
import { NO_PRODUCER_EPOCH, NO_PRODUCER_ID, NO_SEQUENCE } from "../../../core/model/record_batch.ts";
import type { Store } from "../../../cluster/store/store.ts";
import { LateRequests } from "./late_requests.ts";
import { ListMatcher } from "./list_filter.ts";
import type { ListFilter } from "./list_filter.ts";
import { isTimedOut } from "./transaction.ts";
import { confirmAt, writeMarkersAt } from "./peer_requests.ts";
import type { TopicPartition, Transaction } from "./transaction.ts";
import { TransactionShard, transactionBytes } from "./transaction_shard.ts";
import type { Entry, ShardTools } from "./transaction_shard.ts";
import { TransactionState } from "./transaction_state.ts";
import {
  planAddPartitions,
  planEnd,
  planFence,
  planInit,
  producerAfter,
  refuseProducer,
} from "./transitions.ts";
import type { EndRequest, InitRequest, Plan, ProducerIdAndEpoch, Situation } from "./transitions.ts";

export interface TransactionCoordinatorOptions {
  readonly store: Store;
  readonly clock: Clock;
  readonly codecs: Codecs;
  readonly logger: Logger;
}

/** Whose transaction, and which of its partitions. */
export interface PartitionsRequest extends ProducerIdAndEpoch {
  readonly transactionalId: string;
  readonly partitions: readonly TopicPartition[];
}

export interface AddRequest extends PartitionsRequest {
  /** 2: the producer raises its epoch with each transaction (AddPartitionsToTxn 5, Produce 12). */
  readonly clientVersion: number;
}

/** The producer as it goes on; -1 and -1 with an error. */
export interface ProducerAnswer extends ProducerIdAndEpoch {
  readonly errorCode: ErrorCode;
}

export interface Listed {
  readonly errorCode: ErrorCode;
  readonly unknownStates: readonly string[];
  readonly transactions: readonly Transaction[];
}

/** What came of a plan: `transaction` as of now, null when the id is not known. */
export interface Outcome {
  readonly errorCode: ErrorCode;
  readonly transaction: Transaction | null;
}

type Planner = (known: Transaction | null, lastEpoch: number, situation: Situation) => Plan;

/** TxnOffsetCommit: adds its partition by itself; knows TRANSACTION_ABORTABLE. */
const OFFSETS_ADD_SINCE_VERSION = 5;
const OFFSETS_ABORTABLE_SINCE_VERSION = 4;
/** Transactions aborted at once: a few milliseconds of work. */
const ABORTED_AT_ONCE = 50;
const ABORT_INTERVAL = "transaction.abort.timed.out.transaction.cleanup.interval.ms";
const CHECK_GAP_MS_MIN = 1_000;
/** All shards together can abort so many each in one tick. */
const ABORTED_WITHOUT_TURN_MAX = 8;
/** Ids between two looks at the clock. */
const LISTED_PER_LOOK = 256;

/**
 * TransactionCoordinator: the transactions of all transactional ids, over the partitions of
 * `__transaction_state`.
 *
 *   request -> plan (pure: transitions.ts) -> record -> durable -> answer
 *                                                  `-> outcome: markers -> completed (TransactionShard)
 *
 * Every method answers with a code and never rejects for what the world does. What a client may take as
 * "find the coordinator again" or "come again": NOT_COORDINATOR, COORDINATOR_NOT_AVAILABLE,
 * COORDINATOR_LOAD_IN_PROGRESS, CONCURRENT_TRANSACTIONS.
 *
 * Owner: the broker.
 */
export class TransactionCoordinator {
  readonly lateRequests = new LateRequests(() => this.#options.store.environment.stateMemory.dropped.retry_notes++);
  readonly #options: TransactionCoordinatorOptions;
  /** Their producers run in this process, so a timeout would only mean that the process was paused. */
  readonly attendedIds = new Set<string>();
  readonly #coordinator: Coordinator<TransactionShard>;
  readonly #lifetime: Lifetime;
  readonly #aborting = new Set<TransactionShard>();
  readonly #awaitsTimeout = new WeakSet<TransactionShard>();

  constructor(options: TransactionCoordinatorOptions) {
    this.#options = options;
    this.#lifetime = new Lifetime(options.clock);
    const { clock, codecs, logger, store } = options;
    const tools: ShardTools = {
      clock,
      logger,
      findPartition: (topic, index) => store.partitions.find(topic, index),
      isPartition: (topic, index) => store.image.topic(topic)?.partitions[index] !== undefined,
      leaderElsewhere: (topic, index) => {
        const leader = store.peers === null ? -1 : store.image.topic(topic)?.partitions[index]?.leader ?? -1;
        return leader < 0 || leader === store.nodeId ? null : leader;
      },
      writeElsewhere: (brokerId, end, partitions) => writeMarkersAt(store.peers!, brokerId, end, partitions),
      serverVersion: () => this.#serverVersion,
      isAttended: (transactionalId) => this.attendedIds.has(transactionalId),
      memory: store.environment.stateMemory,
    };
    this.#coordinator = new Coordinator<TransactionShard>({
      store,
      clock,
      codecs,
      logger,
      topic: {
        ...TRANSACTION_STATE_TOPIC,
        writeTimeoutMs: (config) =>
          this.attendedIds.size > 0 ? Infinity : TRANSACTION_STATE_TOPIC.writeTimeoutMs(config),
      },
      makeState: (shard) => new TransactionShard(shard, tools),
    });
  }

  /** Loads in the background; outcomes decided before a stop are carried out as that comes to them. */
  start(): void {
    this.#coordinator.start();
    const { clock, store, store: { config } } = this.#options;
    if (store.peers !== null) this.#lifetime.onStop(this.lateRequests.followLeadership(store, clock));
    const abortMs = config.number(ABORT_INTERVAL);
    const forgetMs = config.number("transaction.remove.expired.transaction.cleanup.interval.ms");
    // Each shard by itself: one whose partition cannot commit holds up no other.
    const forShards = (work: (state: TransactionShard) => Promise<void>) => () => {
      for (const { state } of this.#coordinator.loadedShards()) void work(state);
    };
    this.#lifetime.onStop(clock.every(abortMs, forShards((state) => this.#abortTimedOut(state))));
    this.#lifetime.onStop(clock.every(forgetMs, forShards((state) => this.#forgetExpired(state))));
  }

  stop(): void {
    this.#lifetime.stop();
    this.#coordinator.stop();
  }

  /** Creates `__transaction_state` where there is none. Rejects with COORDINATOR_NOT_AVAILABLE. */
  ensureTopic(): Promise<void> {
    return this.#coordinator.ensureTopic();
  }

  /** The broker that coordinates the id; -1 while there is none. */
  leaderFor(transactionalId: string): number {
    return this.#coordinator.leaderFor(transactionalId);
  }

  partitionOf(transactionalId: string): number {
    return this.#coordinator.partitionOf(transactionalId);
  }

  // Producers

  /** A producer begins, or goes on after an error (KIP-360). An open transaction of its id is aborted. */
  async initProducerId(request: InitRequest): Promise<ProducerAnswer> {
    const { config } = this.#options.store;
    if (request.transactionalId === "") return refused(ErrorCode.INVALID_REQUEST);
    if (request.timeoutMs <= 0 || request.timeoutMs > config.number("transaction.max.timeout.ms")) {
      return refused(ErrorCode.INVALID_TRANSACTION_TIMEOUT);
    }
    const { errorCode, transaction } = await this.#carryOut(
      request.transactionalId,
      (known, lastEpoch, situation) => planInit(known, lastEpoch, request, situation),
    );
    if (errorCode !== ErrorCode.NONE) return refused(errorCode);
    // The open transaction of the id is being aborted now.
    if (transaction!.state !== TransactionState.EMPTY) return refused(ErrorCode.CONCURRENT_TRANSACTIONS);
    return answered(transaction!);
  }

  /**
   * Makes partitions part of the producer's transaction, which begins with the first. While the last one
   * is being completed, waits for that as long as Kafka's brokers do among themselves.
   */
  async addPartitions(request: AddRequest): Promise<ErrorCode> {
    const { clock, store: { config } } = this.#options;
    const { clientVersion, partitions, transactionalId } = request;
    if (transactionalId === "") return ErrorCode.INVALID_REQUEST;
    const deadline = clock.monotonicMs() + config.number("add.partitions.to.txn.retry.backoff.max.ms");
    for (;;) {
      const { errorCode } = await this.#carryOut(
        transactionalId,
        (known, _, situation) => planAddPartitions(known, request, partitions, clientVersion, situation),
      );
      const leftMs = deadline - clock.monotonicMs();
      if (errorCode !== ErrorCode.CONCURRENT_TRANSACTIONS || leftMs <= 0) return errorCode;
      if (!await this.waitForCompletion(transactionalId, leftMs)) return errorCode;
    }
  }

  /**
   * Whether each partition is part of the producer's transaction, in the order asked:
   * TRANSACTION_ABORTABLE where it is not.
   */
  async verifyPartitions(request: PartitionsRequest): Promise<readonly ErrorCode[]> {
    const { partitions, transactionalId } = request;
    const forAll = (errorCode: ErrorCode) => partitions.map(() => errorCode);
    if (transactionalId === "") return forAll(ErrorCode.INVALID_REQUEST);
    const { errorCode, transaction } = await this.#carryOut(transactionalId, (known) =>
      refuseProducer(known, request) ?? { kind: "answer", errorCode: ErrorCode.NONE });
    if (errorCode !== ErrorCode.NONE) return forAll(errorCode);
    const known = transaction!.partitions;
    return partitions.map(({ topic, index }) =>
      known.get(topic)?.has(index) === true ? ErrorCode.NONE : ErrorCode.TRANSACTION_ABORTABLE);
  }

  /**
   * For the leader of partitions, which asks whoever coordinates the transaction, here or elsewhere: adds
   * them, or only looks whether they are part of it.
   */
  async confirmPartitions(request: PartitionsRequest, isAdding: boolean): Promise<readonly ErrorCode[]> {
    const { nodeId, peers } = this.#options.store;
    const { partitions, transactionalId } = request;
    const coordinator = peers === null ? nodeId : this.#coordinator.leaderFor(transactionalId);
    if (peers !== null && coordinator !== nodeId) {
      const statePartition = this.partitionOf(transactionalId);
      if (coordinator >= 0) return confirmAt(peers, coordinator, { ...request, statePartition }, isAdding);
      return partitions.map(() => ErrorCode.COORDINATOR_NOT_AVAILABLE);
    }
    if (!isAdding) return this.verifyPartitions(request);
    const errorCode = await this.addPartitions({ ...request, clientVersion: 2 });
    return partitions.map(() => errorCode);
  }

  /**
   * For TxnOffsetCommit of version `apiVersion`: that records of this transaction may be written to a
   * partition. From version 5 on it is added to the transaction; before, AddOffsetsToTxn must have done so
   * (and unless transaction.partition.verification.enable, nobody looks). The write itself is made as one
   * of a verified producer: should the transaction end before, it is refused.
   */
  async ensureInTransaction(
    transactionalId: string,
    producer: ProducerIdAndEpoch,
    { topic, index }: TopicPartition,
    apiVersion: number,
  ): Promise<ErrorCode> {
    const { config, partitions } = this.#options.store;
    const isAdding = apiVersion >= OFFSETS_ADD_SINCE_VERSION;
    const partition = partitions.find(topic, index);
    if (partition === undefined) return ErrorCode.COORDINATOR_NOT_AVAILABLE;
    const guard = partition.startVerification({ ...producer, baseSequence: NO_SEQUENCE }, isAdding);
    if (!(guard instanceof VerificationGuard)) return guard.errorCode;
    const isAsked = isAdding || config.flag("transaction.partition.verification.enable");
    if (guard === ONGOING_ONLY || !isAsked) return ErrorCode.NONE;
    const { producerEpoch, producerId } = producer;
    const request = { transactionalId, producerId, producerEpoch, partitions: [{ topic, index }] };
    const errorCode = (await this.confirmPartitions(request, isAdding))[0]!;
    if (errorCode === ErrorCode.PRODUCER_FENCED) return ErrorCode.INVALID_PRODUCER_EPOCH;
    const isUnknown = errorCode === ErrorCode.TRANSACTION_ABORTABLE &&
      apiVersion < OFFSETS_ABORTABLE_SINCE_VERSION;
    return isUnknown ? ErrorCode.INVALID_TXN_STATE : errorCode;
  }

  /** Answers as soon as the outcome is durable; markers follow. */
  async endTransaction(transactionalId: string, request: EndRequest): Promise<ProducerAnswer> {
    if (transactionalId === "") return refused(ErrorCode.INVALID_REQUEST);
    const { errorCode, transaction } = await this.#carryOut(
      transactionalId,
      (known, _, situation) => planEnd(known, request, situation),
    );
    if (errorCode !== ErrorCode.NONE) return refused(errorCode);
    return answered(transaction!);
  }

  // Looking

  async describe(transactionalId: string): Promise<Outcome> {
    if (transactionalId === "") return { errorCode: ErrorCode.INVALID_REQUEST, transaction: null };
    return this.#carryOut(transactionalId, (known) => ({
      kind: "answer",
      errorCode: known === null ? ErrorCode.TRANSACTIONAL_ID_NOT_FOUND : ErrorCode.NONE,
    }));
  }

  async list(filter: ListFilter): Promise<Listed> {
    try {
      const matcher = new ListMatcher(filter);
      const { clock } = this.#options;
      const shards = await this.#coordinator.allShards();
      const nowMs = clock.wallMs();
      const transactions: Transaction[] = [];
      const turn = new Turn(clock);
      let looked = 0;
      for (const { state } of shards) {
        for (const { transaction } of state.transactions.values()) {
          if (matcher.matches(transaction, nowMs)) transactions.push(transaction);
          // To match a pattern may take as long as a slice.
          const isLooked = ++looked % LISTED_PER_LOOK === 0 || matcher.hasPattern;
          if (!isLooked || !turn.isOver) continue;
          await turn.next();
        }
      }
      return { errorCode: ErrorCode.NONE, unknownStates: matcher.unknownStates, transactions };
    } catch (error) {
      return { errorCode: codeOf(error), unknownStates: [], transactions: [] };
    }
  }

  // Inside

  get #serverVersion(): number {
    return this.#options.store.image.features.get(TRANSACTION_VERSION_FEATURE) ?? 0;
  }

  async #carryOut(transactionalId: string, planner: Planner): Promise<Outcome> {
    try {
      let freshId: number | null = null;
      for (;;) {
        const { state } = await this.#coordinator.shardFor(transactionalId);
        const entry = state.transactions.get(transactionalId);
        const plan = planner(entry?.transaction ?? null, lastEpochOf(entry), this.#situation(freshId));
        if (plan.kind === "needsProducerId") {
          freshId = await this.#allocateProducerId();
          continue; // the id may have moved on meanwhile
        }
        if (plan.kind === "store") {
          const isNew = entry === undefined && !this.attendedIds.has(transactionalId);
          const { stateMemory } = this.#options.store.environment;
          const full = isNew ? stateMemory.admit("transactions", transactionBytes(plan.next)) : null;
          if (full !== null) throw full;
          await state.store(plan.next, plan.lastEpoch);
          return { errorCode: ErrorCode.NONE, transaction: plan.next };
        }
        // This error ends a producer. A deposed coordinator may lack its ID, but can commit no tombstone.
        const isUnknown = entry === undefined && plan.errorCode === ErrorCode.INVALID_PRODUCER_ID_MAPPING;
        await (isUnknown && this.#options.store.peers !== null
          ? state.forget(transactionalId)
          : state.settled());
        return { errorCode: plan.errorCode, transaction: entry?.transaction ?? null };
      }
    } catch (error) {
      return { errorCode: codeOf(error), transaction: null };
    }
  }

  #situation(freshId: number | null): Situation {
    return { nowMs: this.#options.clock.wallMs(), freshId, serverVersion: this.#serverVersion };
  }

  /** Clients come again after the code it rejects with; a storage error they would take for the end. */
  async #allocateProducerId(): Promise<number> {
    try {
      return await this.#options.store.allocateProducerId();
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error;
      throw new KafkaError(ErrorCode.COORDINATOR_NOT_AVAILABLE, `no producer id: ${error.message}`, error);
    }
  }

  /** False: it is not being completed here, so that there is nothing to wait for. */
  async waitForCompletion(transactionalId: string, waitMsMax: number): Promise<boolean> {
    try {
      const { state } = await this.#coordinator.shardFor(transactionalId);
      await state.whenCompleted(transactionalId, waitMsMax);
      return true;
    } catch (error) {
      if (error instanceof KafkaError) return false;
      throw error;
    }
  }

  /** A few at a time: after a long stop all that were open may be due at once. */
  async #abortTimedOut(state: TransactionShard): Promise<void> {
    if (this.#aborting.has(state)) return;
    this.#aborting.add(state);
    try {
      const nowMs = this.#options.clock.wallMs();
      const due = [...state.ongoing.values()].filter((transaction) => isTimedOut(transaction, nowMs));
      for (let at = 0; at < due.length; at += ABORTED_AT_ONCE) {
        // An abort does its work after an await, so no shard would find the turn over.
        if (due.length > ABORTED_WITHOUT_TURN_MAX) await state.turn.next();
        const few = due.slice(at, at + ABORTED_AT_ONCE);
        await Promise.all(few.map((transaction) => this.#abort(transaction)));
      }
      this.#meetNextTimeout(state);
    } finally {
      this.#aborting.delete(state);
    }
  }

  /** Readers wait for a dead producer's transaction, so one that times out before the next check gets its own. */
  #meetNextTimeout(state: TransactionShard): void {
    const { clock, store } = this.#options;
    const [nowMs, checkMs] = [clock.wallMs(), store.config.number(ABORT_INTERVAL)];
    const waits = state.ongoing.values().map(({ startedMs, timeoutMs }) => startedMs + timeoutMs + 1 - nowMs);
    const waitMs = waits
      .filter((ms) => ms > 0)
      .reduce((least, ms) => Math.min(least, Math.max(ms, CHECK_GAP_MS_MIN)), checkMs);
    if (waitMs === checkMs || this.#awaitsTimeout.has(state)) return;
    this.#awaitsTimeout.add(state);
    this.#lifetime.after(waitMs, () => {
      this.#awaitsTimeout.delete(state);
      if ([...this.#coordinator.loadedShards()].some((shard) => shard.state === state)) void this.#abortTimedOut(state);
    });
  }

  async #abort(timedOut: Transaction): Promise<void> {
    const { transactionalId, startedMs, producerId } = timedOut;
    const { errorCode } = await this.#carryOut(transactionalId, (known, _, situation) => {
      const isStill = known?.producerId === producerId && isTimedOut(known, situation.nowMs);
      if (isStill && !this.attendedIds.has(transactionalId)) return planFence(known, situation);
      return { kind: "answer", errorCode: ErrorCode.INVALID_TXN_STATE };
    });
    if (errorCode !== ErrorCode.NONE) return; // the next look finds it, if it is still open
    this.#options.logger.info("a transaction was open for too long and is aborted", {
      transactionalId, producerId, openMs: this.#options.clock.wallMs() - startedMs,
    });
  }

  async #forgetExpired(state: TransactionShard): Promise<void> {
    try {
      await state.forgetExpired(this.#options.store.config.number("transactional.id.expiration.ms"));
    } catch (error) {
      this.#options.logger.warn(`expired transactional ids stay for now: ${String(error)}`);
    }
  }
}

function lastEpochOf(entry: Entry | undefined): number {
  return entry?.lastEpoch ?? NO_PRODUCER_EPOCH;
}

function refused(errorCode: ErrorCode): ProducerAnswer {
  return { errorCode, producerId: NO_PRODUCER_ID, producerEpoch: NO_PRODUCER_EPOCH };
}

function answered(transaction: Transaction): ProducerAnswer {
  return { errorCode: ErrorCode.NONE, ...producerAfter(transaction) };
}

/** A record that the log finds too large is nothing that a client could help. */
function codeOf(error: unknown): ErrorCode {
  if (!(error instanceof KafkaError)) throw error;
  return error.errorCode === ErrorCode.MESSAGE_TOO_LARGE ? ErrorCode.UNKNOWN_SERVER_ERROR : error.errorCode;
}
