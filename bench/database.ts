/**
 * Compares `openDatabase` with node:sqlite in WAL mode, both on Node.js 24. The source of docs/costs.md, "The database
 * API".
 *
 *   bun bench/database.ts [--rounds 5] [--only PATTERN] [--project FOLDER] [--json]
 *
 * `--project` names a folder that has the package installed; by default this checkout is packed and installed.
 */
import { join } from "node:path";
import { parseArgs } from "node:util";
import { median } from "../engine/cli/bench/statistics.ts";
import { shortNumber } from "../engine/cli/shell/units.ts";
import { run } from "../test/support/programs/process.ts";
import { NODE_24, installProject, installRuntimes, pack } from "../test/support/runtimes/runtimes.ts";
import { newDir, removeDir } from "./load/targets.ts";
import { inRounds, ratioOf } from "./pairs.ts";
import { markdownTable } from "./release/markdown.ts";

/** Each step is a process of database/child.ts, and the last one prints the figure. */
const ROWS = [
  { title: "Read and conditional append, 100 writers with a key each, appends/s", steps: ["conditional"] },
  { title: "Latest record of a random key among a million, lookups/s", steps: ["fill", "latest"] },
  { title: "Projection: 100 records to 100 results and the position, records/s", steps: ["project-each"] },
  { title: "Projection: 100 records to one result and the position, records/s", steps: ["project-one"] },
  { title: "Reopen with a million keys until the first lookup, ms", steps: ["fill", "reopen"] },
  { title: "The same after kill -9, ms", steps: ["fill-and-die", "reopen"] },
];
const SIDES = ["millrace", "sqlite"];

const text = { type: "string" } as const;
const { values } = parseArgs({
  options: { rounds: { ...text, default: "5" }, only: text, project: text, json: { type: "boolean" } },
});
const rounds = Number(values.rounds);
if (!Number.isInteger(rounds) || rounds < 1) throw new Error(`--rounds ${values.rounds}: give a whole number above 0`);
const cwd = values.project ?? newDir(null, "project");

async function measure(side: string, steps: readonly string[]): Promise<number> {
  const dir = newDir(null, "data");
  let figure = NaN;
  for (const step of steps) {
    const { stderr, stdout } = await run([...NODE_24.command, "database.mjs", side, step, dir], { cwd });
    figure = parseFloat(stdout);
    if (Number.isNaN(figure)) throw new Error(`${side} ${step}: ${stderr}`);
  }
  removeDir(dir);
  return figure;
}

await installRuntimes();
if (values.project === undefined) await installProject(cwd, await pack(cwd));
const entrypoints = [join(import.meta.dir, "database/child.ts")];
await Bun.build({ entrypoints, outdir: cwd, naming: "database.mjs", target: "node", packages: "external" });
const report = [];
for (const { steps, title } of ROWS.filter((row) => new RegExp(values.only ?? "", "i").test(row.title))) {
  console.error(title);
  const [ours, theirs] = (await inRounds(SIDES, { rounds }, (side) => measure(side, steps))) as [number[], number[]];
  report.push({ title, millrace: median(ours), sqlite: median(theirs), ratio: ratioOf(ours, theirs) });
}
const cells = report.map(({ millrace, ratio: { high, low, median: ratio }, sqlite, title }) => [
  title,
  shortNumber(millrace),
  shortNumber(sqlite),
  `${shortNumber(ratio)} (${shortNumber(low)} to ${shortNumber(high)})`,
]);
console.log(values.json === true ? JSON.stringify(report) : markdownTable(["", "Millrace", "SQLite", "Ratio"], cells));
