/**
 * How the broker's processor time for one request grows with what there is: connections, segments of the partition that is
 * read, partitions in a fetch session. Flat or logarithmic is the goal; Kafka is measured in turn.
 */
import { fetchRequest, fetchResponse } from "../../engine/core/wire/api/01_fetch.ts";
import { median } from "../../engine/tools/bench/statistics.ts";
import { createTopic, deleteTopic } from "./admin.ts";
import { BrokerPool, KAFKA_WARMUP_MS } from "./broker_pool.ts";
import { lineOf } from "./lines.ts";
import type { Line } from "./lines.ts";
import { processCpuSeconds } from "./machine.ts";
import { ManyPartitions, connect } from "./many_partitions.ts";
import { figuresOf } from "./measurement.ts";
import { generatorCommand, measureWith } from "./generator.ts";
import { BROKER_PROPERTIES } from "./network_run.ts";
import type { RunOptions } from "./network_run.ts";
import { type Outcome, shortNumber } from "./report.ts";
import type { Target } from "./targets.ts";
import { inRounds } from "../pairs.ts";

/** Cost a request in microseconds, at each size. */
export interface GrowthCurve {
  readonly title: string;
  readonly xTitle: string;
  readonly sizes: readonly number[];
  readonly millrace: readonly number[];
  readonly kafka: readonly number[] | null;
}

interface Growth {
  readonly name: string;
  readonly title: string;
  readonly xTitle: string;
  readonly sizes: readonly number[];
  /** Once for each broker. */
  prepare(target: Target): Promise<void>;
  costUs(target: Target, size: number, options: RunOptions): Promise<number>;
}

/** From the smallest size to the largest, a thousand times or more. */
const GROWTH_MAX = 2;
const ROUNDS = 3;
const CONNECTIONS_RATE = 5000;
const SMALL = { "batch-bytes": 170, "value-bytes": 100 } as const;
const SEGMENT_BYTES = 2 ** 20;
const SEGMENT_BATCH_BYTES = 2 ** 14;
const BATCHES_OF_SEGMENT = SEGMENT_BYTES / SEGMENT_BATCH_BYTES;
const READERS = 10;
const SESSION_MS = 700;
const SESSION_VERSION = 12;
const SESSION_PARTITIONS = 10_000;

const CONNECTIONS: Growth = {
  name: "connections",
  title: "Cost of a small write, 5,000 a second",
  xTitle: "connections",
  sizes: [1, 10, 100, 1000],
  prepare: ({ port }) => createTopic(port, { name: "grow", partitions: 1, configs: {} }),
  costUs: async ({ port, pid }, connections, { durationMs, warmupMs }) => {
    const load = { port, pid, "topic": "grow", connections, "in-flight": 100, "rate": CONNECTIONS_RATE };
    const times = { "warmup-ms": warmupMs, "duration-ms": durationMs };
    return figuresOf(await measureWith(generatorCommand({ ...load, ...SMALL, ...times }))).cpuUsPerRequest;
  },
};

const SEGMENTS: Growth = {
  name: "segments",
  title: "Cost of a read of 16 KiB",
  xTitle: "segments of 1 MiB",
  sizes: [1, 10, 100, 1000],
  prepare: async ({ port }) => {
    for (const segments of SEGMENTS.sizes) {
      const configs = { "segment.bytes": String(SEGMENT_BYTES), "retention.bytes": "-1" };
      const topic = `grow-${segments}`;
      await createTopic(port, { name: topic, partitions: 1, configs });
      const fill = { port, topic, "count": segments * BATCHES_OF_SEGMENT, "in-flight": 8 };
      const filled = await measureWith(generatorCommand({ ...fill, "batch-bytes": SEGMENT_BATCH_BYTES }));
      if ((filled.errors ?? 0) > 0) throw new Error(`filling: ${filled.firstProblem}`);
    }
  },
  costUs: async ({ port, pid }, segments, { durationMs, warmupMs }) => {
    const load = { "mode": "fetch", port, pid, "topic": `grow-${segments}`, "connections": READERS };
    const sizes = { "batch-bytes": SEGMENT_BATCH_BYTES, "batches": segments * BATCHES_OF_SEGMENT };
    const times = { "warmup-ms": warmupMs, "duration-ms": durationMs };
    return figuresOf(await measureWith(generatorCommand({ ...load, ...sizes, ...times }))).cpuUsPerRequest;
  },
};

const SESSION: Growth = {
  name: "session",
  title: "Cost of a fetch that finds nothing new",
  xTitle: "partitions in the session",
  sizes: [1, 10, 100, 1000, 10_000],
  prepare: async ({ port }) => {
    const client = await connect(port);
    await new ManyPartitions(SESSION_PARTITIONS).create(client);
    client.close();
  },
  costUs: async ({ port, pid }, partitions) => {
    const client = await connect(port);
    const many = new ManyPartitions(SESSION_PARTITIONS);
    const places = Array.from({ length: partitions }, (_, at) => many.place(at / SESSION_PARTITIONS));
    const topics = [...Map.groupBy(places, ({ topic }) => topic)].map(([topic, own]) => ({
      topic,
      partitions: own.map(({ partition }) => ({ partition, fetchOffset: 0, partitionMaxBytes: 2 ** 20 })),
    }));
    const call = { request: fetchRequest, response: fetchResponse };
    const asked = { maxWaitMs: 0, minBytes: 0, forgottenTopicsData: [] };
    const { sessionId, errorCode } = await client.call(
      call, { ...asked, sessionId: 0, sessionEpoch: 0, topics }, SESSION_VERSION,
    );
    if (errorCode !== 0 || sessionId === 0) throw new Error(`no fetch session: error code ${errorCode}`);
    let before = 0;
    let measuredFrom = 0;
    const start = performance.now();
    for (let sessionEpoch = 1; ; sessionEpoch++) {
      const now = performance.now();
      if (measuredFrom === 0 && now - start > SESSION_MS / 4) {
        measuredFrom = sessionEpoch;
        before = processCpuSeconds(pid);
      }
      if (now - start > SESSION_MS * 1.25) {
        client.close();
        return ((processCpuSeconds(pid) - before) * 1e6) / (sessionEpoch - measuredFrom);
      }
      const answer = await client.call(call, { ...asked, sessionId, sessionEpoch, topics: [] }, SESSION_VERSION);
      if (answer.errorCode !== 0) throw new Error(`an incremental fetch: error code ${answer.errorCode}`);
    }
  },
};

async function curveOf(growth: Growth, targets: readonly Target[], options: RunOptions): Promise<GrowthCurve> {
  for (const target of targets) await growth.prepare(target);
  const sides = growth.sizes.flatMap((size) => targets.map((target) => ({ size, target })));
  const costs = await inRounds(sides, { rounds: ROUNDS }, async ({ size, target }) => {
    const cost = await growth.costUs(target, size, options);
    options.log(`  ${size} ${growth.xTitle}, ${target.name}: ${shortNumber(cost)} us a request`);
    return cost;
  });
  const [millrace, kafka = null] = targets.map((target) => costs.filter((_, at) => sides[at]!.target === target).map(median));
  const { title, xTitle, sizes } = growth;
  return { title, xTitle, sizes, millrace: millrace!, kafka };
}

export const GROW_SCENARIOS = [
  { name: "grow", about: "processor time a request, with more connections and more segments", of: [CONNECTIONS, SEGMENTS] },
  { name: "grow-session", about: "processor time a fetch, with more partitions in its session", of: [SESSION] },
] as const;

export async function runGrowScenario(
  { name, about, of }: (typeof GROW_SCENARIOS)[number],
  options: RunOptions,
): Promise<Outcome> {
  const own = { dirRoot: options.dirRoot, properties: BROKER_PROPERTIES, environment: {}, bunArguments: [] };
  const pool = options.pool ?? new BrokerPool(own, KAFKA_WARMUP_MS);
  const curves: GrowthCurve[] = [];
  try {
    const targets = [await pool.millrace("os")];
    if (options.withKafka) targets.push(await pool.kafka("os"));
    for (const growth of of) curves.push(await curveOf(growth, targets, options));
    const made = name === "grow" ? ["grow", ...SEGMENTS.sizes.map((segments) => `grow-${segments}`)] : [];
    for (const target of targets) for (const topic of made) await deleteTopic(target.port, topic);
  } finally {
    if (options.pool === null) await pool.stop();
  }
  const lines = curves.map((curve) => lineOfCurve(curve));
  return {
    scenario: name,
    about,
    table: [
      ["us a request", "", "", "", "", ""],
      ...curves.flatMap(({ xTitle, sizes, millrace, kafka }) => [
        [xTitle, ...sizes.map(shortNumber)],
        ["millrace", ...millrace.map(shortNumber)],
        ...(kafka === null ? [] : [["kafka", ...kafka.map(shortNumber)]]),
      ]),
    ],
    lines,
    verdicts: lines.flatMap(({ verdicts }) => verdicts),
    notes: [],
    details: { curves },
  };
}

function lineOfCurve({ xTitle, sizes, millrace, kafka }: GrowthCurve): Line {
  const growth = (costs: readonly number[]): number => costs.at(-1)! / costs[0]!;
  const about = `${sizes.at(-1)!.toLocaleString("en-US")} ${xTitle} / ${sizes[0]!}`;
  return lineOf({
    figure: `growth ${xTitle}`,
    label: [about, "x", "less"],
    millrace: growth(millrace),
    kafka: kafka === null ? null : growth(kafka),
    floor: null,
  }, [{ figure: `growth ${xTitle}`, of: null, bound: "at most", value: GROWTH_MAX }]);
}
