import { assert } from "../../../core/base/assert.ts";
import type { TimestampMs } from "../../../core/model/offsets.ts";
import { NO_PRODUCER_ID } from "../../../core/model/record_batch.ts";
import { PREVIOUS_STATES, TransactionState } from "./transaction_state.ts";

/** A partition of a topic, by name: a topic made anew under an old name takes the place of the old. */
export interface TopicPartition {
  readonly topic: string;
  readonly index: number;
}

/** Topic -> partitions. Never changed: a transaction with more partitions has another set. */
export type PartitionSet = ReadonlyMap<string, ReadonlySet<number>>;

export const NO_PARTITIONS: PartitionSet = new Map();

/**
 * Transaction: what is stored of a transactional id, as of one record of `__transaction_state`.
 *
 * Invariants:
 *  X1  producerEpoch is the latest that the id's producer has, or is about to hear of; older ones are fenced
 *  X2  partitions lists every partition that may hold records of the open transaction, and each of them
 *      gets a marker before the state is Complete*; it is empty in Empty and Complete*
 *  X3  nextProducerId is set only in Prepare*, when the epoch is used up: Complete* takes it over
 *
 * A value: each transition makes another one.
 */
export interface Transaction {
  readonly transactionalId: string;
  readonly producerId: number;
  /** The producer id before the last transition; the same, unless it was replaced just then. */
  readonly previousProducerId: number;
  readonly nextProducerId: number;
  readonly producerEpoch: number;
  readonly timeoutMs: number;
  readonly state: TransactionState;
  readonly partitions: PartitionSet;
  /** When the first partition was added; -1 before. */
  readonly startedMs: TimestampMs;
  readonly updatedMs: TimestampMs;
  /** The transaction.version by which the producer acts: 0 without, 2 with an epoch for each transaction. */
  readonly clientVersion: number;
}

/** From this version on the end of each transaction raises the epoch (KIP-890). */
export const EPOCH_BUMP_VERSION = 2;
const EPOCH_MAX = 32767;
/** A timeout that never passes: Kafka's two-phase commit. */
const TIMEOUT_NEVER_MS = 2 ** 31 - 1;

/**
 * The last epoch that a producer is given. The one after it is kept, so that this producer can still be
 * fenced.
 */
export const EPOCH_LAST = EPOCH_MAX - 1;

export function isEpochUsedUp(epoch: number): boolean {
  return epoch >= EPOCH_LAST;
}

/** The next epoch; the very last stays as it is. */
export function raisedEpoch(epoch: number): number {
  return Math.min(epoch + 1, EPOCH_MAX);
}

/** The same id, one transition later. */
export function transition(
  from: Transaction,
  state: TransactionState,
  change: Partial<Omit<Transaction, "state" | "previousProducerId">>,
): Transaction {
  assert(PREVIOUS_STATES[state].includes(from.state), "no such transition", from.state, state);
  return { ...from, ...change, state, previousProducerId: from.producerId };
}

export function newTransaction(
  transactionalId: string,
  producerId: number,
  timeoutMs: number,
  nowMs: TimestampMs,
): Transaction {
  return {
    transactionalId,
    producerId,
    previousProducerId: producerId,
    nextProducerId: NO_PRODUCER_ID,
    producerEpoch: 0,
    timeoutMs,
    state: TransactionState.EMPTY,
    partitions: NO_PARTITIONS,
    startedMs: -1 as TimestampMs,
    updatedMs: nowMs,
    clientVersion: 0,
  };
}

/**
 * Whether it has been open for longer than its producer wanted. A start that far in the future is from a wrong clock,
 * and would block read_committed consumers until then.
 */
export function isTimedOut(transaction: Transaction, nowMs: TimestampMs): boolean {
  const { state, startedMs, timeoutMs } = transaction;
  return state === TransactionState.ONGOING && timeoutMs !== TIMEOUT_NEVER_MS &&
    Math.abs(nowMs - startedMs) > timeoutMs;
}

export function containsAll(set: PartitionSet, partitions: readonly TopicPartition[]): boolean {
  return partitions.every(({ topic, index }) => set.get(topic)?.has(index) === true);
}

export function withPartitions(set: PartitionSet, added: readonly TopicPartition[]): PartitionSet {
  const partitions = new Map<string, Set<number>>();
  for (const [topic, indexes] of set) partitions.set(topic, new Set(indexes));
  for (const { topic, index } of added) {
    const indexes = partitions.get(topic);
    if (indexes === undefined) partitions.set(topic, new Set([index]));
    else indexes.add(index);
  }
  return partitions;
}

export function* eachPartition(set: PartitionSet): Iterable<TopicPartition> {
  for (const [topic, indexes] of set) for (const index of indexes) yield { topic, index };
}
