import type { CodecName } from "../../core/model/compression.ts";
import type { RecordAddress } from "../../database/records.ts";
import type { Logger } from "../../io/logger.ts";
import type { DirectoryOptions } from "../machine.ts";
import type { ConfigValues } from "../../database/options.ts";

export type { RecordAddress };

export interface DatabaseOptions extends Omit<DirectoryOptions, "dir"> {
  /** Reads the committed records without the lock, so that another process or Worker can own the directory. */
  readonly readOnly?: boolean;
}

export interface SignalOption {
  /** Ends the wait with the signal's reason. A write that has been started rejects with UnknownOutcomeError instead. */
  readonly signal?: AbortSignal;
}

export interface ConnectOptions extends SignalOption {
  /** How many milliseconds an operation waits without any progress before it fails (default 60,000). */
  readonly timeout?: number;
  /** Compresses what this connection writes (default "none"). */
  readonly compression?: CodecName;
  /** For a URL: Kafka client properties that begin with `ssl.` or `sasl.`, and `client.id`. */
  readonly properties?: ConfigValues;
  /** Receives log messages; `console` works. Failures are reported to the caller with or without a logger. */
  readonly logger?: Logger;
}

/** A database in a directory or on a server. Its topics keep their records until you set a retention or delete them. */
export interface Connection extends AsyncDisposable {
  /** Opens a topic, and creates it if it does not exist. Values are stored as JSON unless `values` says otherwise. */
  topic(name: string, options: TopicOptions & { readonly values: "text" }): Promise<ConnectionTopic<string>>;
  topic(name: string, options: TopicOptions & { readonly values: "bytes" }): Promise<ConnectionTopic<Uint8Array>>;
  topic<Value = unknown>(name: string, options?: TopicOptions & ValuesOption<Value>): Promise<ConnectionTopic<Value>>;
  /** The names of all topics except Kafka's internal ones, sorted. Await it. */
  listTopics(options?: SignalOption): Promise<string[]> | string[];
  /** Permanently deletes a topic and its records. Resolves to false if it does not exist. */
  deleteTopic(name: string, options?: SignalOption): Promise<boolean>;
  /** Opens a job queue, and creates it if it does not exist. Values are stored as in `topic`. */
  queue(name: string, options: QueueOptions & { readonly values: "text" }): Promise<Queue<string>>;
  queue(name: string, options: QueueOptions & { readonly values: "bytes" }): Promise<Queue<Uint8Array>>;
  queue<Value = unknown>(name: string, options?: QueueOptions & ValuesOption<Value>): Promise<Queue<Value>>;
  /** Permanently deletes a queue with all its jobs. Resolves to false if it does not exist. */
  deleteQueue(name: string, options?: SignalOption): Promise<boolean>;
  /** Starts an atomic write across topics and positions. Nothing is written until `commit`. */
  atomic(): AtomicWrite;
  /** Adds an incremental backup to a folder, while writes continue. `restoreDatabase` reads it. Not for a URL. */
  backup(folder: string, options?: DatabaseBackupOptions): Promise<DatabaseBackup>;
  /** Closes its workers, waits for pending writes, ends all readers and releases the directory. */
  close(): Promise<void>;
}

/** A data directory that this process has open, so that offsets and the names of topics need no wait. */
export interface Database extends Connection {
  topic(name: string, options: TopicOptions & { readonly values: "text" }): Promise<Topic<string>>;
  topic(name: string, options: TopicOptions & { readonly values: "bytes" }): Promise<Topic<Uint8Array>>;
  topic<Value = unknown>(name: string, options?: TopicOptions & ValuesOption<Value>): Promise<Topic<Value>>;
  listTopics(): string[];
}

export interface ValuesOption<Value> {
  readonly values?: "json" | "text" | "bytes" | ValueCodec<Value>;
}

export interface TopicOptions extends SignalOption {
  /** The partition count of a new topic (default 1). An existing topic with another count is rejected. */
  readonly partitions?: number;
  /** Kafka topic configs, such as `retention.ms` and `cleanup.policy`. They are also applied to an existing topic. */
  readonly config?: ConfigValues;
}

/** Converts values to and from bytes. It never sees `null`, which is stored as a tombstone. */
export interface ValueCodec<Value> {
  encode(value: NonNullable<Value>): Uint8Array;
  decode(bytes: Uint8Array): Value;
}

/** A topic whose values have the type `Value`. Include `null` in that type if the topic has tombstones. */
export interface ConnectionTopic<Value> {
  readonly name: string;
  readonly partitionCount: number;
  /**
   * Resolves when the record is durable. Appends take effect in call order. A record goes to the partition that
   * Kafka's Java client would choose for its key. Rejects with ConflictError if a condition in `options` fails.
   */
  append(record: NewRecord<Value>, options?: TopicAppendOptions): Promise<RecordAddress>;
  /** Appends all of the records or none of them, even if they go to several partitions. */
  append(records: readonly NewRecord<Value>[], options?: TopicAppendOptions): Promise<RecordAddress[]>;
  /**
   * The latest record of a key, or null if it has none or was deleted. It looks in every partition, and
   * rejects with UsageError if several have the key and their order is in doubt. The first use of a key builds the
   * key index.
   */
  get(key: string, options?: PartitionOption & SignalOption): Promise<TopicRecord<NonNullable<Value>> | null>;
  /** Lists the keys that exist, in the order of their UTF-8 bytes. It is not a snapshot, and may see later writes. */
  keys(options?: KeysOptions): AsyncGenerator<string, void, undefined>;
  /** Like `keys`, but yields the latest record of each key. */
  entries(options?: KeysOptions): AsyncGenerator<TopicEntry<Value>, void, undefined>;
  /** Reads the committed records that exist when the iteration starts. Partitions are merged by timestamp. */
  read(options?: TopicReadOptions): AsyncGenerator<TopicRecord<Value>, void, undefined>;
  /** Like `read`, but keeps waiting for new records until `return()`, the signal, `close` or `closeStream`. */
  follow(options?: FollowOptions): AsyncGenerator<TopicRecord<Value>, void, undefined>;
  /** Like `read`, but yields arrays. */
  readMany(options?: TopicReadOptions & BatchSizeOption): AsyncGenerator<TopicRecord<Value>[], void, undefined>;
  /** Like `follow`, but yields arrays of the records that are available. */
  followMany(options?: FollowOptions & BatchSizeOption): AsyncGenerator<TopicRecord<Value>[], void, undefined>;
  /** The offset of the oldest record. `partition` is required if the topic has several. Await it. */
  startOffset(partition?: number, options?: SignalOption): Promise<number> | number;
  /** The offset after the last committed record or transaction marker. Await it. */
  endOffset(partition?: number, options?: SignalOption): Promise<number> | number;
  /** Loads the stored position of a named reader. */
  position(name: string, options?: SignalOption): Promise<TopicPosition>;
  /** Permanently deletes the records before `offset`. Fails if the topic's `cleanup.policy` is only `compact`. */
  deleteBefore(offset: number, options?: PartitionOption & SignalOption): Promise<void>;
  /**
   * Erases all records of a key, or of the keys with a prefix, which can then start anew. No read of this API yields
   * them from then on. Their bytes leave the files a minute later, or with `purge`.
   */
  erase(what: Erasable, options?: EraseOptions & SignalOption): Promise<void>;
  /** Erases a key at a time, or after a time without writes. It replaces the key's earlier expiry. */
  expire(key: string, options: ExpireOptions & SignalOption): Promise<void>;
  /** Ends every `follow` of the key after the records that it has, until the key is erased. */
  closeStream(key: string, options?: PartitionOption & SignalOption): Promise<void>;
  /** Removes the bytes of erased records from the files of every replica now, and says what is left. */
  purge(options?: PurgeOptions): Promise<PurgeResult>;
  /** Runs retention and compaction now, as the topic's configs define them, and frees the space of deleted records. */
  cleanUp(options?: SignalOption): Promise<void>;
  /** Frees the key index and deletes its files. The next use of a key rebuilds it from the records. */
  dropIndex(options?: SignalOption): Promise<void>;
}

/** A topic of a Database. */
export interface Topic<Value> extends ConnectionTopic<Value> {
  startOffset(partition?: number): number;
  endOffset(partition?: number): number;
}

export interface NewRecord<Value> {
  readonly key?: string | null;
  /** Null is a tombstone: it marks the key as deleted. */
  readonly value: Value;
  readonly headers?: Readonly<Record<string, string | null>>;
  /** Milliseconds since 1970 (default: now). */
  readonly timestamp?: number;
}

export interface TopicRecord<Value> extends RecordAddress {
  readonly key: string | null;
  readonly value: Value;
  readonly headers: Readonly<Record<string, string | null>>;
  /** Milliseconds since 1970. */
  readonly timestamp: number;
}

export interface TopicEntry<Value> extends TopicRecord<NonNullable<Value>> {
  readonly key: string;
}

export interface PartitionOption {
  /** Selects a partition, instead of the key's or all of them. */
  readonly partition?: number;
}

export interface TopicAppendOptions extends ConditionOptions, SignalOption {}

export interface ConditionOptions extends PartitionOption {
  /**
   * Appends only if the key's latest record has this offset. Null means that `get` finds no record. All records of the
   * append must have the same key.
   */
  readonly ifLastOffset?: number | null;
  /** Appends only if the partition has reached this offset, and has no record at or after it. */
  readonly ifEndOffset?: number;
}

export interface CheckOptions extends PartitionOption {
  /** The offset of the key's latest record. Null means that `get` finds no record. */
  readonly ifLastOffset: number | null;
}

export interface FollowOptions extends PartitionOption {
  /** Reads only the records of this key, through the key index. */
  readonly key?: string;
  /** Reads only the records whose key begins with this text. It scans the others. */
  readonly prefix?: string;
  /** The first offset, a stored position, or "end" to skip all existing records (default: the oldest record). */
  readonly from?: number | TopicPosition | "end";
  /** Starts at the first record whose timestamp is at or after this time. */
  readonly since?: Date | number;
  /** Starts this many records before the end. */
  readonly last?: number;
  /** Ends after this many records. */
  readonly limit?: number;
  /** What happens if `from` is not, or no longer, in the topic: an error (default), or a start at the oldest record. */
  readonly onOutOfRange?: "error" | "earliest";
  /** Ends `follow` without an error. An aborted `read` throws the signal's reason, because it is incomplete. */
  readonly signal?: AbortSignal;
}

export interface TopicReadOptions extends FollowOptions {
  /** Ends before this offset. */
  readonly to?: number;
  /** Ends before the first record whose timestamp is at or after this time. */
  readonly until?: Date | number;
  /** Yields the same range newest first. */
  readonly reverse?: boolean;
}

export interface KeysOptions extends PartitionOption {
  /** Only the keys that begin with this text. */
  readonly prefix?: string;
  /** Only the keys that sort after this one, such as the last key of the previous page. */
  readonly after?: string;
  /** Only the keys that sort before this one. */
  readonly before?: string;
  /** Yields the same keys in descending order. */
  readonly reverse?: boolean;
  /** Ends after this many keys. */
  readonly limit?: number;
  /** An aborted listing throws the signal's reason. */
  readonly signal?: AbortSignal;
}

/** A key, or all keys that begin with a prefix. Bytes are for keys that are not text. */
export type Erasable = string | Uint8Array | { readonly prefix: string | Uint8Array };

export interface EraseOptions extends PartitionOption {
  /** Erases only the records below this offset. The key stays closed, and keeps its expiry. */
  readonly before?: number;
}

export interface ExpireOptions extends PartitionOption {
  /** Null takes the expiry back. */
  readonly at?: Date | number | null;
  /** Milliseconds after this call or the key's last record, whichever is later. */
  readonly after?: number;
}

export interface PurgeOptions extends SignalOption {
  /** Counts partitions. */
  readonly onProgress?: (progress: { readonly done: number; readonly total: number }) => void;
}

export interface PurgeResult {
  /** Empty if no replica has a byte of what was erased before the call. Each replica goes on trying by itself. */
  readonly left: readonly PurgeRemainder[];
  /** The size of the segments that were written anew, on all replicas. */
  readonly rewrittenBytes: number;
}

export interface PurgeRemainder {
  /** Null for what a node may have left of replicas that it once had. */
  readonly partition: number | null;
  readonly nodeId: number;
  readonly reason: string;
}

export interface BatchSizeOption {
  /** The most records in one array (default 500). */
  readonly batchSize?: number;
}

/** How far a named reader has come. It is stored as the offsets of a Kafka consumer group, and never expires. */
export interface TopicPosition {
  readonly name: string;
  /** The next offset to read, by partition. */
  readonly offsets: readonly number[];
  /** Stores that these records, and all before them in their partitions, have been processed. */
  save(processed: RecordAddress | readonly RecordAddress[], options?: SignalOption): Promise<void>;
  /** Moves the position, by default to the oldest record. Reads that have already started are not moved. */
  reset(options?: PositionResetOptions): Promise<void>;
}

export interface PositionResetOptions extends PartitionOption, SignalOption {
  /** The next offset to read (default "start"). */
  readonly to?: number | "start" | "end";
}

/** Collects writes that become visible together or not at all, as one Kafka transaction. */
export interface AtomicWrite {
  /** Like `Topic.append`. Conditions refer to the state before this write; if one fails, nothing is written. */
  append<Value>(
    topic: ConnectionTopic<Value>,
    records: NewRecord<NoInfer<Value>> | readonly NewRecord<NoInfer<Value>>[],
    options?: ConditionOptions,
  ): this;
  /** Adds a condition on a key that this write need not change. */
  check<Value>(topic: ConnectionTopic<Value>, key: string, options: CheckOptions): this;
  /** Like `Topic.erase`. It erases only what was there before this write, so the write can also start the key anew. */
  erase<Value>(topic: ConnectionTopic<Value>, what: Erasable, options?: EraseOptions): this;
  expire<Value>(topic: ConnectionTopic<Value>, key: string, options: ExpireOptions): this;
  closeStream<Value>(topic: ConnectionTopic<Value>, key: string, options?: PartitionOption): this;
  /** Like `TopicPosition.save`, but the commit rejects with ConflictError if somebody else has moved the position. */
  save(position: TopicPosition, processed: RecordAddress | readonly RecordAddress[]): this;
  /** Like `Queue.add`. A job whose ID is known is left out, and the rest is written. */
  add<Value>(queue: Queue<Value>, value: NoInfer<Value>, options?: JobOptions): this;
  /** Resolves to the addresses of all appended records, in order, when the write is durable and visible. */
  commit(options?: SignalOption): Promise<RecordAddress[]>;
}

export interface QueueOptions extends SignalOption {
  /** The partition count of a new queue (default 1). Several spread it over the brokers of a cluster. */
  readonly partitions?: number;
}

/** Jobs whose values have the type `Value`. Each runs at least once, and stays until it is done or dropped. */
export interface Queue<Value> {
  readonly name: string;
  /** Kafka producers add jobs to this topic, and share consumers take them as the group of the same name. */
  readonly topic: string;
  /** Resolves to the job's ID when it is durable. */
  add(value: Value, options?: JobOptions & SignalOption): Promise<string>;
  /** Adds all of the jobs or none of them, and resolves to their IDs. */
  addMany(jobs: readonly NewJob<Value>[], options?: SignalOption): Promise<string[]>;
  /** Starts a worker, which keeps the process alive. A job is done when `handler` resolves; a throw fails it. */
  work(handler: (job: Job<Value>) => unknown, options?: WorkOptions): Promise<QueueWorker>;
  /** It is not a snapshot, and reads the jobs that it counts. */
  counts(options?: SignalOption): Promise<QueueCounts>;
  /** Lists the dead jobs. */
  dead(options?: DeadJobsOptions): AsyncGenerator<DeadJob<Value>, void, undefined>;
  /** Adds dead jobs again, with all their attempts. Resolves to their number. */
  retryDead(which: DeadJobSelection): Promise<number>;
  /** Permanently deletes dead jobs. Resolves to their number. */
  dropDead(which: DeadJobSelection): Promise<number>;
  /** Adds a job again and again. It replaces the repeating job of this name, unless nothing differs. */
  repeat(name: string, value: Value, options: RepeatOptions): Promise<void>;
  /** Resolves to false if no repeating job has this name. */
  stopRepeating(name: string, options?: SignalOption): Promise<boolean>;
  /** Lists the repeating jobs. */
  repeating(options?: SignalOption): AsyncGenerator<RepeatingJob, void, undefined>;
}

export interface JobOptions {
  /** Another job with this ID is not added, for at least a day after this one was due. */
  readonly id?: string;
  /** Milliseconds from now. */
  readonly delay?: number;
  /** The job does not run before this time. */
  readonly at?: Date | number;
  readonly headers?: Readonly<Record<string, string | null>>;
}

export interface NewJob<Value> extends JobOptions {
  readonly value: Value;
}

export interface Job<Value> {
  /** The same in every attempt. */
  readonly id: string;
  readonly value: Value;
  readonly headers: Readonly<Record<string, string | null>>;
  /** 1 at first, and one more after each failure. */
  readonly attempt: number;
  /** Fires when the lease is lost, after which another worker may run the job. */
  readonly signal: AbortSignal;
  /**
   * Starts an atomic write whose commit also finishes the job, so it takes effect once, however often the job is
   * delivered. If the job is finished already, the commit rejects with INVALID_RECORD_STATE.
   */
  readonly atomic: () => AtomicWrite;
}

export interface WorkOptions {
  /** How many jobs run at a time (default 1). */
  readonly concurrency?: number;
  /** A job that has failed so often is dead (default 5). */
  readonly attempts?: number;
  /** The wait after a failure (default "exponential", from one second). */
  readonly backoff?: "exponential" | "fixed" | Backoff;
  /** How many milliseconds `close` waits for running jobs before it gives them back (default 30,000). */
  readonly closeTimeout?: number;
  /** Closes the worker. */
  readonly signal?: AbortSignal;
}

export interface Backoff {
  /** "exponential" (default) doubles the wait after each failure. */
  readonly type?: "exponential" | "fixed";
  /** The first wait, in milliseconds (default 1,000). */
  readonly delay?: number;
  /** The longest wait (default one hour). */
  readonly maxDelay?: number;
}

export interface QueueWorker extends AsyncDisposable {
  /** Resolves when the worker has closed. Rejects if it cannot go on, as after the deletion of its queue. */
  readonly closed: Promise<void>;
  /** Takes no more jobs, and waits for the running ones, up to `closeTimeout`. A handler may await it too. */
  close(): Promise<void>;
}

export interface QueueCounts {
  readonly waiting: number;
  /** Includes retries, and the next run of each repeating job. */
  readonly delayed: number;
  /** Includes the jobs that a busy worker has taken ahead. */
  readonly running: number;
  readonly dead: number;
}

export interface DeadJob<Value> {
  readonly id: string;
  /** Undefined if it cannot be decoded. */
  readonly value: Value | undefined;
  /** The value as it is stored. */
  readonly bytes: Uint8Array | null;
  readonly headers: Readonly<Record<string, string | null>>;
  readonly attempts: number;
  /** The last error, with its stack. */
  readonly error: string;
  /** Milliseconds since 1970. */
  readonly diedAt: number;
}

export interface DeadJobsOptions extends SignalOption {
  readonly id?: string;
  readonly limit?: number;
}

export type DeadJobSelection = SignalOption & ({ readonly id: string } | { readonly all: true });

export interface RepeatOptions extends SignalOption {
  /** Five fields, or six with the seconds first. */
  readonly cron?: string;
  /** For `cron`, such as "Europe/Berlin" (default "UTC"). */
  readonly timezone?: string;
  /** Milliseconds, instead of `cron`. The first run is after that time. */
  readonly every?: number;
  readonly headers?: Readonly<Record<string, string | null>>;
}

export interface RepeatingJob extends Pick<RepeatOptions, "cron" | "every" | "timezone"> {
  readonly name: string;
  /** When it is due, in milliseconds since 1970. */
  readonly next: number;
}

export interface DatabaseBackupOptions {
  /** Deletes all but the newest `keep` backups afterwards (default: keeps all). */
  readonly keep?: number;
  /** Lets `keep` also delete the backups with data that this database lacks. */
  readonly takeOver?: boolean;
}

export interface DatabaseBackup {
  /** The number of this backup in its folder. */
  readonly id: number;
  /** The bytes that earlier backups did not already hold. */
  readonly addedBytes: number;
  /** Names the older backups with data that this database lacks, as after a loss or a restore. `keep` spares them. */
  readonly warnings: readonly string[];
}
