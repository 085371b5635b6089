/**
 * The network scenarios as data: what the generator does, what runs beside the broker as a floor, and the
 * goal. Scenarios of another shape (start, heap, cold, embed) have files of their own.
 */
import { SEND_BUFFER_BYTES } from "../../engine/io/reactor/send_buffers.ts";
import type { Goal, Peer } from "./lines.ts";
import type { Figures } from "./measurement.ts";
import type { Program } from "./native_build.ts";

/** What a scenario is about: the first line of its figures. */
export type Metric = "megabytesPerSecond" | "requestsPerSecond" | "p50Us";

export type FloorSpec =
  | { readonly kind: "server"; readonly program: Program; readonly options: readonly string[] }
  | { readonly kind: "program"; readonly program: Program; readonly options: readonly string[] }
  | { readonly kind: "bun" };

export type FigureGoal = Goal<keyof Figures>;

export interface NetworkScenario {
  readonly name: string;
  readonly about: string;
  readonly metric: Metric;
  readonly flush: "os" | "commit";
  readonly generator: Readonly<Record<string, string | number>>;
  /** Batches stored before a fetch scenario; null for produce. */
  readonly fillBatches: number | null;
  readonly floors: readonly FloorSpec[];
  readonly goals: readonly FigureGoal[];
  /** A slice's first records make so many directories that the usual warm-up ends before they are there. */
  readonly warmupMsMin?: number;
  /** file.delete.delay.ms of its topics, for both brokers; absent: 0. */
  readonly deleteDelayMs?: number;
  /** Slices that write gigabytes are preceded by touching memory. */
  readonly touchesMemory: boolean;
}

const RECORD = 1024;
const MIB = 2 ** 20;

function produceFloor(...options: string[]): FloorSpec {
  return { kind: "server", program: "produce", options };
}

/** An absolute figure, or `value` times what the peer reaches. */
function atLeast(figure: keyof Figures, value: number, of: Peer | null = null): FigureGoal {
  return { figure, of, bound: "at least", value };
}

function atMost(figure: keyof Figures, value: number, of: Peer | null = null): FigureGoal {
  return { figure, of, bound: "at most", value };
}

/** Against Kafka: at least `rate` times its figure at no more than `cpu` times its processor time. */
function ahead(metric: Metric, rate: number, cpu: number): readonly FigureGoal[] {
  const cpuFigure = metric === "megabytesPerSecond" ? "cpuSecondsPerGib" : "cpuUsPerRequest";
  return [atLeast(metric, rate, "kafka"), atMost(cpuFigure, cpu, "kafka")];
}

/** A broker does more than the floor: by so much at most. */
const PRODUCE_CPU_OF_FLOOR = atMost("cpuSecondsPerGib", 1.6, "floor");
const FETCH_OF_FLOOR = atLeast("megabytesPerSecond", 0.95, "floor");
const FETCH_ALONE_OF_FLOOR = atLeast("megabytesPerSecond", 0.8, "floor");
/** The socket options of the floor are those that the broker gives a reader of large answers. */
const ROOMY = ["--send-buffer", String(SEND_BUFFER_BYTES)];

function produce(
  name: string,
  about: string,
  generator: Record<string, string | number>,
  goals: readonly FigureGoal[],
): NetworkScenario {
  return {
    name,
    about,
    metric: "megabytesPerSecond",
    flush: "os",
    generator: { "mode": "produce", "value-bytes": RECORD, "acks": 1, ...generator },
    fillBatches: null,
    floors: [produceFloor()],
    goals,
    touchesMemory: true,
  };
}

function small(
  name: string,
  about: string,
  generator: Record<string, string | number>,
  goals: readonly FigureGoal[],
): NetworkScenario {
  return {
    ...produce(name, about, { "batch-bytes": 170, "value-bytes": 100, ...generator }, goals),
    metric: "requestsPerSecond",
    floors: [produceFloor(), { kind: "bun" }],
    touchesMemory: false,
  };
}

function fetch(
  name: string,
  about: string,
  setting: { batchBytes: number; batches: number; connections: number; floors: FloorSpec[] },
  rest: Pick<NetworkScenario, "metric" | "goals">,
): NetworkScenario {
  const { batchBytes, batches, connections, floors } = setting;
  return {
    name,
    about,
    flush: "os",
    generator: {
      mode: "fetch",
      "batch-bytes": batchBytes,
      "value-bytes": batchBytes > 1000 ? RECORD : 100,
      batches,
      connections,
    },
    fillBatches: batches,
    floors,
    touchesMemory: false,
    ...rest,
  };
}

function fetchFloor(batchBytes: number, batches: number, ...options: string[]): FloorSpec {
  const sizes = ["--batch-bytes", String(batchBytes), "--batches", String(batches)];
  const values = ["--value-bytes", String(batchBytes > 1000 ? RECORD : 100)];
  return { kind: "server", program: "fetch", options: [...sizes, ...values, ...options] };
}

function durable(
  name: string,
  about: string,
  generator: Record<string, string | number>,
  goals: readonly FigureGoal[],
): NetworkScenario {
  return {
    ...produce(name, about, { "batch-bytes": 1100, ...generator }, goals),
    metric: "requestsPerSecond",
    flush: "commit",
    floors: [{ kind: "program", program: "fdatasync", options: [] }],
    touchesMemory: false,
  };
}

/** What the connections alone cost is most of it: the floor has as many, and stores nothing. */
/** A thousand partitions take half a second to be made, durably; after that it is their appends that count. */
const MANY_WARMUP_MS = 1_000;

function durableMany(
  name: string,
  about: string,
  generator: Record<string, string | number>,
  goal: number,
): NetworkScenario {
  return {
    ...durable(name, about, generator, [atLeast("requestsPerSecond", goal)]),
    warmupMsMin: MANY_WARMUP_MS,
    floors: [produceFloor("--write", "0")],
  };
}

/** Kafka exits when retention closes a segment that it has yet to fsync, and with large batches it lags behind. */
const LARGE_BATCH_DELETE_DELAY_MS = 10_000;

export const NETWORK_SCENARIOS: readonly NetworkScenario[] = [
  {
    ...produce(
      "produce-1m",
      "1 MiB batches of 1 KB records, one connection, five in flight",
      { "batch-bytes": MIB, "connections": 1, "in-flight": 5 },
      [...ahead("megabytesPerSecond", 1.8, 0.4), PRODUCE_CPU_OF_FLOOR],
    ),
    deleteDelayMs: LARGE_BATCH_DELETE_DELAY_MS,
  },
  {
    ...produce(
      "produce-256k",
      "256 KiB batches of 1 KB records, one connection, five in flight",
      { "batch-bytes": MIB / 4, "connections": 1, "in-flight": 5 },
      [...ahead("megabytesPerSecond", 2, 0.35), PRODUCE_CPU_OF_FLOOR],
    ),
    deleteDelayMs: LARGE_BATCH_DELETE_DELAY_MS,
  },
  produce(
    "produce-16k",
    "16 KiB batches of 1 KB records, ten connections, five in flight each",
    { "batch-bytes": MIB / 64, "connections": 10, "in-flight": 5 },
    [...ahead("megabytesPerSecond", 2.5, 0.25), PRODUCE_CPU_OF_FLOOR],
  ),
  produce(
    "produce-256k-16p",
    "256 KiB batches spread over 16 partitions, 16 connections, five in flight each",
    { "batch-bytes": MIB / 4, "connections": 16, "in-flight": 5, "partitions": 16 },
    ahead("megabytesPerSecond", 1.2, 0.45),
  ),
  small(
    "small-100x1",
    "one 100 B record a request, 100 connections, one in flight each",
    { "connections": 100, "in-flight": 1 },
    ahead("requestsPerSecond", 1.4, 0.5),
  ),
  small(
    "small-10x10",
    "one 100 B record a request, 10 connections, 10 in flight each, what is due in one write",
    { "connections": 10, "in-flight": 10, "coalesce": 10 },
    ahead("requestsPerSecond", 2.5, 0.3),
  ),
  small(
    "small-10x100",
    "one 100 B record a request, 10 connections, 100 in flight each, what is due in one write",
    { "connections": 10, "in-flight": 100, "coalesce": 100 },
    ahead("requestsPerSecond", 4, 0.2),
  ),
  fetch(
    "fetch-1m",
    "1 MiB answers from the page cache, one consumer",
    { batchBytes: MIB, batches: 512, connections: 1, floors: [fetchFloor(MIB, 512, ...ROOMY)] },
    { metric: "megabytesPerSecond", goals: [...ahead("megabytesPerSecond", 1.3, 0.85), FETCH_ALONE_OF_FLOOR] },
  ),
  fetch(
    "fetch-1m-10",
    "1 MiB answers from the page cache, ten consumers",
    { batchBytes: MIB, batches: 512, connections: 10, floors: [fetchFloor(MIB, 512, "--threads", "3", ...ROOMY)] },
    { metric: "megabytesPerSecond", goals: [...ahead("megabytesPerSecond", 1.1, 0.95), FETCH_OF_FLOOR] },
  ),
  fetch(
    "fetch-16k-100",
    "16 KiB answers from the page cache, 100 consumers",
    {
      batchBytes: MIB / 64,
      batches: 16_384,
      connections: 100,
      floors: [fetchFloor(MIB / 64, 16_384, "--way", "pread"), fetchFloor(MIB / 64, 16_384)],
    },
    { metric: "requestsPerSecond", goals: ahead("requestsPerSecond", 1.6, 0.4) },
  ),
  fetch(
    "fetch-170b-100",
    "answers of one 100 B record, 100 consumers",
    { batchBytes: 170, batches: 16_384, connections: 100, floors: [fetchFloor(170, 16_384, "--way", "pread")] },
    { metric: "requestsPerSecond", goals: ahead("requestsPerSecond", 3, 0.4) },
  ),
  durable(
    "durable-1",
    "durable acks, 1 KB, one partition, one in flight",
    { "connections": 1, "in-flight": 1 },
    [atLeast("requestsPerSecond", 2, "kafka")],
  ),
  durable(
    "durable-16",
    "durable acks, 1 KB, one partition, 16 in flight on 4 connections",
    { "connections": 4, "in-flight": 4 },
    [atLeast("requestsPerSecond", 25, "kafka")],
  ),
  durable(
    "durable-128",
    "durable acks, 1 KB, one partition, 128 in flight on 4 connections",
    { "connections": 4, "in-flight": 32, "coalesce": 5 },
    [atLeast("requestsPerSecond", 70, "kafka")],
  ),
  durableMany(
    "durable-100p",
    "durable acks, 1 KB, 100 partitions, 100 connections with one in flight each",
    { "connections": 100, "in-flight": 1, "partitions": 100 },
    60_000,
  ),
  durableMany(
    "durable-1000p",
    "durable acks, 1 KB, 1,000 partitions, 1,000 connections with one in flight each",
    { "connections": 1000, "in-flight": 1, "partitions": 1000 },
    60_000,
  ),
  durableMany(
    "durable-100p-16",
    "durable acks, 1 KB, 100 partitions, 16 connections with 64 in flight each",
    { "connections": 16, "in-flight": 64, "coalesce": 5, "partitions": 100 },
    100_000,
  ),
  durableMany(
    "durable-1000p-16",
    "durable acks, 1 KB, 1,000 partitions, 16 connections with 64 in flight each",
    { "connections": 16, "in-flight": 64, "coalesce": 5, "partitions": 1000 },
    100_000,
  ),
];
