/**
 * KeyLookup (1004): asks the key indexes of partitions, and for their offsets. Kafka has no such API.
 *
 * Version 0, flexible. A leader may have been replaced without knowing it, so its results count only once each of
 * its `witnesses` has reported no later leader epoch, in a request that was sent after the lookup began.
 */
import { array, bool, bytes, int8, int16, int32, int64, message, nullableBytes, string, uuid } from "../schema.ts";
import type { ValueOf } from "../schema.ts";

/** A request may have this many partitions, keys and queries together. */
export const LOOKUP_ITEMS_MAX = 10_000;
/** The most records or keys for one query. */
export const QUERY_COUNT_MAX = 4_096;
/** Also for the conditions of a DatabaseWrite. */
export const LOOKUP_WAIT_MS_MAX = 1_000;

export const Role = {
  LEADER: 0,
  /** The leader also commits a marker, which replaces its witnesses. */
  COMMITTING_LEADER: 1,
  /** Only reports its leader epoch. */
  WITNESS: 2,
  /** Also keeps an index, so that it can take over the lookups. */
  INDEXING_WITNESS: 3,
} as const;

export const QueryKind = {
  /** The last record of `key`, which may be a tombstone. It is at least as new as any below `to`, or all with -1. */
  LATEST: 0,
  /** Up to `count` records of `key` in [from, to). */
  HISTORY: 1,
  /** Up to `count` keys in [key, toKey), with all those that have records below `to`. */
  KEYS: 2,
  /**
   * Whether a reader at `from`, of `key` if there is one, has missed none of the deleted records. From then on the
   * replica notes the keys that it deletes, and so does a witness that gets this query.
   */
  MISSED_NOTHING: 3,
  /** Up to `count` erasures from `from` on that the leader has not purged. Each is a record whose value is JSON. */
  ERASURES: 4,
  /** Whether the files may still have `key` although its records are deleted. */
  DELETED_TRACES: 5,
  /** For brokers: the last record of `key`, then those of its renewal, its expiry and its state, without values. */
  STREAM_PART: 6,
  /** For brokers: erases what `key` had below `from`, because an expiry in another partition has ended it there. */
  EXPIRE_PART: 7,
} as const;

/** In place of a record's offset. */
export const NO_RECORD = -1;
export const ASK_AGAIN = -2;

export const keyLookupRequest = message({
  name: "KeyLookupRequest",
  apiKey: 1004,
  type: "request",
  versions: "0",
  flexible: "0+",
  listeners: ["broker"],
  fields: () => ({
    /** For transactions and for the index. What would take longer has to be asked again. */
    maxWaitMs: int32(),
    partitions: array({
      topicId: uuid(),
      partition: int32(),
      role: int8(),
      /** Short for LATEST queries with records. Instead of an error, the result is ASK_AGAIN. */
      keys: array(bytes()),
      queries: array({
        kind: int8(),
        key: nullableBytes({ default: null }),
        toKey: nullableBytes({ default: null }),
        from: int64({ default: 0 }),
        to: int64({ default: -1 }),
        count: int32({ default: 1 }),
        isReverse: bool({ default: false }),
        /** Otherwise every value but a tombstone's is empty. */
        withRecords: bool({ default: false }),
        /** Otherwise records that were deleted from the range are OFFSET_OUT_OF_RANGE. */
        skipsDeleted: bool({ default: false }),
        /** MISSED_NOTHING: the reader wants all keys that begin with `key`. */
        isPrefix: bool({ default: false }),
      }),
    }),
  }),
});

const record = () => ({
  offset: int64(),
  timestamp: int64(),
  /** Only for KEYS. */
  key: nullableBytes(),
  value: nullableBytes(),
  headers: array({ key: bytes(), value: nullableBytes() }),
});

export const keyLookupResponse = message({
  name: "KeyLookupResponse",
  apiKey: 1004,
  type: "response",
  versions: "0",
  flexible: "0+",
  fields: () => ({
    throttleTimeMs: int32(),
    nodeId: int32(),
    /** In the order of the request. */
    partitions: array({
      errorCode: int16(),
      errorMessage: string({ default: "" }),
      leaderEpoch: int32({ default: -1 }),
      /** The other replicas that a clean election could choose. */
      witnesses: array(int32()),
      partitionCount: int32({ default: 0 }),
      startOffset: int64({ default: 0 }),
      stableOffset: int64({ default: 0 }),
      highWatermark: int64({ default: 0 }),
      /** A record below it may have made compaction remove an older one. -1 if the topic is not compacted. */
      compactedTo: int64({ default: -1 }),
      /** See ExpiryClock.scheduleMs. */
      nowMs: int64({ default: 0 }),
      /** How far the index is built. */
      indexedTo: int64({ default: 0 }),
      /** The topic has an erasure ID, so a scan has to ask for ERASURES. */
      hasErasures: bool({ default: false }),
      found: array(record()),
      results: array({
        /** REQUEST_TIMED_OUT means to ask again. */
        errorCode: int16(),
        errorMessage: string({ default: "" }),
        records: array(record()),
        /** The query has reached the end of its range, or the answer to its question is yes. */
        isComplete: bool({ default: false }),
        /** KEYS: the bound that replaces the near end of the range. */
        nextKey: nullableBytes({ default: null }),
        /** ERASURES: the leader has purged those below it. */
        purgedBelow: int64({ default: 0 }),
      }),
    }),
  }),
});

export type PartitionLookup = ValueOf<typeof keyLookupRequest>["partitions"][number];
export type Query = PartitionLookup["queries"][number];
export type PartitionFindings = ValueOf<typeof keyLookupResponse>["partitions"][number];
export type QueryResult = PartitionFindings["results"][number];
export type FoundRecord = QueryResult["records"][number];
