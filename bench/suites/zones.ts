/** Three-node clusters as they are deployed: a round trip between any two parties, and real, warm clients. */
import { tmpdir } from "node:os";
import { mustRun } from "../../test/support/programs/process.ts";
import { rdkafkaPerformance } from "../clients/tools.ts";
import { enterNetworkNamespace } from "../load/congestion.ts";
import { machineFacts, machineLine, touchMib } from "../load/machine.ts";
import { kafkaLibrary } from "../load/targets.ts";
import { inRounds } from "../pairs.ts";
import { javaClient, rdkafkaClient } from "../zones/clients.ts";
import { idleMemoryOf, idleMemoryText } from "../zones/idle_memory.ts";
import type { IdleMemory } from "../zones/idle_memory.ts";
import { Network } from "../zones/network.ts";
import { readOptions } from "../zones/options.ts";
import { LEGEND, resultOf, rowText, samplesText, warmUpText } from "../zones/report.ts";
import type { RowResult } from "../zones/report.ts";
import type { Row } from "../zones/rows.ts";
import { Cluster, formatSides, isKafka } from "../zones/sides.ts";
import type { Side } from "../zones/sides.ts";
import { takeSlice } from "../zones/slice.ts";
import type { Sample, Timing } from "../zones/slice.ts";
import { warmUp } from "../zones/warm_up.ts";
import type { WarmUp } from "../zones/warm_up.ts";
import { keepRawData } from "../raw_data.ts";

/** Longer than a follower's backoff after a lost connection. */
const RECONNECT_MS = 2_000;
const REPLICAS = 3;

const options = readOptions();
const { rows } = options;
const tell = (line: string): void => console.error(`  [${Math.round(performance.now() / 1_000)} s] ${line}`);
const print = options.isJson ? console.error : console.log;

const rdkafka = rows.some(({ workload }) => workload.client === "librdkafka") ? rdkafkaPerformance() : "";
if (rdkafka === null) throw new Error("the rdkafka workload needs librdkafka-dev (apt-get) and a C compiler");
const clients = { java: javaClient(await kafkaLibrary()), librdkafka: rdkafkaClient(rdkafka) };
if (!enterNetworkNamespace()) throw new Error("this benchmark needs a network namespace: unshare, ip, and maybe root");
const machine = machineFacts();

const clientTls = rows.some(({ isTls }) => isTls) ? "clients" : "none";
const isLimited = rows.some((row) => row.isLimited);
const sides = await formatSides(options.sides, (name) => {
  tell(`formatting ${name}`);
  return Cluster.format(name, options.isAllTls ? "all" : clientTls, { ...options, isLimited });
});
const clusters = [...new Set(sides.map(({ cluster }) => cluster))];
const network = new Network(clusters.flatMap((cluster) => [...cluster.ports(false), ...cluster.ports(true)]));
/** By workload: the highest throughput so far, which predicts how much page cache a slice needs. */
const peakMegabytes = new Map<string, number>();

async function measure(phase: string, side: Side, row: Row, timing: Timing): Promise<Sample> {
  const sample = await takeSlice(clients, side, row, timing);
  network.check();
  peakMegabytes.set(row.name, Math.max(peakMegabytes.get(row.name) ?? 0, sample.megabytesPerSecond));
  tell(`${row.title}, ${phase}, ${side.name}: ${samplesText([sample])}`);
  return sample;
}

async function measureRow(row: Row): Promise<RowResult> {
  if (await network.use(row.path, row.rttMs)) await Bun.sleep(RECONNECT_MS);
  const taken = await inRounds(sides, options, async (side, round) => {
    // One side's dirty pages must not slow the next side's fsyncs.
    await mustRun(["sync", "--file-system", tmpdir()]);
    touchMib(REPLICAS * (peakMegabytes.get(row.name) ?? 0) * (options.leadSeconds + options.seconds));
    return measure(`round ${round + 1} of ${options.rounds}`, side, row, options);
  });
  return resultOf(row, options.sides, taken);
}

const warmUps = new Map<Cluster, WarmUp>();
const results: RowResult[] = [];
const idleMemory: IdleMemory[] = [];

async function measureRows(): Promise<void> {
  // Without a delay the warm-up makes more requests, and so ends sooner.
  await network.use(rows[0]!.path, 0);
  for (const cluster of clusters) {
    const { name } = cluster;
    tell(`starting ${name}`);
    await cluster.start();
    const secondsMax = isKafka(name) ? options.warmKafkaSeconds : options.warmMillraceSeconds;
    const warmed = await warmUp(rows, secondsMax, (row, timing) => measure("warm-up", { name, cluster }, row, timing));
    warmUps.set(cluster, warmed);
    print(warmUpText(name, warmed));
  }
  for (const row of rows) {
    results.push(await measureRow(row));
    print(rowText(results.at(-1)!));
  }
}

async function measureIdle(seconds: number): Promise<void> {
  for (const cluster of clusters) await cluster.start();
  await Bun.sleep(seconds * 1_000);
  idleMemory.push(...clusters.flatMap(({ machines, name }) => idleMemoryOf(name, machines)));
  print(idleMemoryText(idleMemory));
}

let failure: string | null = null;
try {
  await (options.idleSeconds === null ? measureRows() : measureIdle(options.idleSeconds));
} catch (error) {
  // The completed rows are still reported.
  failure = String(error);
  console.error(error);
}

for (const { disturbances, name } of clusters) for (const line of disturbances) print(`${name}: ${line}`);
if (rows.length > 0) print(LEGEND);
print(machineLine(machine));
const about = sides.map(({ cluster, name }) => ({
  name,
  properties: cluster.properties,
  warmUp: warmUps.get(cluster),
}));
const report = { machine, options, sides: about, rows: results, idleMemory, failure };
keepRawData(report);
if (options.isJson) await Bun.write(Bun.stdout, `${JSON.stringify(report)}\n`);
process.exit(failure === null ? 0 : 1);
