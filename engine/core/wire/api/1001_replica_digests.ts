/**
 * ReplicaDigests (1001): digests of one replica's committed, local records. Kafka has no such API.
 *
 * Version 0, flexible. The way that digests are computed is part of the version.
 */
import { array, bool, int16, int32, int64, message, string, uuid } from "../schema.ts";

export interface RecordDigest {
  readonly offset: number;
  readonly digest: number;
  /** -1 if the record cannot supersede another one in compaction. */
  readonly keyDigest: number;
  /** Compaction may remove the record although no later one has its key. */
  readonly isRemovable: boolean;
}

export const replicaDigestsRequest = message({
  name: "ReplicaDigestsRequest",
  apiKey: 1001,
  type: "request",
  versions: "0",
  flexible: "0+",
  listeners: ["broker"],
  fields: () => ({
    topic: string(),
    topicId: uuid(),
    partition: int32(),
    from: int64(),
    /** Exclusive. An empty range only asks for the replica's offsets. */
    to: int64(),
    /** Asks for `records` instead of `digest`. */
    perRecord: bool(),
  }),
});

export const replicaDigestsResponse = message({
  name: "ReplicaDigestsResponse",
  apiKey: 1001,
  type: "response",
  versions: "0",
  flexible: "0+",
  fields: () => ({
    errorCode: int16(),
    errorMessage: string(),
    /** If it is above `from`, the digests mean nothing. */
    localStartOffset: int64(),
    highWatermark: int64(),
    /** The log is compacted, or once was. */
    isCompacted: bool(),
    /** The digests cover [from, nextOffset), which is as much as the broker reads for one request. */
    nextOffset: int64(),
    digest: int64(),
    records: array({ offset: int64(), digest: int64(), keyDigest: int64(), isRemovable: bool() }),
    /** The topic has an erasure ID. `records` are as they will be after the replica's next purge. */
    hasErasures: bool({ tag: 0, default: false }),
  }),
});
