/**
 * cluster: three brokers with a controller of Apache Kafka's, all of Millrace and, with `--vs kafka`, all of Apache
 * Kafka, slices in turn: what it costs a follower to copy, how fast and how soon acks=all is answered, and a follower
 * that comes back after it missed a gibibyte.
 */
import { median, quantile } from "../../engine/cli/bench/statistics.ts";
import { deleteTopic } from "./admin.ts";
import { BenchCluster } from "./clusters.ts";
import { generatorCommand, measureWith } from "./generator.ts";
import { lineOf } from "./lines.ts";
import type { Goal, Line } from "./lines.ts";
import { processCpuSeconds, touchMemory } from "./machine.ts";
import type { Measured } from "./measurement.ts";
import type { RunOptions } from "./network_run.ts";
import { type Outcome, shortNumber } from "./report.ts";
import { bootstrapMedian } from "./statistics.ts";
import { SteadyProducer } from "./steady_producer.ts";
import { newDir, removeDir } from "./targets.ts";

const GIB = 2 ** 30;
const BATCH_BYTES = 2 ** 18;
const ALL = -1;
/** Copied to each follower in one slice. */
const SLICE_BATCHES = 1024;
const SLICE_BATCHES_QUICK = 256;
const AWAY_BATCHES = 4096;
/** Of a connection Kafka takes up one request at a time: with few of them they would queue, and not be measured. */
const OPEN_LOOP = { "batch-bytes": 1100, "connections": 100, "in-flight": 100, "rate": 1000 };
/** Three brokers in Java compile for minutes, and whoever stands beside them looks better until they are done. */
const KAFKA_WARMUP_MS = 240_000;
const KAFKA_WARMUP_QUICK_MS = 60_000;
const WARMUP_MS = 4_000;
const QUICK_ROUNDS = 3;

export const STEADY = { topic: "steady", rate: 200, recordBytes: 1024 };
/** The producer alone, before the follower comes back. */
const ALONE_MS = 5_000;

interface Slice {
  readonly followerCpuSecondsPerGib: number;
  readonly leaderCpuSecondsPerGib: number;
  readonly megabytesPerSecond: number;
  readonly p99Us: number;
  /** Of the processors, what neither brokers nor generator used. */
  readonly foreignShare: number;
}

interface Return {
  /** From its start until it is in sync. */
  readonly inSyncSeconds: number;
  /** Of this, until it said that it serves. */
  readonly startSeconds: number;
  readonly p99AloneMs: number;
  readonly p99BesideMs: number;
}

interface Result {
  readonly name: string;
  readonly slices: Slice[];
  readonly returns: Return[];
}

export function load(cluster: BenchCluster, topic: string, settings: Readonly<Record<string, string | number>>): Promise<Measured> {
  const { pid, port } = cluster.leader;
  return measureWith(generatorCommand({ port, pid, topic, acks: ALL, ...settings }));
}

function bulk(cluster: BenchCluster, topic: string, settings: Readonly<Record<string, string | number>>): Promise<Measured> {
  return load(cluster, topic, { "batch-bytes": BATCH_BYTES, "in-flight": 5, ...settings });
}

export function failUnlessWhole({ errors, firstProblem }: Measured): void {
  if ((errors ?? 0) > 0) throw new Error(`${errors} errors: ${firstProblem}`);
}

/** A JVM that has just begun may leave the generator without an answer for so long that it gives up. */
async function warmUp(cluster: BenchCluster, ms: number): Promise<void> {
  const window = { "warmup-ms": 0, "duration-ms": WARMUP_MS / 2 };
  await cluster.createTopic("warm", { "segment.bytes": String(2 ** 26), "retention.bytes": String(2 ** 27) });
  for (const endMs = performance.now() + ms; performance.now() < endMs; ) {
    await load(cluster, "warm", { ...OPEN_LOOP, ...window, "rate": 0, "in-flight": 5 }).catch(() => null);
    await bulk(cluster, "warm", window).catch(() => null);
  }
  await deleteTopic(cluster.leader.port, "warm");
}

async function takeSlice(cluster: BenchCluster, round: number, options: RunOptions): Promise<Slice> {
  const topic = `slice-${round}`;
  await cluster.createTopic(topic, {});
  touchMemory();
  const cpuSeconds = () => cluster.brokers.map(({ pid }) => processCpuSeconds(pid));
  const before = cpuSeconds();
  const batches = options.rounds <= QUICK_ROUNDS ? SLICE_BATCHES_QUICK : SLICE_BATCHES;
  const copied = await bulk(cluster, topic, { count: batches });
  const used = cpuSeconds().map((seconds, index) => seconds - before[index]!);
  failUnlessWhole(copied);
  await deleteTopic(cluster.leader.port, topic);
  const answered = await load(cluster, STEADY.topic, { ...OPEN_LOOP, "warmup-ms": 500, "duration-ms": options.durationMs });
  failUnlessWhole(answered);
  const gib = (batches * BATCH_BYTES) / GIB;
  const [leader, ...followers] = used as [number, ...number[]];
  const own = used.reduce((sum, seconds) => sum + seconds, copied.generatorCpuSeconds ?? 0);
  return {
    followerCpuSecondsPerGib: followers.reduce((sum, seconds) => sum + seconds, 0) / followers.length / gib,
    leaderCpuSecondsPerGib: leader / gib,
    megabytesPerSecond: copied.megabytesPerSecond ?? Number.NaN,
    p99Us: answered.latencyUs.p99,
    foreignShare: Math.max(0, (copied.busySeconds ?? 0) - own) / (copied.seconds * options.rule.processors),
  };
}

export async function bringBack(cluster: BenchCluster, round: number): Promise<Return> {
  const away = cluster.followers.at(-1)!;
  const topic = `missed-${round}`;
  await cluster.createTopic(topic, {});
  touchMemory();
  await away.stop();
  failUnlessWhole(await bulk(cluster, topic, { count: AWAY_BATCHES }));
  const producer = await SteadyProducer.start(cluster.leader.port, STEADY.topic, STEADY.rate, STEADY.recordBytes);
  try {
    await Bun.sleep(ALONE_MS / 5); // its first requests are slower
    const aloneMs = performance.now();
    await Bun.sleep(ALONE_MS);
    const startedMs = performance.now();
    const serving = away.start().then(() => performance.now());
    await Promise.all([serving, cluster.untilInSync(topic)]);
    const inSyncMs = performance.now();
    const p99 = async (fromMs: number, toMs: number) => quantile(await producer.latenciesMs(fromMs, toMs), 0.99);
    return {
      inSyncSeconds: (inSyncMs - startedMs) / 1_000,
      startSeconds: (await serving - startedMs) / 1_000,
      p99AloneMs: await p99(aloneMs, startedMs),
      p99BesideMs: await p99(startedMs, inSyncMs),
    };
  } finally {
    producer.stop();
    await deleteTopic(cluster.leader.port, topic);
  }
}

export async function runClusterScenario(options: RunOptions): Promise<Outcome> {
  const dir = newDir(options.dirRoot, "cluster");
  const clusters: BenchCluster[] = [];
  const isQuick = options.rounds <= QUICK_ROUNDS;
  const kafkaWarmupMs = isQuick ? KAFKA_WARMUP_QUICK_MS : KAFKA_WARMUP_MS;
  try {
    for (const kind of options.withKafka ? (["kafka", "millrace"] as const) : (["millrace"] as const)) {
      const properties = kind === "kafka" ? {} : { "flush.mode": "os", ...options.properties };
      const cluster = await BenchCluster.start(kind, dir, properties);
      clusters.push(cluster);
      options.log(`  ${cluster.name}: warming up`);
      await cluster.createTopic(STEADY.topic, {});
      await warmUp(cluster, kind === "kafka" ? kafkaWarmupMs : WARMUP_MS);
    }
    options.log("  measuring");
    const results = clusters.map(({ name }): Result => ({ name, slices: [], returns: [] }));
    for (let round = 0; round < options.rounds; round++) {
      for (const [index, cluster] of clusters.entries()) {
        const slice = await takeSlice(cluster, round, options);
        results[index]!.slices.push(slice);
        options.log(`  ${cluster.name} ${round} ${JSON.stringify(slice)}`);
      }
    }
    for (let round = 0; round < (isQuick ? 1 : QUICK_ROUNDS); round++) {
      for (const [index, cluster] of clusters.entries()) {
        const back = await bringBack(cluster, round);
        results[index]!.returns.push(back);
        options.log(`  ${cluster.name} ${round} ${JSON.stringify(back)}`);
      }
    }
    return summarize(results, options.seed);
  } finally {
    for (const cluster of clusters) await cluster.stop();
    removeDir(dir);
  }
}

interface Figure {
  readonly name: string;
  readonly label: Line["label"];
  readonly unit: string;
  readonly better: Line["better"];
  readonly goal: Omit<Goal, "figure"> | null;
  /** One value a round. */
  of(result: Result): readonly number[];
}

const FIGURES: readonly Figure[] = [
  {
    name: "followerCpu", label: "a follower's CPU", unit: "s/GiB", better: "less",
    goal: { of: "kafka", bound: "at most", value: 0.4 },
    of: ({ slices }) => slices.map((slice) => slice.followerCpuSecondsPerGib),
  },
  {
    name: "leaderCpu", label: "the leader's CPU", unit: "s/GiB", better: "less", goal: null,
    of: ({ slices }) => slices.map((slice) => slice.leaderCpuSecondsPerGib),
  },
  {
    name: "rate", label: "acks=all, 256 KiB", unit: "MB/s", better: "more",
    goal: { of: "kafka", bound: "at least", value: 1.5 },
    of: ({ slices }) => slices.map((slice) => slice.megabytesPerSecond),
  },
  {
    name: "p99", label: "acks=all, 1,000 records a second: p99", unit: "us", better: "less",
    goal: { of: "kafka", bound: "at most", value: 0.7 },
    of: ({ slices }) => slices.map((slice) => slice.p99Us),
  },
  {
    name: "inSync", label: "a follower that missed 1 GiB: start until in sync", unit: "s", better: "less",
    goal: { of: "kafka", bound: "at most", value: 0.5 },
    of: ({ returns }) => returns.map((back) => back.inSyncSeconds),
  },
  {
    name: "besideReturn", label: "a producer's p99 meanwhile / alone", unit: "x", better: "less",
    goal: { of: null, bound: "at most", value: 1.5 },
    of: ({ returns }) => returns.map((back) => back.p99BesideMs / back.p99AloneMs),
  },
];

function summarize(results: readonly Result[], seed: number): Outcome {
  const find = (start: string) => results.find(({ name }) => name.startsWith(start)) ?? null;
  const [ours, kafka] = [find("millrace")!, find("kafka")];
  const lines = FIGURES.map(({ better, goal, label, name, of, unit }) => {
    const theirs = kafka === null ? null : of(kafka);
    return lineOf({
      figure: name,
      label: [label, unit, better],
      millrace: median(of(ours)),
      kafka: theirs === null ? null : median(theirs),
      floor: null,
      toKafka: theirs === null ? null : bootstrapMedian(of(ours).map((value, round) => value / theirs[round]!), seed),
    }, goal === null ? [] : [{ figure: name, ...goal }]);
  });
  const foreign = results.map(({ name, slices }) =>
    `${shortNumber(100 * median(slices.map(({ foreignShare }) => foreignShare)))} % beside ${name}`);
  return {
    scenario: "cluster",
    about: "three brokers, three replicas: followers, acks=all, and a follower that comes back",
    table: [
      ["", ...results.map(({ name }) => name), "ratio"],
      ...FIGURES.map(({ label, of, unit }, index) => {
        const { toKafka } = lines[index]!;
        const ratio = toKafka === null ? "" : `${shortNumber(toKafka.median)} [${shortNumber(toKafka.low)}, ${shortNumber(toKafka.high)}]`;
        return [`${label}, ${unit}`, ...results.map((result) => shortNumber(median(of(result)))), ratio];
      }),
    ],
    lines,
    verdicts: lines.flatMap(({ verdicts }) => verdicts),
    notes: [`other programs used so much of the processors, in the median: ${foreign.join(", ")}`],
    details: { results },
  };
}
