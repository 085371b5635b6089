/**
 * DatabaseWrite (1005): appends batches and moves positions if conditions hold, all or nothing. Kafka has no such API.
 *
 * Version 0, flexible. A broker in a cluster takes one batch with conditions on its partition, and a single node takes
 * whatever fits a joint commit. The batches have a producer id and sequence numbers, so the request can be repeated.
 */
import {
  array,
  bool,
  bytes,
  int16,
  int32,
  int64,
  message,
  nullableBytes,
  nullableString,
  nullableStruct,
  string,
  uuid,
} from "../schema.ts";

/** A request may have this many partitions, batches, conditions and positions together. */
export const WRITE_ITEMS_MAX = 10_000;

/** An offset that stands for no record of a key, or for the oldest record as a position. */
export const NO_OFFSET_EXPECTED = -1;
/** A position that may be anywhere. */
export const ANY_OFFSET = -2;

export const databaseWriteRequest = message({
  name: "DatabaseWriteRequest",
  apiKey: 1005,
  type: "request",
  versions: "0",
  flexible: "0+",
  listeners: ["broker"],
  fields: () => ({
    transactionalId: nullableString({ default: null }),
    /** The batch adds its partition to the transaction (KIP-890). */
    addsPartition: bool({ default: false }),
    /** An earlier copy may still arrive. After a conflict the broker refuses that, and the producer's epoch with it. */
    isRetry: bool(),
    /** For the transactions that conditions depend on. After it the error is UNSTABLE_OFFSET_COMMIT. */
    maxWaitMs: int32(),
    partitions: array({
      topicId: uuid(),
      partition: int32(),
      leaderEpoch: int32(),
      /** Unless it is -1, a topic with another count is INVALID_PARTITIONS. */
      partitionCount: int32(),
      /** Its transaction's earlier batches here, which must not have the key of any of these conditions. */
      own: nullableStruct({ producerId: int64(), startOffset: int64() }, { default: null }),
      batches: array(bytes()),
      /** The last offset of a key, or without one the partition's end offset. */
      conditions: array({ key: nullableBytes(), expected: int64() }),
    }),
    positions: array({ name: string(), topicId: uuid(), partition: int32(), offset: int64(), expected: int64() }),
  }),
});

export const databaseWriteResponse = message({
  name: "DatabaseWriteResponse",
  apiKey: 1005,
  type: "response",
  versions: "0",
  flexible: "0+",
  fields: () => ({
    throttleTimeMs: int32(),
    /** TRANSACTION_ABORTABLE for a write without a transactional id means that it needs a transaction. */
    errorCode: int16(),
    errorMessage: string({ default: "" }),
    /** With an error: the batches were appended, and may still be committed. */
    mayBeWritten: bool({ default: false }),
    /** By partition. The records of its batches have consecutive offsets. */
    baseOffsets: array(int64()),
    /** Nothing was written. `index` counts the conditions of all partitions, and then the positions. */
    conflicts: array({ index: int32(), actual: int64(), message: string() }),
    /** Other replicas could have taken over, so a verdict without a write needs a KeyLookup in this leader epoch. */
    hasWitnesses: bool({ default: false }),
  }),
});
