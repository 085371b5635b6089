/**
 * latency-*: how long a message takes until a consumer has it, at a steady rate (open loop), Millrace and Kafka in turn.
 * The generator sleeps until a message is due: one that spun would take half of a small machine from the brokers.
 */
import { median } from "../../engine/tools/bench/statistics.ts";
import { BrokerPool, KAFKA_WARMUP_MS } from "./broker_pool.ts";
import { createTopic, deleteTopic } from "./admin.ts";
import type { Latency, Slice } from "./measurement.ts";
import { generatorCommand, measureWith } from "./generator.ts";
import { BROKER_PROPERTIES, runNetworkScenario } from "./network_run.ts";
import type { RunOptions } from "./network_run.ts";
import { type Outcome, shortNumber } from "./report.ts";
import type { FigureGoal, NetworkScenario } from "./scenarios.ts";
import type { Target } from "./targets.ts";

/** A thousand messages a second have few that are rare: longer slices, and fewer of them. */
const SLICE_SHARE = 3;
const MOST_WARMUP_MS = 1500;
const MOST_MS = 2000;

/** One message a request, ten producers, one consumer. */
const LOAD = { "mode": "produce", "batch-bytes": 1100, "value-bytes": 1024, "acks": 1, "connections": 10, "tail": 1 };

const GOALS: readonly FigureGoal[] = [
  { figure: "p50Us", of: "kafka", bound: "at most", value: 1 },
  { figure: "p99Us", of: "kafka", bound: "at most", value: 0.5 },
  { figure: "p999Us", of: "kafka", bound: "at most", value: 0.5 },
  { figure: "cpuUsPerRequest", of: "kafka", bound: "at most", value: 0.5 },
];

/** `rate` in messages a second; "half": half of what Kafka takes in this way. */
export async function runLatencyScenario(rate: number | "half", options: RunOptions): Promise<Outcome> {
  const empty = { dirRoot: options.dirRoot, properties: BROKER_PROPERTIES, environment: {}, bunArguments: [] };
  const pool = options.pool ?? new BrokerPool(empty, KAFKA_WARMUP_MS);
  try {
    // At a low rate neither would ever have compiled what it does.
    await mostOf(await pool.millrace("os"));
    const most = await mostOf(await pool.kafka("os"));
    const messages = rate === "half" ? Math.round(most / 2) : rate;
    const outcome = await runNetworkScenario(scenarioOf(messages, rate === "half" ? "half" : `${rate / 1000}k`), {
      ...options,
      pool,
      durationMs: options.durationMs * SLICE_SHARE,
    });
    const slices = outcome.details["slices"] as readonly Slice[];
    return { ...outcome, details: { ...outcome.details, curves: curvesOf(slices) } };
  } finally {
    if (options.pool === null) await pool.stop();
  }
}

function scenarioOf(rate: number, name: string): NetworkScenario {
  return {
    name: `latency-${name}`,
    about: `${shortNumber(rate)} messages of 1 KB a second, one a request, until a consumer has them`,
    metric: "p50Us",
    flush: "os",
    generator: { ...LOAD, rate, "in-flight": 1000 },
    fillBatches: null,
    floors: [],
    goals: GOALS,
    touchesMemory: false,
  };
}

/** Messages a second that a broker takes and hands on, ten under way from each producer. */
async function mostOf({ port }: Target): Promise<number> {
  const topic = "most";
  await createTopic(port, { name: topic, partitions: 1, configs: {} });
  const load = { ...LOAD, port, topic, "in-flight": 10 };
  const measured = await measureWith(generatorCommand({ ...load, "warmup-ms": MOST_WARMUP_MS, "duration-ms": MOST_MS }));
  await deleteTopic(port, topic);
  return measured.requestsPerSecond;
}

const CURVE: readonly (readonly [percentile: number, key: keyof Latency])[] = [
  [50, "p50"], [90, "p90"], [99, "p99"], [99.9, "p999"],
];

/** Latency by percentile: the median of each over the slices that count. */
function curvesOf(slices: readonly Slice[]): Record<string, readonly { percentile: number; ms: number }[]> {
  const curve = (isOurs: boolean) => {
    const own = slices.filter((slice) => slice.thrownOut === null && (slice.target === "millrace") === isOurs);
    return own.length === 0 ? [] : CURVE.map(([percentile, key]) => (
      { percentile, ms: median(own.map(({ measured }) => measured.latencyUs[key])) / 1000 }));
  };
  return { millrace: curve(true), kafka: curve(false) };
}
