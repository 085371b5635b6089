/// <reference lib="esnext.disposable" />
/* eslint-disable */
// The types of `import "millrace/testing"`, made from the sources by test/system/packaging/declarations.ts.

/** As in Kafka's protocol guide. */
export type ErrorName = Exclude<keyof typeof ErrorCode, "NONE">;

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

/** Which requests a fault meets. */
export interface FaultOptions {
    /** Default: every topic. */
    readonly topic?: string;
    /** Default: every partition. */
    readonly partition?: number;
    /** How many requests (default 1). */
    readonly times?: number;
}

export interface LostAnswerOptions extends FaultOptions {
    /** Default "Produce", the only one that `topic` and `partition` go with. */
    readonly api?: "Produce" | "OffsetCommit" | "TxnOffsetCommit" | "EndTxn";
}

export interface ReadRecord {
    readonly partition: number;
    readonly offset: number;
    readonly timestamp: number;
    readonly key: string | null;
    readonly value: string | null;
    readonly headers: Readonly<Record<string, string | null>>;
}

export interface RecordsOptions {
    /** "committed" (default) leaves out transactions that are open or aborted. */
    readonly isolation?: "committed" | "uncommitted";
    /** How bytes become text (default "utf8"). */
    readonly encoding?: "utf8" | "base64" | "hex";
}

/** Brokers in this process, with data that goes when they are closed. */
export interface TestBroker extends AsyncDisposable {
    /** "127.0.0.1:PORT" of each broker, in the order of their ids. */
    readonly brokers: string[];
    /** The same with commas between them, for `bootstrap.servers`. */
    readonly bootstrapServers: string;
    /** The URL of broker 1's schema registry, for `schema.registry.url`. Null without the option `registry`. */
    readonly registryUrl: string | null;
    /** That of each broker, in the order of their ids. */
    readonly registryUrls: string[];
    readonly clock: TestClock;
    /** Faults that still wait for their request. */
    readonly pendingFaults: number;
    /** Like `connect`, but the connection's jobs and records go by `clock`. Close it before the brokers. */
    connect(options?: ConnectOptions): Promise<Connection>;
    createTopics(topics: TestTopics): Promise<void>;
    /** Appends without a client. Faults of requests do not meet it. */
    produce(topic: string, records: readonly TestRecord[]): Promise<void>;
    /** What a consumer would get now, by partition and offset. */
    records(topic: string, options?: RecordsOptions): Promise<ReadRecord[]>;
    /**
     * Resolves to all records of the topic once it has at least `count`. On timeout, rejects with an error that has the
     * code "TIMEOUT" and says what the topic has.
     */
    waitForRecords(topic: string, count: number, options?: WaitForRecordsOptions): Promise<ReadRecord[]>;
    /**
     * Resolves to the group's committed offset once it is at least `offset`. A consumer commits the offset of the next
     * record, so 3 means that records 0 to 2 are processed. Times out like `waitForRecords`.
     */
    waitForCommit(group: string, topic: string, offset: number, options?: WaitForCommitOptions): Promise<number>;
    /** The next produce request gets this error, and its records are not stored. */
    failNextProduce(error: ErrorName | number, options?: FaultOptions): void;
    /** The next produce request is carried out, and its connection is closed in place of the response. */
    loseNextAnswer(options?: LostAnswerOptions): void;
    /** Each sync of records takes so long by the broker's clock. 0 ends it, also for those that wait. */
    slowDisk(ms: number): void;
    /** The id of the broker that leads the partition (default 0). */
    leaderOf(topic: string, partition?: number): number;
    /** Makes broker `to` (default: the next) the leader. Resolves with its id when all brokers know. */
    moveLeader(topic: string, partition?: number, to?: number): Promise<number>;
    /** Shuts down a broker (default 1) and keeps its data. Other brokers take over the partitions that it leads. */
    stopBroker(id?: number): Promise<void>;
    /** Starts a stopped broker (default 1) on its old port. Resolves when its replicas are in sync. */
    startBroker(id?: number): Promise<void>;
    /**
     * Returns to the state after `testBroker`, on the same ports: only the initial topics and records, no groups,
     * transactions or faults, and the initial clock. Create new clients afterwards.
     */
    reset(): Promise<void>;
    /** Starts the web UI on a free port of 127.0.0.1, and resolves to its URL. */
    webUi(): Promise<string>;
    /** Forgets the faults that wait, and ends a slow disk. */
    heal(): void;
    close(): Promise<void>;
}

/** The brokers' clock. It runs by itself, too: clients rely on fetches that end. */
export interface TestClock {
    /** Milliseconds since 1970. */
    now(): number;
    /** Puts it forward, and resolves when the brokers have done what was due. */
    advance(ms: number): Promise<void>;
}

interface ConnectOptions extends SignalOption {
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

type CodecName = keyof typeof Codec;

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
interface Logger {
    debug(message: string, fields?: LogFields): void;
    info(message: string, fields?: LogFields): void;
    warn(message: string, fields?: LogFields): void;
    error(message: string, fields?: LogFields): void;
}

type LogFields = Readonly<Record<string, string | number | boolean | null | undefined>>;

/** A database in a directory or on a server. Its topics keep their records until you set a retention or delete them. */
interface Connection extends AsyncDisposable {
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

interface TopicOptions extends SignalOption {
    /** The partition count of a new topic (default 1). An existing topic with another count is rejected. */
    readonly partitions?: number;
    /** Kafka topic configs, such as `retention.ms` and `cleanup.policy`. They are also applied to an existing topic. */
    readonly config?: ConfigValues;
}

/** A topic whose values have the type `Value`. Include `null` in that type if the topic has tombstones. */
interface ConnectionTopic<Value> {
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

interface NewRecord<Value> {
    readonly key?: string | null;
    /** Null is a tombstone: it marks the key as deleted. */
    readonly value: Value;
    readonly headers?: Readonly<Record<string, string | null>>;
    /** Milliseconds since 1970 (default: now). */
    readonly timestamp?: number;
}

interface TopicAppendOptions extends ConditionOptions, SignalOption {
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
interface RecordAddress {
    readonly topic: string;
    readonly partition: number;
    readonly offset: number;
}

interface TopicRecord<Value> extends RecordAddress {
    readonly key: string | null;
    readonly value: Value;
    readonly headers: Readonly<Record<string, string | null>>;
    /** Milliseconds since 1970. */
    readonly timestamp: number;
}

interface KeysOptions extends PartitionOption {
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

interface TopicEntry<Value> extends TopicRecord<NonNullable<Value>> {
    readonly key: string;
}

interface TopicReadOptions extends FollowOptions {
    /** Ends before this offset. */
    readonly to?: number;
    /** Ends before the first record whose timestamp is at or after this time. */
    readonly until?: Date | number;
    /** Yields the same range newest first. */
    readonly reverse?: boolean;
}

interface FollowOptions extends PartitionOption {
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
interface TopicPosition {
    readonly name: string;
    /** The next offset to read, by partition. */
    readonly offsets: readonly number[];
    /** Stores that these records, and all before them in their partitions, have been processed. */
    save(processed: RecordAddress | readonly RecordAddress[], options?: SignalOption): Promise<void>;
    /** Moves the position, by default to the oldest record. Reads that have already started are not moved. */
    reset(options?: PositionResetOptions): Promise<void>;
}

interface PositionResetOptions extends PartitionOption, SignalOption {
    /** The next offset to read (default "start"). */
    readonly to?: number | "start" | "end";
}

interface BatchSizeOption {
    /** The most records in one array (default 500). */
    readonly batchSize?: number;
}

/** A key, or all keys that begin with a prefix. Bytes are for keys that are not text. */
type Erasable = string | Uint8Array | {
    readonly prefix: string | Uint8Array;
};

interface EraseOptions extends PartitionOption {
    /** Erases only the records below this offset. The key stays closed, and keeps its expiry. */
    readonly before?: number;
}

interface ExpireOptions extends PartitionOption {
    /** Null takes the expiry back. */
    readonly at?: Date | number | null;
    /** Milliseconds after this call or the key's last record, whichever is later. */
    readonly after?: number;
}

interface PurgeOptions extends SignalOption {
    /** Counts partitions. */
    readonly onProgress?: (progress: {
        readonly done: number;
        readonly total: number;
    }) => void;
}

interface PurgeResult {
    /** Empty if no replica has a byte of what was erased before the call. Each replica goes on trying by itself. */
    readonly left: readonly PurgeRemainder[];
    /** The size of the segments that were written anew, on all replicas. */
    readonly rewrittenBytes: number;
}

interface PurgeRemainder {
    /** Null for what a node may have left of replicas that it once had. */
    readonly partition: number | null;
    readonly nodeId: number;
    readonly reason: string;
}

interface ValuesOption<Value> {
    readonly values?: "json" | "text" | "bytes" | ValueCodec<Value>;
}

/** Converts values to and from bytes. It never sees `null`, which is stored as a tombstone. */
interface ValueCodec<Value> {
    encode(value: NonNullable<Value>): Uint8Array;
    decode(bytes: Uint8Array): Value;
}

interface QueueOptions extends SignalOption {
    /** The partition count of a new queue (default 1). Several spread it over the brokers of a cluster. */
    readonly partitions?: number;
}

/** Jobs whose values have the type `Value`. Each runs at least once, and stays until it is done or dropped. */
interface Queue<Value> {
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

interface JobOptions {
    /** Another job with this ID is not added, for at least a day after this one was due. */
    readonly id?: string;
    /** Milliseconds from now. */
    readonly delay?: number;
    /** The job does not run before this time. */
    readonly at?: Date | number;
    readonly headers?: Readonly<Record<string, string | null>>;
}

interface NewJob<Value> extends JobOptions {
    readonly value: Value;
}

interface Job<Value> {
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
interface AtomicWrite {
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

interface CheckOptions extends PartitionOption {
    /** The offset of the key's latest record. Null means that `get` finds no record. */
    readonly ifLastOffset: number | null;
}

interface WorkOptions {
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

interface Backoff {
    /** "exponential" (default) doubles the wait after each failure. */
    readonly type?: "exponential" | "fixed";
    /** The first wait, in milliseconds (default 1,000). */
    readonly delay?: number;
    /** The longest wait (default one hour). */
    readonly maxDelay?: number;
}

interface QueueWorker extends AsyncDisposable {
    /** Resolves when the worker has closed. Rejects if it cannot go on, as after the deletion of its queue. */
    readonly closed: Promise<void>;
    /** Takes no more jobs, and waits for the running ones, up to `closeTimeout`. A handler may await it too. */
    close(): Promise<void>;
}

interface QueueCounts {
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

interface DeadJob<Value> {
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

interface RepeatOptions extends SignalOption {
    /** Five fields, or six with the seconds first. */
    readonly cron?: string;
    /** For `cron`, such as "Europe/Berlin" (default "UTC"). */
    readonly timezone?: string;
    /** Milliseconds, instead of `cron`. The first run is after that time. */
    readonly every?: number;
    readonly headers?: Readonly<Record<string, string | null>>;
}

interface RepeatingJob extends Pick<RepeatOptions, "cron" | "every" | "timezone"> {
    readonly name: string;
    /** When it is due, in milliseconds since 1970. */
    readonly next: number;
}

interface DatabaseBackupOptions {
    /** Deletes all but the newest `keep` backups afterwards (default: keeps all). */
    readonly keep?: number;
    /** Lets `keep` also delete the backups with data that this database lacks. */
    readonly takeOver?: boolean;
}

interface DatabaseBackup {
    /** The number of this backup in its folder. */
    readonly id: number;
    /** The bytes that earlier backups did not already hold. */
    readonly addedBytes: number;
    /** Names the older backups with data that this database lacks, as after a loss or a restore. `keep` spares them. */
    readonly warnings: readonly string[];
}

/** By name: a count of partitions, the records of a single partition, or everything. */
export type TestTopics = Readonly<Record<string, number | readonly TestRecord[] | TestTopic>>;

/** A string stands for a record with this value. */
export type TestRecord = string | {
    readonly key?: string | Uint8Array | null;
    readonly value: string | Uint8Array | null;
    readonly headers?: Readonly<Record<string, string | Uint8Array | null>>;
    /** Default: the time of the broker's clock. */
    readonly timestamp?: number;
    /** Default: where Kafka's Java client puts the key; 0 without a key. */
    readonly partition?: number;
};

export interface TestTopic {
    /** Default: 1. */
    readonly partitions?: number;
    readonly config?: ConfigValues;
    readonly records?: readonly TestRecord[];
}

export interface WaitForRecordsOptions extends RecordsOptions, WaitOptions {
}

export interface WaitOptions {
    /** In real time (default 4,000, so that the wait fails with its own message before a test runner's 5 s limit). */
    readonly timeoutMs?: number;
}

export interface WaitForCommitOptions extends WaitOptions {
    /** Default: 0. */
    readonly partition?: number;
}

export interface TestBrokerOptions {
    readonly topics?: TestTopics;
    /** 1 to 9 (default 1). Their ids count from 1, and each has a replica of every partition. */
    readonly brokers?: number;
    /** Of broker 1, on 127.0.0.1 (default: any that is free). */
    readonly port?: number;
    /** Also serve a schema registry on every broker. A number is the port of broker 1's (default: any that is free). */
    readonly registry?: boolean | number;
    /** The time at which the clock starts (default: now). */
    readonly now?: Date | number;
    /** By the names of Kafka's server.properties. */
    readonly properties?: ConfigValues;
    /** Gets what the brokers log: `console` will do (default: nobody). */
    readonly logger?: Logger;
}

/** A database without a broker, with data that goes when it is closed. */
export interface TestDatabase extends Database {
    /** Drives delays, backoffs, leases and retention. */
    readonly clock: TestClock;
}

/** A data directory that this process has open, so that offsets and the names of topics need no wait. */
interface Database extends Connection {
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
interface Topic<Value> extends ConnectionTopic<Value> {
    startOffset(partition?: number): number;
    endOffset(partition?: number): number;
}

export type TestDatabaseOptions = Pick<TestBrokerOptions, "logger" | "now" | "properties">;

/**
 * Starts brokers for a test, and resolves when their topics hold their records. Rejects with an error named
 * UsageError for options that cannot be.
 */
export declare function testBroker(options?: TestBrokerOptions): Promise<TestBroker>;

/** Opens a database in a temporary directory, which `close` removes. A test can advance its clock. */
export declare function testDatabase(options?: TestDatabaseOptions): Promise<TestDatabase>;

export {};
