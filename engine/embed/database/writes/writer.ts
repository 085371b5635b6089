import type { Store } from "../../../cluster/store/store.ts";
import { ignore } from "../../../io/async/wait.ts";
import { keepProcessAlive } from "../../../io/keep_alive.ts";
import { OFFSETS_TOPIC } from "../../../server/coordinators/runtime/internal_topic.ts";
import type { Coordinators } from "../../../server/kafka/coordinators.ts";
import type { RecordAddress } from "../api.ts";
import { compress, makeTransactional, needsCompression, refusedBatch, validate } from "./batches.ts";
import type { Condition } from "./conditions.ts";
import { SharedTransaction, TransactionalProducer } from "./transactions.ts";
import type { Ordered, PlannedBatch, Write } from "./write.ts";

/** A write that has its offsets. The wrapper keeps `await` from waiting for `done`. */
interface Appended {
  readonly done: Promise<RecordAddress[]>;
}

/**
 * Executes the writes of a data directory. A single batch or a single position is atomic by itself, and anything
 * more is a transaction.
 *
 * Invariants:
 *  W1  writes that share a partition or a position are appended in call order
 *  W2  a write's conditions are verified and all its batches appended in one synchronous step
 *  W3  a write never waits for a condition while it is a member of a transaction, which the condition may depend on
 *  W4  once a transaction starts to commit, new reads wait for its markers, which reach the partitions one by one
 */
export class Writer {
  /** Resolves when the transaction that is committing has ended. Null if there is none. */
  committing: Promise<void> | null = null;
  readonly #store: Store;
  readonly #coordinators: Coordinators;
  readonly #producer: TransactionalProducer;
  #transaction: SharedTransaction | null = null;
  /** Resolves when the producer is free. */
  #producerFree: Promise<void> = Promise.resolve();

  constructor(store: Store, coordinators: Coordinators) {
    this.#store = store;
    this.#coordinators = coordinators;
    this.#producer = new TransactionalProducer(store, coordinators);
  }

  /** May also throw synchronously. */
  write(write: Write): Promise<RecordAddress[]> {
    const { batches, conditions, saves } = write;
    if (batches.length + saves.length === 0) return Promise.resolve([]);
    const [first] = batches;
    const isReady =
      batches.length === 1 &&
      saves.length === 0 &&
      first!.target.lastWrite === null &&
      !needsCompression(first!) &&
      areDecidable(conditions);
    return isReady ? this.#appendAlone(write).done : this.#writeInOrder(write);
  }

  /** Ends the transaction that a crash has left open, which would hold readers back until it times out. */
  recover(): Promise<void> {
    const recovered = this.#producerFree.then(() => this.#producer.initialize());
    this.#producerFree = recovered.catch(ignore);
    return recovered;
  }

  /** Includes a transaction whose members have all failed their conditions. */
  idle(): Promise<void> {
    return this.#producerFree;
  }

  async #writeInOrder(write: Write): Promise<RecordAddress[]> {
    const { batches, saves } = write;
    const ordered = new Set<Ordered>([
      ...batches.map(({ target }) => target),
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
        appended = await this.#append(write);
      } finally {
        for (const each of ordered) if (each.lastWrite === turn.promise) each.lastWrite = null;
        turn.resolve();
      }
      return await appended.done;
    } finally {
      mayEnd();
    }
  }

  async #append(write: Write): Promise<Appended> {
    const { batches, conditions, saves } = write;
    if (batches.length === 0 && saves.length === 1) {
      await saves[0]!.store(null);
      saves[0]!.committed();
      return { done: Promise.resolve([]) };
    }
    for (;;) {
      while (!areDecidable(conditions)) await conditions.find(({ isDecidable }) => !isDecidable)!.prepare(); // W3
      if (batches.length === 1 && saves.length === 0) return this.#appendAlone(write);
      this.#check(write);
      const transaction = this.#joinTransaction();
      try {
        await transaction.add([
          ...batches.map(({ target }) => target.partition),
          ...saves.map(({ groupId }) => ({
            topic: OFFSETS_TOPIC.name,
            index: this.#coordinators.groups.partitionOf(groupId),
          })),
        ]);
        if (areDecidable(conditions)) return this.#appendTogether(write, transaction);
      } finally {
        transaction.leave();
      }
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

  #check({ batches, conditions }: Write): void {
    for (const batch of batches) validate(batch, this.#store.clock.wallMs());
    for (const condition of conditions) condition.verify();
  }

  /** W2 */
  #appendAlone({ batches, conditions }: Write): Appended {
    const batch = batches[0]!;
    batch.target.requireServed();
    for (const condition of conditions) condition.verify();
    const addresses: RecordAddress[] = [];
    const done = appendBatch(batch, addresses).then(() => {
      acknowledge(batch, addresses);
      return addresses;
    });
    return { done };
  }

  /** W2 */
  #appendTogether(write: Write, transaction: SharedTransaction): Appended {
    const { batches, saves } = write;
    const { producer } = transaction;
    this.#check(write);
    const addresses = new Array<RecordAddress>(
      batches.reduce((sum, { resultIndexes }) => sum + resultIndexes.length, 0),
    );
    try {
      for (const batch of batches) {
        const sequence = producer.nextSequence(batch.target.partition, batch.resultIndexes.length);
        makeTransactional(batch.bytes, producer.current, sequence);
        transaction.include(appendBatch(batch, addresses));
      }
      for (const save of saves) transaction.include(save.store(producer.current));
    } catch (error) {
      transaction.include(Promise.reject(error));
    }
    // W4
    transaction.beforeCommit(() => {
      for (const batch of batches) acknowledge(batch, addresses);
      this.committing ??= transaction.done.catch(ignore).then(() => void (this.committing = null));
    });
    const done = transaction.done.then(() => {
      for (const save of saves) save.committed();
      return addresses;
    });
    return { done };
  }
}

function areDecidable(conditions: readonly Condition[]): boolean {
  return conditions.every(({ isDecidable }) => isDecidable);
}

/** Fills in the batch's addresses. The result resolves when the batch is durable. */
function appendBatch(batch: PlannedBatch, addresses: RecordAddress[]): Promise<void> {
  const { earlyWriter, partition } = batch.target;
  const result = partition.append([batch.bytes], "client");
  if (!result.ok) throw refusedBatch(batch, result);
  let offset: number = result.baseOffset;
  for (const index of batch.resultIndexes) {
    addresses[index] = { topic: partition.topic, partition: partition.index, offset: offset++ };
  }
  return earlyWriter.appended(result.settled);
}

function acknowledge({ resultIndexes, target }: PlannedBatch, addresses: readonly RecordAddress[]): void {
  target.acknowledgedEnd = Math.max(target.acknowledgedEnd, addresses[resultIndexes.at(-1)!]!.offset + 1);
}
