/** What a release is measured by: scenarios of bench/load, in the order and under the names of its table. */
import type { Line } from "../load/lines.ts";
import type { MachineFacts } from "../load/machine.ts";
import type { Outcome } from "../load/report.ts";

export interface Measurement {
  readonly scenario: string;
  readonly about: string;
  readonly machine: MachineFacts;
  /** What repeats it. */
  readonly commandLine: string;
  readonly tookSeconds: number;
  readonly lines: readonly Line[];
  readonly notes: readonly string[];
  /** Every slice, and the commands that were started. */
  readonly details: Outcome["details"];
  /** Why there are no lines; absent: there are. */
  readonly failure?: string;
}

/** The raw data of the suite single-node, by scenario. */
export type SingleNode = Readonly<Record<string, Measurement>>;

export interface Row {
  /** Of a scenario of the suite load. */
  readonly scenario: string;
  readonly title: string;
  /** Of a whole run, which takes `WHOLE_MINUTES`: fewer minutes mean fewer rounds. */
  readonly seconds: number;
  /** With Apache Kafka beside. */
  readonly withKafka: boolean;
}

export interface Group {
  readonly title: string;
  readonly rows: readonly Row[];
}

export const WHOLE_MINUTES = 48;

function row(scenario: string, title: string, seconds: number): Row {
  return { scenario, title, seconds, withKafka: true };
}

function alone(scenario: string, title: string, seconds: number): Row {
  return { ...row(scenario, title, seconds), withKafka: false };
}

export const GROUPS: readonly Group[] = [
  {
    title: "Produce, 1 KB records, acks=1, page cache",
    rows: [
      row("produce-1m", "1 MiB batches", 140),
      row("produce-256k", "256 KiB batches", 140),
      row("produce-16k", "16 KiB batches", 140),
      row("produce-256k-16p", "256 KiB, 16 partitions, 16 connections", 140),
    ],
  },
  {
    title: "Produce, one 100 B record per request",
    rows: [
      row("small-100x1", "100 connections, one in flight", 40),
      row("small-10x10", "10 connections, 10 in flight", 40),
      row("small-10x100", "10 connections, 100 in flight", 40),
    ],
  },
  {
    title: "Fetch from the page cache",
    rows: [
      row("fetch-1m", "1 MiB responses, one consumer", 42),
      row("fetch-1m-10", "1 MiB responses, ten consumers", 42),
      row("fetch-16k-100", "16 KiB responses, 100 consumers", 42),
      row("fetch-170b-100", "170 B responses, 100 consumers", 42),
    ],
  },
  {
    title: "Produce with fsync before the ack, 1 KB records",
    rows: [
      row("durable-1", "one in flight", 36),
      row("durable-16", "16 in flight", 36),
      row("durable-128", "128 in flight", 36),
      row("durable-100p", "100 partitions, one connection each", 120),
      alone("durable-1000p", "1,000 partitions, one connection each", 60),
      alone("durable-100p-16", "100 partitions, 16 connections", 60),
      alone("durable-1000p-16", "1,000 partitions, 16 connections", 60),
    ],
  },
  {
    title: "End-to-end latency, one 1 KB record per request",
    rows: [
      row("latency-1k", "1,000 records/s", 100),
      row("latency-10k", "10,000 records/s", 100),
      row("latency-half", "half of Kafka's peak throughput", 100),
    ],
  },
  {
    title: "Produce latency with consumers at full speed",
    rows: [
      row("beside-ten", "ten consumers of cached data", 100),
      row("cold", "one consumer reading 10 GiB from disk", 155),
    ],
  },
  {
    title: "Startup, shutdown and memory",
    rows: [
      row("life", "one broker", 60),
      row("partitions", "10,000 non-empty partitions", 180),
      alone("partitions-100k", "100,000 non-empty partitions", 180),
    ],
  },
  {
    title: "Overhead and scaling",
    rows: [
      alone("codecs", "compressed batches", 110),
      alone("pauses", "at 70 % load", 66),
      row("grow", "CPU time per request", 65),
      alone("grow-session", "CPU time per fetch in a session", 30),
    ],
  },
];

/** In a table of its own. */
const EMBEDDED = alone("embedded", "an embedded log", 330);

export const ROWS: readonly Row[] = [...GROUPS.flatMap(({ rows }) => rows), EMBEDDED];
