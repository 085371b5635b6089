/// <reference lib="esnext.disposable" />
/* eslint-disable */
// The types of `import "millrace"`, made from the sources by test/system/packaging/declarations.ts.

/**
 * Opens one partition of a data directory that a broker can use as well. Opens of one directory in one
 * process share it, `startBroker` included; each is closed by itself.
 *
 * Rejects with DataDirectoryError (LOCKED: another process has it; FOREIGN, NEWER_FORMAT, READ_ONLY,
 * DAMAGED), UsageError, KafkaError (INVALID_TOPIC_EXCEPTION, UNKNOWN_TOPIC_OR_PARTITION, INVALID_CONFIG),
 * DiskFault.
 */
export declare function openLog(options: OpenLogOptions): Promise<EmbeddedLog>;

export interface OpenLogOptions extends DirectoryOptions {
    /** Created when there is none. */
    readonly topic: string;
    /** Default 0. */
    readonly partition?: number;
    /** How many a new topic gets (default: as many as it takes for `partition`). */
    readonly partitions?: number;
    /** Topic configs, by Kafka's names: in force when the log is open, also for a topic that exists. */
    readonly config?: ConfigValues;
    /**
     * Takes no lock and changes nothing, so that another process may have the directory in use: reads up to
     * the last whole batch in the files, acknowledged or not. There must be a topic to read.
     */
    readonly readOnly?: boolean;
}

/** What `openLog` and `startBroker` have in common. */
export interface DirectoryOptions {
    /** The data directory, made and formatted when there is none. */
    readonly dir: string;
    /**
     * "commit" (default): acknowledged is on the device. "os": acknowledged is in the operating system's
     * hands, and lost when the machine dies, not when the process does.
     */
    readonly flush?: FlushMode;
    /** Configs of the data directory, by the names of Kafka's server.properties. */
    readonly properties?: ConfigValues;
    /** Gets the warnings: `console` will do (default: nobody). What fails is told to the caller in any case. */
    readonly logger?: Logger;
}

/**
 * When an append may be acknowledged: "commit" after an fdatasync that covers it, "os" once the
 * operating system has it (lost when the machine, not merely the process, dies).
 */
export type FlushMode = "commit" | "os";

/** Configs by name, whose numbers and switches may be given as what they are. */
type ConfigValues = Readonly<Record<string, string | number | boolean>>;

/**
 * What happened, for people: one line each. Fields carry the figures, so that the message stays the
 * same text and can be searched for. Never called per request.
 */
export interface Logger {
    debug(message: string, fields?: LogFields): void;
    info(message: string, fields?: LogFields): void;
    warn(message: string, fields?: LogFields): void;
    error(message: string, fields?: LogFields): void;
}

export type LogFields = Readonly<Record<string, string | number | boolean | null | undefined>>;

/**
 * EmbeddedLog: one partition, used in the program that holds it.
 *
 *   append(records) -- offsets are decided in the order of the calls --> resolves once acknowledged
 *   read()          log start ........ high watermark                   ends there
 *   follow()        log start ........ high watermark ........ and on   ends with its signal
 *
 * In flush mode "commit" what is acknowledged is on the device, and nothing is read that could vanish; in
 * mode "os" the operating system has it.
 *
 * Lifetime of views: keys, values and batches that a reader yields stay as they are for as long as they are
 * held. Batches, and fields above 1,000 bytes or out of compressed batches, lie in memory of their own read
 * (`maxBytes` at a time): holding one holds all of it. What is given to `append` is copied before it returns;
 * arrays given to `appendBatch` belong to the log until its promise settles, and are stamped in place.
 *
 * Concurrency: any number of appends and readers at once. Errors: KafkaError with the protocol's code
 * (`error.code === "OFFSET_OUT_OF_RANGE"`), its subclass DiskFault, AppendAborted ("ABORTED"), UsageError
 * ("USAGE") for arguments that cannot be.
 */
export declare class EmbeddedLog implements AsyncDisposable {
    #private;
    readonly topic: string;
    readonly partition: number;
    /** The oldest offset that can be read. */
    get logStartOffset(): Offset;
    /** One past the last offset that can be read. */
    get highWatermark(): Offset;
    /** The next offset to be handed out: ahead of the high watermark while appends are under way. */
    get logEndOffset(): Offset;
    /**
     * Appends records as one batch: all of them are in the log, or none. Resolves to the offset of the first
     * once it is acknowledged; the others follow it. Offsets have the order of the calls, whatever was
     * compressed in between. Rejects with AppendAborted when the signal fires first; what was being written
     * then is in the log all the same. More than a batch of the topic may hold is MESSAGE_TOO_LARGE.
     */
    append(records: EmbeddedRecord | readonly EmbeddedRecord[], options?: AppendOptions): Promise<Offset>;
    /**
     * Appends one encoded batch (v2), whole or in pieces of which the first holds at least the header. The
     * offset that it carries does not count: its new one is stamped in place with the leader epoch, and
     * what this resolves to.
     */
    appendBatch(bytes: Uint8Array | readonly Uint8Array[], signal?: AbortSignal): Promise<Offset>;
    /** The records from `from` to where the high watermark was when the iteration began. */
    read(options?: ReadOptions): AsyncGenerator<StoredRecord, void, undefined>;
    /**
     * The records from `from` on, for ever: ends when the signal fires or the log is closed. Waiting does not
     * keep the process alive, unless the log is `readOnly`: then what comes, comes from another one.
     */
    follow(options?: ReadOptions): AsyncGenerator<StoredRecord, void, undefined>;
    /**
     * Like `read`, up to 500 records at a time: for programs that go through many, at about two thirds of the
     * cost of one by one.
     */
    readMany(options?: ReadOptions): AsyncGenerator<StoredRecord[], void, undefined>;
    /** Like `follow`, with all records that are there, up to 500 at a time. */
    followMany(options?: ReadOptions): AsyncGenerator<StoredRecord[], void, undefined>;
    /** Like `read`, a batch at a time and nothing unpacked. The first may begin before `from`. */
    readBatches(options?: ReadOptions): AsyncGenerator<StoredBatch, void, undefined>;
    /** Like `follow`, a batch at a time and nothing unpacked. */
    followBatches(options?: ReadOptions): AsyncGenerator<StoredBatch, void, undefined>;
    /** The offset of the first record whose timestamp is `timestamp` (ms) or later; null: there is none. */
    offsetForTimestamp(timestamp: number): Promise<Offset | null>;
    /**
     * Where the reader of this name has come to. Names are those of Kafka's consumer groups, and positions
     * their committed offsets.
     */
    position(name: string): Promise<Position>;
    /**
     * Deletes the records before `offset`, for good, and resolves to the oldest offset that is left. Their room
     * on the disk is free once nothing is left of the segment that holds them.
     */
    deleteBefore(offset: number): Promise<Offset>;
    /** Everything appended so far is on the device when this resolves, whatever the flush mode. */
    flush(): Promise<void>;
    /**
     * Waits for the appends under way, ends the readers and lets the data directory go: closed cleanly when
     * nobody else in this process has it open. To append or to begin to read is an error from here on
     * (NOT_LEADER_OR_FOLLOWER).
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
    /** Default "none". The batch is compressed off the loop. */
    readonly compression?: CodecName;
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

export interface ReadOptions {
    /** First offset wanted (default: the oldest). */
    readonly from?: number;
    /** Bytes of one read from disk (default 1 MiB); a larger batch is read whole all the same. */
    readonly maxBytes?: number;
    /** What to do when `from` is not, or no longer, in the log: an error, or start at the oldest. */
    readonly onOutOfRange?: "error" | "earliest";
    /** "committed" leaves out what aborted transactions wrote, and ends before an open one. */
    readonly isolation?: "uncommitted" | "committed";
    /** Ends the iteration, without an error. */
    readonly signal?: AbortSignal;
}

/** Views reach into the bytes that were read: copy what must outlive them. */
export interface StoredRecord {
    readonly offset: Offset;
    readonly timestamp: TimestampMs;
    readonly key: Uint8Array | null;
    readonly value: Uint8Array | null;
    readonly headers: readonly RecordHeader[];
}

/** Milliseconds since 1970 by the wall clock; -1 stands for "none". Only for records and retention. */
type TimestampMs = number;

/**
 * Records inside a batch: what the embedded API, the command line and the metadata log write and
 * read. The broker never comes here: it passes batches on as they are.
 *
 *   length varint | attributes 1 | timestampDelta varlong | offsetDelta varint | keyLength varint
 *   | key | valueLength varint | value | headersCount varint | { keyLength, key, valueLength, value }
 */
export interface RecordHeader {
    readonly key: string;
    readonly value: Uint8Array | null;
}

/**
 * One batch as it is stored: `bytes` hold it whole, header and all. What was stored in a format before
 * Kafka 0.11 comes as a batch of today's.
 */
export interface StoredBatch {
    readonly bytes: Uint8Array;
    readonly baseOffset: Offset;
    readonly lastOffset: Offset;
}

/**
 * How far a reader of one name has come. Kafka's tools and clients see it as the committed offset of a
 * consumer group of that name, and may move it.
 */
export interface Position {
    readonly name: string;
    /** The next record to read: where the last `save` put it, or the oldest of the log. */
    readonly offset: number;
    /**
     * Remembers that the records before `next` are done with: `save(record.offset + 1)`. Resolves when that is
     * as safe as an acknowledged record. Saved positions do not expire.
     */
    save(next: number): Promise<void>;
}

/**
 * Serves a data directory to Kafka clients from this process, sharing it with what `openLog` has open: a
 * record appended there is fetched here, and the other way round.
 *
 * Rejects with DataDirectoryError, as `openLog`, and UsageError for options that cannot be and an address
 * that cannot be had.
 */
export declare function startBroker(options: StartBrokerOptions): Promise<EmbeddedBroker>;

export interface StartBrokerOptions extends DirectoryOptions {
    /** Address to listen on (default 127.0.0.1: this machine only). */
    readonly host?: string;
    /** Port to listen on (default 9092); 0 takes any that is free. */
    readonly port?: number;
}

/** A broker in this process. Close it, and await that. */
export interface EmbeddedBroker extends AsyncDisposable {
    readonly host: string;
    readonly port: number;
    /** All of them, where `properties.listeners` names several. */
    readonly addresses: readonly BrokerAddress[];
    readonly clusterId: string;
    /** Answers what is parked or in flight, closes the connections, lets the data directory go. */
    close(): Promise<void>;
}

/** One address that the broker serves. */
export interface BrokerAddress {
    readonly listener: string;
    readonly host: string;
    /** The port taken, where port 0 was asked for. */
    readonly port: number;
}

/**
 * An append whose signal fired. What a log holds cannot be taken back: `baseOffset` is null when
 * nothing was written, otherwise the records are in the log, or will be, from that offset on.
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

/** What went wrong at the disk, where, and at which step. Latched: see io/disk. */
export declare class DiskFault extends KafkaError {
    readonly stage: string;
    readonly path: string;
    /** The system's name for it: "EIO", "ENOSPC", "EDQUOT", "EROFS" ... */
    readonly systemCode: string;
    constructor(stage: string, path: string, systemCode: string, cause?: unknown);
}

/**
 * A failure with a code of the Kafka protocol and a sentence for people. What a layer throws or
 * rejects with when the world, not the program, is at fault. `code` is the code's name, so that a
 * caller can write `error.code === "OFFSET_OUT_OF_RANGE"`; `errorCode` is the number on the wire.
 */
export declare class KafkaError extends Error {
    readonly name = "KafkaError";
    readonly errorCode: ErrorCode;
    readonly code: string;
    constructor(errorCode: ErrorCode, message: string, cause?: unknown);
}

/**
 * The error codes of the Kafka protocol, as they go over the wire in every answer.
 * A code is a plain number; `errorName` gives its name for people.
 */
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
};

type ErrorCode = (typeof ErrorCode)[keyof typeof ErrorCode];

/** The user asked for something that cannot be: one line that says what to do. Exit code 1 in the CLI. */
export declare class UsageError extends Error {
    readonly name = "UsageError";
    readonly code = "USAGE";
}

export {};
