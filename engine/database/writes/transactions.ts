import type { Store } from "../../cluster/store/store.ts";
import { ErrorCode, errorName } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import { AwakeTime } from "../../io/async/awake_time.ts";
import { ignore, sleep, within } from "../../io/async/wait.ts";
import type { TransactionCoordinator } from "../../server/coordinators/transaction/transaction_coordinator.ts";
import type { TopicPartition } from "../../server/coordinators/transaction/transaction.ts";
import type { Coordinators } from "../../server/kafka/coordinators.ts";
import type { Partition } from "../../storage/partition/partition.ts";
import type { Producer } from "./write.ts";
import { TRANSACTIONAL_ID } from "../commit_decisions.ts";
import { damageBehind } from "../internal_damage.ts";
import { TRANSACTION_STATE_TOPIC } from "../../server/coordinators/runtime/internal_topic.ts";

/** A broker that opens the directory after a crash aborts the transaction after this time. */
const TIMEOUT_MS = 60_000;
const RETRY_MS = 5;
const POLL_MS = 500;
/** The protocol without an epoch bump per transaction works with every `transaction.version`. */
const CLIENT_VERSION = 0;
const SEQUENCE_MODULUS = 2 ** 31;

const RETRIABLE: readonly ErrorCode[] = [ErrorCode.COORDINATOR_LOAD_IN_PROGRESS, ErrorCode.CONCURRENT_TRANSACTIONS];
/** The id has expired, or an administrator has fenced it. */
const REPLACED: readonly ErrorCode[] = [ErrorCode.INVALID_PRODUCER_ID_MAPPING, ErrorCode.PRODUCER_FENCED];

/** Repeats a request while the coordinator is loading or completing a transaction, unless its disk has failed. */
async function untilDecided<Result>(
  store: Store,
  request: () => Promise<Result>,
  codeOf: (result: Result) => ErrorCode,
): Promise<Result> {
  for (const waited = new AwakeTime(store.clock); ; await sleep(store.clock, RETRY_MS)) {
    const result = await request();
    if (!RETRIABLE.includes(codeOf(result)) || store.disk.fault !== null || waited.hasPassed(TIMEOUT_MS)) return result;
  }
}

/** The transactional producer of a data directory. Its calls must not overlap. */
export class TransactionalProducer {
  readonly #store: Store;
  readonly #coordinators: Coordinators;
  #current: Producer | null = null;
  #sequences = new WeakMap<Partition, number>();

  constructor(store: Store, coordinators: Coordinators) {
    this.#store = store;
    this.#coordinators = coordinators;
  }

  /** Valid after `add`. */
  get current(): Producer {
    return this.#current!;
  }

  /** Also aborts the transaction that a crash has left open, or completes it if it was committed. */
  async initialize(): Promise<void> {
    if (this.#current !== null) return;
    await this.#coordinator.ensureTopic().catch((error: Error) => {
      throw new KafkaError(ErrorCode.KAFKA_STORAGE_ERROR, `no transaction could be started: ${error.message}`, error);
    });
    this.#coordinator.attendedIds.add(TRANSACTIONAL_ID);
    const timeoutMs = Math.min(TIMEOUT_MS, this.#store.config.number("transaction.max.timeout.ms"));
    const request = { transactionalId: TRANSACTIONAL_ID, timeoutMs, expected: null };
    const init = () => this.#coordinator.initProducerId(request);
    const { errorCode, ...producer } = await untilDecided(this.#store, init, (result) => result.errorCode);
    if (errorCode !== ErrorCode.NONE) {
      this.#coordinator.attendedIds.delete(TRANSACTIONAL_ID);
      throw this.#failure(errorCode, "no transaction could be started");
    }
    this.#current = producer;
    this.#sequences = new WeakMap();
  }

  async add(partitions: readonly TopicPartition[], isFirst: boolean): Promise<void> {
    await this.initialize();
    const request = { transactionalId: TRANSACTIONAL_ID, partitions, clientVersion: CLIENT_VERSION };
    const add = () => this.#coordinator.addPartitions({ ...this.current, ...request });
    let errorCode = await untilDecided(this.#store, add, (code) => code);
    if (isFirst && REPLACED.includes(errorCode)) {
      await this.reset();
      errorCode = await untilDecided(this.#store, add, (code) => code);
    }
    if (errorCode !== ErrorCode.NONE) throw this.#failure(errorCode, "the transaction failed, and nothing was written");
  }

  nextSequence(partition: Partition, recordCount: number): number {
    const sequence = this.#sequences.get(partition) ?? 0;
    this.#sequences.set(partition, (sequence + recordCount) % SEQUENCE_MODULUS);
    return sequence;
  }

  /**
   * Also waits for the markers, so that every reader sees the outcome. If the disk refuses them, the outcome still
   * stands: readers wait or fail, and the next open writes the markers.
   */
  async end(committed: boolean): Promise<void> {
    const request = { ...this.current, committed, clientVersion: CLIENT_VERSION };
    const { errorCode } = await this.#coordinator.endTransaction(TRANSACTIONAL_ID, request);
    if (errorCode !== ErrorCode.NONE) {
      const outcome = REPLACED.includes(errorCode)
        ? "was aborted by an administrator, and nothing was written"
        : "may or may not be committed";
      throw this.#failure(errorCode, `the transaction ${outcome}`);
    }
    const { clock, disk } = this.#store;
    for (const waited = new AwakeTime(clock); disk.fault === null && !waited.hasPassed(TIMEOUT_MS);) {
      const completed = this.#coordinator.waitForCompletion(TRANSACTIONAL_ID, TIMEOUT_MS);
      if ((await within(clock, POLL_MS, completed)) !== undefined) return;
    }
    // Whoever needs this transaction's end next starts a new epoch, and so hears of the failure.
    this.#current = null;
  }

  /** Leaves the id to the coordinator's timeouts. */
  close(): void {
    if (this.#current !== null) this.#coordinator.attendedIds.delete(TRANSACTIONAL_ID);
  }

  /** A new epoch aborts whatever is open, and restarts the sequence numbers. */
  reset(): Promise<void> {
    this.#current = null;
    return this.initialize();
  }

  get #coordinator(): TransactionCoordinator {
    return this.#coordinators.transactions;
  }

  #failure(errorCode: ErrorCode, text: string): Error {
    const damage = damageBehind(errorCode, this.#store, TRANSACTION_STATE_TOPIC.name);
    if (damage !== null) return damage;
    const { disk, environment } = this.#store;
    const reason = disk.fault?.message ?? environment.gate.reason ?? "its state could not be written";
    return new KafkaError(
      ErrorCode.KAFKA_STORAGE_ERROR,
      `${text}: ${reason}`,
      new KafkaError(errorCode, errorName(errorCode)),
    );
  }
}

/**
 * One Kafka transaction, shared by the writes that are ready at the same time so that they share its fsyncs.
 *
 *   join -> add -> append, `include` -> leave | the last member has left -> durable -> commit -> `done`
 */
export class SharedTransaction {
  readonly producer: TransactionalProducer;
  /** Settles when the transaction has ended. */
  readonly done: Promise<void>;
  /** New writes join the next transaction. */
  isSealed = false;
  readonly #store: Store;
  readonly #everyoneLeft = Promise.withResolvers<void>();
  readonly #added = new Set<string>();
  readonly #wanted = new Map<string, TopicPartition>();
  readonly #writes: Promise<unknown>[] = [];
  readonly #beforeCommit: (() => void)[] = [];
  #adding: Promise<void>;
  #members = 0;
  #isSealPlanned = false;

  /** It starts when `previous` has resolved. */
  constructor(store: Store, producer: TransactionalProducer, previous: Promise<void>) {
    this.#store = store;
    this.producer = producer;
    this.#adding = previous;
    this.done = this.#finish();
  }

  join(): void {
    this.#members++;
  }

  /** Resolves when the coordinator has durably recorded that these partitions are part of the transaction. */
  add(partitions: readonly TopicPartition[]): Promise<void> {
    for (const partition of partitions) {
      const name = `${partition.topic}-${partition.index}`;
      if (!this.#added.has(name)) this.#wanted.set(name, partition);
    }
    return (this.#adding = this.#adding.then(async () => {
      const wanted = [...this.#wanted].filter(([name]) => !this.#added.has(name));
      this.#wanted.clear();
      if (wanted.length === 0) return;
      await this.producer.add(
        wanted.map(([, partition]) => partition),
        this.#added.size === 0,
      );
      for (const [name] of wanted) this.#added.add(name);
    }));
  }

  /** The transaction commits only after `durable` has resolved, and aborts if it rejects. */
  include(durable: Promise<unknown>): void {
    durable.catch(ignore);
    this.#writes.push(durable);
  }

  /** Runs `action` before the first marker can make any of the transaction visible. */
  beforeCommit(action: () => void): void {
    this.#beforeCommit.push(action);
  }

  leave(): void {
    this.#members--;
    if (this.isSealed) return this.#endIfEmpty();
    if (this.#isSealPlanned) return;
    this.#isSealPlanned = true;
    // Writes that were queued behind this member join during the rest of the tick.
    this.#store.clock.atEndOfTick(() => {
      this.isSealed = true;
      this.#endIfEmpty();
    });
  }

  #endIfEmpty(): void {
    if (this.#members === 0) this.#everyoneLeft.resolve();
  }

  async #finish(): Promise<void> {
    await this.#everyoneLeft.promise;
    try {
      const outcomes = await Promise.allSettled([this.#adding, ...this.#writes]);
      for (const outcome of outcomes) if (outcome.status === "rejected") throw outcome.reason;
      for (const action of this.#beforeCommit) action();
      await this.producer.end(this.#writes.length > 0);
    } catch (error) {
      // If this fails too, the next transaction tries again.
      await this.producer.reset().catch(ignore);
      throw error;
    }
  }
}
