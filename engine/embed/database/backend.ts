/** What the handles of a database need of the place that has its records: this process, or a server. */
import type { Uuid } from "../../core/base/uuid.ts";
import type { RecordInput } from "../../core/model/records.ts";
import type { ConflictError } from "../../database/conflict_error.ts";
import type { MetadataAt, NewOffsets } from "../../database/group_offsets.ts";
import type { KeyVersion } from "../../database/key_lookup.ts";
import type { BinaryKey, KeyRange, SearchKey } from "../../database/keys/index_part.ts";
import type { Watch } from "../../database/keys/pending_keys.ts";
import type { Machine } from "../../database/machine.ts";
import type { FetchedRecord, RecordAddress } from "../../database/records.ts";
import type { Stop } from "../../io/async/wait.ts";
import type { Cancel } from "../../io/clock.ts";
import type { Soon } from "../../io/disk.ts";
import type { DatabaseBackup, DatabaseBackupOptions, PurgeResult } from "./api.ts";
import type { Link } from "./remote/link.ts";
import type { Erased, ErasedView } from "./streams/erased_view.ts";

/** Each database handle has its own. */
export interface Backend {
  readonly machine: Machine;
  /** Backends with the same identity can use each other's topics in an atomic write. */
  readonly identity: object;
  /** Offsets and the names of topics are known without a wait, and `write` copies the records before it returns. */
  readonly isLocal: boolean;
  /** Throws UsageError. */
  requireWritable(): void;
  /** Throws if the database cannot have job queues. */
  requireQueues(): void;
  /** To the broker that has the database's share groups. */
  link(): Promise<Link>;
  openTopic(name: string, wish: TopicWish): Promise<BackendTopic>;
  hasTopic(name: string): Soon<boolean>;
  topicNames(): Soon<Iterable<string>>;
  deleteTopic(name: string): Promise<boolean>;
  /** May also throw synchronously. */
  write(write: PlannedWrite): Promise<RecordAddress[]>;
  /** Returns true if the write has not been started, and now never will be. */
  withdraw?(write: PlannedWrite, reason: unknown): boolean;
  backup(folder: string, options: DatabaseBackupOptions): Promise<DatabaseBackup>;
  /** Ends the reads at once, and the rest after `pending`. */
  close(pending: Promise<void>): Promise<void>;
}

export interface TopicWish {
  /** Of a new topic. */
  readonly partitionCount: number;
  /** Null if the caller has given none. */
  readonly configs: Readonly<Record<string, string>> | null;
  /** Throws if the topic must not be used or configured. */
  readonly verify: (partitionCount: number) => void;
}

export interface BackendTopic {
  readonly name: string;
  readonly id: Uuid;
  /** Throws KafkaError if the topic has been deleted. */
  readonly all: readonly Target[];
  /** Each read begins with this, because another process may have changed the metadata. */
  refresh(): void;
  /** Brings the offsets of these partitions up to date. */
  refreshOffsets(targets: readonly Target[]): Soon<void>;
  /**
   * The last stable offsets, which include all acknowledged writes. `stop` ends the wait for those, and so may a
   * backend whose follower can do without them.
   */
  stableEnds(targets: readonly Target[], stop: Stop | undefined, isNeeded: boolean): Promise<number[]>;
  /** Calls `listener` when partitions may have been added, or the topic deleted. */
  onChange(listener: () => void): Cancel;
  /** By partition. */
  loadPosition(position: Position): Promise<Place[]>;
  cleanUp(): Promise<void>;
  dropIndex(): Promise<void>;
  /** Gives the topic its erasure ID if need be, and resolves to it once the leader of `target` knows it. */
  erasureId(target: Target): Soon<string>;
  purge(onProgress: (partitionsDone: number) => void): Promise<PurgeResult>;
}

/** Where a position is in one partition. */
export interface Place {
  /** Null stands for the oldest record. */
  readonly offset: number | null;
  /** See `Target.epochBefore`. */
  readonly leaderEpoch: number;
}

export type KeyEntry = readonly [key: BinaryKey, version: KeyVersion];

export interface KeysQuery {
  readonly range: KeyRange;
  readonly count: number;
  /** No record below it may be missed. */
  readonly endOffset: number;
  /** The caller will ask for the records. */
  readonly withRecords: boolean;
  readonly stop: Stop | undefined;
}

/** One partition. Lookups see only committed records, and those that take a version take one of this partition's. */
export interface Target {
  readonly name: string;
  readonly index: number;
  /** The offsets that are known in this process. */
  readonly startOffset: number;
  readonly stableOffset: number;
  readonly highWatermark: number;
  readonly erased: ErasedView;
  /** Takes in what another process has committed. Throws KafkaError if the partition is gone. */
  refresh(): void;
  /** Also finds a tombstone. */
  locate(key: SearchKey, withRecord: boolean): Soon<KeyVersion | null>;
  /** For a write that has its turn: whether the key has any record, once the writes before it are decided. */
  holds(key: SearchKey): Promise<boolean>;
  /** See deleted_traces.ts. */
  hasDeletedTraces(key: SearchKey): Promise<boolean>;
  latest(key: SearchKey, wantsText: boolean): Soon<FetchedRecord | null>;
  /** Null if the key no longer exists. `upcoming` are asked for next, the last one first. */
  recordOf(entry: KeyEntry, wantsText: boolean, upcoming: readonly KeyEntry[]): Soon<FetchedRecord | null>;
  /** `rest` is null if the range has no more keys. */
  keys(query: KeysQuery): Soon<{ readonly entries: KeyEntry[]; readonly rest: KeyRange | null }>;
  /** Ignores the range's key. */
  readForwards(range: Range, bufferBytes: number): Chunks;
  /** `scan` finds the key's records without an index. */
  readKey(range: Range, key: SearchKey, isReverse: boolean, scan: (range: Range) => Chunks): Chunks;
  /** No record before it has this timestamp or a later one. Null if none has. */
  offsetNear(timestamp: number, stop: Stop): Promise<number | null>;
  /** Whether a record at or after `offset` may have made compaction remove an older one. */
  isCompactedBeyond(offset: number): Soon<boolean>;
  /** Whether a reader at `offset` would have got none of the deleted records. A call with a key keeps the evidence. */
  hasMissedNothing(offset: number, key: SearchKey | null): Soon<boolean>;
  /** A leader epoch that no record before the offset exceeds. -1 if this process knows none. */
  epochBefore(offset: number): number;
  /** Where the records of later leader epochs begin. Null if that is not known. */
  endOfEpoch(leaderEpoch: number): Soon<number | null>;
  /** False if this process knows that the partition has not reached the offset. */
  mayHave(offset: number): boolean;
  /** Steps over transaction markers and aborted records, as far as they are known. */
  nextRecord(offset: number): number;
  /** Calls `wake` when the key, or without one the partition, may have a record at or after `offset`. */
  watch(key: SearchKey | null, offset: number, wake: (failure?: unknown) => void): Watch;
  deleteBefore(offset: number): Promise<void>;
  /** The time of the process that leads it, or of its cluster. */
  leaderTimeMs(): Soon<number>;
}

/** The committed records of one partition in [from, to). */
export interface Range {
  readonly target: Target;
  /** Only the records of this key, or of the keys with this KeyPrefix. */
  readonly key: SearchKey | null;
  readonly from: number;
  readonly to: number;
  /** The partition's last stable offset when the read started. */
  readonly end: number;
  /** Whether a read skips records that are deleted before it reaches them, instead of failing. */
  readonly skipsDeleted: boolean;
  /** Fields may come as strings. */
  readonly wantsText: boolean;
  readonly stop: Stop;
  /** A follower that keeps up: its records were committed a moment ago, so no erasure can be much older. */
  readonly isLive?: boolean;
}

/** Consecutive records of one partition, in the order of the read. Only `followRanges` yields empty ones. */
export interface Chunk {
  readonly partition: number;
  readonly records: readonly FetchedRecord[];
  /** An erasure may come while the consumer is busy with the chunk. */
  readonly erased?: Erased | undefined;
}

export type Chunks = AsyncGenerator<Chunk, void, undefined>;

export interface PlacedRecord {
  readonly target: Target;
  readonly input: RecordInput;
}

/** A tombstone that was routed by its key, which other partitions of the topic may have too. */
export interface KeyDeletion {
  readonly topic: BackendTopic;
  readonly target: Target;
  readonly key: Uint8Array;
  readonly timestamp: number;
}

/** An erasure, an expiry or a close. Its records come before the other records of its write, and have no address. */
export interface StreamChange {
  readonly topic: BackendTopic;
  /** Unless it `isPinned`, this is only where the key is routed to. */
  readonly target: Target;
  readonly isPinned: boolean;
  /** For an erasure, it may be a KeyPrefix. */
  readonly key: SearchKey;
  readonly action:
    | { readonly kind: "erase"; readonly before: number | undefined }
    | { readonly kind: "expire"; readonly at: number | undefined; readonly after: number | undefined }
    | { readonly kind: "close" };
}

export interface KeyCondition {
  /** Null if no other partition than `target` counts. */
  readonly topic: BackendTopic | null;
  readonly target: Target;
  readonly key: SearchKey;
  readonly expected: number | null;
}

export interface EndCondition {
  readonly target: Target;
  readonly key: null;
  readonly expected: number;
}

export type Condition = KeyCondition | EndCondition;

/** One position object. */
export interface Position {
  readonly name: string;
  readonly topic: BackendTopic;
  /** Stored with an offset. */
  readonly metadataAt: MetadataAt;
}

export interface Save {
  readonly position: Position;
  readonly offsets: NewOffsets;
  /** The partitions in which nobody else may have moved the position. */
  readonly guarded: readonly number[];
  /** What is stored if nobody else has. */
  expectedIn(partition: number): number | null;
  /** Throws ConflictError. */
  verify(storedIn: (partition: number) => number | null): void;
  conflictAt(partition: number, stored: number | null): ConflictError;
  /** Later saves build on this one from now on. */
  begun(): void;
  ended(isCommitted: boolean): void;
}

/** All or nothing of it is written. */
export interface PlannedWrite {
  readonly records: readonly PlacedRecord[];
  readonly deletions: readonly KeyDeletion[];
  readonly conditions: readonly Condition[];
  readonly saves: readonly Save[];
  /** Never empty. */
  readonly changes?: readonly StreamChange[] | undefined;
}
