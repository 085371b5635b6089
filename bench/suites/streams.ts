/**
 * Compares `serve --http-port` with Electric's Rust server. The source of a table in docs/performance/streams.md.
 *
 *   bun bench/run.ts streams [--rounds 3] [--only PATTERN] [--seconds 3] [--streams 1000000] [--json]
 *
 * `--only` matches a scenario: append, fan-out, catch-up, some or many.
 */
import { readFileSync } from "node:fs";
import { parseArgs } from "node:util";
import { median } from "../../engine/tools/bench/statistics.ts";
import { shortNumber } from "../../engine/tools/shell/units.ts";
import { processMemory } from "../load/machine.ts";
import { newDir, removeDir } from "../load/targets.ts";
import { inRounds, ratioOf, roundsOf } from "../pairs.ts";
import { keepRawData } from "../raw_data.ts";
import { appendLoad, catchUp, createStreams, fanOut, fillStream, send, urlOf } from "../streams/loads.ts";
import { RUST_VERSION, prepareServers, startServer } from "../streams/servers.ts";
import type { Side, StreamServer } from "../streams/servers.ts";
import { intervalText, markdownTable } from "../table.ts";

interface Scenario {
  readonly titles: readonly string[];
  /** By side, round and figure. */
  run(): Promise<number[][][]>;
}

const SIDES: readonly Side[] = ["millrace", "rust"];
const STREAMS = 1_000;
const FOLLOWERS = 1_000;
const EVENTS = 100;
const LONG_STREAMS = [
  { count: 200_000, bytes: 256 },
  { count: 4_000, bytes: 65_536 },
];
const IDLE_WAIT_MS = 3_000;
/** The Rust server keeps a descriptor for each stream. */
const DESCRIPTORS = Number(/open files +\S+ +(\d+)/.exec(readFileSync("/proc/self/limits", "utf8"))?.[1] ?? Infinity);

const text = { type: "string" } as const;
const { values } = parseArgs({
  options: {
    rounds: { ...text, default: "3" },
    only: text,
    seconds: { ...text, default: "3" },
    streams: { ...text, default: "1000000" },
    json: { type: "boolean" },
  },
});
const rounds = roundsOf(values.rounds);
const seconds = Number(values.seconds);
const manyCount = Number(values.streams);
for (const [name, count] of Object.entries({ seconds, streams: manyCount })) {
  if (!Number.isInteger(count) || count < 1) throw new Error(`--${name}: give a whole number above 0`);
}
const someCount = Math.min(manyCount, Math.floor(0.75 * DESCRIPTORS));

function told(side: Side, figures: number[]): number[] {
  console.error(`  ${side}: ${figures.map((figure) => shortNumber(figure)).join(", ")}`);
  return figures;
}

async function paired(
  prepare: (server: StreamServer) => Promise<unknown>,
  measure: (server: StreamServer, round: number) => Promise<number[]>,
  sides = SIDES,
): Promise<number[][][]> {
  await using stack = new AsyncDisposableStack();
  const servers = new Map<Side, StreamServer>();
  for (const side of sides) {
    const dir = stack.adopt(newDir(null, side), removeDir);
    await prepare(servers.set(side, stack.use(await startServer(side, dir))).get(side)!);
  }
  return await inRounds(sides, { rounds, warmRounds: () => 2 }, async (side, round) =>
    told(side, await measure(servers.get(side)!, round)),
  );
}

/** Resolves to the memory after the streams were created, the time of a restart, and the memory after that. */
async function idleStreams(side: Side, count: number): Promise<number[]> {
  const dir = newDir(null, side);
  const figures: number[] = [];
  const noteMemory = async ({ pid }: StreamServer): Promise<void> => {
    await Bun.sleep(IDLE_WAIT_MS);
    figures.push(processMemory(pid).residentMib);
  };
  {
    await using server = await startServer(side, dir);
    await createStreams(server, "s", count);
    await noteMemory(server);
  }
  const startMs = performance.now();
  {
    await using server = await startServer(side, dir);
    await catchUp(server, `s${count >> 1}`, 256);
    figures.push(performance.now() - startMs);
    await send(urlOf(server, "s0"), { method: "HEAD" });
    await noteMemory(server);
  }
  removeDir(dir);
  return told(side, figures);
}

function idleScenario(count: number, sides: readonly Side[]): Scenario {
  return {
    titles: [
      `Resident memory after creating ${shortNumber(count)} streams, MiB`,
      "From a restart with them to the first read, ms",
      "Resident memory after that, MiB",
    ],
    run: () => inRounds(sides, { rounds: 1 }, (side) => idleStreams(side, count)),
  };
}

const SCENARIOS: Record<string, Scenario> = {
  append: {
    titles: ["Appends of 256 bytes to 1,000 streams, per second", "The server's CPU time for each, us"],
    run: () =>
      paired(
        (server) => createStreams(server, "s", STREAMS),
        (server) => appendLoad(server, "s", STREAMS, seconds),
        [...SIDES, "empty"],
      ),
  },
  "fan-out": {
    titles: ["From an append to each of 1,000 SSE followers, p50, ms", "The same, p99, ms"],
    run: () => paired(Promise.resolve.bind(Promise), (server, round) => fanOut(server, `f${round}`, FOLLOWERS, EVENTS)),
  },
  "catch-up": {
    titles: LONG_STREAMS.map(({ bytes, count }) => `Reading ${shortNumber(count)} messages of ${bytes} bytes, MB/s`),
    run: () =>
      paired(
        (server) => Array.fromAsync(LONG_STREAMS, ({ bytes, count }) => fillStream(server, `l${bytes}`, count, bytes)),
        (server) => Array.fromAsync(LONG_STREAMS, ({ bytes, count }) => catchUp(server, `l${bytes}`, count * bytes)),
      ),
  },
  some: idleScenario(someCount, SIDES),
  ...(someCount < manyCount && { many: idleScenario(manyCount, ["millrace"]) }),
};

await prepareServers();
const report = [] as object[];
const rows = [] as string[][];
for (const [scenario, { run, titles }] of Object.entries(SCENARIOS)) {
  if (!new RegExp(values.only ?? "", "i").test(scenario)) continue;
  console.error(scenario);
  const samples = await run();
  report.push({ scenario, titles, sides: [...SIDES, "empty"].slice(0, samples.length), samples });
  for (const [at, title] of titles.entries()) {
    const [ours, peer, empty] = samples.map((side) => side.map((figures) => figures[at]!));
    const versus = peer === undefined ? ["", ""] : [shortNumber(median(peer)), intervalText(ratioOf(ours!, peer))];
    rows.push([title, shortNumber(median(ours!)), ...versus, empty ? shortNumber(median(empty)) : ""]);
  }
}
const header = ["", "Millrace", "Rust server", "Ratio", "Empty handler"];
keepRawData({ table: { header, rows }, peer: { "durable-streams": RUST_VERSION }, report });
console.log(values.json === true ? JSON.stringify(report) : markdownTable(header, rows));
process.exit(0);
