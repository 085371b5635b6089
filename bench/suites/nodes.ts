/** Compares three-node clusters of Millrace and Apache Kafka: startup, and the effect of node outages on clients. */
import { parseArgs } from "node:util";
import { median } from "../../engine/tools/bench/statistics.ts";
import { Program } from "../../test/support/programs/process.ts";
import { obtainLibrdkafka } from "../../test/support/programs/obtain_librdkafka.ts";
import { useSameCongestionControl } from "../load/congestion.ts";
import { type Line, lineOf } from "../load/lines.ts";
import { machineFacts, machineLine } from "../load/machine.ts";
import { shortNumber } from "../load/report.ts";
import { bundledEntry, newDir } from "../load/targets.ts";
import { kafkaKind, millraceKind } from "../nodes/kinds.ts";
import { EVENTS, type Figure, type Row, START } from "../nodes/rows.ts";
import { type Kind, Trio } from "../nodes/trio.ts";
import { inRounds } from "../pairs.ts";
import { keepRawData } from "../raw_data.ts";

const ROW_NAMES = [START, ...EVENTS].map(({ name }) => name);
const USAGE = `bun bench/run.ts nodes [ROW...] [options]      rows: ${ROW_NAMES.join(" ")}; without any, all
  --vs kafka           three nodes of Apache Kafka as well, samples in turn
  --samples N          of each row and side, in place of the row's own numbers
  --set KEY=VALUE      a property of Millrace's (flush.mode is os, as Kafka does not sync); may be repeated
  --json               a line of JSON for each figure, with its samples`;

const { positionals: names, values: flags } = parseArgs({
  allowPositionals: true,
  options: {
    vs: { type: "string" },
    samples: { type: "string" },
    set: { type: "string", multiple: true, default: [] },
    json: { type: "boolean" },
    help: { type: "boolean" },
  },
});

type Samples = Record<Kind["name"], (readonly number[])[]>;
const lines: (Line & { readonly samples: object })[] = [];
const trios = new Map<Kind["name"], Trio>();

function millrace(): Kind {
  const given = flags.set.map((pair) => pair.split(/=(.*)/, 2) as [string, string]);
  const entry = process.env["MILLRACE_ENTRY"] ?? bundledEntry(newDir(null, "bundle"));
  return millraceKind(entry, { "flush.mode": "os", ...Object.fromEntries(given) });
}

function tell(line: string): void {
  console.error(`    [${Math.round(performance.now() / 1_000)} s] ${line}`);
}

function printCells(label: string, numbers: readonly string[], goal: string): void {
  console.log(`${label.padEnd(66)}${numbers.map((cell) => cell.padStart(10)).join("")}  ${goal}`);
}

function print(
  { goal, label, unit }: Figure,
  ours: number[],
  theirs: number[],
  pick: (values: number[]) => number,
): void {
  const of = (values: number[]) => (values.length === 0 ? null : pick(values));
  const better: Line["better"] = goal?.bound === "at least" ? "more" : "less";
  const found = {
    figure: label,
    label: [label, unit, better] as const,
    millrace: of(ours),
    kafka: of(theirs),
    floor: null,
  };
  const line = lineOf(found, goal === undefined ? [] : [{ figure: label, ...goal }]);
  lines.push({ ...line, samples: { millrace: ours, kafka: theirs } });
  if (flags.json === true) return console.log(JSON.stringify(lines.at(-1)));
  const numbers = [line.millrace, line.kafka, line.toKafka?.median ?? null].map((value) =>
    value === null ? "-" : shortNumber(value),
  );
  const verdicts = line.verdicts.map(
    (verdict) => `${verdict.met ? "met" : "MISSED"}${verdict.goal.slice(label.length)}`,
  );
  printCells(`${label}, ${unit}`, numbers, verdicts.join());
}

async function takeSamples(row: Row): Promise<Samples> {
  const samples: Samples = { millrace: [], kafka: [] };
  const countOf = (side: Kind["name"]) => (row === START ? 1 : Number(flags.samples ?? row.samples[side]));
  await inRounds([...trios], { rounds: countOf("millrace") }, async ([side, trio], index) => {
    if (index >= countOf(side)) return;
    try {
      const values = await row.sample(trio, index);
      samples[side].push(values);
      tell(`${row.name}, ${side}: ${values.map(shortNumber).join("  ")}`);
    } catch (error) {
      tell(
        `${row.name}, ${side} FAILED: ${(error as Error).message}\n${trio.nodes.map(({ log }) => log.slice(-600)).join("\n")}`,
      );
      process.exitCode = 1;
    }
    await trio.makeWhole();
  });
  return samples;
}

async function measure(row: Row): Promise<void> {
  const samples = await takeSamples(row);
  for (const [at, figure] of row.figures.entries()) {
    const valuesOf = (side: Kind["name"]) => samples[side].map((values) => values[at]!).filter(Number.isFinite);
    print(figure, valuesOf("millrace"), valuesOf("kafka"), median);
    if (figure.worstMax === undefined) continue;
    const worst: Figure = {
      label: "  at worst",
      unit: figure.unit,
      goal: { of: null, bound: "at most", value: figure.worstMax },
    };
    print(worst, valuesOf("millrace"), valuesOf("kafka"), (values) => Math.max(...values));
  }
}

if (flags.help === true || names.some((name) => !ROW_NAMES.includes(name))) {
  console.log(USAGE);
  process.exit(flags.help === true ? 0 : 2);
}
const wanted = (rows: readonly Row[]) => rows.filter(({ name }) => names.length === 0 || names.includes(name));
const peers = flags.vs === "kafka" ? [await kafkaKind()] : [];
if (peers.length > 0) {
  await obtainLibrdkafka(tell);
  useSameCongestionControl(tell);
}
try {
  for (const kind of [millrace(), ...peers]) trios.set(kind.name, await Trio.format(kind));
  console.log(flags.json === true ? JSON.stringify(machineFacts()) : machineLine(machineFacts()));
  if (flags.json !== true) printCells("medians", ["millrace", "kafka", "ratio"], "goal");
  await measure(START);
  for (const row of wanted(EVENTS)) await measure(row);
  const rows = lines.map(({ kafka, label, millrace, unit }) => [
    `${label.trim()}, ${unit}`,
    ...[millrace, kafka].map((value) => (value === null ? "" : shortNumber(value))),
  ]);
  keepRawData({ table: { header: ["", "Millrace", "Apache Kafka"], rows }, lines });
} finally {
  await Program.killAll();
}
