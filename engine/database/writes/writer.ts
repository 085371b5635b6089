import type { DeletionGuard } from "../../cluster/store/metadata_changes.ts";
import type { Store } from "../../cluster/store/store.ts";
import { ignore } from "../../io/async/wait.ts";
import { keepProcessAlive } from "../../io/keep_alive.ts";
import type { Coordinators } from "../../server/kafka/coordinators.ts";
import type { Log } from "../../storage/log/log.ts";
import type { Partition } from "../../storage/partition/partition.ts";
import { EarlyWriter } from "./early_writer.ts";
import type { RecordAddress } from "../records.ts";
import { appendBatch, compress, makeTransactional, needsCompression, planBatches, validate } from "./batches.ts";
import type { Condition } from "./conditions.ts";
import { JournalCommits } from "./journal_commits.ts";
import { tombstonesElsewhere } from "./tombstones.ts";
import { SharedTransaction, TransactionalProducer } from "./transactions.ts";
import type { Ordered, PlannedBatch, Write } from "./write.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import { owned } from "../owned_partition.ts";
import type { OwnedPartition } from "../owned_partition.ts";

/** A write that has its offsets. The wrapper keeps `await` from waiting for `done`. */
interface Appended {
  readonly done: Promise<RecordAddress[]>;
}

/**
 * Executes the writes of a data directory. A single batch or a single position is atomic by itself, and anything
 * more is a transaction. The journal commits those that it can, and the transaction coordinator the others.
 *
 * Invariants:
 *  W1  writes that share a partition or a position are appended in call order
 *  W2  a write's conditions are verified and all its batches appended in one synchronous step
 *  W3  a write never waits for a condition while it is a member of a transaction, which the condition may depend on
 *  W4  once the coordinator starts to commit, new reads wait for its markers, which reach the partitions one by one
 *  W5  a write is acknowledged only after this database's earlier transactions in its partitions have ended, because
 *      they hide it from other processes
 *  W6  a topic is deleted only while no commit that other writes share has a part in it
 *  W7  a write with deletions or late records counts as one to every partition of their topics, where it looks for keys
 */
export class Writer implements DeletionGuard {
  /** Resolves when the transaction that is committing has ended. Null if there is none. */
  committing: Promise<void> | null = null;
  readonly #store: Store;
  readonly #journal: JournalCommits;
  readonly #producer: TransactionalProducer;
  /** The topics of each deletion that is under way. */
  readonly #leaving = new Set<readonly string[]>();
  /** For the logs of positions. */
  readonly #earlyWriters = new WeakMap<Log, EarlyWriter>();
  #transaction: SharedTransaction | null = null;
  /** Resolves when the producer is free. */
  #producerFree: Promise<void> = Promise.resolve();

  constructor(store: Store, coordinators: Coordinators) {
    this.#store = store;
    this.#journal = new JournalCommits(store);
    this.#producer = new TransactionalProducer(store, coordinators);
  }

  /** May also throw synchronously. */
  write(write: Write): Promise<RecordAddress[]> {
    const { batches, conditions, late, saves } = write;
    if (batches.length + saves.length + conditions.length === 0 && late === undefined) return Promise.resolve([]);
    const isReady =
      late === undefined &&
      (write.deletions?.length ?? 0) === 0 &&
      batches.every((batch) => batch.target.lastWrite === null && !needsCompression(batch)) &&
      conditions.every(({ target }) => target.lastWrite === null) &&
      saves.every(({ position }) => position.lastWrite === null) &&
      firstUndecidable(write) === undefined;
    const appended = isReady ? this.#appendNow(write) : null;
    return appended === null || typeof appended === "string" ? this.#writeInOrder(write) : appended.done;
  }

  /** For another process's write, whose conditions are decidable. Null if the journal cannot commit it. */
  commitJointly(write: Write): Promise<RecordAddress[]> | null {
    const addresses: RecordAddress[] = [];
    this.#refuseLeaving(write);
    this.#check(write);
    const plan = this.#journal.plan(write);
    return plan && this.#journal.commit(write, plan, addresses).then(() => addresses);
  }

  /** Ends the transaction that a crash has left open, which would hold readers back until it times out. */
  recover(): Promise<void> {
    const recovered = this.#producerFree.then(() => this.#producer.initialize());
    this.#producerFree = recovered.catch(ignore);
    return recovered;
  }

  /** W6 */
  async deleting<Result>(topics: readonly string[], remove: () => Promise<Result>): Promise<Result> {
    this.#leaving.add(topics);
    try {
      await Promise.all([this.#journal.idle(), this.#producerFree]);
      return await remove();
    } finally {
      this.#leaving.delete(topics);
    }
  }

  /** Also waits for a transaction whose members have all failed their conditions. */
  async close(): Promise<void> {
    await this.#producerFree;
    this.#producer.close();
  }

  async #writeInOrder(write: Write): Promise<RecordAddress[]> {
    const { batches, deletions = [], late, saves } = write;
    const resultCount = batches.reduce((sum, { resultIndexes }) => sum + resultIndexes.length, 0);
    const searched = new Set([...deletions.map(({ topic }) => topic), ...(late?.topics ?? [])]);
    const ordered = new Set<Ordered>([
      ...[...searched].flatMap(({ all }) => all.map(owned)), // W7
      ...batches.map(({ target }) => target),
      ...write.conditions.map(({ target }) => target),
      ...saves.map(({ position }) => position),
    ]);
    const earlier = Promise.all(Array.from(ordered, ({ lastWrite }) => lastWrite));
    const turn = Promise.withResolvers<void>();
    for (const each of ordered) each.lastWrite = turn.promise;
    const mayEnd = keepProcessAlive();
    try {
      let appended: Appended;
      try {
        await Promise.all(batches.filter(needsCompression).map(compress)).finally(() => earlier); // W1
        if (searched.size > 0)
          write = { ...write, batches: [...(await this.#planLate(write, resultCount)), ...batches] };
        appended = await this.#append(write);
      } finally {
        for (const each of ordered) if (each.lastWrite === turn.promise) each.lastWrite = null;
        turn.resolve();
      }
      const addresses = await appended.done;
      return addresses.length > resultCount ? addresses.slice(0, resultCount) : addresses;
    } finally {
      mayEnd();
    }
  }

  /** Their results are numbered from `firstResult`. */
  async #planLate({ deletions = [], late }: Write, firstResult: number): Promise<PlannedBatch[]> {
    const { clock } = this.#store;
    const records = [...((await late?.plan()) ?? []), ...(await tombstonesElsewhere(deletions, clock))];
    const batches = planBatches(records, owned, clock.wallMs()).map((batch) => ({
      ...batch,
      resultIndexes: batch.resultIndexes.map((index) => firstResult + index),
    }));
    await Promise.all(batches.filter(needsCompression).map(compress));
    return batches;
  }

  async #append(write: Write): Promise<Appended> {
    for (;;) {
      for (let next = firstUndecidable(write); next !== undefined; next = firstUndecidable(write)) {
        await next.prepare(); // W3
      }
      const appended = this.#appendNow(write);
      if (typeof appended !== "string") return appended;
      if (appended === "needs a producer id") {
        await this.#journal.initialize();
        continue;
      }
      const transaction = this.#joinTransaction();
      try {
        await transaction.add([
          ...write.batches.map(({ target }) => target.partition),
          ...write.saves.map((save) => save.planned().partition),
        ]);
        if (firstUndecidable(write) === undefined) return this.#appendTogether(write, transaction);
      } finally {
        transaction.leave();
      }
    }
  }

  /** W2 */
  #appendNow(write: Write): Appended | "needs a producer id" | "needs the coordinator" {
    const { batches, saves } = write;
    const addresses: RecordAddress[] = [];
    if (batches.length + saves.length <= 1) {
      return ending(write, addresses, whenVisible(write, this.#appendAlone(write, addresses)));
    }
    if (this.#leaving.size > 0) this.#refuseLeaving(write);
    this.#check(write);
    const plan = this.#journal.plan(write);
    if (plan === null) return "needs the coordinator";
    if (!this.#journal.isInitialized) return "needs a producer id";
    return ending(write, addresses, whenVisible(write, this.#journal.commit(write, plan, addresses)));
  }

  /** W6 */
  #refuseLeaving({ batches }: Write): void {
    for (const { target } of batches) {
      const { topic } = target.partition;
      if (!this.#leaving.values().some((topics) => topics.includes(topic))) continue;
      throw new KafkaError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, `topic ${topic} is being deleted`);
    }
  }

  #joinTransaction(): SharedTransaction {
    if (this.#transaction?.isSealed !== false) {
      this.#transaction = new SharedTransaction(this.#store, this.#producer, this.#producerFree);
      this.#producerFree = this.#transaction.done.catch(ignore);
    }
    this.#transaction.join();
    return this.#transaction;
  }

  #check(write: Write): void {
    for (const batch of write.batches) validate(batch, this.#store.clock.wallMs());
    verify(write);
  }

  #appendAlone(write: Write, addresses: RecordAddress[]): Promise<void> {
    const [batch] = write.batches;
    batch?.target.requireServed();
    verify(write);
    if (batch !== undefined) return this.#early(batch.target.partition, appendBatch(batch, addresses).settled);
    const [save] = write.saves;
    if (save === undefined) return Promise.resolve();
    const durable = save.append(null, this.#store.clock.wallMs());
    return this.#early(save.planned().partition, durable);
  }

  /** Has an append written when the program pauses, and returns the promise to hand out for it. */
  #early({ log }: Partition, settled: Promise<void>): Promise<void> {
    let writer = this.#earlyWriters.get(log);
    if (writer === undefined) this.#earlyWriters.set(log, (writer = new EarlyWriter(log, this.#store.clock)));
    return writer.appended(settled);
  }

  /** W2 */
  #appendTogether(write: Write, transaction: SharedTransaction): Appended {
    const { batches, saves } = write;
    const { producer } = transaction;
    this.#check(write);
    const addresses: RecordAddress[] = [];
    try {
      for (const batch of batches) {
        const sequence = producer.nextSequence(batch.target.partition, batch.resultIndexes.length);
        makeTransactional(batch.bytes, producer.current, sequence);
        transaction.include(this.#early(batch.target.partition, appendBatch(batch, addresses).settled));
      }
      for (const save of saves) transaction.include(save.append(producer.current, this.#store.clock.wallMs()));
    } catch (error) {
      transaction.include(Promise.reject(error));
    }
    for (const { target } of batches) noteOpen(target, transaction);
    // W4
    transaction.beforeCommit(() => {
      for (const batch of batches) acknowledge(batch, addresses);
      this.committing ??= transaction.done.catch(ignore).then(() => void (this.committing = null));
    });
    return ending(write, addresses, transaction.done);
  }
}

function noteOpen(target: OwnedPartition, { done }: SharedTransaction): void {
  const clear = (): void => void (target.openTransaction === ended && (target.openTransaction = null));
  const ended: Promise<void> = (target.openTransaction = done.then(clear, clear));
}

/** W5 */
function whenVisible({ batches }: Write, durable: Promise<void>): Promise<void> {
  for (const { target } of batches) {
    const ended = target.openTransaction;
    if (ended !== null) return durable.then(() => ended);
  }
  return durable;
}

function firstUndecidable({ conditions, saves }: Write): Condition | undefined {
  if (conditions.length + saves.length === 0) return undefined;
  return conditions.find((each) => !each.isDecidable()) ?? saves.find((each) => !each.isDecidable());
}

function verify({ conditions, saves }: Write): void {
  for (const condition of conditions) condition.verify();
  for (const save of saves) save.verify();
}

function ending({ batches, saves }: Write, addresses: RecordAddress[], committed: Promise<void>): Appended {
  const done = committed.then(
    () => {
      for (const batch of batches) acknowledge(batch, addresses);
      for (const save of saves) save.ended(true);
      return addresses;
    },
    (error: unknown) => {
      for (const save of saves) save.ended(false);
      throw error;
    },
  );
  return { done };
}

function acknowledge({ resultIndexes, target }: PlannedBatch, addresses: readonly RecordAddress[]): void {
  target.acknowledgedEnd = Math.max(target.acknowledgedEnd, addresses[resultIndexes.at(-1)!]!.offset + 1);
}
