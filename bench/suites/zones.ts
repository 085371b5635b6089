/** Clusters as they are deployed: a round trip between any two parties, cloud volumes, and real, warm clients. */
import { tmpdir } from "node:os";
import { mustRun } from "../../test/support/programs/process.ts";
import { rdkafkaPerformance } from "../clients/tools.ts";
import { enterNetworkNamespace } from "../load/congestion.ts";
import { machineFacts, machineLine, touchMib } from "../load/machine.ts";
import { kafkaLibrary } from "../load/targets.ts";
import { inRounds } from "../pairs.ts";
import type { Properties } from "../security/sides.ts";
import { javaClient, rdkafkaClient } from "../zones/clients.ts";
import { idleMemoryOf, idleMemoryText } from "../zones/idle_memory.ts";
import type { IdleMemory } from "../zones/idle_memory.ts";
import { reserveMemory } from "../zones/memory_reserve.ts";
import { Network } from "../zones/network.ts";
import { readOptions } from "../zones/options.ts";
import { LEGEND, resultOf, rowText, samplesText, warmUpText } from "../zones/report.ts";
import type { RowResult } from "../zones/report.ts";
import { setupsOf } from "../zones/rows.ts";
import type { Row } from "../zones/rows.ts";
import { Cluster, formatSides, isKafka } from "../zones/sides.ts";
import type { Side } from "../zones/sides.ts";
import { takeSlice } from "../zones/slice.ts";
import type { Sample, Timing } from "../zones/slice.ts";
import { VOLUME_LEGEND } from "../zones/volume_report.ts";
import { Volumes } from "../zones/volumes.ts";
import { warmUp } from "../zones/warm_up.ts";
import type { WarmUp } from "../zones/warm_up.ts";
import { keepRawData } from "../raw_data.ts";

/** Longer than a follower's backoff after a lost connection. */
const RECONNECT_MS = 2_000;

const options = readOptions();
const { rows } = options;
const tell = (line: string): void => console.error(`  [${Math.round(performance.now() / 1_000)} s] ${line}`);
const print = options.isJson ? console.error : console.log;

const rdkafka = rows.some(({ workload }) => workload.client === "librdkafka") ? rdkafkaPerformance() : "";
if (rdkafka === null) throw new Error("the rdkafka workload needs librdkafka-dev (apt-get) and a C compiler");
const clients = { java: javaClient(await kafkaLibrary()), librdkafka: rdkafkaClient(rdkafka) };
if (!enterNetworkNamespace()) throw new Error("this benchmark needs a network namespace: unshare, ip, and maybe root");
const machine = machineFacts();

/** By workload: the highest throughput so far, which predicts how much page cache a slice needs. */
const peakMegabytes = new Map<string, number>();
const about: { name: string; properties: Properties; warmUp: WarmUp | undefined }[] = [];
const results: RowResult[] = [];
const idleMemory: IdleMemory[] = [];

/** What the rows of one node count and file system run on. */
interface Setup {
  readonly sides: readonly Side[];
  readonly clusters: readonly Cluster[];
  readonly network: Network;
  readonly volumes: Volumes;
  readonly warmUps: Map<Cluster, WarmUp>;
}

async function withSetup(own: readonly Row[], use: (setup: Setup) => Promise<void>): Promise<void> {
  const clientTls = own.some(({ isTls }) => isTls) ? "clients" : "none";
  const isLimited = own.some((row) => row.isLimited);
  const volumes = await Volumes.make(own, options);
  const placement = { nodes: own[0]?.nodes ?? 3, mountPoints: volumes.mountPoints };
  const sides = await formatSides(options.sides, (name) => {
    tell(`formatting ${name}`);
    return Cluster.format(name, options.isAllTls ? "all" : clientTls, { ...options, ...placement, isLimited });
  });
  const clusters = [...new Set(sides.map(({ cluster }) => cluster))];
  const network = new Network(clusters.flatMap((cluster) => [...cluster.ports(false), ...cluster.ports(true)]));
  const warmUps = new Map<Cluster, WarmUp>();
  for (const cluster of clusters) process.prependListener("exit", () => cluster.kill());
  try {
    await use({ sides, clusters, network, volumes, warmUps });
  } finally {
    for (const { disturbances, name } of clusters) for (const line of disturbances) print(`${name}: ${line}`);
    for (const { cluster, name } of sides)
      about.push({ name, properties: cluster.properties, warmUp: warmUps.get(cluster) });
    for (const cluster of clusters) cluster.kill();
    volumes.remove();
  }
  await network.use("direct", 0);
}

async function measure(setup: Setup, phase: string, side: Side, row: Row, timing: Timing): Promise<Sample> {
  const sample = await takeSlice(clients, setup.volumes, side, row, timing);
  setup.network.check();
  peakMegabytes.set(row.name, Math.max(peakMegabytes.get(row.name) ?? 0, sample.megabytesPerSecond));
  tell(`${row.title}, ${phase}, ${side.name}: ${samplesText([sample])}`);
  return sample;
}

async function measureRow(setup: Setup, row: Row): Promise<RowResult> {
  if (await setup.network.use(row.path, row.rttMs)) await Bun.sleep(RECONNECT_MS);
  const taken = await inRounds(setup.sides, options, async (side, round) => {
    // One side's dirty pages must not slow the next side's fsyncs.
    await mustRun(["sync", "--file-system", tmpdir(), ...setup.volumes.mountPoints]);
    const peak = peakMegabytes.get(row.name) ?? 0;
    await using reserve = row.volume === null ? null : await reserveMemory(row, options, peak);
    if (reserve === null) touchMib(row.nodes * peak * (options.leadSeconds + options.seconds));
    return measure(setup, `round ${round + 1} of ${options.rounds}`, side, row, options);
  });
  return resultOf(row, options.sides, taken);
}

async function measureRows(setup: Setup, own: readonly Row[]): Promise<void> {
  // Without a delay the warm-up makes more requests, and so ends sooner.
  await setup.network.use(own[0]!.path, 0);
  for (const cluster of setup.clusters) {
    const { name } = cluster;
    tell(`starting ${name}`);
    await cluster.start();
    const secondsMax = isKafka(name) ? options.warmKafkaSeconds : options.warmMillraceSeconds;
    const warmed = await warmUp(own, secondsMax, (row, timing) =>
      measure(setup, "warm-up", { name, cluster }, row, timing),
    );
    setup.warmUps.set(cluster, warmed);
    print(warmUpText(name, warmed));
  }
  await setup.volumes.untilTouched();
  for (const row of own) {
    results.push(await measureRow(setup, row));
    print(rowText(results.at(-1)!));
  }
}

async function measureIdle({ clusters }: Setup, seconds: number): Promise<void> {
  for (const cluster of clusters) await cluster.start();
  await Bun.sleep(seconds * 1_000);
  idleMemory.push(...clusters.flatMap(({ machines, name }) => idleMemoryOf(name, machines)));
  print(idleMemoryText(idleMemory));
}

let failure: string | null = null;
try {
  const { idleSeconds } = options;
  if (idleSeconds !== null) await withSetup([], (setup) => measureIdle(setup, idleSeconds));
  for (const own of setupsOf(rows)) await withSetup(own, (setup) => measureRows(setup, own));
} catch (error) {
  // The completed rows are still reported.
  failure = String(error);
  console.error(error);
}

if (rows.length > 0) print(LEGEND);
if (rows.some(({ volume }) => volume !== null)) print(VOLUME_LEGEND);
print(machineLine(machine));
const report = { machine, options, sides: about, rows: results, idleMemory, failure };
keepRawData(report);
if (options.isJson) await Bun.write(Bun.stdout, `${JSON.stringify(report)}\n`);
process.exit(failure === null ? 0 : 1);
