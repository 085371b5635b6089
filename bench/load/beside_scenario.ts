/**
 * Do readers move the tail of a hot producer? Slices in turn: the producer alone, and beside consumers that read as
 * fast as they can, either a log that is not in the page cache (evicted before each slice), or one that is.
 */
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { createTopic, deleteTopic } from "./admin.ts";
import { BrokerPool, KAFKA_WARMUP_MS } from "./broker_pool.ts";
import { type Goal, lineOf } from "./lines.ts";
import { touchMemory } from "./machine.ts";
import type { Measured } from "./measurement.ts";
import { buildProgram } from "./native_build.ts";
import { measureWith } from "./generator.ts";
import { BROKER_PROPERTIES, type RunOptions } from "./network_run.ts";
import { type Outcome, shortNumber } from "./report.ts";
import { median } from "../../engine/bench/statistics.ts";
import { bootstrapMedian } from "./statistics.ts";
import type { Target } from "./targets.ts";

const BATCH_BYTES = 2 ** 20;
const QUICK_ROUNDS = 3;
/** A device of these machines reads about 2.5 GB/s: the reader must not reach the end and start over. */
const COLD_BYTES_PER_MS = 2.6e6;
const WARMUP_SHARE = 0.2;
const HEADER = ["target", "p50 alone", "p99 alone", "p50 beside", "p99 beside", "readers MB/s", "p99 ratio"] as const;

export interface Beside {
  readonly name: string;
  readonly about: string;
  readonly hot: { readonly rate: number; readonly connections: number };
  readonly readers: number;
  /** What is stored for them. */
  readonly gib: number;
  readonly quickGib: number;
  readonly isCold: boolean;
  /** With 10 GiB for each slice, or seconds for p99, a round takes longer than those of other scenarios. */
  readonly roundsShare: number;
  /** The p99 through the p99 alone: at most so much, or so many times Kafka's. */
  readonly ratioMax: Pick<Goal, "of" | "value">;
}

export const BESIDE_SCENARIOS: readonly Beside[] = [
  {
    name: "cold",
    about: "p99 of a hot producer beside a reader of a log that is not in the cache",
    hot: { rate: 2000, connections: 4 },
    readers: 1,
    gib: 10,
    quickGib: 3,
    isCold: true,
    roundsShare: 0.3,
    ratioMax: { of: null, value: 1.5 },
  },
  {
    name: "beside-ten",
    about: "p99 of a producer of 1,000 messages a second beside ten consumers at full speed",
    hot: { rate: 1000, connections: 4 },
    readers: 10,
    gib: 0.5,
    quickGib: 0.5,
    isCold: false,
    roundsShare: 0.4,
    ratioMax: { of: "kafka", value: 1 },
  },
];

interface Size {
  readonly batches: number;
  readonly warmupMs: number;
  readonly durationMs: number;
}

const CACHED_SLICE_MS = 2500;

function sizeOf({ gib, quickGib, isCold }: Beside, quick: boolean): Size {
  const stored = quick ? quickGib : gib;
  const totalMs = isCold ? (stored * 2 ** 30) / COLD_BYTES_PER_MS : CACHED_SLICE_MS;
  const warmupMs = Math.round(totalMs * WARMUP_SHARE);
  return { batches: stored * 1024, warmupMs, durationMs: Math.round(totalMs) - warmupMs };
}

function window(size: Size): string[] {
  return ["--warmup-ms", String(size.warmupMs), "--duration-ms", String(size.durationMs)];
}

interface Round {
  readonly alone: Measured;
  readonly beside: Measured;
  readonly readers: Measured;
}

function hotCommand(broker: Target, { hot }: Beside, size: Size): string[] {
  return [
    buildProgram("generator"),
    ...["--port", String(broker.port), "--pid", String(broker.pid), "--topic", "hot", "--batch-bytes", "1100"],
    ...["--connections", String(hot.connections), "--in-flight", "100", "--rate", String(hot.rate)],
    ...window(size),
  ];
}

function readersCommand(broker: Target, { readers }: Beside, size: Size): string[] {
  return [
    buildProgram("generator"),
    ...["--mode", "fetch", "--port", String(broker.port), "--topic", "stored", "--connections", String(readers)],
    ...["--batch-bytes", String(BATCH_BYTES), "--batches", String(size.batches)],
    ...window(size),
  ];
}

function evictStored(dir: string): void {
  const files = (readdirSync(dir, { recursive: true }) as string[])
    .filter((name) => /(^|\/)stored-0\/.*\.log$/.test(name))
    .map((name) => join(dir, name));
  const result = Bun.spawnSync([buildProgram("evict"), ...files]);
  if (!result.success) throw new Error(`evicting: ${result.stderr.toString()}`);
}

async function fill(broker: Target, batches: number): Promise<void> {
  const retention = { "retention.bytes": String(2 ** 28), "segment.bytes": String(2 ** 27) };
  await createTopic(broker.port, { name: "hot", partitions: 1, configs: retention });
  await createTopic(broker.port, { name: "stored", partitions: 1, configs: { "retention.bytes": "-1" } });
  const load = ["--port", String(broker.port), "--topic", "stored", "--count", String(batches)];
  const sizes = ["--batch-bytes", String(BATCH_BYTES), "--in-flight", "4"];
  const filled = await measureWith([buildProgram("generator"), ...load, ...sizes]);
  if ((filled.errors ?? 0) > 0) throw new Error(`filling: ${filled.firstProblem}`);
}

async function takeRounds(broker: Target, beside: Beside, size: Size, options: RunOptions): Promise<Round[]> {
  const taken: Round[] = [];
  const rounds = Math.max(Math.min(QUICK_ROUNDS, options.rounds), Math.round(options.rounds * beside.roundsShare));
  for (let i = 0; i < rounds; i++) {
    touchMemory();
    const alone = await measureWith(hotCommand(broker, beside, size));
    if (beside.isCold) evictStored(broker.dir);
    const [loaded, readers] = await Promise.all([
      measureWith(hotCommand(broker, beside, size)),
      measureWith(readersCommand(broker, beside, size)),
    ]);
    taken.push({ alone, beside: loaded, readers });
    options.log(
      `  ${broker.name} ${i} p99 ${shortNumber(alone.latencyUs.p99)} us alone, ` +
        `${shortNumber(loaded.latencyUs.p99)} us beside readers of ` +
        `${shortNumber(readers.megabytesPerSecond ?? Number.NaN)} MB/s`,
    );
  }
  return taken;
}

interface Result {
  readonly name: string;
  readonly rounds: readonly Round[];
}

async function measure(broker: Target, beside: Beside, size: Size, options: RunOptions): Promise<Result> {
  try {
    await fill(broker, size.batches);
    return { name: broker.name, rounds: await takeRounds(broker, beside, size, options) };
  } finally {
    for (const topic of ["hot", "stored"]) await deleteTopic(broker.port, topic).catch(() => {});
  }
}

export async function runBesideScenario(beside: Beside, options: RunOptions): Promise<Outcome> {
  const size = sizeOf(beside, options.rounds <= QUICK_ROUNDS);
  const { dirRoot, properties } = options;
  const own = { dirRoot, properties: { ...BROKER_PROPERTIES, ...properties }, environment: {}, bunArguments: [] };
  const pool = options.pool ?? new BrokerPool(own, KAFKA_WARMUP_MS);
  const results: Result[] = [];
  try {
    if (options.withMillrace) results.push(await measure(await pool.millrace("os"), beside, size, options));
    if (options.withKafka) results.push(await measure(await pool.kafka("os"), beside, size, options));
  } finally {
    if (options.pool === null) await pool.stop();
  }
  return summarize(beside, results, options.seed);
}

function summarize(beside: Beside, results: readonly Result[], seed: number): Outcome {
  const ratios = results.map(({ rounds }) =>
    bootstrapMedian(rounds.map((round) => round.beside.latencyUs.p99 / round.alone.latencyUs.p99), seed));
  const rows = results.map(({ name, rounds }, index) => {
    const pick = (get: (round: Round) => number): string => shortNumber(median(rounds.map(get)));
    const { median: middle, low, high } = ratios[index]!;
    return [
      name,
      pick((round) => round.alone.latencyUs.p50),
      pick((round) => round.alone.latencyUs.p99),
      pick((round) => round.beside.latencyUs.p50),
      pick((round) => round.beside.latencyUs.p99),
      pick((round) => round.readers.megabytesPerSecond ?? Number.NaN),
      `${shortNumber(middle)} [${shortNumber(low)}, ${shortNumber(high)}]`,
    ];
  });
  const ratioOf = (start: string): number | null =>
    ratios[results.findIndex(({ name }) => name.startsWith(start))]?.median ?? null;
  const line = lineOf({
    figure: "p99Ratio",
    label: ["the producer's p99 / alone", "x", "less"],
    millrace: ratioOf("millrace"),
    kafka: ratioOf("kafka"),
    floor: null,
  }, [{ figure: "p99Ratio", bound: "at most", ...beside.ratioMax }]);
  return {
    scenario: beside.name,
    about: beside.about,
    table: [HEADER, ...rows],
    lines: [line],
    verdicts: line.verdicts,
    notes: ["latencies in microseconds from the intended send time"],
    details: { results },
  };
}
