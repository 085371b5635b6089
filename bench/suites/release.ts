/** Measures a release: runs the suites of release/plan.ts one after another, and publishes their results. */
import { existsSync, readFileSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { measureDisk } from "../../engine/tools/bench/disk_probe.ts";
import { openWorkspace } from "../../engine/tools/bench/workspace.ts";
import { machineFacts } from "../load/machine.ts";
import { newDir } from "../load/targets.ts";
import { RAW_DATA_VARIABLE } from "../raw_data.ts";
import { HEADLINE, PLAN, SINGLE_NODE } from "../release/plan.ts";
import type { PlannedMeasurement } from "../release/plan.ts";
import { render, store } from "../release/publish.ts";
import { RESULTS, ROOT, currentData, currentResult, currentVersion } from "../release/results.ts";
import { currentRevision, isClean } from "../release/revision.ts";
import { ROWS } from "../release/rows.ts";
import type { SingleNode } from "../release/rows.ts";

const USAGE = `bun bench/run.ts release [options]      needs an idle machine, root, and what bench/README.md lists
  --list           shows each measurement, its minutes, its command, and whether this code has it
  --only A,B       these measurements, or these scenarios of single-node; the other results stay
  --missing        what is not stored for this code; commits of results and documents do not count as changes
  --render         makes the tables and charts from the stored data, and measures nothing
  --to DIR         writes everything there instead of into bench/results and the manual
  --minutes N, --steal-max X, --foreign-max X, --quick
                   go to single-node; without --only or --missing, nothing else is measured.
                   headline takes --steal-max and --foreign-max too, as shares such as 0.1`;
/** A suite that takes this many times its planned minutes, and ten more, will not end. */
const OVERDUE = 3;
const DISK_PROBE_MS = 1_000;

function refuse(reason: string): never {
  console.error(`${reason}\n\n${USAGE}`);
  return process.exit(2);
}

function readFlags() {
  const text = { type: "string" } as const;
  const flag = { type: "boolean" } as const;
  const own = { list: flag, only: text, missing: flag, render: flag, to: text, help: flag };
  const passedOn = { minutes: text, "steal-max": text, "foreign-max": text, quick: flag };
  try {
    return parseArgs({ options: { ...own, ...passedOn } }).values;
  } catch (error) {
    return refuse((error as Error).message);
  }
}

const flags = readFlags();
const folder = flags.to === undefined ? RESULTS : resolve(flags.to);
const only = flags.only?.split(",");
const scenarios = only?.filter((name) => !PLAN.some((one) => one.name === name)) ?? [];
const singleNodeFlags = [
  ...(["minutes", "steal-max", "foreign-max"] as const).flatMap((name) =>
    flags[name] === undefined ? [] : [`--${name}`, flags[name]],
  ),
  ...(flags.quick === true ? ["--quick"] : []),
];
/** `millrace bench` takes these shares in percent. */
const headlineFlags = (["steal-max", "foreign-max"] as const).flatMap((name) =>
  flags[name] === undefined ? [] : [`--${name}`, String(Math.round(100 * Number(flags[name])))],
);

/** The scenarios of single-node that this code has no result of, or only a failed one. */
function missingScenarios(): string[] {
  const data = currentData<SingleNode>(SINGLE_NODE.name, folder) ?? {};
  return ROWS.map(({ scenario }) => scenario).filter(
    (name) => data[name] === undefined || data[name].failure !== undefined,
  );
}

/** Another command, such as that of `clients --publish`, may have stored only some of the rows. */
function isMissing(one: PlannedMeasurement): boolean {
  if (one === SINGLE_NODE) return missingScenarios().length > 0;
  return currentResult(one.name, folder)?.command.slice(0, one.command.length).join() !== one.command.join();
}

function isChosen(one: PlannedMeasurement): boolean {
  if (flags.missing === true && !isMissing(one)) return false;
  if (only !== undefined) return only.includes(one.name) || (one === SINGLE_NODE && scenarios.length > 0);
  return one === SINGLE_NODE || singleNodeFlags.length === 0 || flags.missing === true;
}

/** Returns whether it succeeded. A failed suite leaves the stored result alone, but single-node notes its failed rows. */
async function measure(planned: PlannedMeasurement): Promise<boolean> {
  const isSingleNode = planned === SINGLE_NODE;
  const rows = isSingleNode && scenarios.length === 0 && flags.missing === true ? missingScenarios() : scenarios;
  const chosenRows = rows.length === 0 || rows.length === ROWS.length ? [] : ["--only", rows.join()];
  const more = isSingleNode ? [...singleNodeFlags, ...chosenRows] : planned === HEADLINE ? headlineFlags : [];
  const command = [...planned.command, ...more];
  const file = join(scratch, "raw.json");
  const machine = { ...machineFacts(), disk: await measureDisk(workspace, DISK_PROBE_MS) };
  const beganMs = performance.now();
  rmSync(file, { force: true });
  const child = Bun.spawn([process.execPath, join(ROOT, "bench/run.ts"), ...command], {
    cwd: ROOT,
    env: { ...process.env, [RAW_DATA_VARIABLE]: file },
    stdio: ["ignore", "inherit", "inherit"],
    timeout: (OVERDUE * planned.minutes + 10) * 60_000,
  });
  const isWhole = (await child.exited) === 0;
  if (!existsSync(file) || !(isWhole || isSingleNode)) return false;
  let data = JSON.parse(readFileSync(file, "utf8")) as object;
  if (isSingleNode) data = { ...currentData<SingleNode>(planned.name, folder), ...data };
  store(
    planned.name,
    { command, machine, tookSeconds: Math.round((performance.now() - beganMs) / 1_000), data },
    folder,
  );
  return isWhole;
}

if (flags.help === true || flags.list === true) {
  const line = (one: PlannedMeasurement): string =>
    `${one.name.padEnd(16)}${String(one.minutes).padStart(3)} min  ${isMissing(one) ? "missing " : "measured"}  ${one.command.join(" ")}`;
  console.log(flags.help === true ? USAGE : PLAN.map(line).join("\n"));
  process.exit(0);
}
for (const name of scenarios) {
  const known = [...PLAN.map((one) => one.name), ...ROWS.map(({ scenario }) => scenario)];
  if (!known.includes(name)) refuse(`--only ${name}: choose from ${known.join(", ")}`);
}
const chosen = flags.render === true ? [] : PLAN.filter(isChosen);
if (flags.to === undefined && chosen.length > 0) {
  if (flags.quick === true) refuse("--quick measures no release: say where to write with --to DIR");
  if (!isClean(currentRevision())) {
    refuse("a release is measured from a clean commit: commit your changes, or write elsewhere with --to DIR");
  }
  if (scenarios.length > 0 && currentData(SINGLE_NODE.name, folder) === null) {
    refuse("the stored scenarios of single-node are from other code: measure them all with --only single-node");
  }
}

const workspace = openWorkspace();
const scratch = newDir(null, "release");
const failed: string[] = [];
for (const [at, planned] of chosen.entries()) {
  const minutesLeft = chosen.slice(at).reduce((sum, { minutes }) => sum + minutes, 0);
  console.error(`\n== ${planned.name} (${at + 1} of ${chosen.length}, about ${minutesLeft} min left)`);
  if (!(await measure(planned))) failed.push(planned.name);
}
if (existsSync(folder)) render(folder);
const missing = PLAN.filter(isMissing).map(({ name }) => name);
if (flags.to === undefined && missing.length > 0) {
  console.error(`${currentVersion()} still lacks ${missing.join(", ")}: --missing measures them`);
}
if (failed.length > 0) console.error(`failed: ${failed.join(", ")}; try again with --only ${failed.join()}`);
process.exit(failed.length > 0 ? 1 : 0);
