/**
 * ReplicaStream (1002): a leader pushes appends to an in-sync follower. Kafka has no such API.
 *
 * Version 0, flexible. Only a heartbeat gets a response, which is empty. Frames have the form of a response, and carry
 * PUSH_CORRELATION_ID. A handle stands for one partition in one leader epoch, and a connection never reuses it.
 */
import { array, bool, int16, int32, int64, message, nullableRecords, uuid } from "../schema.ts";

export const replicaStreamRequest = message({
  name: "ReplicaStreamRequest",
  apiKey: 1002,
  type: "request",
  versions: "0",
  flexible: "0+",
  listeners: ["broker"],
  fields: () => ({
    /** The first request of a connection fixes these four. */
    replicaId: int32(),
    replicaEpoch: int64(),
    windowBytes: int32(),
    partitionMaxBytes: int32(),
    isHeartbeat: bool(),
    /** How many frames with `wantsReceipt` have arrived since the last request. It says nothing about durability. */
    receipts: int32(),
    /** Every `offset` means what a fetch offset means: the follower has stored all records below it. */
    attached: array({
      handle: int32(),
      topicId: uuid(),
      partition: int32(),
      leaderEpoch: int32(),
      lastEpoch: int32(),
      offset: int64(),
      logStartOffset: int64(),
    }),
    acks: array({ handle: int32(), offset: int64(), logStartOffset: int64() }),
    detached: array(int32()),
    /** The follower's metadata names these leaders in place of the one that it streams from. */
    successors: array({ topicId: uuid(), partition: int32(), leaderId: int32(), leaderEpoch: int32() }, { tag: 0 }),
  }),
});

export const replicaStreamResponse = message({
  name: "ReplicaStreamResponse",
  apiKey: 1002,
  type: "response",
  versions: "0",
  flexible: "0+",
  fields: () => ({
    errorCode: int16(),
    wantsReceipt: bool(),
    /** `records` are whole batches, and continue the previous ones of the handle. */
    entries: array({ handle: int32(), highWatermark: int64(), logStartOffset: int64(), records: nullableRecords() }),
    /** The follower has to fetch these partitions again. */
    detached: array(int32()),
  }),
});
