/** The load generator's figures as Markdown: a section of the manual, and a table with every line. */
import { shortNumber } from "../../engine/tools/shell/units.ts";
import type { EmbeddedTable } from "../load/embedded_scenario.ts";
import type { Line } from "../load/lines.ts";
import { DISTURBED, NOT_WARM } from "../load/network_run.ts";
import { intervalText, markdownTable } from "../table.ts";
import { singleNodePlots } from "./plots.ts";
import { GROUPS } from "./rows.ts";
import type { Group, Measurement, Row, SingleNode } from "./rows.ts";

function valueText(value: number | null, unit: string): string {
  if (value === null) return "-";
  return unit.startsWith("/") ? `${shortNumber(value)}${unit}` : `${shortNumber(value)} ${unit}`;
}

const FAILURE_MAX = 100;

/** In a cell of a table. */
function failureText(failure: string): string {
  return `not measured: ${failure.replaceAll("|", "/").slice(0, FAILURE_MAX)}`;
}

/** The plots, and what has no place in them. `results` is where their files lie. */
export function singleNodeText(measured: SingleNode, results: string): string {
  const images = Array.from(singleNodePlots(measured).keys(), (name) => {
    const about = name.replace(".svg", "").replaceAll("-", " ");
    // The first is twice as wide as the others, which stand in pairs.
    return `<img src="${results}${name}" width="${name === "speed.svg" ? 100 : 49}%" alt="${about}">`;
  });
  const rows = GROUPS.flatMap((group) => measuredRows(measured, group))
    .filter(([{ scenario }]) => scenario === "life" || scenario === "partitions")
    .flatMap(([{ title }, { lines }]) => lines.map(({ kafka, label, millrace, unit }, index) =>
      [index === 0 ? title : "", label, valueText(millrace, unit), valueText(kafka, unit)]));
  return [
    images.join("\n"),
    markdownTable(["", "", "Millrace", "Apache Kafka"], rows),
    `[All figures](${results}single-node.md), with their intervals and baselines.`,
  ].join("\n\n");
}

/** What a program on Bun may keep records in: records a second. */
export function embeddedTable(measured: SingleNode): string {
  const table = measured["embedded"]?.details["table"] as EmbeddedTable | undefined;
  if (table === undefined) return "";
  const rows = table.rows.map(({ title, recordsPerSecond }) => [title, ...recordsPerSecond.map(shortNumber)]);
  return markdownTable(["Embedded log, 100 B records/s", ...table.stores.map((store) => `\`${store}\``)], rows);
}

/** How notes begin that limit what a row says. */
const LIMITS = ["the generator", DISTURBED, NOT_WARM];
const LONG_HEAD = ["", "figure", "Millrace", "Apache Kafka", "Millrace / Kafka", "baseline", "Millrace / baseline"];

/** Every line, with the intervals of its ratios. */
export function longTable(measured: SingleNode): string {
  const interval = (ratio: Line["toKafka"]): string => (ratio === null ? "-" : intervalText(ratio));
  const groups = GROUPS.map((group) => {
    const rows = measuredRows(measured, group).flatMap(([row, { lines, failure }]) => [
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
    const limits = measuredRows(measured, group).flatMap(([row, { notes }]) =>
      notes.filter((note) => LIMITS.some((limit) => note.startsWith(limit))).map((note) => `\n${row.title}: ${note}.\n`));
    return rows.length === 0 ? "" : `## ${group.title}\n\n${markdownTable(LONG_HEAD, rows)}\n${limits.join("")}`;
  });
  return groups.filter((text) => text !== "").join("\n");
}

function measuredRows(measured: SingleNode, { rows }: Group): (readonly [Row, Measurement])[] {
  return rows.flatMap((row) => {
    const measurement = measured[row.scenario];
    return measurement === undefined ? [] : [[row, measurement] as const];
  });
}
