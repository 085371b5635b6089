/**
 * What the scrub costs a producer: bun bench/run.ts scrub [--rounds 20] [--flush commit|os] [--rate 5000]
 *
 * One broker with 1 GiB of history receives 1 KB records at a steady rate. Each round measures it without the scrub and
 * at two scrub rates, in alternating order. Ratios pair the slices of the same round.
 */
import { parseArgs } from "node:util";
import { ConfigResourceType } from "../../engine/cluster/metadata/image.ts";
import {
  incrementalAlterConfigsRequest,
  incrementalAlterConfigsResponse,
} from "../../engine/core/wire/api/44_incremental_alter_configs.ts";
import { freePort } from "../../test/support/programs/process.ts";
import { scrape } from "../../test/support/scrape.ts";
import { createTopic } from "../load/admin.ts";
import { generatorCommand, measureWith } from "../load/generator.ts";
import { connect } from "../load/many_partitions.ts";
import { figuresOf } from "../load/measurement.ts";
import type { Figures } from "../load/measurement.ts";
import { startMillrace } from "../load/targets.ts";
import { inRounds, ratioOf } from "../pairs.ts";
import { median } from "../../engine/tools/bench/statistics.ts";
import { keepRawData } from "../raw_data.ts";
import { intervalText, markdownTable } from "../table.ts";

const MIB = 1 << 20;
const HISTORY_BATCHES = 65_536;
const HISTORY_BATCH_BYTES = 16_384;
const WARMUP_MS = 200;
const SLICE_MS = 2_000;
/** Rates in MiB/s: off, the default limit for a pass, and the limit for a repair. */
const SCRUB_RATES = [0, 16, 64];
const ALTER = { request: incrementalAlterConfigsRequest, response: incrementalAlterConfigsResponse };

interface Slice extends Figures {
  readonly scrubbedMibPerSecond: number;
}

const { values } = parseArgs({
  options: {
    rounds: { type: "string", default: "20" },
    flush: { type: "string", default: "commit" },
    rate: { type: "string", default: "5000" },
  },
});
const { flush, rate } = values;
if (flush !== "commit" && flush !== "os") throw new Error("--flush: write commit or os");
const metricsPort = freePort();
const broker = await startMillrace({
  flush,
  dirRoot: null,
  properties: {},
  environment: {},
  bunArguments: [],
  flags: ["--metrics-port", String(metricsPort)],
});
const { pid, port } = broker;

/** The interval is so short that the limit decides the rate. */
async function setScrub(mibPerSecond: number): Promise<void> {
  const settings =
    mibPerSecond === 0
      ? { "log.scrub.interval.ms": -1 }
      : { "log.scrub.interval.ms": 1_000, "log.scrub.max.bytes.per.second": mibPerSecond * MIB };
  const configs = Object.entries(settings).map(([name, value]) => ({ name, configOperation: 0, value: String(value) }));
  const resources = [{ resourceType: ConfigResourceType.BROKER, resourceName: "", configs }];
  const client = await connect(port);
  const { errorCode, errorMessage } = (await client.call(ALTER, { resources, validateOnly: false })).responses[0]!;
  client.close();
  if (errorCode !== 0) throw new Error(`the scrub was not configured: ${errorMessage}`);
}

async function scrubbedBytes(): Promise<number> {
  return [...(await scrape(metricsPort))].find(([name]) => name.startsWith("millrace_scrub_read_bytes_total"))![1];
}

async function slice(mibPerSecond: number): Promise<Slice> {
  await setScrub(mibPerSecond);
  const before = await scrubbedBytes();
  const startMs = performance.now();
  const measured = await measureWith(
    generatorCommand({
      pid,
      port,
      rate,
      mode: "produce",
      topic: "live",
      acks: -1,
      "in-flight": 1_000,
      "batch-bytes": 1_100,
      "value-bytes": 1_024,
      "warmup-ms": WARMUP_MS,
      "duration-ms": SLICE_MS,
    }),
  );
  const scrubbedMibPerSecond = ((await scrubbedBytes()) - before) / MIB / ((performance.now() - startMs) / 1_000);
  return { ...figuresOf(measured), scrubbedMibPerSecond };
}

function report(slices: readonly (readonly Slice[])[]): void {
  const valuesOf = (rate: number, figure: keyof Slice): number[] =>
    slices[SCRUB_RATES.indexOf(rate)]!.map((one) => one[figure]);
  const header = ["Scrub limit", "Verified, MiB/s", "p50, us", "Ratio (95%)", "p99, us", "Ratio (95%)"];
  const rows = SCRUB_RATES.map((scrubRate) => [
    scrubRate === 0 ? "No scrub" : `${scrubRate} MiB/s`,
    median(valuesOf(scrubRate, "scrubbedMibPerSecond")).toFixed(0),
    ...(["p50Us", "p99Us"] as const).flatMap((figure) => [
      median(valuesOf(scrubRate, figure)).toFixed(0),
      scrubRate === 0 ? "" : intervalText(ratioOf(valuesOf(scrubRate, figure), valuesOf(0, figure))),
    ]),
  ]);
  keepRawData({ table: { header, rows }, slices });
  console.log(markdownTable(header, rows));
}

try {
  await createTopic(port, {
    name: "history",
    partitions: 1,
    configs: { "segment.bytes": String(512 * MIB), "flush.mode": "commit" },
  });
  await createTopic(port, { name: "live", partitions: 1, configs: {} });
  await measureWith(
    generatorCommand({
      pid,
      port,
      mode: "produce",
      topic: "history",
      count: HISTORY_BATCHES,
      "batch-bytes": HISTORY_BATCH_BYTES,
      "in-flight": 64,
    }),
  );
  report(
    await inRounds(SCRUB_RATES, { rounds: Number(values.rounds), warmRounds: () => 1 }, (scrubRate, round) => {
      if (scrubRate === 0) process.stderr.write(`round ${round + 1} of ${values.rounds}\n`);
      return slice(scrubRate);
    }),
  );
} finally {
  await broker.stop();
}
