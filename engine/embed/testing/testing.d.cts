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
    /** The next produce request is carried out, and its connection is closed in place of the answer. */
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

/** Configs by name. Values can be strings, numbers or booleans. */
type ConfigValues = Readonly<Record<string, string | number | boolean>>;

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

/**
 * Starts brokers for a test, and resolves when their topics hold their records. Rejects with an error named
 * UsageError for options that cannot be.
 */
export declare function testBroker(options?: TestBrokerOptions): Promise<TestBroker>;

export {};
