/**
 * Compares the schema registry with Karapace, which stores its topic in a Millrace broker of its own, so both fsync each
 * registration. The source of the table in docs/performance/schema-registry.md.
 *
 *   MILLRACE_KARAPACE_PYTHON=PATH bun bench/run.ts registry [--rounds 3] [--json]
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { median } from "../../engine/tools/bench/statistics.ts";
import { shortNumber } from "../../engine/tools/shell/units.ts";
import { openLog } from "../../engine/embed/index.ts";
import { Program, freePort, mustRun } from "../../test/support/programs/process.ts";
import { until } from "../../test/support/programs/until.ts";
import { startKarapace } from "../../test/support/registry/karapace.ts";
import { Rest, avroRecord } from "../../test/support/registry/rest.ts";
import { NODE, installRuntimes } from "../../test/support/runtimes/runtimes.ts";
import { bundledEntry } from "../load/targets.ts";
import { inRounds } from "../pairs.ts";
import { ROOT } from "../release/results.ts";
import { markdownTable } from "../table.ts";
import { keepRawData } from "../raw_data.ts";

type Figures = Record<string, number>;
type Side = "millrace" | "karapace";

interface Running extends AsyncDisposable {
  readonly rest: Rest;
  /** From the start of the registry's process until it returns the last schema. */
  readonly startMs: number;
}

const SIDES: readonly Side[] = ["millrace", "karapace"];
const STORED = 50_000;
/** Karapace looks through all its schemas for each registration, so throughput is measured with few. */
const FEW = 1_000;
const SLICE_MS = 2_000;
const FIELDS = Array.from({ length: 10 }, (_, at) => `field${at}`);

const { values } = parseArgs({ options: { rounds: { type: "string", default: "3" }, json: { type: "boolean" } } });
const rounds = Number(values.rounds);
const root = mkdtempSync(join(tmpdir(), "millrace-bench-registry-"));
const entry = bundledEntry();
let registered = 0;

async function seededDirectory(count: number): Promise<string> {
  const dir = mkdtempSync(join(root, "data-"));
  await using log = await openLog({ dir, topic: "_schemas", config: { "cleanup.policy": "compact" } });
  const appends = Array.from({ length: count }, (_, at) => {
    const subject = `topic${Math.floor(at / 5)}-value`;
    const version = (at % 5) + 1;
    const key = JSON.stringify({ keytype: "SCHEMA", subject, version, magic: 1 });
    const schema = avroRecord(`Stored${at}`, ...FIELDS);
    return { key, value: JSON.stringify({ subject, version, id: at + 1, schema, deleted: false }) };
  });
  // Registries write one record in each batch.
  for (const record of appends) await log.append(record);
  return dir;
}

async function start(side: Side, dir: string, lastId: number): Promise<Running> {
  const port = freePort();
  const registryPort = freePort();
  const flags = side === "millrace" ? ["--registry-port", String(registryPort)] : [];
  let begun = performance.now();
  const broker = Program.start([process.execPath, entry, "serve", "--dir", dir, "--port", String(port), ...flags]);
  if (side === "karapace") {
    await broker.waitFor(/127\.0\.0\.1:\d+/, 60_000);
    begun = performance.now();
  }
  const karapace = side === "karapace" ? startKarapace(`127.0.0.1:${port}`) : null;
  const rest = karapace?.rest ?? new Rest(`http://127.0.0.1:${registryPort}`);
  await until(
    "the first lookup",
    async () => (await rest.code("GET", `/schemas/ids/${lastId}`).catch(() => 0)) === 200,
  );
  const startMs = performance.now() - begun;
  await karapace?.untilPrimary();
  const stop = async (): Promise<void> => {
    await karapace?.[Symbol.asyncDispose]();
    await broker.stop();
  };
  return { rest, startMs, [Symbol.asyncDispose]: stop };
}

async function rate(inFlight: number, call: (count: number) => Promise<unknown>): Promise<number> {
  const begun = performance.now();
  let count = 0;
  const client = async (): Promise<void> => {
    while (performance.now() - begun < SLICE_MS) await call(count++);
  };
  await Promise.all(Array.from({ length: inFlight }, client));
  return (1000 * count) / (performance.now() - begun);
}

async function throughput({ rest }: Running): Promise<Figures> {
  const figures: Figures = {};
  const register = () => rest.register(`new${++registered}-value`, avroRecord(`New${registered}`, ...FIELDS));
  for (const inFlight of [1, 32]) {
    figures[`Lookups by id a second, ${inFlight} in flight`] = await rate(inFlight, (count) =>
      rest.get(`/schemas/ids/${1 + (count % FEW)}`),
    );
  }
  for (const inFlight of [1, 32])
    figures[`Registrations a second, ${inFlight} in flight`] = await rate(inFlight, register);
  return figures;
}

/** Each start has a process of its own, so that it includes loading the code. */
async function testKit(runtime: string, registry: boolean): Promise<Figures> {
  const program = `
    const begun = performance.now();
    const broker = await (await import("millrace/testing")).testBroker({ registry: ${registry} });
    console.log(JSON.stringify({ ms: performance.now() - begun, mib: process.memoryUsage.rss() / 2 ** 20 }));
    await broker.close();`;
  const flags = runtime === process.execPath ? [] : ["--input-type=module"];
  return JSON.parse((await mustRun([runtime, ...flags, "-e", program], { cwd: ROOT })).stdout) as Figures;
}

function medians(samples: readonly (readonly Figures[])[]): [title: string, ...figures: number[]][] {
  return Object.keys(samples[0]![0]!).map((title) => [
    title,
    ...samples.map((side) => median(side.map((one) => one[title]!))),
  ]);
}

try {
  await installRuntimes();
  await mustRun(["npm", "run", "build"], { cwd: ROOT });
  console.error("throughput");
  const running: Running[] = [];
  for (const side of SIDES) running.push(await start(side, await seededDirectory(FEW), FEW));
  const rates = await inRounds(running, { rounds, warmRounds: () => 1 }, throughput);
  for (const each of running) await each[Symbol.asyncDispose]();

  console.error(`starts with ${STORED} schemas`);
  const dirs = { millrace: await seededDirectory(STORED), karapace: await seededDirectory(STORED) };
  const starts = await inRounds(SIDES, { rounds: Math.min(rounds, 3) }, async (side) => {
    await using started = await start(side, dirs[side], STORED);
    return { "Start with 50,000 schemas until the first lookup, ms": started.startMs };
  });

  console.error("the test kit");
  const kit = [];
  for (const [name, runtime] of [
    ["Bun", process.execPath],
    [NODE.name, NODE.binary],
  ] as const) {
    const samples = await inRounds([true, false], { rounds: 3 * rounds, warmRounds: () => 1 }, (on) =>
      testKit(runtime, on),
    );
    const [ms, mib] = medians(samples).map(([, on, off]) => on! - off!);
    kit.push({ runtime: name, addedMs: ms!, addedMiB: mib! });
  }

  const rows = [...medians(rates), ...medians(starts)].map(([title, millrace, karapace]) => ({
    title,
    millrace: millrace!,
    karapace: karapace!,
  }));
  const header = ["", "Millrace", "Karapace", "Millrace / Karapace"];
  const cells = [
    ...rows.map(({ karapace, millrace, title }) => [
      title,
      ...[millrace, karapace].map((one) => shortNumber(one)),
      `${shortNumber(millrace / karapace)} x`,
    ]),
    ...kit.map(({ addedMiB, addedMs, runtime }) => [
      `What the registry adds to \`testBroker\` on ${runtime}`,
      `${addedMs.toFixed(0)} ms, ${addedMiB.toFixed(1)} MiB`,
      "",
      "",
    ]),
  ];
  keepRawData({ table: { header, rows: cells }, rates, starts, kit });
  console.log(values.json === true ? JSON.stringify({ rows, kit }) : markdownTable(header, cells));
} finally {
  await Program.killAll();
  rmSync(root, { recursive: true, force: true });
}
