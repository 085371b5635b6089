/**
 * Do readers move the tail of a hot producer? Slices in turn: the producer alone, and beside consumers that read as
 * fast as they can, either a log that is not in the page cache (evicted before each slice), or one that is.
 */
import { createTopic, deleteTopic } from "./admin.ts";
import { BrokerPool, KAFKA_WARMUP_MS } from "./broker_pool.ts";
import { type Goal, lineOf } from "./lines.ts";
import { touchMemory } from "./machine.ts";
import { reasonToThrowOut, withCalmestRounds } from "./measurement.ts";
import type { Measured, RejectRule, Slice } from "./measurement.ts";
import { evictPartition } from "./evict.ts";
import { buildProgram } from "./native_build.ts";
import { measureWith } from "./generator.ts";
import { BROKER_PROPERTIES, DISTURBED, NOT_WARM, type RunOptions } from "./network_run.ts";
import { type Outcome, shortNumber } from "./report.ts";
import { median } from "../../engine/tools/bench/statistics.ts";
import { RESAMPLES } from "../pairs.ts";
import { bootstrapMedian } from "../../engine/tools/bench/statistics.ts";
import type { Target } from "./targets.ts";
import { warm } from "../../engine/tools/bench/jit_warm_up.ts";
import { inRounds } from "../pairs.ts";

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
  /** With 10 GiB for each slice, a round takes longer than those of other scenarios. */
  readonly roundsShare: number;
  /** So many times as many rounds are taken at most, until enough count. */
  readonly attempts: number;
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
    attempts: 1,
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
    roundsShare: 1,
    attempts: 3,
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

async function fill(broker: Target, batches: number): Promise<void> {
  const retention = { "retention.bytes": String(2 ** 28), "segment.bytes": String(2 ** 27) };
  await createTopic(broker.port, { name: "hot", partitions: 1, configs: retention });
  await createTopic(broker.port, { name: "stored", partitions: 1, configs: { "retention.bytes": "-1" } });
  const load = ["--port", String(broker.port), "--topic", "stored", "--count", String(batches)];
  const sizes = ["--batch-bytes", String(BATCH_BYTES), "--in-flight", "4"];
  const filled = await measureWith([buildProgram("generator"), ...load, ...sizes]);
  if ((filled.errors ?? 0) > 0) throw new Error(`filling: ${filled.firstProblem}`);
}

async function takeRound(broker: Target, beside: Beside, size: Size): Promise<Round> {
  const alone = await measureWith(hotCommand(broker, beside, size));
  if (beside.isCold) evictPartition(broker.dir, "stored-0");
  const [loaded, readers] = await Promise.all([
    measureWith(hotCommand(broker, beside, size)),
    measureWith(readersCommand(broker, beside, size)),
  ]);
  return { alone, beside: loaded, readers };
}

export interface Result {
  readonly name: string;
  readonly rounds: readonly Round[];
}

/** As other scenarios have them, so that one rule throws out. The readers' generator is no other process. */
function slicesOf(results: readonly Result[], rule: RejectRule): Slice[] {
  return results.flatMap(({ name, rounds }) => rounds.flatMap(({ alone, beside, readers }, round) => {
    const generatorCpuSeconds = (beside.generatorCpuSeconds ?? 0) + (readers.generatorCpuSeconds ?? 0);
    const errors = (beside.errors ?? 0) + (readers.errors ?? 0);
    return [alone, { ...beside, generatorCpuSeconds, errors }].map((measured) =>
      ({ target: name, round, measured, thrownOut: reasonToThrowOut(measured, rule) }));
  }));
}

/** Without the rounds in which a slice of anybody was thrown out; the `calmest` count, unless they have errors. */
export function countingRounds(results: readonly Result[], rule: RejectRule, calmest = 0): Result[] {
  const slices = withCalmestRounds(slicesOf(results, rule), calmest, rule.processors);
  const lost = new Set(slices.filter(({ thrownOut }) => thrownOut !== null).map(({ round }) => round));
  return results.map(({ name, rounds }) => ({ name, rounds: rounds.filter((_, round) => !lost.has(round)) }));
}

async function takeRounds(brokers: readonly Target[], beside: Beside, size: Size, options: RunOptions): Promise<Result[]> {
  const { rounds, rule } = options;
  const wanted = Math.max(Math.min(QUICK_ROUNDS, rounds), Math.round(rounds * beside.roundsShare));
  const results = brokers.map(({ name }) => ({ name, rounds: [] as Round[] }));
  const counting = (): number => countingRounds(results, rule)[0]!.rounds.length;
  const plan = { rounds: wanted * beside.attempts, isEnough: () => counting() >= wanted };
  await inRounds([...brokers.entries()], plan, async ([index, broker], round) => {
    if (beside.isCold) touchMemory();
    const taken = await takeRound(broker, beside, size);
    results[index]!.rounds.push(taken);
    options.log(
      `  ${broker.name} ${round} p99 ${shortNumber(taken.alone.latencyUs.p99)} us alone, ` +
        `${shortNumber(taken.beside.latencyUs.p99)} us beside readers of ` +
        `${shortNumber(taken.readers.megabytesPerSecond ?? Number.NaN)} MB/s, ` +
        `steal ${taken.alone.stealSeconds} and ${taken.beside.stealSeconds} s`,
    );
  });
  return results;
}

async function measure(brokers: readonly Target[], beside: Beside, options: RunOptions): Promise<Outcome> {
  const { rounds, rule, seed, warmupsMax = 1 } = options;
  const size = sizeOf(beside, rounds <= QUICK_ROUNDS);
  const notes: string[] = [];
  for (const broker of brokers) {
    await fill(broker, size.batches);
    const load = () => takeRound(broker, beside, size);
    const isWarm = await warm(broker.pid, load, 2 * (size.warmupMs + size.durationMs), Math.ceil(warmupsMax / 2));
    if (!isWarm) notes.push(`${NOT_WARM}${broker.name}`);
  }
  const taken = await takeRounds(brokers, beside, size, options);
  const results = countingRounds(taken, rule, Math.min(QUICK_ROUNDS, rounds));
  if (results[0]!.rounds.length > countingRounds(taken, rule)[0]!.rounds.length) notes.push(DISTURBED);
  const outcome = summarize(beside, results, seed);
  return { ...outcome, notes: [...outcome.notes, ...notes] };
}

export async function runBesideScenario(beside: Beside, options: RunOptions): Promise<Outcome> {
  const { dirRoot, properties } = options;
  const own = { dirRoot, properties: { ...BROKER_PROPERTIES, ...properties }, environment: {}, bunArguments: [] };
  const pool = options.pool ?? new BrokerPool(own, KAFKA_WARMUP_MS);
  const brokers: Target[] = [];
  try {
    if (options.withMillrace) brokers.push(await pool.millrace("os"));
    if (options.withKafka) brokers.push(await pool.kafka("os"));
    return await measure(brokers, beside, options);
  } finally {
    for (const { port } of brokers) for (const topic of ["hot", "stored"]) await deleteTopic(port, topic).catch(() => {});
    if (options.pool === null) await pool.stop();
  }
}

function summarize(beside: Beside, results: readonly Result[], seed: number): Outcome {
  const ratios = results.map(({ rounds }) =>
    bootstrapMedian(rounds.map((round) => round.beside.latencyUs.p99 / round.alone.latencyUs.p99), seed, RESAMPLES));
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
  const sides = (values: readonly number[]) => {
    const of = (start: string): number | null => values[results.findIndex(({ name }) => name.startsWith(start))] ?? null;
    return { millrace: of("millrace"), kafka: of("kafka"), floor: null };
  };
  const line = lineOf({
    figure: "p99Ratio",
    label: ["the producer's p99 / alone", "x", "less"],
    ...sides(ratios.map((ratio) => ratio.median)),
  }, [{ figure: "p99Ratio", bound: "at most", ...beside.ratioMax }]);
  const times = (["alone", "beside"] as const).map((when) => lineOf({
    figure: `p99Us ${when}`,
    label: [`the producer's p99 ${when === "alone" ? when : "beside them"}`, "us", "less"],
    ...sides(results.map(({ rounds }) => median(rounds.map((round) => round[when].latencyUs.p99)))),
  }, []));
  return {
    scenario: beside.name,
    about: beside.about,
    table: [HEADER, ...rows],
    lines: [line, ...times],
    verdicts: line.verdicts,
    notes: ["latencies in microseconds from the intended send time"],
    details: { results },
  };
}
