/** Compares results across CPU models, because a lead on one may vanish on another. */
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { shortNumber } from "../../engine/tools/shell/units.ts";
import { DISTURBED } from "../load/network_run.ts";
import { markdownTable } from "../table.ts";
import { SINGLE_NODE } from "./plan.ts";
import { isCpu } from "./plots.ts";
import { readResult } from "./results.ts";
import { GROUPS } from "./rows.ts";
import type { Measurement, SingleNode } from "./rows.ts";

/**
 * Tabulates the ratios to Kafka in `root`, and in each of its folders that has the same version. Returns no paragraph
 * if there is no such folder. `results` is the path from the page to `root`.
 */
export function processorsText(root: string, results: string): string[] {
  const others = readdirSync(root, { withFileTypes: true }).filter((entry) => entry.isDirectory());
  const columns = ["", ...others.map(({ name }) => `${name}/`).sort()]
    .flatMap((folder) => {
      const result = readResult<SingleNode>(SINGLE_NODE.name, join(root, folder));
      return result === null ? [] : [{ folder, ...result }];
    })
    .filter(({ version }, _, [first]) => version === first!.version);
  if (columns.length < 2) return [];
  const rows = GROUPS.flatMap((group) => {
    const own = group.rows
      .map(({ scenario, title }) => [title, ...columns.map(({ data }) => cellOf(data[scenario]))])
      .filter((cells) => !cells.includes(""));
    return own.length === 0 ? [] : [[`**${group.title}**`, ...columns.map(() => "")], ...own];
  });
  const headers = columns.map(
    ({ folder, machine }) => `[${machine.processor}, ${machine.date.slice(0, 10)}](${results}${folder}single-node.md)`,
  );
  return ["### By CPU model", markdownTable(["Millrace / Kafka", ...headers], rows)];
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
