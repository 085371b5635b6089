/** Three-node clusters as they are deployed: a round trip between any two parties, and real, warm clients. */
import { tmpdir } from "node:os";
import { mustRun } from "../test/support/programs/process.ts";
import { rdkafkaPerformance } from "./clients/tools.ts";
import { enterNetworkNamespace } from "./load/congestion.ts";
import { machineFacts, machineLine, touchMib } from "./load/machine.ts";
import { kafkaLibrary } from "./load/targets.ts";
import { inRounds } from "./pairs.ts";
import { javaClient, rdkafkaClient } from "./zones/clients.ts";
import { Network } from "./zones/network.ts";
import { readOptions } from "./zones/options.ts";
import { LEGEND, resultOf, rowText, samplesText, warmUpText } from "./zones/report.ts";
import type { RowResult } from "./zones/report.ts";
import type { Row } from "./zones/rows.ts";
import { Side, isKafka } from "./zones/sides.ts";
import { takeSlice } from "./zones/slice.ts";
import type { Sample, Timing } from "./zones/slice.ts";
import { warmUp } from "./zones/warm_up.ts";
import type { WarmUp } from "./zones/warm_up.ts";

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

const sides: Side[] = [];
const clientTls = rows.some(({ isTls }) => isTls) ? "clients" : "none";
for (const name of options.sides) {
  tell(`formatting ${name}`);
  sides.push(await Side.format(name, options.isAllTls ? "all" : clientTls, options));
}
const network = new Network(sides.flatMap((side) => [...side.ports(false), ...side.ports(true)]));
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
    touchMib(side.pids.length * (peakMegabytes.get(row.name) ?? 0) * (options.leadSeconds + options.seconds));
    return measure(`round ${round + 1} of ${options.rounds}`, side, row, options);
  });
  return resultOf(row, options.sides, taken);
}

const warmUps: WarmUp[] = [];
const results: RowResult[] = [];
let failure: string | null = null;
try {
  // Without a delay the warm-up makes more requests, and so ends sooner.
  await network.use(rows[0]!.path, 0);
  for (const side of sides) {
    tell(`starting ${side.name}`);
    await side.start();
    const secondsMax = isKafka(side.name) ? options.warmKafkaSeconds : options.warmMillraceSeconds;
    warmUps.push(await warmUp(rows, secondsMax, (row, timing) => measure("warm-up", side, row, timing)));
    print(warmUpText(side.name, warmUps.at(-1)!));
  }
  for (const row of rows) {
    results.push(await measureRow(row));
    print(rowText(results.at(-1)!));
  }
} catch (error) {
  // The completed rows are still reported.
  failure = String(error);
  console.error(error);
}

for (const { disturbances, name } of sides) for (const line of disturbances) print(`${name}: ${line}`);
print(`${LEGEND}\n${machineLine(machine)}`);
if (options.isJson) {
  const about = sides.map(({ name, properties }, at) => ({ name, properties, warmUp: warmUps[at] }));
  await Bun.write(Bun.stdout, `${JSON.stringify({ machine, options, sides: about, rows: results, failure })}\n`);
}
process.exit(failure === null ? 0 : 1);
