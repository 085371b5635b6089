import { parseBytes, parseDurationMs } from "../shell/units.ts";
import { DEFAULT_PLANS, LOAD_KINDS, checkPlan, withWorkload } from "./plan.ts";
import type { FlushMode, LoadKind, LoadPlan } from "./plan.ts";
import { WORKLOADS } from "./workloads.ts";
import { Codec, parseCodec } from "../../core/model/compression.ts";
import { UsageError } from "../../core/model/errors.ts";
import type { Flag, Flags } from "../shell/command.ts";

/** What describes a load, for a single one and for those that are compared. */
export const PLAN_FLAGS: Record<string, Flag> = {
  workload: { kind: "text", short: "w", value: "NAME", help: "use an OpenMessaging workload (see below)" },
  topics: { kind: "text", value: "N", help: "number of topics (default 1)" },
  partitions: { kind: "text", short: "p", value: "N", help: "partitions per topic (default 1)" },
  "record-size": { kind: "text", value: "SIZE", help: "record value size: 100, 1k (default 1k)" },
  "batch-size": {
    kind: "text",
    value: "SIZE",
    help: "batch size before compression; 1: one record per batch",
  },
  compression: { kind: "text", short: "z", value: "CODEC", help: "none, gzip, snappy, lz4 or zstd" },
  acks: { kind: "text", value: "0|1|all", help: "producer acks (default 1; durable: all)" },
  connections: {
    kind: "text",
    short: "c",
    value: "N",
    help: "producer connections; for fetch, consumer connections",
  },
  consumers: { kind: "text", value: "N", help: "tailing consumers per partition (latency, mixed: 1)" },
  "in-flight": { kind: "text", value: "N", help: "in-flight requests per connection" },
  rate: { kind: "text", value: "N", help: "records per second, as an open loop (latency: 1000)" },
  flush: {
    kind: "text",
    value: "MODE",
    help: "flush mode: broker (its own setting), os, or commit (durable)",
  },
  fill: { kind: "text", value: "SIZE", help: "fetch: amount of data to store and read (default 256m)" },
  "warm-up": { kind: "text", value: "TIME", help: "unmeasured warm-up time (default 2s)" },
  duration: { kind: "text", short: "d", value: "TIME", help: "measured time: 10s, 500ms, 2m (default 10s)" },
  seed: { kind: "text", value: "N", help: "seed for record contents and random choices (default 1)" },
};

export function planOf(kind: LoadKind, flags: Flags): LoadPlan {
  let plan = DEFAULT_PLANS[kind];
  const workload = flags.text("workload");
  if (workload !== undefined) {
    if (!Object.hasOwn(WORKLOADS, workload)) {
      throw new UsageError(`--workload ${workload}: \`millrace bench --help\` lists the names`);
    }
    plan = withWorkload(plan, WORKLOADS[workload]!);
  }
  const recordsMax = flags.number("records", 1) ?? null;
  const rate = flags.number("rate", 1);
  plan = {
    ...plan,
    topics: flags.number("topics", 1) ?? plan.topics,
    partitions: flags.number("partitions", 1) ?? plan.partitions,
    recordBytes: sizeOf(flags, "record-size") ?? plan.recordBytes,
    batchBytes: sizeOf(flags, "batch-size") ?? plan.batchBytes,
    codec: codecOf(flags) ?? plan.codec,
    acks: acksOf(flags) ?? plan.acks,
    connections: flags.number("connections", 1) ?? plan.connections,
    consumers: flags.number("consumers") ?? plan.consumers,
    inFlight: flags.number("in-flight", 1) ?? plan.inFlight,
    warmupMs: timeOf(flags, "warm-up") ?? plan.warmupMs,
    durationMs: timeOf(flags, "duration") ?? plan.durationMs,
    recordsMax,
    rate: rate ?? plan.rate,
    flush: flushOf(flags) ?? plan.flush,
    fillBytes: sizeOf(flags, "fill") ?? plan.fillBytes,
    seed: flags.number("seed") ?? plan.seed,
  };
  if (kind === "fetch" && flags.has("consumers")) {
    throw new UsageError("--consumers: of fetch these are its --connections");
  }
  checkPlan(plan);
  return plan;
}

export function kindOf(text: string | undefined, advice: string): LoadKind {
  const kind = LOAD_KINDS.find((one) => one === text);
  if (kind === undefined) throw new UsageError(`${text ?? "no load"}: ${advice}`);
  return kind;
}

/** For the benchmarks that have no plan. */
export function durationOf(flags: Flags, usualMs: number): number {
  const durationMs = timeOf(flags, "duration") ?? usualMs;
  if (durationMs <= 0) throw new UsageError("--duration: give a time above 0, such as 2s");
  return durationMs;
}

function sizeOf(flags: Flags, name: string): number | undefined {
  const text = flags.text(name);
  return text === undefined ? undefined : parseBytes(name, text);
}

export function timeOf(flags: Flags, name: string): number | undefined {
  const text = flags.text(name);
  return text === undefined ? undefined : parseDurationMs(name, text);
}

function codecOf(flags: Flags): Codec | undefined {
  const text = flags.text("compression");
  if (text === undefined) return undefined;
  const codec = parseCodec(text);
  if (codec === null) throw new UsageError(`--compression ${text}: give none, gzip, snappy, lz4 or zstd`);
  return codec;
}

const ACKS: Readonly<Record<string, 0 | 1 | -1>> = { "0": 0, "1": 1, all: -1, "-1": -1 };

function acksOf(flags: Flags): 0 | 1 | -1 | undefined {
  const text = flags.text("acks");
  if (text === undefined) return undefined;
  if (!Object.hasOwn(ACKS, text)) throw new UsageError(`--acks ${text}: give all, 1 or 0`);
  return ACKS[text];
}

function flushOf(flags: Flags): FlushMode | undefined {
  const text = flags.text("flush");
  if (text === undefined || text === "broker" || text === "os" || text === "commit") return text;
  throw new UsageError(`--flush ${text}: give broker, os or commit`);
}
