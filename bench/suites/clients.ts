/** Runs real clients at their defaults against Millrace and Apache Kafka, for figures that users can reproduce. */
import { resolve } from "node:path";
import { parseArgs } from "node:util";
import { measureClients } from "../clients/measure.ts";
import { startSides } from "../clients/sides.ts";
import { clientsTable } from "../clients/table.ts";
import type { ClientRow } from "../clients/table.ts";
import { TOOL_NAMES, chooseTools, clientTools, payloadFile, rdkafkaPerformance } from "../clients/tools.ts";
import { useSameCongestionControl } from "../load/congestion.ts";
import { machineFacts, machineLine } from "../load/machine.ts";
import { kafkaLibrary, newDir, otherEntryOf } from "../load/targets.ts";
import { roundsOf } from "../pairs.ts";
import { keepRawData } from "../raw_data.ts";
import { render, store } from "../release/publish.ts";
import { RESULTS, currentData } from "../release/results.ts";

const USAGE = `bun bench/run.ts clients [CLIENT...] [options]      clients: ${TOOL_NAMES.join(" ")}; without any, all
  A consumer reads what the producer of its kind wrote, so that one runs too.
  --nodes N          1, or 3 with replication factor 3; may be repeated (default: both)
  --rounds N         rounds that count (default 6)
  --seconds N        the least length of a run that counts (default 10); each side's rate gives its records
  --warm-runs N      the most warm-up runs of each client for a Kafka whose JIT is still busy (default 8)
  --vs DIR           another checkout of Millrace, in place of Apache Kafka
  --set KEY=VALUE    a property of Millrace's; may be repeated
  --publish          replace these rows in bench/results and the manual; --to DIR: there
  --json             every sample, as one JSON document`;

const text = { type: "string" } as const;
const { positionals: names, values: flags } = parseArgs({
  allowPositionals: true,
  options: {
    nodes: { ...text, multiple: true, default: ["1", "3"] },
    rounds: { ...text, default: "6" },
    seconds: { ...text, default: "10" },
    "warm-runs": { ...text, default: "8" },
    vs: text,
    set: { ...text, multiple: true, default: [] },
    publish: { type: "boolean" },
    to: text,
    json: { type: "boolean" },
    help: { type: "boolean" },
  },
});
const isUnderstood =
  names.every((name) => TOOL_NAMES.includes(name)) &&
  flags.nodes.every((count) => /^[13]$/.test(count)) &&
  Number(flags.seconds) > 0 &&
  /^\d+$/.test(flags["warm-runs"]);
if (flags.help === true || !isUnderstood) {
  console.log(USAGE);
  process.exit(flags.help === true ? 0 : 2);
}

if (flags.publish === true && flags.vs !== undefined) throw new Error("--publish compares with Kafka: leave out --vs");

const lengths = {
  rounds: roundsOf(flags.rounds),
  seconds: Number(flags.seconds),
  warmRunsMax: Number(flags["warm-runs"]),
};
const tell = (line: string): void => console.error(`  [${Math.round(performance.now() / 1_000)} s] ${line}`);
const jars = `${await kafkaLibrary()}/*`;
const rdkafka = rdkafkaPerformance();
useSameCongestionControl(tell);
if (rdkafka === null) tell("without rdkafka_performance: it needs librdkafka-dev (apt-get) and a C compiler");
const allTools = clientTools({ jars, rdkafka, payloads: payloadFile(newDir(null, "payloads")) });
const tools = chooseTools(allTools, names);
const properties = Object.fromEntries(flags.set.map((pair) => pair.split(/=(.*)/, 2) as [string, string]));

const rows: ClientRow[] = [];
for (const nodes of flags.nodes.map(Number)) {
  const sides = await startSides({ nodes, properties, otherEntry: otherEntryOf(flags.vs) });
  try {
    rows.push(...(await measureClients({ ...lengths, nodes, sides, tools, tell })));
  } finally {
    await Promise.all(sides.map((side) => side.kill()));
  }
}

const machine = machineFacts();
keepRawData({ rows });
if (flags.publish === true || flags.to !== undefined) {
  const folder = flags.to === undefined ? RESULTS : resolve(flags.to);
  const about = { command: ["clients", ...process.argv.slice(2)], tookSeconds: Math.round(performance.now() / 1_000) };
  const candidates = [...rows, ...(currentData<{ rows: ClientRow[] }>("clients", folder)?.rows ?? [])];
  const merged = [1, 3].flatMap((nodes) =>
    allTools.flatMap(({ title }) => candidates.find((row) => row.nodes === nodes && row.title === title) ?? []),
  );
  store("clients", { ...about, machine, data: { rows: merged } }, folder);
  // The tables need Kafka's side.
  if (flags.vs === undefined) render(folder);
}
console.log(
  flags.json === true ? JSON.stringify({ machine, rows }) : `${clientsTable(rows)}\n\n${machineLine(machine)}`,
);
process.exit(0);
