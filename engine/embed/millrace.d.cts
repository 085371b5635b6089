/// <reference lib="esnext.disposable" />
/* eslint-disable */
// The types of `import "millrace"`, made from the sources by test/system/packaging/declarations.ts.

/**
 * Opens a database that other processes can use at the same time. `target` is the path of a data directory, which is
 * created if it does not exist, or a URL: `kafka://HOST:PORT,...` or `kafka+tls://USER:PASSWORD@HOST:PORT`.
 *
 * Rejects with UsageError, DataDirectoryError, or KafkaError if no broker responds or the login fails.
 */
export declare function connect(target: string, options?: ConnectOptions): Promise<Connection>;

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

interface SignalOption {
    /** Ends the wait with the signal's reason. A write that has been started rejects with UnknownOutcomeError instead. */
    readonly signal?: AbortSignal;
}

export type CodecName = keyof typeof Codec;

/**
 * The codecs of a record batch. One compressed stream covers all records of a batch; the 61-byte
 * header is never compressed.
 */
declare const Codec: {
    readonly none: 0;
    readonly gzip: 1;
    readonly snappy: 2;
    readonly lz4: 3;
    readonly zstd: 4;
};

type Codec = (typeof Codec)[keyof typeof Codec];

/** Configs by name. Values can be strings, numbers or booleans. */
type ConfigValues = Readonly<Record<string, string | number | boolean>>;

/**
 * Receives one line per event, never per request. Variable data is in the fields, so that messages can be searched for.
 */
export interface Logger {
    debug(message: string, fields?: LogFields): void;
    info(message: string, fields?: LogFields): void;
    warn(message: string, fields?: LogFields): void;
    error(message: string, fields?: LogFields): void;
}

export type LogFields = Readonly<Record<string, string | number | boolean | null | undefined>>;

/** A database in a directory or on a server. Its topics keep their records until you set a retention or delete them. */
export interface Connection extends AsyncDisposable {
    /** Opens a topic, and creates it if it does not exist. Values are stored as JSON unless `values` says otherwise. */
    topic(name: string, options: TopicOptions & {
        readonly values: "text";
    }): Promise<ConnectionTopic<string>>;
    topic(name: string, options: TopicOptions & {
        readonly values: "bytes";
    }): Promise<ConnectionTopic<Uint8Array>>;
    topic<Value = unknown>(name: string, options?: TopicOptions & ValuesOption<Value>): Promise<ConnectionTopic<Value>>;
    /** The names of all topics except Kafka's internal ones, sorted. Await it. */
    listTopics(options?: SignalOption): Promise<string[]> | string[];
    /** Permanently deletes a topic and its records. Resolves to false if it does not exist. */
    deleteTopic(name: string, options?: SignalOption): Promise<boolean>;
    /** Opens a job queue, and creates it if it does not exist. Values are stored as in `topic`. */
    queue(name: string, options: QueueOptions & {
        readonly values: "text";
    }): Promise<Queue<string>>;
    queue(name: string, options: QueueOptions & {
        readonly values: "bytes";
    }): Promise<Queue<Uint8Array>>;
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

export interface TopicOptions extends SignalOption {
    /** The partition count of a new topic (default 1). An existing topic with another count is rejected. */
    readonly partitions?: number;
    /** Kafka topic configs, such as `retention.ms` and `cleanup.policy`. They are also applied to an existing topic. */
    readonly config?: ConfigValues;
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

export interface NewRecord<Value> {
    readonly key?: string | null;
    /** Null is a tombstone: it marks the key as deleted. */
    readonly value: Value;
    readonly headers?: Readonly<Record<string, string | null>>;
    /** Milliseconds since 1970 (default: now). */
    readonly timestamp?: number;
}

export interface TopicAppendOptions extends ConditionOptions, SignalOption {
}

interface ConditionOptions extends PartitionOption {
    /**
     * Appends only if the key's latest record has this offset. Null means that `get` finds no record. All records of the
     * append must have the same key.
     */
    readonly ifLastOffset?: number | null;
    /** Appends only if the partition has reached this offset, and has no record at or after it. */
    readonly ifEndOffset?: number;
}

interface PartitionOption {
    /** Selects a partition, instead of the key's or all of them. */
    readonly partition?: number;
}

/** Identifies a stored record. Offsets rise within a partition, but can have gaps. */
export interface RecordAddress {
    readonly topic: string;
    readonly partition: number;
    readonly offset: number;
}

export interface TopicRecord<Value> extends RecordAddress {
    readonly key: string | null;
    readonly value: Value;
    readonly headers: Readonly<Record<string, string | null>>;
    /** Milliseconds since 1970. */
    readonly timestamp: number;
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

export interface TopicEntry<Value> extends TopicRecord<NonNullable<Value>> {
    readonly key: string;
}

export interface TopicReadOptions extends FollowOptions {
    /** Ends before this offset. */
    readonly to?: number;
    /** Ends before the first record whose timestamp is at or after this time. */
    readonly until?: Date | number;
    /** Yields the same range newest first. */
    readonly reverse?: boolean;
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

interface BatchSizeOption {
    /** The most records in one array (default 500). */
    readonly batchSize?: number;
}

/** A key, or all keys that begin with a prefix. Bytes are for keys that are not text. */
export type Erasable = string | Uint8Array | {
    readonly prefix: string | Uint8Array;
};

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
    readonly onProgress?: (progress: {
        readonly done: number;
        readonly total: number;
    }) => void;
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

interface ValuesOption<Value> {
    readonly values?: "json" | "text" | "bytes" | ValueCodec<Value>;
}

/** Converts values to and from bytes. It never sees `null`, which is stored as a tombstone. */
export interface ValueCodec<Value> {
    encode(value: NonNullable<Value>): Uint8Array;
    decode(bytes: Uint8Array): Value;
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

/** Collects writes that become visible together or not at all, as one Kafka transaction. */
export interface AtomicWrite {
    /** Like `Topic.append`. Conditions refer to the state before this write; if one fails, nothing is written. */
    append<Value>(topic: ConnectionTopic<Value>, records: NewRecord<NoInfer<Value>> | readonly NewRecord<NoInfer<Value>>[], options?: ConditionOptions): this;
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

export interface CheckOptions extends PartitionOption {
    /** The offset of the key's latest record. Null means that `get` finds no record. */
    readonly ifLastOffset: number | null;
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

interface DeadJobsOptions extends SignalOption {
    readonly id?: string;
    readonly limit?: number;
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

type DeadJobSelection = SignalOption & ({
    readonly id: string;
} | {
    readonly all: true;
});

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

/**
 * Opens a data directory, and creates it if it does not exist. One process at a time can have it open. All opens in
 * that process share it, including `openLog` and `startBroker`.
 *
 * Rejects with DataDirectoryError (LOCKED if another process has the directory), UsageError or DiskFault.
 */
export declare function openDatabase(dir: string, options?: DatabaseOptions): Promise<Database>;

export interface DatabaseOptions extends Omit<DirectoryOptions, "dir"> {
    /** Reads the committed records without the lock, so that another process or Worker can own the directory. */
    readonly readOnly?: boolean;
}

/** Options for opening a data directory. */
export interface DirectoryOptions {
    /** The data directory. It is created if it does not exist. */
    readonly dir: string;
    /**
     * "commit" (default) acknowledges after the fsync. "os" acknowledges from the page cache: records survive a crash of
     * the process, but not of the machine.
     */
    readonly flush?: FlushMode;
    /** Broker properties, with the names of Kafka's server.properties. */
    readonly properties?: ConfigValues;
    /** Receives log messages; `console` works. Failures are reported to the caller with or without a logger. */
    readonly logger?: Logger;
}

/**
 * When an append is acknowledged: "commit" after the fsync, "os" from the page cache (it then survives a crash of the
 * process, but not of the machine).
 */
export type FlushMode = "commit" | "os";

/** A data directory that this process has open, so that offsets and the names of topics need no wait. */
export interface Database extends Connection {
    topic(name: string, options: TopicOptions & {
        readonly values: "text";
    }): Promise<Topic<string>>;
    topic(name: string, options: TopicOptions & {
        readonly values: "bytes";
    }): Promise<Topic<Uint8Array>>;
    topic<Value = unknown>(name: string, options?: TopicOptions & ValuesOption<Value>): Promise<Topic<Value>>;
    listTopics(): string[];
}

/** A topic of a Database. */
export interface Topic<Value> extends ConnectionTopic<Value> {
    startOffset(partition?: number): number;
    endOffset(partition?: number): number;
}

/** Verifies every batch, index and checkpoint. It changes nothing and takes no lock, but blocks the event loop. */
export declare function checkDatabase(dir: string, options?: ProgressOption): Promise<DatabaseProblem[]>;

interface ProgressOption {
    /** Called as the work proceeds. The counts start again with each step. */
    readonly onProgress?: (progress: {
        readonly step: string;
        readonly done: number;
        readonly total: number;
    }) => void;
}

export interface DatabaseProblem {
    /** A warning is harmless: the next open removes or rebuilds the file. */
    readonly severity: "error" | "warning";
    readonly path: string;
    /** The wrong bytes, with `end` excluded. Absent: the whole file. */
    readonly position?: {
        readonly start: number;
        readonly end: number;
    };
    readonly message: string;
}

/**
 * Replays the journal that a crash has left, and lists the damaged partitions. With `acceptLoss` it salvages them. The
 * database must be closed. It blocks the event loop.
 */
export declare function recoverDatabase(dir: string, options?: RecoverOptions): Promise<DamagedPartition[]>;

export interface RecoverOptions extends ProgressOption {
    /** Gives up the unreadable records, and keeps all others at their offsets. */
    readonly acceptLoss?: boolean;
    readonly logger?: Logger;
}

export interface DamagedPartition {
    readonly topic: string;
    readonly partition: number;
    readonly path: string;
    readonly reason: string;
    /** Null if the partition is still damaged. */
    readonly salvaged: Salvaged | null;
}

interface Salvaged {
    /** Both ends are inclusive. */
    readonly lost: readonly {
        readonly firstOffset: number;
        readonly lastOffset: number;
    }[];
    /** The first offsets of the transactions that were aborted because their outcome is lost. */
    readonly abortedTransactions: readonly number[];
    /** Likewise, but the gap had no offset left for their marker. Each ends with its producer's next marker. */
    readonly undecidedTransactions: readonly number[];
    readonly endOffset: number;
    /** Later records may be lost too, so a partition's only replica continues far beyond their offsets. */
    readonly isEndUnknown: boolean;
    /** The directory with the replaced segments; null if there are none. */
    readonly keptIn: string | null;
}

/** Restores a backup from `folder` into `dir`, which must be new or empty. */
export declare function restoreDatabase(folder: string, dir: string, options?: RestoreOptions): Promise<RestoredDatabase>;

export interface RestoreOptions extends ProgressOption {
    /** The `id` of a backup (default: the newest, or the first after `toTime`). */
    readonly backup?: number;
    /** Omits everything that was written after this time. */
    readonly toTime?: Date | number;
    /** Restores even if the backups lack data for that point. */
    readonly force?: boolean;
}

export interface RestoredDatabase {
    readonly backup: number;
    /** The time of the restored state, in milliseconds since 1970. */
    readonly timestamp: number;
    /** What `force` has accepted, and whether older backups have data that this one lacks. */
    readonly warnings: readonly string[];
}

/**
 * Serves the keys of a database's topics as streams over HTTP, in the Durable Streams protocol. Pass its `fetch` to
 * `Bun.serve`, `Deno.serve` or a framework. Throws UsageError.
 */
export declare function streamHandler(database: Database | Connection, options: StreamHandlerOptions): StreamHandler;

export interface StreamHandlerOptions {
    /**
     * Decides on each request that has no token: `true` allows it, a `Response` is sent as it is, and anything else is a
     * 403. Give this, `tokenSecret`, or both.
     */
    readonly authorize?: (request: Request, access: StreamAccess) => boolean | Response | Promise<boolean | Response>;
    /** Signs tokens. It has at least 32 characters, and is the same in all processes that accept them. */
    readonly tokenSecret?: string;
    /** The path before `/TOPIC/KEY` (default `/streams`). */
    readonly path?: string;
    /** Other sites whose pages may send requests, such as `https://app.example`. */
    readonly origins?: readonly string[];
    /** The host names by which browsers reach this server, besides `localhost` and IP addresses. */
    readonly hosts?: readonly string[];
    /** The largest request body (default 4 MiB). */
    readonly maxBodyBytes?: number;
    /** How many requests can be under way, including live reads (default 10,000). */
    readonly maxRequests?: number;
    /** How many milliseconds a long poll waits (default 7,000). Keep it below the idle timeout of your server. */
    readonly longPollTimeout?: number;
    /** After how many milliseconds of any other wait a request gets 503 (default 7,000). Keep it below that too. */
    readonly requestTimeout?: number;
}

/** What a request asks for. */
export interface StreamAccess {
    readonly action: StreamAction;
    readonly topic: string;
    /** Null for a read of a whole partition, which has the records of all keys. */
    readonly key: string | null;
}

/** The types of `streamHandler`. */
/** `append` includes closing a stream. */
export type StreamAction = "read" | "create" | "append" | "delete";

export interface StreamHandler {
    /** Serves one request of the Durable Streams protocol. It needs no `this`, and rejects only if `authorize` does. */
    readonly fetch: (request: Request) => Promise<Response>;
    /** A token for a browser, which sends it as `?token=` or as a bearer token. Needs `tokenSecret`. */
    token(options: StreamTokenOptions): string;
    /** Ends the live reads and refuses new requests, so that the server can stop. Closing the database does that too. */
    close(): void;
}

/** Give `key` or `prefix`. */
export interface StreamTokenOptions {
    readonly topic: string;
    readonly key?: string;
    /** All streams whose key begins with this text. An empty one also allows reads of whole partitions. */
    readonly prefix?: string;
    /** Default: only `read`. */
    readonly actions?: readonly StreamAction[];
    /** For how many milliseconds it is valid (default 15 minutes, at most 12 hours). */
    readonly expiresIn?: number;
}

/** A condition failed or a position had moved, and nothing was written. Read the current state, and decide again. */
export declare class ConflictError extends Error {
    readonly name = "ConflictError";
    readonly code = "CONFLICT";
    /** The key's last offset, the partition's end offset, or the position's stored offset. Null if there is none. */
    readonly actual: number | null;
    constructor(message: string, actual: number | null);
}

/**
 * A write may or may not take effect, but never in part. `cause` says why its outcome is not known. It takes effect
 * before the next write to its partition that succeeds, or not at all.
 */
export declare class UnknownOutcomeError extends Error {
    readonly name = "UnknownOutcomeError";
    readonly code = "UNKNOWN_OUTCOME";
    constructor(cause: unknown);
}

/**
 * Opens one partition of a data directory. All opens of a directory in one process share it, including `startBroker`,
 * and each must be closed.
 *
 * Records are kept until you set a retention, such as `retention.ms` in `config`.
 *
 * Rejects with DataDirectoryError (LOCKED if another process has the directory; FOREIGN, NEWER_FORMAT, READ_ONLY,
 * DAMAGED), UsageError, KafkaError (INVALID_TOPIC_EXCEPTION, UNKNOWN_TOPIC_OR_PARTITION, INVALID_CONFIG) or DiskFault.
 */
export declare function openLog(options: OpenLogOptions): Promise<EmbeddedLog>;

export interface OpenLogOptions extends DirectoryOptions {
    /** The topic is created if it does not exist. */
    readonly topic: string;
    /** Default 0. */
    readonly partition?: number;
    /** The partition count of a new topic (default: `partition` + 1). */
    readonly partitions?: number;
    /** Kafka topic configs, such as `retention.ms`. They are also applied to an existing topic. */
    readonly config?: ConfigValues;
    /**
     * Takes no lock and writes nothing, so another process can own the directory. Shows no record before it is
     * fsynced. The topic must exist.
     */
    readonly readOnly?: boolean;
}

/**
 * One partition, opened by `openLog`. Any number of appends and readers can run concurrently. In flush mode "commit",
 * readers see only fsynced records.
 *
 * The keys, values and batches that a reader yields stay valid. Batches, fields above 1,000 bytes and fields of
 * compressed batches share the buffer of their read (`maxBytes`), so keeping one keeps the whole buffer. `append`
 * copies its input. `appendBatch` modifies its input, and owns it until the promise settles.
 *
 * Errors: KafkaError with a protocol code (`error.code === "OFFSET_OUT_OF_RANGE"`), its subclass DiskFault,
 * AppendAborted ("ABORTED"), and UsageError ("USAGE") for invalid arguments.
 */
export declare class EmbeddedLog implements AsyncDisposable {
    #private;
    readonly topic: string;
    readonly partition: number;
    /** The oldest offset that can be read. */
    get logStartOffset(): Offset;
    /** One past the last offset that can be read. */
    get highWatermark(): Offset;
    /** The next offset to be assigned. It is ahead of the high watermark while appends are pending. */
    get logEndOffset(): Offset;
    /**
     * Appends records atomically, as one batch. Resolves to the offset of the first record when the batch is
     * acknowledged. Offsets follow call order. Rejects with MESSAGE_TOO_LARGE above the topic's `max.message.bytes`, and
     * with AppendAborted if the signal is aborted first; a write that had started is not undone.
     */
    append(records: EmbeddedRecord | readonly EmbeddedRecord[], options?: AppendOptions): Promise<Offset>;
    /**
     * Appends one encoded batch (format v2), whole or in pieces; the first piece must contain the header. Overwrites its
     * base offset and leader epoch in place, and resolves to that offset.
     */
    appendBatch(bytes: Uint8Array | readonly Uint8Array[], signal?: AbortSignal): Promise<Offset>;
    /**
     * Reads the records from `from` on that are committed at the start of the iteration. Throws NOT_LEADER_OR_FOLLOWER if
     * the log is closed before the last record.
     */
    read(options?: ReadOptions): AsyncGenerator<StoredRecord, void, undefined>;
    /**
     * Like `read`, but keeps waiting for new records until the signal is aborted or the log is closed. Waiting keeps the
     * process alive only with a `signal`, or if the log is `readOnly`.
     */
    follow(options?: ReadOptions): AsyncGenerator<StoredRecord, void, undefined>;
    /** Like `read`, but yields arrays of up to 500 records, at about two thirds of the cost per record. */
    readMany(options?: ReadOptions): AsyncGenerator<StoredRecord[], void, undefined>;
    /** Like `follow`, but yields arrays of up to 500 available records. */
    followMany(options?: ReadOptions): AsyncGenerator<StoredRecord[], void, undefined>;
    /** Like `read`, but yields stored batches without decompressing them. The first can start before `from`. */
    readBatches(options?: ReadOptions): AsyncGenerator<StoredBatch, void, undefined>;
    /** Like `follow`, but yields stored batches without decompressing them. */
    followBatches(options?: ReadOptions): AsyncGenerator<StoredBatch, void, undefined>;
    /** The offset of the first record whose timestamp is at or after `timestamp` (ms), or null. */
    offsetForTimestamp(timestamp: number): Promise<Offset | null>;
    /** Loads the stored position of a named reader: the committed offset of the consumer group of that name. */
    position(name: string): Promise<Position>;
    /**
     * Permanently deletes the records before `offset`, and resolves to the new log start offset. Disk space is freed in
     * whole segments.
     */
    deleteBefore(offset: number): Promise<Offset>;
    /** Resolves when everything appended so far is fsynced, in either flush mode. */
    flush(): Promise<void>;
    /**
     * Waits for pending appends, ends all readers and releases the data directory. Later appends and reads fail with
     * NOT_LEADER_OR_FOLLOWER.
     */
    close(): Promise<void>;
    [Symbol.asyncDispose](): Promise<void>;
}

/** The place of a record in its partition: 0, 1, 2 ... A safe integer; -1 stands for "none". */
type Offset = number;

/** A record to append. Strings are stored as UTF-8. */
export interface EmbeddedRecord {
    readonly key?: Uint8Array | string | null;
    /** Null marks a key as deleted, in a compacted topic. */
    readonly value: Uint8Array | string | null;
    readonly headers?: readonly EmbeddedHeader[];
    /** Milliseconds since 1970 (default: the time of the append). */
    readonly timestamp?: number;
}

export interface EmbeddedHeader {
    readonly key: string;
    readonly value: Uint8Array | string | null;
}

export interface AppendOptions {
    /** Default "none". Compression runs off the event loop. */
    readonly compression?: CodecName;
    readonly signal?: AbortSignal;
}

export interface ReadOptions {
    /** The first offset (default: the oldest record). */
    readonly from?: number;
    /** The size of one disk read (default 1 MiB). A larger batch is still read whole. */
    readonly maxBytes?: number;
    /** What to do when `from` is not, or no longer, in the log: an error, or start at the oldest. */
    readonly onOutOfRange?: "error" | "earliest";
    /** "committed" (default) leaves out what aborted transactions wrote, and ends before an open one. */
    readonly isolation?: "uncommitted" | "committed";
    /** Ends the iteration, without an error. */
    readonly signal?: AbortSignal;
}

/** A record as read. Its byte arrays can be views into a larger buffer: copy them to keep only the record. */
export interface StoredRecord {
    readonly offset: Offset;
    readonly timestamp: TimestampMs;
    readonly key: Uint8Array | null;
    readonly value: Uint8Array | null;
    readonly headers: readonly RecordHeader[];
}

/** Milliseconds since 1970 by the wall clock; -1 stands for "none". Only for records and retention. */
type TimestampMs = number;

export interface RecordHeader {
    readonly key: string;
    readonly value: Uint8Array | null;
}

/** One stored batch; `bytes` includes the header. Formats older than Kafka 0.11 are converted to v2. */
export interface StoredBatch {
    readonly bytes: Uint8Array;
    readonly baseOffset: Offset;
    readonly lastOffset: Offset;
}

/**
 * How far a named reader has come. Kafka's tools and clients see it as the committed offset of a consumer group with
 * that name, and can change it.
 */
export interface Position {
    readonly name: string;
    /** The next offset to read: the last one saved, or the oldest record's. */
    readonly offset: number;
    /**
     * Stores that the records before `next` have been processed: `save(record.offset + 1)`. Resolves when that is as
     * durable as an acknowledged record. Saved positions do not expire.
     */
    save(next: number): Promise<void>;
}

/**
 * Serves a data directory to Kafka clients from this process. Clients, `openDatabase` and `openLog` see each other's
 * records.
 *
 * Rejects with DataDirectoryError, as `openLog` does, or with UsageError for invalid options or an unavailable address.
 */
export declare function startBroker(options: StartBrokerOptions): Promise<EmbeddedBroker>;

export interface StartBrokerOptions extends DirectoryOptions {
    /** Address to listen on (default 127.0.0.1: this machine only). */
    readonly host?: string;
    /** Port to listen on (default 9092); 0 picks a free one. */
    readonly port?: number;
    /** Also serve a schema registry, on this port of the most secure listener's host; 0 picks a free one. */
    readonly registryPort?: number;
}

/** A broker in this process. Await `close` before the process exits. */
export interface EmbeddedBroker extends AsyncDisposable {
    readonly host: string;
    readonly port: number;
    /** The addresses of all listeners, if `properties.listeners` names several. */
    readonly addresses: readonly BrokerAddress[];
    readonly clusterId: string;
    /** The schema registry's URL, or null without the option `registryPort`. */
    readonly registryUrl: string | null;
    /** Completes pending requests, closes the connections and releases the data directory. */
    close(): Promise<void>;
}

/** One address that the broker serves. */
export interface BrokerAddress {
    readonly listener: string;
    readonly host: string;
    /** The bound port, also if port 0 was requested. */
    readonly port: number;
}

/**
 * The signal of an append was aborted. `baseOffset` is null if nothing was written. Otherwise the records are, or will
 * be, in the log from that offset on.
 */
export declare class AppendAborted extends Error {
    readonly name = "AbortError";
    readonly code = "ABORTED";
    readonly baseOffset: Offset | null;
    constructor(baseOffset: Offset | null, cause: unknown);
}

/** The data directory cannot be used as it is: locked, foreign, newer, read-only, damaged. */
export declare class DataDirectoryError extends Error {
    readonly name = "DataDirectoryError";
    readonly code: "LOCKED" | "FOREIGN" | "NEWER_FORMAT" | "READ_ONLY" | "DAMAGED";
    constructor(code: DataDirectoryError["code"], message: string, cause?: unknown);
}

/** A failed disk operation. After an I/O error or a failed fsync, the data directory accepts no further writes. */
export declare class DiskFault extends KafkaError {
    readonly stage: string;
    readonly path: string;
    /** The operating system's error code: "EIO", "ENOSPC", "EDQUOT", "EROFS" ... */
    readonly systemCode: string;
    constructor(stage: string, path: string, systemCode: string, cause?: unknown);
}

/**
 * An error with a code of the Kafka protocol. `code` is its name, as in `error.code === "OFFSET_OUT_OF_RANGE"`, and
 * `errorCode` its number.
 */
export declare class KafkaError extends Error {
    readonly name = "KafkaError";
    readonly errorCode: ErrorCode;
    readonly code: string;
    constructor(errorCode: ErrorCode, message: string, cause?: unknown);
}

/** The numeric error codes of the Kafka protocol. */
declare const ErrorCode: {
    readonly UNKNOWN_SERVER_ERROR: -1;
    readonly NONE: 0;
    readonly OFFSET_OUT_OF_RANGE: 1;
    readonly CORRUPT_MESSAGE: 2;
    readonly UNKNOWN_TOPIC_OR_PARTITION: 3;
    readonly INVALID_FETCH_SIZE: 4;
    readonly LEADER_NOT_AVAILABLE: 5;
    readonly NOT_LEADER_OR_FOLLOWER: 6;
    readonly REQUEST_TIMED_OUT: 7;
    readonly BROKER_NOT_AVAILABLE: 8;
    readonly REPLICA_NOT_AVAILABLE: 9;
    readonly MESSAGE_TOO_LARGE: 10;
    readonly STALE_CONTROLLER_EPOCH: 11;
    readonly OFFSET_METADATA_TOO_LARGE: 12;
    readonly NETWORK_EXCEPTION: 13;
    readonly COORDINATOR_LOAD_IN_PROGRESS: 14;
    readonly COORDINATOR_NOT_AVAILABLE: 15;
    readonly NOT_COORDINATOR: 16;
    readonly INVALID_TOPIC_EXCEPTION: 17;
    readonly RECORD_LIST_TOO_LARGE: 18;
    readonly NOT_ENOUGH_REPLICAS: 19;
    readonly NOT_ENOUGH_REPLICAS_AFTER_APPEND: 20;
    readonly INVALID_REQUIRED_ACKS: 21;
    readonly ILLEGAL_GENERATION: 22;
    readonly INCONSISTENT_GROUP_PROTOCOL: 23;
    readonly INVALID_GROUP_ID: 24;
    readonly UNKNOWN_MEMBER_ID: 25;
    readonly INVALID_SESSION_TIMEOUT: 26;
    readonly REBALANCE_IN_PROGRESS: 27;
    readonly INVALID_COMMIT_OFFSET_SIZE: 28;
    readonly TOPIC_AUTHORIZATION_FAILED: 29;
    readonly GROUP_AUTHORIZATION_FAILED: 30;
    readonly CLUSTER_AUTHORIZATION_FAILED: 31;
    readonly INVALID_TIMESTAMP: 32;
    readonly UNSUPPORTED_SASL_MECHANISM: 33;
    readonly ILLEGAL_SASL_STATE: 34;
    readonly UNSUPPORTED_VERSION: 35;
    readonly TOPIC_ALREADY_EXISTS: 36;
    readonly INVALID_PARTITIONS: 37;
    readonly INVALID_REPLICATION_FACTOR: 38;
    readonly INVALID_REPLICA_ASSIGNMENT: 39;
    readonly INVALID_CONFIG: 40;
    readonly NOT_CONTROLLER: 41;
    readonly INVALID_REQUEST: 42;
    readonly UNSUPPORTED_FOR_MESSAGE_FORMAT: 43;
    readonly POLICY_VIOLATION: 44;
    readonly OUT_OF_ORDER_SEQUENCE_NUMBER: 45;
    readonly DUPLICATE_SEQUENCE_NUMBER: 46;
    readonly INVALID_PRODUCER_EPOCH: 47;
    readonly INVALID_TXN_STATE: 48;
    readonly INVALID_PRODUCER_ID_MAPPING: 49;
    readonly INVALID_TRANSACTION_TIMEOUT: 50;
    readonly CONCURRENT_TRANSACTIONS: 51;
    readonly TRANSACTION_COORDINATOR_FENCED: 52;
    readonly TRANSACTIONAL_ID_AUTHORIZATION_FAILED: 53;
    readonly SECURITY_DISABLED: 54;
    readonly OPERATION_NOT_ATTEMPTED: 55;
    readonly KAFKA_STORAGE_ERROR: 56;
    readonly LOG_DIR_NOT_FOUND: 57;
    readonly SASL_AUTHENTICATION_FAILED: 58;
    readonly UNKNOWN_PRODUCER_ID: 59;
    readonly REASSIGNMENT_IN_PROGRESS: 60;
    readonly DELEGATION_TOKEN_AUTH_DISABLED: 61;
    readonly DELEGATION_TOKEN_NOT_FOUND: 62;
    readonly DELEGATION_TOKEN_OWNER_MISMATCH: 63;
    readonly DELEGATION_TOKEN_REQUEST_NOT_ALLOWED: 64;
    readonly DELEGATION_TOKEN_AUTHORIZATION_FAILED: 65;
    readonly DELEGATION_TOKEN_EXPIRED: 66;
    readonly INVALID_PRINCIPAL_TYPE: 67;
    readonly NON_EMPTY_GROUP: 68;
    readonly GROUP_ID_NOT_FOUND: 69;
    readonly FETCH_SESSION_ID_NOT_FOUND: 70;
    readonly INVALID_FETCH_SESSION_EPOCH: 71;
    readonly LISTENER_NOT_FOUND: 72;
    readonly TOPIC_DELETION_DISABLED: 73;
    readonly FENCED_LEADER_EPOCH: 74;
    readonly UNKNOWN_LEADER_EPOCH: 75;
    readonly UNSUPPORTED_COMPRESSION_TYPE: 76;
    readonly STALE_BROKER_EPOCH: 77;
    readonly OFFSET_NOT_AVAILABLE: 78;
    readonly MEMBER_ID_REQUIRED: 79;
    readonly PREFERRED_LEADER_NOT_AVAILABLE: 80;
    readonly GROUP_MAX_SIZE_REACHED: 81;
    readonly FENCED_INSTANCE_ID: 82;
    readonly ELIGIBLE_LEADERS_NOT_AVAILABLE: 83;
    readonly ELECTION_NOT_NEEDED: 84;
    readonly NO_REASSIGNMENT_IN_PROGRESS: 85;
    readonly GROUP_SUBSCRIBED_TO_TOPIC: 86;
    readonly INVALID_RECORD: 87;
    readonly UNSTABLE_OFFSET_COMMIT: 88;
    readonly THROTTLING_QUOTA_EXCEEDED: 89;
    readonly PRODUCER_FENCED: 90;
    readonly RESOURCE_NOT_FOUND: 91;
    readonly DUPLICATE_RESOURCE: 92;
    readonly UNACCEPTABLE_CREDENTIAL: 93;
    readonly INCONSISTENT_VOTER_SET: 94;
    readonly INVALID_UPDATE_VERSION: 95;
    readonly FEATURE_UPDATE_FAILED: 96;
    readonly PRINCIPAL_DESERIALIZATION_FAILURE: 97;
    readonly SNAPSHOT_NOT_FOUND: 98;
    readonly POSITION_OUT_OF_RANGE: 99;
    readonly UNKNOWN_TOPIC_ID: 100;
    readonly DUPLICATE_BROKER_REGISTRATION: 101;
    readonly BROKER_ID_NOT_REGISTERED: 102;
    readonly INCONSISTENT_TOPIC_ID: 103;
    readonly INCONSISTENT_CLUSTER_ID: 104;
    readonly TRANSACTIONAL_ID_NOT_FOUND: 105;
    readonly FETCH_SESSION_TOPIC_ID_ERROR: 106;
    readonly INELIGIBLE_REPLICA: 107;
    readonly NEW_LEADER_ELECTED: 108;
    readonly OFFSET_MOVED_TO_TIERED_STORAGE: 109;
    readonly FENCED_MEMBER_EPOCH: 110;
    readonly UNRELEASED_INSTANCE_ID: 111;
    readonly UNSUPPORTED_ASSIGNOR: 112;
    readonly STALE_MEMBER_EPOCH: 113;
    readonly MISMATCHED_ENDPOINT_TYPE: 114;
    readonly UNSUPPORTED_ENDPOINT_TYPE: 115;
    readonly UNKNOWN_CONTROLLER_ID: 116;
    readonly UNKNOWN_SUBSCRIPTION_ID: 117;
    readonly TELEMETRY_TOO_LARGE: 118;
    readonly INVALID_REGISTRATION: 119;
    readonly TRANSACTION_ABORTABLE: 120;
    readonly INVALID_RECORD_STATE: 121;
    readonly SHARE_SESSION_NOT_FOUND: 122;
    readonly INVALID_SHARE_SESSION_EPOCH: 123;
    readonly FENCED_STATE_EPOCH: 124;
    readonly INVALID_VOTER_KEY: 125;
    readonly DUPLICATE_VOTER: 126;
    readonly VOTER_NOT_FOUND: 127;
    readonly INVALID_REGULAR_EXPRESSION: 128;
    readonly REBOOTSTRAP_REQUIRED: 129;
    readonly STREAMS_INVALID_TOPOLOGY: 130;
    readonly STREAMS_INVALID_TOPOLOGY_EPOCH: 131;
    readonly STREAMS_TOPOLOGY_FENCED: 132;
    readonly SHARE_SESSION_LIMIT_REACHED: 133;
    readonly GROUP_DELETION_FAILED: 134;
    readonly STREAMS_TOPOLOGY_DESCRIPTION_UPDATE_FAILED: 135;
    readonly CONTROLLER_ID_NOT_REGISTERED: 136;
};

type ErrorCode = (typeof ErrorCode)[keyof typeof ErrorCode];

/** An invalid argument or setting. The message says what to do. The CLI exits with code 1. */
export declare class UsageError extends Error {
    readonly name = "UsageError";
    readonly code = "USAGE";
}

export {};
