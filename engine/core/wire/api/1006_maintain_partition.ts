/**
 * MaintainPartition (1006): runs a database's upkeep on a replica, mostly the leader. Kafka has no such API.
 *
 * Version 0, flexible.
 */
import { array, bool, int8, int16, int32, int64, message, string, uuid } from "../schema.ts";

export const Upkeep = {
  /** Starts retention and compaction. */
  CLEAN_UP: 0,
  /** Waits a little longer for the last of those. */
  AWAIT_CLEAN_UP: 1,
  DROP_INDEX: 2,
  /** Gives up the space that a database keeps for deletions on a full disk. */
  FREE_RESERVE: 3,
  /** Gives the topic an erasure ID, if it has none. */
  ALLOW_ERASURE: 4,
  /** On any replica: removes the bytes of what was erased below `offset`. The client repeats it while it runs. */
  PURGE: 5,
  /** On any broker: looks for what is left of the topic's partitions that it no longer has. */
  PURGE_FORMER: 6,
} as const;

export const maintainPartitionRequest = message({
  name: "MaintainPartitionRequest",
  apiKey: 1006,
  type: "request",
  versions: "0",
  flexible: "0+",
  listeners: ["broker"],
  fields: () => ({ topicId: uuid(), partition: int32(), upkeep: int8(), offset: int64({ default: 0 }) }),
});

export const maintainPartitionResponse = message({
  name: "MaintainPartitionResponse",
  apiKey: 1006,
  type: "response",
  versions: "0",
  flexible: "0+",
  fields: () => ({
    throttleTimeMs: int32(),
    errorCode: int16(),
    errorMessage: string({ default: "" }),
    isRunning: bool({ default: false }),
    erasureId: string({ default: "" }),
    /** PURGE: why some bytes are left. */
    left: array(string()),
    rewrittenBytes: int64({ default: 0 }),
    /** PURGE_FORMER: the registered brokers that cannot be asked. */
    fencedBrokers: array(int32()),
  }),
});
