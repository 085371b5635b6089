import type { ConfigValues } from "../../database/options.ts";
import type { Logger } from "../../io/logger.ts";
import type { ErrorCode } from "../../core/model/error_code.ts";
import type { ConnectOptions, Connection, Database } from "../database/api.ts";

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

/** By name: a count of partitions, the records of a single partition, or everything. */
export type TestTopics = Readonly<Record<string, number | readonly TestRecord[] | TestTopic>>;

export interface TestTopic {
  /** Default: 1. */
  readonly partitions?: number;
  readonly config?: ConfigValues;
  readonly records?: readonly TestRecord[];
}

/** A string stands for a record with this value. */
export type TestRecord =
  | string
  | {
      readonly key?: string | Uint8Array | null;
      readonly value: string | Uint8Array | null;
      readonly headers?: Readonly<Record<string, string | Uint8Array | null>>;
      /** Default: the time of the broker's clock. */
      readonly timestamp?: number;
      /** Default: where Kafka's Java client puts the key; 0 without a key. */
      readonly partition?: number;
    };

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

export interface WaitOptions {
  /** In real time (default 4,000, so that the wait fails with its own message before a test runner's 5 s limit). */
  readonly timeoutMs?: number;
}

export interface WaitForRecordsOptions extends RecordsOptions, WaitOptions {}

export interface WaitForCommitOptions extends WaitOptions {
  /** Default: 0. */
  readonly partition?: number;
}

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

/** As in Kafka's protocol guide. */
export type ErrorName = Exclude<keyof typeof ErrorCode, "NONE">;

/** The brokers' clock. It runs by itself, too: clients rely on fetches that end. */
export interface TestClock {
  /** Milliseconds since 1970. */
  now(): number;
  /** Puts it forward, and resolves when the brokers have done what was due. */
  advance(ms: number): Promise<void>;
}

export type TestDatabaseOptions = Pick<TestBrokerOptions, "logger" | "now" | "properties">;

/** A database without a broker, with data that goes when it is closed. */
export interface TestDatabase extends Database {
  /** Drives delays, backoffs, leases and retention. */
  readonly clock: TestClock;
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
