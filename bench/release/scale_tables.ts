/** The manual's tables of `scaling`. */
import { shortNumber } from "../../engine/tools/shell/units.ts";
import { markdownTable } from "../table.ts";

interface OperationRow {
  readonly what: string;
  readonly sizes: readonly [number, number];
  readonly cpuMs: readonly [number, number];
}

interface LargeRow {
  readonly name: string;
  readonly side: string;
  readonly partitions: number;
  readonly [figure: string]: string | number;
}

/** The published figures, in the order of the table. */
const FIGURE_TITLES: Readonly<Record<string, string>> = {
  newLeadersS: "New leaders, s",
  fencedS: "All ISRs changed, s",
  returnS: "Unfenced after the return, s",
  elections: "Elections",
  ackWaitMs: "Longest wait for an ack, ms",
  stallMs: "Longest stall, ms",
  stallCpuMs: "CPU time of a stall, ms",
  stopS: "Stop, s",
  startS: "Start, s",
  cleanStartS: "First ack after a clean start, s",
  killedStartS: "First ack after `kill -9`, s",
  residentMib: "Memory, MiB",
  restartedMib: "Memory after a restart, MiB",
  idleCpuPercent: "Idle CPU, % of a core",
};

export function operationsTable({ rows }: { rows: readonly OperationRow[] }): string {
  return markdownTable(
    ["Operation", "Size", "CPU time, ms", "At ten times the size"],
    rows.map(({ cpuMs, sizes, what }) => [what, ...[sizes[0], ...cpuMs].map((one) => shortNumber(one))]),
  );
}

/** One column for each run. */
export function largeClusterTable({ rows }: { rows: readonly LargeRow[] }): string {
  const header = rows.map(({ name, side }) => `\`${name}\`${side === "kafka" ? ", Apache Kafka" : ""}`);
  const lines = Object.entries({ partitions: "Partitions", ...FIGURE_TITLES })
    .filter(([figure]) => rows.some((row) => figure in row))
    .map(([figure, title]) => [title, ...rows.map((row) => (figure in row ? shortNumber(Number(row[figure])) : ""))]);
  return markdownTable(["", ...header], lines);
}
