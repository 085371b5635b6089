/** An ack's latency under a steady load on a simulated cloud volume, alone and during each background job. */
import { parseArgs } from "node:util";
import { median } from "../../engine/tools/bench/statistics.ts";
import { CloudVolume } from "../../test/support/programs/cloud_volume.ts";
import { JOBS } from "../background/jobs.ts";
import type { Job } from "../background/jobs.ts";
import { HISTORY_MIB, LIVE, LIVE_PARTITIONS, Site } from "../background/site.ts";
import { generatorCommand, measureWith } from "../load/generator.ts";
import type { Measured } from "../load/measurement.ts";
import { millraceEntry, otherEntryOf } from "../load/targets.ts";
import { inRounds } from "../pairs.ts";
import { keepRawData } from "../raw_data.ts";
import { markdownTable } from "../table.ts";
import { MIB, VOLUME_KINDS } from "../zones/volume_kinds.ts";

const USAGE = `bun bench/run.ts background [JOB...] [--vs CHECKOUT] [--volume gp3|small|fast|local]
  [--rate 1000] [--seconds 4] [--rounds 3]
jobs: ${Object.keys(JOBS).join(" ")}
--rate counts batches of 16 KiB a second. Moves and replicas go out of the measured volume, or into it.`;
const BATCH_BYTES = 16 * 1024;
const WARM_MS = 1_000;
/** For the journal, and so that the volume never counts as nearly full. */
const SPARE_MIB = 768;
const LOOK_MS = 100;
const UNLIMITED = { latencyMs: 0, bytesPerSecond: 100_000 * MIB, requestsPerSecond: 1e6 };

interface Slice {
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly jobMibPerSecond: number;
}

const { positionals, values: flags } = parseArgs({
  allowPositionals: true,
  options: {
    vs: { type: "string" },
    volume: { type: "string", default: "gp3" },
    rate: { type: "string", default: "1000" },
    seconds: { type: "string", default: "4" },
    rounds: { type: "string", default: "3" },
    help: { type: "boolean" },
  },
});
const limits = Object.entries(VOLUME_KINDS).find(([kind]) => kind === flags.volume)?.[1];
const isValid =
  positionals.every((name) => Object.hasOwn(JOBS, name)) &&
  (limits !== undefined || flags.volume === "local") &&
  Number(flags.rate) > 0 &&
  Number(flags.seconds) > 0 &&
  Number(flags.rounds) >= 1;
if (flags.help === true || !isValid) {
  console.log(USAGE);
  process.exit(flags.help === true ? 0 : 2);
}
const entries = [millraceEntry(), otherEntryOf(flags.vs)].filter((entry) => entry !== undefined);
const sliceMs = Number(flags.seconds) * 1_000;
const liveMib = Math.ceil((Number(flags.rate) * BATCH_BYTES * (WARM_MS + sliceMs)) / 1_000 / MIB);
const volume = limits === undefined ? null : await CloudVolume.make("ext4", 2 * HISTORY_MIB + liveMib + SPARE_MIB);

function steadyLoad({ port }: Site, durationMs: number): Promise<Measured> {
  const load = { topic: LIVE, partitions: LIVE_PARTITIONS, rate: flags.rate, "batch-bytes": BATCH_BYTES, acks: -1 };
  const times = { "warmup-ms": LOOK_MS, "duration-ms": durationMs };
  return measureWith(generatorCommand({ port, mode: "produce", "in-flight": 1_000, ...load, ...times }));
}

/** From the job's first progress to its last, because it may begin late or end early. */
async function rateOf(job: Job, site: Site): Promise<number> {
  const advances = [{ bytes: await job.progress(site), atMs: performance.now() }];
  for (const endMs = performance.now() + sliceMs; performance.now() < endMs;) {
    await Bun.sleep(LOOK_MS);
    const bytes = await job.progress(site);
    if (bytes > advances.at(-1)!.bytes) advances.push({ bytes, atMs: performance.now() });
  }
  const first = advances[1];
  const last = advances.at(-1)!;
  return first === undefined ? 0 : (last.bytes - first.bytes) / MIB / ((last.atMs - first.atMs) / 1_000);
}

async function slice(job: Job, entry: string): Promise<Slice> {
  await volume?.limit(UNLIMITED);
  await using site = new Site(entry, volume?.mountPoint ?? null);
  await site.prepare(job);
  await volume?.limit(limits!);
  await steadyLoad(site, WARM_MS);
  if (job.skipsAhead === true) await volume?.limit({ ...UNLIMITED, latencyMs: limits!.latencyMs });
  await job.start(site);
  await volume?.limit(limits!);
  const [{ errors, latencyUs }, jobMibPerSecond] = await Promise.all([steadyLoad(site, sliceMs), rateOf(job, site)]);
  if ((errors ?? 0) > 0) throw new Error(`${errors} produce requests failed`);
  await volume?.limit(UNLIMITED);
  return { p50Ms: latencyUs.p50 / 1_000, p99Ms: latencyUs.p99 / 1_000, jobMibPerSecond };
}

const header = ["During", "Checkout", "p50, ms", "p99, ms", "The job, MiB/s"];
const rows: string[][] = [];
try {
  await volume?.untilTouched();
  for (const name of positionals.length > 0 ? positionals : Object.keys(JOBS)) {
    const sides = await inRounds(entries, { rounds: Number(flags.rounds) }, (entry) => slice(JOBS[name]!, entry));
    for (const [at, slices] of sides.entries()) {
      const figure = (key: keyof Slice): string => median(slices.map((one) => one[key])).toFixed(1);
      rows.push([name, at === 0 ? "this" : flags.vs!, figure("p50Ms"), figure("p99Ms"), figure("jobMibPerSecond")]);
      console.error(rows.at(-1)!.join("  "));
    }
  }
} finally {
  volume?.remove();
}
keepRawData({ table: { header, rows } });
console.log(markdownTable(header, rows));
