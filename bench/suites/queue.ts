/**
 * Compares `db.queue` on a broker with BullMQ on Valkey, both over TCP. The source of docs/performance/queues.md.
 *
 *   bun bench/run.ts queue [--rounds 3] [--only PATTERN] [--seconds 1.2] [--delayed 1000000] [--client NAME] [--json]
 *
 * `--only` matches a scenario, such as "work". `--client` is BullMQ's Redis client.
 */
import { join } from "node:path";
import { parseArgs } from "node:util";
import { median } from "../../engine/tools/bench/statistics.ts";
import { shortNumber } from "../../engine/tools/shell/units.ts";
import { mustRun } from "../../test/support/programs/process.ts";
import { oneNode, valkey } from "../connect/servers.ts";
import type { SingleServer } from "../connect/servers.ts";
import { processMemory } from "../load/machine.ts";
import { installPeers } from "../npm_peer.ts";
import { inRounds, ratioOf, roundsOf } from "../pairs.ts";
import type { Trial } from "../queue/child.ts";
import { BULLMQ_VERSIONS, REDIS_CLIENTS } from "../queue/queues.ts";
import { keepRawData } from "../raw_data.ts";
import { intervalText, markdownTable } from "../table.ts";

type Scenario = Trial["scenario"];
type Side = (typeof SIDES)[number];

/** The last two are Valkey's `appendfsync`. */
const SIDES = ["millrace", "always", "everysec"] as const;
const CHILD = join(import.meta.dir, "../queue/child.ts");
const TRIAL_MS_MAX = 300_000;

const text = { type: "string" } as const;
const { values } = parseArgs({
  options: {
    rounds: { ...text, default: "3" },
    only: text,
    seconds: { ...text, default: "1.2" },
    delayed: { ...text, default: "1000000" },
    client: { ...text, default: "ioredis" },
    json: { type: "boolean" },
  },
});
const rounds = roundsOf(values.rounds);
const measuredMs = 1_000 * +values.seconds;
const delayedCount = +values.delayed;
if (!(measuredMs > 0)) throw new Error(`--seconds ${values.seconds}: give a number above 0`);
if (!Number.isInteger(delayedCount)) throw new Error(`--delayed ${values.delayed}: give a whole number`);
if (!REDIS_CLIENTS.includes(values.client)) throw new Error(`--client: give ${REDIS_CLIENTS.join(" or ")}`);

/** A title for each figure of the scenario. */
const SCENARIOS: Record<Scenario, readonly string[]> = {
  "add-100": ["Added by 100 concurrent callers, jobs/s"],
  "work-100": ["Done at concurrency 100, jobs/s"],
  "add-1": ["Added one at a time, jobs/s"],
  "work-1": ["Done one at a time, jobs/s"],
  latency: ["From `add` to the handler, p50, ms", "From `add` to the handler, p99, ms"],
  delayed: [
    `Lateness of a due job among ${shortNumber(delayedCount)} delayed ones, p99, ms`,
    "The server's resident memory with them, MiB",
    "Its growth since the start, MiB",
  ],
};

/** Valkey needs no snapshots in addition to its log, and they would cost it time. */
function start(side: Side): Promise<SingleServer> {
  return side === "millrace" ? oneNode() : valkey(side, "--save", "");
}

async function measure(scenario: Scenario, side: Side, { address, pid }: SingleServer): Promise<number[]> {
  const client = side === "millrace" ? null : values.client;
  const trial: Trial = { scenario, address, client, measuredMs, delayedCount };
  const beforeMib = processMemory(pid).residentMib;
  const { stdout } = await mustRun([process.execPath, CHILD, JSON.stringify(trial)], { timeoutMs: TRIAL_MS_MAX });
  const afterMib = processMemory(pid).residentMib;
  const figures = JSON.parse(stdout) as number[];
  if (scenario === "delayed") figures.push(afterMib, afterMib - beforeMib);
  console.error(`  ${side}: ${figures.map((figure) => shortNumber(figure)).join(", ")}`);
  return figures;
}

/** By side, round and figure. */
async function samplesOf(scenario: Scenario): Promise<number[][][]> {
  if (scenario === "delayed") {
    // Filling the queues takes most of the suite's time.
    return inRounds(SIDES, { rounds: 1 }, async (side) => {
      await using server = await start(side);
      return await measure(scenario, side, server);
    });
  }
  return inRounds(SIDES, { rounds }, async (side) => {
    if (!servers.has(side)) servers.set(side, stack.use(await start(side)));
    return measure(scenario, side, servers.get(side)!);
  });
}

installPeers(BULLMQ_VERSIONS);
/** The scenarios share these, so that the broker's code is warm. */
const servers = new Map<Side, SingleServer>();
await using stack = new AsyncDisposableStack();

const report = [] as object[];
const rows = [] as string[][];
for (const [scenario, titles] of Object.entries(SCENARIOS) as [Scenario, readonly string[]][]) {
  if (!new RegExp(values.only ?? "", "i").test(scenario)) continue;
  console.error(scenario);
  const samples = await samplesOf(scenario);
  report.push({ scenario, titles, sides: SIDES, samples });
  for (const [at, title] of titles.entries()) {
    const [ours, ...peers] = samples.map((side) => side.map((figures) => figures[at]!));
    const versus = peers.flatMap((peer) => [shortNumber(median(peer)), intervalText(ratioOf(ours!, peer))]);
    rows.push([title, shortNumber(median(ours!)), ...versus]);
  }
}
const header = ["", "Millrace", "BullMQ, `always`", "Ratio", "BullMQ, `everysec`", "Ratio"];
keepRawData({ table: { header, rows }, peer: { ...BULLMQ_VERSIONS, client: values.client }, report });
console.log(values.json === true ? JSON.stringify(report) : markdownTable(header, rows));
