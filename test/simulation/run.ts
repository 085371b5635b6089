/** Runs seeded simulations of failing clusters: npm run simulate -- --help */
import { parseArgs } from "node:util";
import { KNOWN_BUGS, plant } from "./known_bugs.ts";
import { ProbeCounts } from "./probe_counts.ts";
import { CONTROLLERS, shapeOf } from "./shapes.ts";
import type { ScenarioOptions } from "./scenario.ts";

const HELP = `npm run simulate -- [OPTIONS]

Runs whole clusters in simulated time: nodes die, disks lose what was not synced, the network breaks, and clients go
on. Each seed is one scenario, the same every time. Ends at the first seed that goes wrong. A campaign of 120 seeds
or more also fails if it misses a code probe.

  --seeds N        how many (default 100; without an end when --minutes is given)
  --minutes N      how long at most
  --first SEED     where to begin (default 1)
  --nodes N        3 or 5 (default: 3 for odd seeds, 5 for even ones)
  --controllers C  combined: in the brokers; apart: on three more machines; steady: one that never dies
                   (default: in turns)
  --operations N   what clients do in a scenario (default 200)
  --damage         end every run with disk damage
  --library        give every run the clients of the library's connect (default: a third)
  --liveness       one fault stays for good, and the other nodes must commit without delay or further changes
  --ailment NAME   with --liveness: that fault (default: in turns)
  --scenario SEED     one scenario, told as it happens
  --verbose        with --scenario: what the nodes log, too
  --keep-going     do not end at a seed that goes wrong
  --bug all        each known bug in turn, with at most 1,000 seeds: says which seed finds it
  --bug NAME       with a known bug planted, until it is found: ${Object.keys(KNOWN_BUGS).join(", ")}
  --probes         list how many runs reached each code probe
  --json           one line at the end, for machines
`;
const PROGRESS_MS = 5_000;

const { values } = parseArgs({
  options: {
    seeds: { type: "string" },
    minutes: { type: "string" },
    first: { type: "string" },
    nodes: { type: "string" },
    operations: { type: "string" },
    scenario: { type: "string" },
    bug: { type: "string" },
    json: { type: "boolean" },
    probes: { type: "boolean" },
    damage: { type: "boolean" },
    library: { type: "boolean" },
    liveness: { type: "boolean" },
    ailment: { type: "string" },
    help: { type: "boolean" },
    controllers: { type: "string" },
    verbose: { type: "boolean" },
    "keep-going": { type: "boolean" },
  },
});

/** Parses an option as a positive integer, or exits with an error message. */
function count(name: "first" | "minutes" | "nodes" | "operations" | "seeds" | "scenario", byDefault: number): number {
  const text = values[name];
  if (text === undefined) return byDefault;
  if (/^[1-9]\d{0,9}$/.test(text)) return Number(text);
  return refuse(`--${name} ${text}: write a whole number from 1 on`);
}

function refuse(text: string): never {
  process.stderr.write(`${text}\n`);
  process.exit(2);
}

function say(line: string): void {
  process.stdout.write(`${line}\n`);
}

function scenarioOf(seed: number): ScenarioOptions {
  const shape = shapeOf(seed);
  const nodes = count("nodes", shape.nodes);
  if (nodes !== 3 && nodes !== 5) refuse("--nodes: 3 or 5");
  const wanted = values.controllers ?? shape.controllers;
  const controllers = CONTROLLERS.find((each) => each === wanted) ?? refuse(`--controllers: ${CONTROLLERS.join(", ")}`);
  const forced = { forcesDamage: values.damage === true, forcesLibrary: values.library === true };
  return { seed, nodes, controllers, operations: count("operations", 200), ...forced };
}

function replayOf({ controllers, nodes, operations, seed }: ScenarioOptions): string {
  const bug = values.bug === undefined ? "" : ` --bug ${values.bug}`;
  const forced = (["damage", "library"] as const).map((name) => (values[name] === true ? ` --${name}` : "")).join("");
  return `npm run simulate -- --scenario ${seed} --operations ${operations} --nodes ${nodes} --controllers ${controllers}${forced}${bug}`;
}

interface Failure {
  readonly seed: number;
  readonly reason: string;
}

/** Resolves to whether the campaign passed or, with a planted bug, found it. */
async function runSeeds(): Promise<boolean> {
  const { runScenario } = await import("./scenario.ts");
  const first = count("first", 1);
  const untilMs = performance.now() + count("minutes", Infinity) * 60_000;
  const last = first + count("seeds", values.minutes === undefined ? 100 : Infinity) - 1;
  const total = {
    seeds: 0,
    failures: 0,
    operations: 0,
    events: 0,
    messages: 0,
    faults: 0,
    elections: 0,
    transforms: 0,
    simulatedSeconds: 0,
  };
  Error.stackTraceLimit = 0; // refusals are errors, and there are many; the replay has the stack
  const probes = new ProbeCounts();
  let toldMs = performance.now();
  let failure: Failure | null = null;
  for (let seed = first; seed <= last && performance.now() < untilMs; seed++) {
    total.seeds++;
    try {
      const report = await runScenario(scenarioOf(seed));
      for (const name of ["operations", "events", "messages", "faults", "elections", "transforms"] as const)
        total[name] += report[name];
      probes.add(report.probes);
      total.simulatedSeconds += Math.round(report.simulatedMs / 1000);
    } catch (error) {
      const reason = String(error);
      failure ??= { seed, reason };
      total.failures++;
      if (values.json !== true) say(`seed ${seed} went wrong: ${reason}\nagain: ${replayOf(scenarioOf(seed))}`);
      if (values["keep-going"] !== true) break;
    }
    if (performance.now() - toldMs < PROGRESS_MS) continue;
    toldMs = performance.now();
    process.stderr.write(
      `${total.seeds} seeds, ${total.operations} operations, ${total.faults} faults, ${usedSeconds()} s of processor time\n`,
    );
  }
  // A narrowed campaign cannot reach every probe.
  const isNarrowed =
    (values.bug ?? values.damage ?? values.controllers ?? values.nodes ?? values.operations) !== undefined;
  const missedProbes = isNarrowed ? [] : probes.missed();
  if (values.json !== true) {
    if (values.probes === true) for (const [name, runs] of probes.runs) say(`${String(runs).padStart(6)}  ${name}`);
    for (const name of missedProbes) say(`no run reached the probe "${name}"`);
  }
  const cpuSeconds = usedSeconds();
  const operationsASecond = Math.round(total.operations / cpuSeconds);
  const replay = failure === null ? null : replayOf(scenarioOf(failure.seed));
  say(
    values.json === true
      ? JSON.stringify({ ...total, cpuSeconds, operationsASecond, failure, replay, missedProbes })
      : `${total.seeds} seeds, ${total.failures} wrong, ${total.operations} operations, ${total.faults} faults, ${total.elections} elections, ` +
          `${total.simulatedSeconds} simulated seconds with ${total.events} events and ${total.messages} messages in ` +
          `${cpuSeconds} s of processor time: ${operationsASecond} operations a second`,
  );
  return values.bug === undefined ? failure === null && missedProbes.length === 0 : failure !== null;
}

/** Like `runSeeds`, and also tells one scenario. */
async function runLivenessSeeds(): Promise<boolean> {
  const { runLiveness } = await import("./liveness/liveness_scenario.ts");
  const { AILMENTS } = await import("./liveness/ailments.ts");
  const { ailment, scenario } = values;
  if (ailment !== undefined && !Object.hasOwn(AILMENTS, ailment)) {
    refuse(`--ailment ${ailment}: there are ${Object.keys(AILMENTS).join(", ")}`);
  }
  const chosen = { ailment, brokers: values.nodes === undefined ? undefined : scenarioOf(1).nodes };
  if (scenario !== undefined) {
    runLiveness({ ...chosen, seed: count("scenario", 1), tell: say, isVerbose: values.verbose === true });
    return true;
  }
  const first = count("first", 1);
  const untilMs = performance.now() + count("minutes", Infinity) * 60_000;
  const last = first + count("seeds", values.minutes === undefined ? 100 : Infinity) - 1;
  const failures: Failure[] = [];
  let seeds = 0;
  let toldMs = performance.now();
  for (let seed = first; seed <= last && performance.now() < untilMs; seed++) {
    seeds++;
    try {
      runLiveness({ ...chosen, seed });
    } catch (error) {
      failures.push({ seed, reason: String(error) });
      if (values.json !== true)
        say(`seed ${seed} went wrong: ${error}\nagain: the same options and --scenario ${seed}`);
      if (values["keep-going"] !== true) break;
    }
    if (performance.now() - toldMs < PROGRESS_MS) continue;
    toldMs = performance.now();
    process.stderr.write(`${seeds} seeds, ${usedSeconds()} s of processor time\n`);
  }
  const failure = failures[0] ?? null;
  const cpuSeconds = usedSeconds();
  say(
    values.json === true
      ? JSON.stringify({ seeds, failures: failures.length, cpuSeconds, failure })
      : `${seeds} seeds, ${failures.length} wrong, in ${cpuSeconds} s of processor time`,
  );
  return (failure === null) === (values.bug === undefined);
}

function usedSeconds(): number {
  const { system, user } = process.cpuUsage();
  return Math.round((system + user) / 1e5) / 10;
}

/** Each bug needs its own process, because it is planted while the source is loaded. */
function findsAllBugs(): boolean {
  const found = Object.keys(KNOWN_BUGS)
    .filter((bug) => KNOWN_BUGS[bug]!.isOfSequenceOnly !== true)
    .map((bug) => {
      const command = [
        process.execPath,
        import.meta.path,
        "--seeds",
        "1000",
        ...process.argv.slice(2),
        "--bug",
        bug,
        ...(KNOWN_BUGS[bug]!.ailment === undefined ? [] : ["--liveness"]),
        "--json",
      ];
      const output = Bun.spawnSync(command, { stderr: "inherit" }).stdout.toString();
      const { failure } = JSON.parse(output) as { failure: Failure | null };
      const outcome = failure === null ? "NOT FOUND" : `seed ${failure.seed}: ${failure.reason.split("\n")[0]}`;
      say(values.json === true ? JSON.stringify({ bug, failure }) : `${bug.padEnd(24)}${outcome}`);
      return failure !== null;
    });
  return found.every(Boolean);
}

async function main(): Promise<number> {
  const { bug, help = false, verbose: isVerbose = false } = values;
  if (help) {
    process.stdout.write(HELP);
    return 0;
  }
  if (bug === "all") return findsAllBugs() ? 0 : 1;
  if (bug !== undefined && !Object.hasOwn(KNOWN_BUGS, bug))
    refuse(`--bug ${bug}: there are ${Object.keys(KNOWN_BUGS).join(", ")}`);
  if (bug !== undefined) plant(bug);
  if (values.liveness === true) return (await runLivenessSeeds()) ? 0 : 1;
  if (values.ailment !== undefined) refuse("--ailment needs --liveness");
  if (values.scenario === undefined) return (await runSeeds()) ? 0 : 1;
  const { runScenario } = await import("./scenario.ts");
  Error.stackTraceLimit = 30;
  await runScenario({ ...scenarioOf(count("scenario", 1)), isVerbose, tell: say });
  return 0;
}

process.exit(await main());
