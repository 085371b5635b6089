/** A release's figures as Markdown: a section of docs/reference/benchmark-results.md, and a table with every line. */
import { conditionsText } from "../../engine/tools/bench/conditions_text.ts";
import { shortNumber } from "../../engine/tools/shell/units.ts";
import { clientsTable } from "../clients/table.ts";
import type { ClientRow } from "../clients/table.ts";
import type { EmbeddedTable } from "../load/embedded_scenario.ts";
import type { Line } from "../load/lines.ts";
import { DISTURBED, NOT_WARM } from "../load/network_run.ts";
import { markdownTable } from "./markdown.ts";
import type { Measurement, Release } from "./release_file.ts";
import { GROUPS } from "./rows.ts";
import type { Group, Row } from "./rows.ts";

export function isCpu({ figure }: Line): boolean {
  return figure.startsWith("cpu");
}

export function valueText(value: number | null, unit: string): string {
  if (value === null) return "-";
  return unit.startsWith("/") ? `${shortNumber(value)}${unit}` : `${shortNumber(value)} ${unit}`;
}

const FAILURE_MAX = 100;

/** In a cell of a table. */
function failureText(failure: string): string {
  return `not measured: ${failure.replaceAll("|", "/").slice(0, FAILURE_MAX)}`;
}

/** Real clients, plots, the embedded log, and where all that was measured; `folder` is where its files lie. */
export function figuresText(release: Release, plots: readonly string[], folder: string): string {
  const images = plots.map((name) => {
    const about = name.replace(".svg", "").replaceAll("-", " ");
    // The first is twice as wide as the others, which stand in pairs.
    return `<img src="${folder}${name}" width="${name === "speed.svg" ? 100 : 49}%" alt="${about}">`;
  });
  const { clients, ...generated } = release.measurements;
  const first = clients === undefined ? [] : [
    "### Real clients", clientsTable(clientRows(release)), `${machineText(clients)}clients and brokers share the machine.`,
    "### Load generator",
  ];
  const machine = machineLine(release, Object.values(generated), folder);
  const parts = [...first, images.join("\n"), embeddedTable(release), machine];
  return parts.filter((part) => part !== "").join("\n\n");
}

/** As `bun bench/clients.ts --publish` stored them. */
export function clientRows(release: Release): readonly ClientRow[] {
  return release.measurements["clients"]?.details["rows"] as ClientRow[] | undefined ?? [];
}

/** What a program on Bun may keep records in: records a second. */
export function embeddedTable(release: Release): string {
  const table = release.measurements["embedded"]?.details["table"] as EmbeddedTable | undefined;
  if (table === undefined) return "";
  const rows = table.rows.map(({ title, recordsPerSecond }) => [title, ...recordsPerSecond.map(shortNumber)]);
  return markdownTable(["Embedded log, 100 B records/s", ...table.stores.map((store) => `\`${store}\``)], rows);
}

function machineText({ machine }: Measurement): string {
  const { processor, processors, memoryGib, kernel, bun, date, conditions } = machine;
  const state = conditions === undefined ? "" : `${conditionsText(conditions)}; `;
  return `${processor}, ${processors} CPUs, ${memoryGib} GiB, Linux ${kernel}, Bun ${bun}, ${date.slice(0, 10)}; ${state}`;
}

/** Where and how: of the newest row, which stands for all that were measured in one run. */
function machineLine(release: Release, measurements: readonly Measurement[], folder: string): string {
  const newest = measurements.toSorted((one, other) => other.machine.date.localeCompare(one.machine.date))[0];
  if (newest === undefined) return "";
  return machineText(newest) +
    `load generator and broker share the machine. All results: [${release.version}.md]` +
    `(${folder}${release.version}.md); raw data: [${release.version}.json](${folder}${release.version}.json).`;
}

/** How notes begin that limit what a row says. */
const LIMITS = ["the generator", DISTURBED, NOT_WARM];
const LONG_HEAD = ["", "figure", "Millrace", "Apache Kafka", "Millrace / Kafka", "baseline", "Millrace / baseline"];

/** Every line, with the intervals of its ratios. */
export function longTable(release: Release): string {
  const interval = (ratio: Line["toKafka"]): string => (ratio === null ? "-" :
    `${shortNumber(ratio.median)} (${shortNumber(ratio.low)} - ${shortNumber(ratio.high)})`);
  const groups = GROUPS.map((group) => {
    const rows = measuredRows(release, group).flatMap(([row, { lines, failure }]) => [
      ...(failure === undefined ? [] : [[row.title, failureText(failure), "-", "-", "-", "-", "-"]]),
      ...lines.map((line, index) => [
        index === 0 ? row.title : "",
        line.aside === undefined ? line.label : `${line.label}, ${line.aside}`,
        valueText(line.millrace, line.unit),
        valueText(line.kafka, line.unit),
        interval(line.toKafka),
        valueText(line.floor, line.unit),
        interval(line.toFloor),
      ]),
    ]);
    const limits = measuredRows(release, group).flatMap(([row, { notes }]) =>
      notes.filter((note) => LIMITS.some((limit) => note.startsWith(limit))).map((note) => `\n${row.title}: ${note}.\n`));
    return rows.length === 0 ? "" : `## ${group.title}\n\n${markdownTable(LONG_HEAD, rows)}\n${limits.join("")}`;
  });
  return groups.filter((text) => text !== "").join("\n");
}

function measuredRows(release: Release, { rows }: Group): (readonly [Row, Measurement])[] {
  return rows.flatMap((row) => {
    const measurement = release.measurements[row.scenario];
    return measurement === undefined ? [] : [[row, measurement] as const];
  });
}

/** Puts `text` between the marks of that name on a page. Throws when they are not there. */
export function putBetweenMarks(page: string, name: string, text: string): string {
  const begin = `<!-- ${name}: written by \`bun bench/release.ts\` -->`;
  const end = `<!-- end of the ${name} -->`;
  const from = page.indexOf(begin);
  const to = page.indexOf(end);
  if (from < 0 || to < from) throw new Error(`no place for the figures: ${begin} ... ${end}`);
  return `${page.slice(0, from)}${begin}\n${text}\n${page.slice(to)}`;
}
