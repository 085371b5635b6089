/**
 * Compares the installed package on Node.js and Deno with Bun. The source of docs/performance/embedded.md.
 *
 *   bun bench/run.ts runtimes [--rounds 5] [--only PATTERN] [--project FOLDER] [--json]
 *
 * `--project` names a folder that has the package installed; by default this checkout is packed and installed.
 */
import { join } from "node:path";
import { parseArgs } from "node:util";
import { median } from "../../engine/tools/bench/statistics.ts";
import { shortNumber } from "../../engine/tools/shell/units.ts";
import { Program, mustRun } from "../../test/support/programs/process.ts";
import {
  BUN,
  OTHER_RUNTIMES,
  RUNTIME_ENV,
  installProject,
  installRuntimes,
  pack,
} from "../../test/support/runtimes/runtimes.ts";
import type { Runtime } from "../../test/support/runtimes/runtimes.ts";
import { createTopic } from "../load/admin.ts";
import { generatorCommand, measureWith } from "../load/generator.ts";
import { touchMemory } from "../load/machine.ts";
import { figuresOf } from "../load/measurement.ts";
import { BROKER_PROPERTIES, PRODUCE_TOPIC } from "../load/network_run.ts";
import { NETWORK_SCENARIOS } from "../load/scenarios.ts";
import { newDir, removeDir } from "../load/targets.ts";
import { markdownTable } from "../table.ts";
import { inRounds, ratioOf, roundsOf } from "../pairs.ts";
import { keepRawData } from "../raw_data.ts";

/** Measures once. */
type Slice = () => Promise<number>;

interface Row {
  readonly title: string;
  prepare(runtime: Runtime): Promise<Slice> | Slice;
  readonly sqlite?: (runtime: Runtime) => Slice;
}

const RUNTIMES = [BUN, ...OTHER_RUNTIMES];
const WARM_MS = 4_000;
const SLICE_MS = 700;

const text = { type: "string" } as const;
const { values } = parseArgs({
  options: { rounds: { ...text, default: "5" }, only: text, project: text, json: { type: "boolean" } },
});
const rounds = roundsOf(values.rounds);
const cwd = values.project ?? newDir(null, "project");

async function child(runtime: Runtime, what: string, ...more: string[]): Promise<number> {
  const dir = newDir(null, "data");
  const { stdout } = await mustRun([...runtime.command, "child.mjs", what, dir, ...more], { cwd, env: RUNTIME_ENV });
  removeDir(dir);
  return Number(stdout);
}

function embedded(title: string, work: string, isDurable: boolean): Row {
  const slice = (store: string) => (runtime: Runtime) => () => child(runtime, store, work, String(isDurable));
  return { title: `${title}, records/s`, prepare: slice("millrace"), sqlite: slice("sqlite") };
}

function served(title: string, name: string): Row {
  const { fillBatches, generator } = NETWORK_SCENARIOS.find((scenario) => scenario.name === name)!;
  const prepare = async ({ command }: Runtime): Promise<Slice> => {
    const args = ["child.mjs", "broker", newDir(null, "data"), JSON.stringify(BROKER_PROPERTIES)];
    const broker = Program.start([...command, ...args], { cwd, env: RUNTIME_ENV });
    const port = Number((await broker.waitFor(/ready on (\d+)/, 60_000))[1]);
    const load = async (more: Record<string, string | number>) => {
      const measured = await measureWith(
        generatorCommand({ ...generator, topic: "t", port, pid: broker.pid, ...more }),
      );
      if (measured.errors !== 0) throw new Error(measured.firstProblem);
      return figuresOf(measured).megabytesPerSecond;
    };
    await createTopic(port, { name: "t", partitions: 1, configs: fillBatches === null ? PRODUCE_TOPIC : {} });
    if (fillBatches !== null) await load({ mode: "produce", count: fillBatches, connections: 1, "in-flight": 8 });
    await load({ "warmup-ms": WARM_MS, "duration-ms": SLICE_MS });
    return () => {
      if (fillBatches === null) touchMemory(SLICE_MS);
      return load({ "warmup-ms": 150, "duration-ms": SLICE_MS });
    };
  };
  return { title: `${title}, MB/s`, prepare };
}

const ROWS: readonly Row[] = [
  served("Broker: produce, 16 KiB batches", "produce-16k"),
  served("Broker: fetch, 1 MiB responses", "fetch-1m"),
  embedded("Append one at a time", "single", false),
  embedded("Append 100 at a time", "batch", false),
  embedded("Append one at a time, with fsync", "single", true),
  embedded("Read back", "read", false),
  { title: "Import to a ready `testBroker`, ms", prepare: (runtime: Runtime) => () => child(runtime, "ready") },
].filter(({ title }) => new RegExp(values.only ?? "", "i").test(title));

async function measureRow(row: Row) {
  const slices: Slice[] = [];
  for (const runtime of RUNTIMES) slices.push(await row.prepare(runtime));
  if (row.sqlite !== undefined) slices.push(...OTHER_RUNTIMES.map(row.sqlite));
  const results = await inRounds(slices, { rounds }, (slice) => slice());
  await Program.killAll();
  const ratio = (at: number, other: readonly number[] | undefined) => other && ratioOf(results[at]!, other).median;
  return RUNTIMES.map(({ name }, at) => ({
    runtime: name,
    median: median(results[at]!),
    samples: results[at],
    ofBun: at === 0 ? undefined : ratio(at, results[0]),
    ofSqlite: at === 0 ? undefined : ratio(at, results[at + OTHER_RUNTIMES.length]),
  }));
}

await installRuntimes();
if (values.project === undefined) await installProject(cwd, await pack(cwd));
await Bun.build({
  entrypoints: [join(import.meta.dir, "../runtimes/child.ts")],
  outdir: cwd,
  naming: "child.mjs",
  target: "node",
  packages: "external",
});
const report = [];
try {
  for (const [index, row] of ROWS.entries()) {
    console.error(`[${index + 1} of ${ROWS.length}] ${row.title}`);
    report.push({ title: row.title, results: await measureRow(row) });
  }
} finally {
  await Program.killAll();
}
const cells = report.map(({ results, title }) => [
  title,
  ...results.map(({ median: figure, ofBun, ofSqlite }) =>
    [
      shortNumber(figure),
      ...(ofBun === undefined ? [] : [`${ofBun.toFixed(2)} x`]),
      ...(ofSqlite === undefined ? [] : [`${ofSqlite.toFixed(1)} x SQLite`]),
    ].join("; "),
  ),
]);
const header = ["", ...RUNTIMES.map(({ name }) => name)];
keepRawData({ table: { header, rows: cells }, report });
console.log(values.json === true ? JSON.stringify(report) : markdownTable(header, cells));
