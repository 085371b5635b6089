import { readInt16 } from "../../../core/base/int64.ts";
import type { StateRecord } from "../runtime/state_machine.ts";
import type { TimestampMs } from "../../../core/model/offsets.ts";
import { decodeExactly, encodePrefixed } from "../../../core/wire/codec.ts";
import { transactionLogKey, transactionLogValue } from "../../../core/wire/records/transaction_records.ts";
import { NO_PARTITIONS, withPartitions } from "./transaction.ts";
import type { PartitionSet, Transaction } from "./transaction.ts";
import { TransactionState, stateOfNumber } from "./transaction_state.ts";

/**
 * Records of `__transaction_state` as bytes.
 *
 *   key    type i16 = 0 | transactionalId
 *   value  version i16  | fields of TransactionLogValue in that version; null deletes
 */
const PREFIX_BYTES = 2;
const KEY_TYPE = transactionLogKey.apiKey;
const VALUE_VERSION_MAX = 1;

/** What a record says; `transaction` null: the id is forgotten. */
export interface TransactionRecord {
  readonly transactionalId: string;
  readonly transaction: Transaction | null;
}

/** Version 1 has fields that a cluster below transaction.version 1 could not read back. */
export function valueVersionOf(transactionVersion: number): number {
  return transactionVersion >= 1 ? 1 : 0;
}

export function transactionRecord(transaction: Transaction, valueVersion: number): StateRecord {
  const { partitions, state } = transaction;
  const value = {
    producerId: transaction.producerId,
    producerEpoch: transaction.producerEpoch,
    transactionTimeoutMs: transaction.timeoutMs,
    transactionStatus: state,
    transactionPartitions: state === TransactionState.EMPTY ? null : partitionsField(partitions),
    transactionLastUpdateTimestampMs: transaction.updatedMs,
    transactionStartTimestampMs: transaction.startedMs,
  };
  const tagged = {
    previousProducerId: transaction.previousProducerId,
    nextProducerId: transaction.nextProducerId,
    clientTransactionVersion: transaction.clientVersion,
  };
  const fields = valueVersion >= 1 ? { ...value, ...tagged } : value;
  return {
    key: keyBytes(transaction.transactionalId),
    value: encodePrefixed(valueVersion, transactionLogValue, valueVersion, fields),
  };
}

export function tombstone(transactionalId: string): StateRecord {
  return { key: keyBytes(transactionalId), value: null };
}

/**
 * null: a record of a kind, version or state that is not known, to be passed over. Throws WireError for
 * bytes that are no record at all.
 */
export function parseTransactionRecord({ key, value }: StateRecord): TransactionRecord | null {
  if (key.length < PREFIX_BYTES || readInt16(key, 0) !== KEY_TYPE) return null;
  const { transactionalId } = decodeExactly(transactionLogKey, 0, key, PREFIX_BYTES);
  if (value === null) return { transactionalId, transaction: null };
  if (value.length < PREFIX_BYTES) return null;
  const version = readInt16(value, 0);
  if (version < 0 || version > VALUE_VERSION_MAX) return null;
  const stored = decodeExactly(transactionLogValue, version, value, PREFIX_BYTES);
  const state = stateOfNumber(stored.transactionStatus);
  if (state === null || state === TransactionState.DEAD || state === TransactionState.PREPARE_EPOCH_FENCE) {
    return null; // the latter two are never stored
  }
  const partitions = state === TransactionState.EMPTY ? null : stored.transactionPartitions;
  return {
    transactionalId,
    transaction: {
      transactionalId,
      producerId: stored.producerId,
      previousProducerId: stored.previousProducerId,
      nextProducerId: stored.nextProducerId,
      producerEpoch: stored.producerEpoch,
      timeoutMs: stored.transactionTimeoutMs,
      state,
      partitions: partitionsOf(partitions),
      startedMs: stored.transactionStartTimestampMs as TimestampMs,
      updatedMs: stored.transactionLastUpdateTimestampMs as TimestampMs,
      clientVersion: stored.clientTransactionVersion,
    },
  };
}

function partitionsField(partitions: PartitionSet) {
  return Array.from(partitions, ([topic, indexes]) => ({ topic, partitionIds: [...indexes] }));
}

function partitionsOf(
  stored: readonly { readonly topic: string; readonly partitionIds: readonly number[] }[] | null,
): PartitionSet {
  if (stored === null || stored.length === 0) return NO_PARTITIONS;
  const all = stored.flatMap(({ topic, partitionIds }) => partitionIds.map((index) => ({ topic, index })));
  return withPartitions(NO_PARTITIONS, all);
}

function keyBytes(transactionalId: string): Uint8Array {
  return encodePrefixed(KEY_TYPE, transactionLogKey, 0, { transactionalId });
}
