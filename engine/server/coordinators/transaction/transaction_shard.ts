import { assert } from "../../../core/base/assert.ts";
import { weightOf } from "../../../core/base/weight.ts";
import type { StateMemory } from "../../../io/state_memory.ts";
import { Lifetime } from "../../../io/async/lifetime.ts";
import type { Turn } from "../../../io/async/turn.ts";
import { ignore } from "../../../io/async/wait.ts";
import type { Cancel } from "../../../io/clock.ts";
import { writeInTurns } from "../runtime/bulk_writes.ts";
import type { RecordWalk } from "../runtime/bulk_writes.ts";
import type { Shard } from "../runtime/shard.ts";
import type { StateMachine, StateRecord } from "../runtime/state_machine.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { KafkaError } from "../../../core/model/errors.ts";
import { NO_PRODUCER_EPOCH } from "../../../core/model/record_batch.ts";
import { WireError } from "../../../core/wire/wire_error.ts";
import { MARKER_RETRY_MS, writeMarkers } from "./marker_writer.ts";
import type { MarkerTools } from "./marker_writer.ts";
import { eachPartition } from "./transaction.ts";
import type { Transaction } from "./transaction.ts";
import {
  parseTransactionRecord,
  tombstone,
  transactionRecord,
  valueVersionOf,
} from "./transaction_records.ts";
import { TransactionState, isPreparing } from "./transaction_state.ts";
import { complete, isExpired } from "./transitions.ts";

export interface ShardTools extends MarkerTools {
  /** transaction.version as the cluster has finalized it. */
  serverVersion(): number;
  /** Whether the id is that of a database in this process. */
  isAttended(transactionalId: string): boolean;
  readonly memory: StateMemory;
}

/** An id's entries in the maps. */
const ENTRY_BYTES = 100;

/** Estimates its memory. */
export function transactionBytes(transaction: Transaction | null | undefined): number {
  return transaction == null ? 0 : ENTRY_BYTES + weightOf(transaction);
}

/** A transactional id of this shard. */
export interface Entry {
  readonly transaction: Transaction;
  /** See Plan: lives as long as the process. */
  readonly lastEpoch: number;
}

/**
 * TransactionShard: the transactional ids of one partition of `__transaction_state`.
 *
 *   store(Prepare*) -> durable -> markers in every partition, durable -> store(Complete*)
 *
 * Invariants:
 *  T1  an id in Prepare* is being completed, at once after a restart; nothing else changes it meanwhile
 *  T2  no marker is written before the outcome is durable, Complete* not before all markers are
 *  T3  what `transactions` shows was appended, but may not be durable: answers wait for `settled`
 *
 * Owner: a PartitionShard. Concurrency: between two awaits. Errors: KafkaError, as Shard.write says.
 */
export class TransactionShard implements StateMachine {
  readonly transactions = new Map<string, Entry>();
  /** The transactions that can time out, by id. */
  readonly ongoing = new Map<string, Transaction>();
  readonly #shard: Shard<TransactionShard>;
  readonly #tools: ShardTools;
  /** Ids that are being completed, and who waits for that. */
  readonly #completing = new Map<string, Set<() => void>>();
  /** For the record that is replayed right after it was appended. */
  #lastEpoch: number | null = NO_PRODUCER_EPOCH;
  #bytes = 0;
  /** Stops when the shard is unloaded. */
  readonly #lifetime: Lifetime;

  constructor(shard: Shard<TransactionShard>, tools: ShardTools) {
    this.#shard = shard;
    this.#tools = tools;
    this.#lifetime = new Lifetime(tools.clock);
  }

  replay(record: StateRecord): void {
    const parsed = this.#parse(record);
    if (parsed === null) return;
    const { transaction, transactionalId } = parsed;
    this.#bytes -= transactionBytes(this.transactions.get(transactionalId)?.transaction);
    this.#bytes += transactionBytes(transaction);
    if (transaction?.state === TransactionState.ONGOING) this.ongoing.set(transactionalId, transaction);
    else this.ongoing.delete(transactionalId);
    if (transaction === null) {
      this.transactions.delete(transactionalId);
      return;
    }
    const before = this.transactions.get(transactionalId)?.lastEpoch ?? NO_PRODUCER_EPOCH;
    this.transactions.set(transactionalId, { transaction, lastEpoch: this.#lastEpoch ?? before });
  }

  /** Nothing in this topic is transactional itself. */
  endTransaction(): void {}

  loaded(): void {
    this.#lifetime.onStop(this.#tools.memory.track("transactions", () => this.#bytes));
    for (const [id, { transaction }] of this.transactions) {
      if (isPreparing(transaction.state)) this.#beginCompletion(id, Promise.resolve());
    }
  }

  unloaded(): void {
    this.#lifetime.stop();
    for (const transactionalId of [...this.#completing.keys()]) this.#endCompletion(transactionalId);
  }

  /** Everything that `transactions` shows now is durable when this resolves. */
  settled(): Promise<void> {
    return this.#shard.write([]);
  }

  /**
   * The next state of an id: to be seen at once, durable when this resolves. Once an outcome is durable,
   * it is carried out. `lastEpoch`: see Plan.
   */
  store(next: Transaction, lastEpoch: number | null): Promise<void> {
    const before = this.transactions.get(next.transactionalId);
    const record = transactionRecord(next, valueVersionOf(this.#tools.serverVersion()));
    this.#lastEpoch = lastEpoch;
    const durable = this.#shard.write([record]);
    this.#lastEpoch = NO_PRODUCER_EPOCH;
    const isAppended = this.transactions.get(next.transactionalId) !== before;
    if (!isAppended) return durable;
    // In this very turn: who is next may already be on its way, and begins another completion.
    if (isPreparing(next.state)) this.#beginCompletion(next.transactionalId, durable);
    else this.#endCompletion(next.transactionalId);
    return durable;
  }

  get turn(): Turn {
    return this.#shard.turn;
  }

  forget(transactionalId: string): Promise<void> {
    return this.#shard.write([tombstone(transactionalId)]);
  }

  forgetExpired(expirationMs: number): Promise<void> {
    return writeInTurns(this.#shard, this.#expired(expirationMs));
  }

  *#expired(expirationMs: number): RecordWalk {
    const { expiryMs } = this.#shard;
    for (const { transaction } of this.transactions.values()) {
      const isOver = isExpired(transaction, expiryMs, expirationMs);
      if (isOver) this.#tools.memory.dropped.transactions++;
      yield isOver ? tombstone(transaction.transactionalId) : null;
    }
  }

  /** Resolves when the id is not being completed any more, or after `waitMsMax`. */
  whenCompleted(transactionalId: string, waitMsMax: number): Promise<void> {
    const waiters = this.#completing.get(transactionalId);
    if (waiters === undefined || waitMsMax <= 0) return Promise.resolve();
    return new Promise<void>((resolve) => {
      let cancel: Cancel = () => {};
      const wake = () => {
        cancel();
        waiters.delete(wake);
        resolve();
      };
      cancel = this.#tools.clock.after(waitMsMax, wake);
      waiters.add(wake);
    });
  }

  #beginCompletion(transactionalId: string, durable: Promise<void>): void {
    assert(!this.#completing.has(transactionalId), "an id is completed twice at once", transactionalId);
    this.#completing.set(transactionalId, new Set());
    this.#complete(transactionalId, durable).catch((error: unknown) => {
      // A write that fails unloads the shard, whose next load begins here again.
      if (!(error instanceof KafkaError)) throw error;
      this.#tools.logger.warn(`the end of a transaction was put off: ${error.message}`);
    });
  }

  #endCompletion(transactionalId: string): void {
    const waiters = this.#completing.get(transactionalId);
    this.#completing.delete(transactionalId);
    for (const wake of waiters ?? []) wake();
  }

  /** Resolves when Complete* is appended (T2), or the shard is unloaded. */
  async #complete(transactionalId: string, durable: Promise<void>): Promise<void> {
    await this.#outlastTimeouts(durable);
    const { clock, logger } = this.#tools;
    const { transaction } = this.transactions.get(transactionalId)!;
    const end = {
      producerId: transaction.producerId,
      producerEpoch: transaction.producerEpoch,
      coordinatorEpoch: this.#shard.epoch,
      committed: transaction.state === TransactionState.PREPARE_COMMIT,
      transactionVersion: transaction.clientVersion,
      // A reader in another process tells by their timestamp which markers belong to one atomic write.
      ...(this.#tools.isAttended(transactionalId) && { timestamp: transaction.updatedMs }),
    };
    const partitions = eachPartition(transaction.partitions);
    if (!await writeMarkers(this.#tools, end, partitions, this.#lifetime)) return;
    while (!this.#lifetime.isStopped) {
      const stored = this.store(complete(transaction, clock.wallMs()), null);
      const isAppended = !this.#completing.has(transactionalId);
      if (isAppended) {
        stored.catch(ignore); // it is late, or has unloaded the shard, which tells
        return;
      }
      // Refused: max.message.bytes was lowered, say. Nothing else would end this state (T1).
      await stored.catch((error: unknown) => {
        logger.warn(`the end of a transaction cannot be stored: ${String(error)}`, { transactionalId });
      });
      await this.#lifetime.sleep(MARKER_RETRY_MS);
    }
  }

  /** A write that has timed out is still on its way, and nobody else would carry out its outcome (T1). */
  async #outlastTimeouts(durable: Promise<void>): Promise<void> {
    for (let written = durable; ; written = this.settled()) {
      try {
        return await written;
      } catch (error) {
        const isLate = error instanceof KafkaError && error.errorCode === ErrorCode.COORDINATOR_NOT_AVAILABLE;
        if (!isLate) throw error;
      }
      await this.#lifetime.sleep(MARKER_RETRY_MS);
      if (this.#lifetime.isStopped) return;
    }
  }

  #parse(record: StateRecord) {
    try {
      return parseTransactionRecord(record);
    } catch (error) {
      if (!(error instanceof WireError)) throw error;
      const fields = { partition: this.#shard.index, reason: error.message };
      this.#tools.logger.error("a record of __transaction_state cannot be read and is passed over", fields);
      return null;
    }
  }
}
