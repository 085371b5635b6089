/** Compares results across CPU models, because a lead on one may vanish on another. */
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { shortNumber } from "../../engine/tools/shell/units.ts";
import { DISTURBED } from "../load/network_run.ts";
import { markdownTable } from "./markdown.ts";
import { RESULTS, readRelease } from "./release_file.ts";
import type { Measurement, Release } from "./release_file.ts";
import { GROUPS } from "./rows.ts";
import { isCpu } from "./table.ts";

export interface ProcessorColumn {
  readonly release: Release;
  /** The path prefix under bench/results: empty, or a name with a trailing slash. */
  readonly folder: string;
}

/** Reads the results that `--to bench/results/NAME` wrote for this version. */
export function otherProcessors(version: string): ProcessorColumn[] {
  return readdirSync(RESULTS, { withFileTypes: true })
    .filter((entry) => entry.isDirectory())
    .map(({ name }) => ({ release: readRelease(version, join(RESULTS, name)), folder: `${name}/` }))
    .filter(({ release }) => Object.keys(release.measurements).length > 0)
    .sort((one, other) => one.folder.localeCompare(other.folder));
}

/** Tabulates Millrace/Kafka ratios for the rows that all columns have. `results` is the path to bench/results. */
export function processorsTable(columns: readonly ProcessorColumn[], results: string): string {
  const rows = GROUPS.flatMap((group) => {
    const own = group.rows
      .map(({ scenario, title }) => [title, ...columns.map(({ release }) => cellOf(release.measurements[scenario]))])
      .filter((cells) => !cells.includes(""));
    return own.length === 0 ? [] : [[`**${group.title}**`, ...columns.map(() => "")], ...own];
  });
  const heads = columns.map(({ folder, release }) => {
    const { date, processor } = Object.values(release.measurements)[0]!.machine;
    return `[${processor}, ${date.slice(0, 10)}](${results}${folder}${release.version}.md)`;
  });
  return markdownTable(["Millrace / Kafka", ...heads], rows);
}

/** Returns an empty cell if the row is not a rate or has no Kafka comparison. */
function cellOf(measurement: Measurement | undefined): string {
  const first = measurement?.lines[0];
  if (measurement === undefined || first?.toKafka == null || first.better !== "more") return "";
  const { high, low, median } = first.toKafka;
  const cpu = measurement.lines.find(isCpu)?.toKafka;
  return [
    `${shortNumber(median)} x`,
    cpu == null ? "" : ` at ${shortNumber(cpu.median)} x the CPU`,
    low <= 1 && high >= 1 ? ", within the noise" : "",
    measurement.notes.includes(DISTURBED) ? ", disturbed" : "",
  ].join("");
}
