import { Codec } from "../../core/model/compression.ts";
import { UsageError } from "../../core/model/errors.ts";
import type { Workload } from "./workloads.ts";

export const LOAD_KINDS = ["produce", "fetch", "latency", "mixed", "durable"] as const;
export type LoadKind = (typeof LOAD_KINDS)[number];

/** What survives before an acknowledgement: as the broker is set up, the page cache, or the device. */
export type FlushMode = "broker" | "os" | "commit";

/** Everything that decides what a load does: with the same plan and seed it sends the same bytes. */
export interface LoadPlan {
  readonly kind: LoadKind;
  readonly topics: number;
  /** Of each topic. */
  readonly partitions: number;
  /** Defaults to 1. */
  readonly replicationFactor?: number;
  readonly recordBytes: number;
  /** Of a batch before compression; a fetch asks for one such batch at a time. */
  readonly batchBytes: number;
  readonly codec: Codec;
  readonly acks: 0 | 1 | -1;
  /** Of producers; of a fetch load those that fetch. */
  readonly connections: number;
  /** Of each partition, reading its end with a connection of their own; 0: nobody reads. */
  readonly consumers: number;
  /** Requests under way on a connection. */
  readonly inFlight: number;
  readonly warmupMs: number;
  readonly durationMs: number;
  /** Ends the run instead of the duration; null: the duration does. */
  readonly recordsMax: number | null;
  /** Records a second over all connections (open loop); null: a closed loop. */
  readonly rate: number | null;
  readonly flush: FlushMode;
  /** What is stored before a fetch load reads it. */
  readonly fillBytes: number;
  readonly seed: number;
}

const KIB = 1024;
const MIB = 1024 * KIB;

const COMMON: LoadPlan = {
  kind: "produce",
  topics: 1,
  partitions: 1,
  recordBytes: KIB,
  batchBytes: 256 * KIB,
  codec: Codec.none,
  acks: 1,
  connections: 1,
  consumers: 0,
  inFlight: 5,
  warmupMs: 2_000,
  durationMs: 10_000,
  recordsMax: null,
  rate: null,
  flush: "broker",
  fillBytes: 256 * MIB,
  seed: 1,
};

/** One record a batch: what comes is sent. */
const SINGLE = 1;
/** Kafka's default for batch.size. */
const PRODUCER_BATCH_BYTES = 16 * KIB;

export const DEFAULT_PLANS: Readonly<Record<LoadKind, LoadPlan>> = {
  produce: COMMON,
  fetch: { ...COMMON, kind: "fetch", batchBytes: MIB, inFlight: 1 },
  latency: { ...COMMON, kind: "latency", batchBytes: SINGLE, consumers: 1, inFlight: 1000, rate: 1000 },
  mixed: { ...COMMON, kind: "mixed", batchBytes: PRODUCER_BATCH_BYTES, consumers: 1 },
  durable: {
    ...COMMON,
    kind: "durable",
    batchBytes: SINGLE,
    acks: -1,
    connections: 4,
    inFlight: 32,
    flush: "commit",
  },
};

const CONNECTIONS_MAX = 2000;
const IN_FLIGHT_MAX = 10_000;
const PARTITIONS_MAX = 10_000;
/** With room to spare below the 100 MiB that brokers take in one request by default. */
const BATCH_BYTES_MAX = 64 * MIB;

export function recordsOfBatch(plan: LoadPlan): number {
  return Math.max(1, Math.floor(plan.batchBytes / (plan.recordBytes + RECORD_OVERHEAD_BYTES)));
}

/** Of a record without key and headers, at most, within a batch of some thousands. */
const RECORD_OVERHEAD_BYTES = 12;

/**
 * A workload's figures in place of the defaults. Its rate is for loads with consumers: a produce load asks
 * how much the broker takes. At such rates producers batch, as they do in the original.
 */
export function withWorkload(plan: LoadPlan, workload: Workload): LoadPlan {
  const { topics, partitions, recordBytes, producers, subscriptions, rate } = workload;
  const about = { ...plan, topics, partitions, recordBytes, connections: topics * producers };
  if (plan.consumers === 0) return about;
  return {
    ...about,
    consumers: subscriptions,
    rate: rate === 0 ? plan.rate : rate,
    batchBytes: Math.max(plan.batchBytes, PRODUCER_BATCH_BYTES),
  };
}

/** Throws UsageError for a plan that cannot be carried out, naming the flag to change. */
export function checkPlan(plan: LoadPlan): void {
  const refuse = (reason: string): never => {
    throw new UsageError(reason);
  };
  if (plan.topics * plan.partitions > PARTITIONS_MAX) {
    refuse(`--topics times --partitions is ${plan.topics * plan.partitions}: give at most ${PARTITIONS_MAX}`);
  }
  if (plan.connections > CONNECTIONS_MAX) refuse(`--connections: give at most ${CONNECTIONS_MAX}`);
  const readers = plan.consumers * plan.topics * plan.partitions;
  if (readers > CONNECTIONS_MAX) {
    refuse(`--consumers: each reads every partition over a connection of its own, which makes ${readers}; ` +
      `at most ${CONNECTIONS_MAX} are opened`);
  }
  if (plan.inFlight > IN_FLIGHT_MAX) refuse(`--in-flight: give at most ${IN_FLIGHT_MAX}`);
  if (plan.batchBytes > BATCH_BYTES_MAX) refuse("--batch-size: give at most 64MiB");
  if (plan.recordBytes > BATCH_BYTES_MAX) refuse("--record-size: give at most 64MiB");
  if (plan.rate !== null && plan.kind === "fetch") refuse("--rate: a fetch load runs as fast as it goes");
  if (plan.consumers > 0 && plan.acks === 0) {
    refuse(`--acks 0: ${plan.kind} needs the offsets in produce responses, give 1 or all`);
  }
  if (plan.rate !== null && plan.acks === 0) refuse("--acks 0: latency needs responses, give 1 or all");
  if (plan.durationMs <= 0 && plan.recordsMax === null) refuse("--duration 0: give more");
}
