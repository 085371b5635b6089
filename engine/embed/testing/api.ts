import type { ConfigValues } from "../options.ts";
import type { Logger } from "../../io/logger.ts";
import type { ErrorCode } from "../../core/model/error_code.ts";

export interface TestBrokerOptions {
  readonly topics?: TestTopics;
  /** 1 to 9 (default 1). Their ids count from 1, and each has a replica of every partition. */
  readonly brokers?: number;
  /** Of broker 1, on 127.0.0.1 (default: any that is free). */
  readonly port?: number;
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

/** Brokers in this process, with data that goes when they are closed. */
export interface TestBroker extends AsyncDisposable {
  /** "127.0.0.1:PORT" of each broker, in the order of their ids. */
  readonly brokers: string[];
  /** The same with commas between them, for `bootstrap.servers`. */
  readonly bootstrapServers: string;
  readonly clock: TestClock;
  /** Faults that still wait for their request. */
  readonly pendingFaults: number;
  createTopics(topics: TestTopics): Promise<void>;
  /** Appends without a client. Faults of requests do not meet it. */
  produce(topic: string, records: readonly TestRecord[]): Promise<void>;
  /** What a consumer would get now, by partition and offset. */
  records(topic: string, options?: RecordsOptions): Promise<ReadRecord[]>;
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
  /** Forgets the faults that wait, and ends a slow disk. */
  heal(): void;
  close(): Promise<void>;
}
