/**
 * Measures the overhead of metrics.
 *
 *   bun bench/run.ts metrics page [--topics 100]   a scrape of 10,000 partitions and 1,000 groups with ten offsets each
 *   bun bench/run.ts metrics cost [--rounds 20]    small produce and fetch requests, scraped each second vs. no metrics
 */
import { join } from "node:path";
import { parseArgs } from "node:util";
import { Client } from "../../engine/cluster/client/client.ts";
import { offsetCommitRequest, offsetCommitResponse } from "../../engine/core/wire/api/08_offset_commit.ts";
import { findCoordinatorRequest, findCoordinatorResponse } from "../../engine/core/wire/api/10_find_coordinator.ts";
import { freePort } from "../../test/support/programs/process.ts";
import { createTopic } from "../load/admin.ts";
import { askProbe } from "../load/ask_probe.ts";
import { generatorCommand, measureWith } from "../load/generator.ts";
import { processCpuSeconds, processMemory } from "../load/machine.ts";
import { figuresOf } from "../load/measurement.ts";
import type { Figures } from "../load/measurement.ts";
import type { Stalls } from "../load/stall_probe.ts";
import { newDir, startMillrace } from "../load/targets.ts";
import type { BrokerOptions, Target } from "../load/targets.ts";
import { inRounds, ratioOf } from "../pairs.ts";
import { median } from "../../engine/tools/bench/statistics.ts";
import { keepRawData } from "../raw_data.ts";

const PARTITIONS = 10_000;
const GROUPS = 1_000;
const WARMING_ROUNDS = 2;
const SCRAPES = 30;
const STORED_BATCHES = 2_000;

const {
  positionals: [what],
  values,
} = parseArgs({
  allowPositionals: true,
  options: { topics: { type: "string", default: "100" }, rounds: { type: "string", default: "20" } },
});
const metricsPort = freePort();
const PLAIN: BrokerOptions = { flush: "os", dirRoot: null, properties: {}, environment: {}, bunArguments: [] };
const MEASURED: BrokerOptions = { ...PLAIN, flags: ["--metrics-port", String(metricsPort)] };

/** `madeMs` is the time to the first byte of the response. */
async function scrape(): Promise<{ madeMs: number; tookMs: number; bytes: number }> {
  const startMs = performance.now();
  const { body } = await fetch(`http://127.0.0.1:${metricsPort}/metrics`);
  const madeMs = performance.now() - startMs;
  let bytes = 0;
  for await (const chunk of body as ReadableStream<Uint8Array>) bytes += chunk.length;
  return { madeMs, tookMs: performance.now() - startMs, bytes };
}

function spread(figures: readonly number[]): string {
  const sorted = figures.toSorted((one, other) => one - other).map((figure) => figure.toFixed(1));
  return `${median(figures).toFixed(1)} ms (least ${sorted[0]}, most ${sorted.at(-1)})`;
}

async function fill(port: number, topicCount: number): Promise<void> {
  const partitions = PARTITIONS / topicCount;
  for (let index = 0; index < topicCount; index++)
    await createTopic(port, { name: `orders-${index}`, partitions, configs: {} });
  const client = await Client.connect({ host: "127.0.0.1", port, clientId: "bench" });
  await client.call(
    { request: findCoordinatorRequest, response: findCoordinatorResponse },
    { coordinatorKeys: ["any"] },
  );
  for (let group = 0; group < GROUPS; group++) {
    const topics = Array.from({ length: PARTITIONS / GROUPS }, (_, index) => (group * PARTITIONS) / GROUPS + index).map(
      (at) => ({
        name: `orders-${Math.floor(at / partitions)}`,
        partitions: [{ partitionIndex: at % partitions, committedOffset: 1_000_000 + at, committedMetadata: "" }],
      }),
    );
    const call = { request: offsetCommitRequest, response: offsetCommitResponse };
    const response = await client.call(call, { groupId: `service-${group}`, memberId: "", topics }, 9);
    if (response.topics[0]!.partitions[0]!.errorCode !== 0)
      throw new Error(`not committed: ${JSON.stringify(response)}`);
  }
  client.close();
}

async function largeScrape(): Promise<void> {
  const probe = join(newDir(null, "probe"), "socket");
  const bunArguments = ["--preload", join(import.meta.dir, "../load/stall_probe.ts")];
  const broker = await startMillrace({ ...MEASURED, bunArguments, environment: { MILLRACE_STALL_PROBE: probe } });
  await fill(broker.port, Number(values.topics));
  const first = await scrape();
  console.log(
    `${(first.bytes / 1e6).toFixed(1)} MB; the first scrape, which opens the logs: ${first.tookMs.toFixed(0)} ms`,
  );
  const times: number[] = [];
  const made: number[] = [];
  const turns: number[] = [];
  const cpuBefore = processCpuSeconds(broker.pid);
  for (let index = 0; index < SCRAPES; index++) {
    await Bun.sleep(200);
    await askProbe(probe);
    const { madeMs, tookMs } = await scrape();
    times.push(tookMs);
    made.push(madeMs);
    // The probe reports how late a 1 ms timer fired.
    turns.push((((await askProbe(probe)) as Stalls).own?.maxMs ?? NaN) + 1);
  }
  console.log(`a scrape: ${spread(times)}; goal 50; of it until the first byte ${spread(made)}`);
  console.log(`its longest turn of the loop: ${spread(turns)}; goal 5`);
  const cpuMs = ((processCpuSeconds(broker.pid) - cpuBefore) * 1000) / SCRAPES;
  console.log(
    `processor time, with the probe's: ${cpuMs.toFixed(0)} ms a scrape; memory: ${processMemory(broker.pid).residentMib.toFixed(0)} MiB`,
  );
  const header = ["Response", "Scrape", "Longest turn of the event loop"];
  const row = [`${(first.bytes / 1e6).toFixed(1)} MB`, ...[times, turns].map((ms) => `${median(ms).toFixed(1)} ms`)];
  keepRawData({ table: { header, rows: [row] }, times, turns });
  await broker.stop();
}

async function slice({ pid, port }: Target, settings: Record<string, string | number>): Promise<Figures> {
  const small = { "batch-bytes": 170, "value-bytes": 100, "warmup-ms": 100, "duration-ms": 1_000 };
  return figuresOf(await measureWith(generatorCommand({ pid, port, topic: "t", ...small, ...settings })));
}

async function cost(): Promise<void> {
  const plain = await startMillrace(PLAIN);
  const measured = await startMillrace(MEASURED);
  for (const broker of [plain, measured]) {
    await createTopic(broker.port, { name: "t", partitions: 1, configs: {} });
    await slice(broker, { mode: "produce", count: STORED_BATCHES });
  }
  await scrape(); // the first one loads its code
  const scraping = setInterval(() => void scrape(), 1_000);
  for (const settings of [
    { mode: "fetch", connections: 10, batches: STORED_BATCHES },
    { mode: "produce", connections: 10, "in-flight": 10, coalesce: 10 },
  ] as Record<string, string | number>[]) {
    const plan = { rounds: Number(values.rounds), warmRounds: () => WARMING_ROUNDS };
    const [scraped, alone] = await inRounds([measured, plain], plan, (broker) => slice(broker, settings));
    for (const figure of ["requestsPerSecond", "cpuUsPerRequest"] as const) {
      const { high, low, median } = ratioOf(
        scraped!.map((one) => one[figure]),
        alone!.map((one) => one[figure]),
      );
      console.log(
        `${settings["mode"]}, ${figure}, with / without: ${median.toFixed(3)} (${low.toFixed(3)} to ${high.toFixed(3)})`,
      );
    }
  }
  clearInterval(scraping);
  const times: number[] = [];
  for (let index = 0; index < SCRAPES; index++) times.push((await scrape()).tookMs);
  console.log(`a scrape: ${spread(times)}`);
  await Promise.all([plain.stop(), measured.stop()]);
}

if (what !== "page" && what !== "cost") throw new Error("usage: bun bench/run.ts metrics page|cost");
await (what === "page" ? largeScrape : cost)();
