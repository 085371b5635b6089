import { hasBounds } from "../engine/tools/bench/statistics.ts";
import type { Interval } from "../engine/tools/bench/statistics.ts";
import { shortNumber } from "../engine/tools/shell/units.ts";

export interface Table {
  readonly header: readonly string[];
  readonly rows: readonly (readonly string[])[];
}

export function markdownTable(header: Table["header"], rows: Table["rows"]): string {
  const line = (cells: readonly string[]): string => `| ${cells.join(" | ")} |`;
  const rule = `|${header.map((_, column) => (column === 0 ? "---" : "---:")).join("|")}|`;
  return [line(header), rule, ...rows.map(line)].join("\n");
}

/** The bounds are left out where too few rounds support them. */
export function intervalText(ratio: Interval): string {
  const bounds = hasBounds(ratio) ? ` (${shortNumber(ratio.low)}-${shortNumber(ratio.high)})` : "";
  return `${shortNumber(ratio.median)}${bounds}`;
}
