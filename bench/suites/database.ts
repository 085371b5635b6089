/**
 * Compares `openDatabase` with bun:sqlite in WAL mode, or with `--node` with node:sqlite on Node.js. The source of
 * docs/performance/embedded.md, "The database API".
 *
 *   bun bench/run.ts database [--rounds 5] [--only PATTERN] [--node] [--project FOLDER] [--json]
 *
 * `--project` names a folder that has the package installed; by default it gets this checkout's library-only one.
 */
import { join } from "node:path";
import { parseArgs } from "node:util";
import { median } from "../../engine/tools/bench/statistics.ts";
import { shortNumber } from "../../engine/tools/shell/units.ts";
import { run } from "../../test/support/programs/process.ts";
import { BUN, NODE, installLibrary, installRuntimes } from "../../test/support/runtimes/runtimes.ts";
import { newDir, removeDir } from "../load/targets.ts";
import { inRounds, ratioOf, roundsOf } from "../pairs.ts";
import { intervalText, markdownTable } from "../table.ts";
import { keepRawData } from "../raw_data.ts";

const SIDES = ["millrace", "sqlite"];

/** Each step is a process of database/child.ts, and the last one prints the figure. */
const ROWS: readonly { title: string; steps: readonly string[]; sides?: readonly string[]; roundsMax?: number }[] = [
  { title: "One awaited append, appends/s", steps: ["append"] },
  { title: "Atomic write of two records, commits/s", steps: ["atomic"] },
  { title: "Atomic write after a warm-up of 6 s, commits/s", steps: ["atomic-warm"] },
  { title: "Read and conditional append, 100 writers with a key each, appends/s", steps: ["conditional"] },
  { title: "Latest record of a random key among a million, lookups/s", steps: ["fill", "latest"] },
  { title: "The same after a compaction, lookups/s", steps: ["fill", "compacted"] },
  { title: "The same without the page cache, us of CPU", steps: ["fill", "uncached"] },
  { title: "The same without the page cache after a compaction, us of CPU", steps: ["fill", "compacted", "uncached"] },
  { title: "100 keys by prefix among a million, us of CPU", steps: ["fill", "keys"] },
  { title: "100 keys with their values, us of CPU", steps: ["fill", "entries"] },
  { title: "100 keys with their values, written in no order, us of CPU", steps: ["fill-scattered", "entries"] },
  { title: "Outbox: store, read, save the position and delete, rounds/s", steps: ["outbox"] },
  { title: "Outbox without a position, rounds/s", steps: ["outbox-short"] },
  { title: "Projection: 100 records to 100 results and the position, records/s", steps: ["project-each"] },
  { title: "Projection: 100 records to one result and the position, records/s", steps: ["project-one"] },
  { title: "Projection to one result after a warm-up of 5,000 commits, records/s", steps: ["project-one-warm"] },
  { title: "Process start to the first lookup among 200,000 keys, ms", steps: ["fill-small", "start", "start"] },
  { title: "Reopen with a million keys until the first lookup, ms", steps: ["fill", "reopen"] },
  { title: "Reopen after kill -9, ms", steps: ["fill-and-die", "reopen"] },
  ...[
    { title: "First ten events of a key: CPU with a million over CPU with 1,000", steps: ["first-page"] },
    { title: "Last ten events of a key: the same ratio", steps: ["last-page"] },
    { title: "An append with 1,000 idle followers of other keys: CPU over CPU alone", steps: ["followers"] },
    { title: "Disk at rest after overwrites of 1,000 keys, MiB", steps: ["disk-few"], roundsMax: 1 },
    { title: "Disk at rest: 500,000 keys, MiB", steps: ["disk-many"], roundsMax: 1 },
    {
      title: "Disk at rest: 1,000 keys and an atomic write for each record, MiB",
      steps: ["disk-few-atomic"],
      roundsMax: 1,
    },
    {
      title: "Disk at rest: 500,000 keys and an atomic write for each record, MiB",
      steps: ["disk-many-atomic"],
      roundsMax: 1,
    },
    { title: "Peak memory with ten million keys: first index, MiB", steps: ["import", "memory"], roundsMax: 1 },
    { title: "Peak memory with ten million keys: open, MiB", steps: ["import", "memory", "memory"], roundsMax: 1 },
  ].map((row) => ({ ...row, sides: ["millrace"] })),
];

const text = { type: "string" } as const;
const flag = { type: "boolean" } as const;
const { values } = parseArgs({
  options: { rounds: { ...text, default: "5" }, only: text, project: text, node: flag, json: flag },
});
const rounds = roundsOf(values.rounds);
const runtime = values.node === true ? NODE : BUN;
const cwd = values.project ?? newDir(null, "project");

async function measure(side: string, steps: readonly string[]): Promise<number> {
  const dir = newDir(null, "data");
  let figure = NaN;
  for (const step of steps) {
    const words = step === "start" ? ["first_get.mjs", side, dir] : ["child.mjs", side, step, dir];
    const { stderr, stdout } = await run([...runtime.command, ...words], { cwd, timeoutMs: 600_000 });
    figure = parseFloat(stdout);
    if (Number.isNaN(figure)) throw new Error(`${side} ${step}: ${stderr}`);
  }
  removeDir(dir);
  return figure;
}

if (runtime !== BUN) await installRuntimes();
if (values.project === undefined) await installLibrary(cwd);
const entrypoints = ["child.ts", "first_get.ts"].map((name) => join(import.meta.dir, "../database", name));
await Bun.build({ entrypoints, outdir: cwd, naming: "[name].mjs", target: "node", packages: "external" });
const report = [];
for (const { roundsMax = rounds, sides = SIDES, steps, title } of ROWS.filter((row) =>
  new RegExp(values.only ?? "", "i").test(row.title),
)) {
  console.error(title);
  const [ours, theirs] = await inRounds(sides, { rounds: roundsMax }, async (side) => {
    const figure = await measure(side, steps);
    console.error(`  ${side}: ${shortNumber(figure)}`);
    return figure;
  });
  report.push({
    title,
    millrace: median(ours!),
    sqlite: theirs && median(theirs),
    ratio: theirs && ratioOf(ours!, theirs),
    samples: { millrace: ours, sqlite: theirs },
  });
}
const cells = report.map(({ millrace, ratio, sqlite, title }) => [
  title,
  shortNumber(millrace),
  sqlite === undefined ? "" : shortNumber(sqlite),
  ratio === undefined ? "" : intervalText(ratio),
]);
const header = ["", "Millrace", "SQLite", "Ratio"];
keepRawData({ table: { header, rows: cells }, report });
console.log(values.json === true ? JSON.stringify(report) : markdownTable(header, cells));
