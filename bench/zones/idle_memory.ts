/** The memory of each side's processes before any load. */
import { readFileSync } from "node:fs";
import { median } from "../../engine/tools/bench/statistics.ts";
import { tableText } from "../../engine/tools/shell/table.ts";
import type { MachineProcesses } from "./processes.ts";

/** Medians over the machines, in MiB. */
export interface IdleMemory {
  readonly side: string;
  readonly process: string;
  readonly residentMib: number;
  /** A shared page, such as one of the runtime's code, is divided among the processes that have it. */
  readonly proportionalMib: number;
  /** What one more such process adds. */
  readonly privateMib: number;
}

export function idleMemoryOf(side: string, machines: readonly MachineProcesses[]): IdleMemory[] {
  const kinds = {
    "first broker": machines.map(({ brokers }) => brokers[0]!),
    "each further broker": machines.flatMap(({ brokers }) => brokers.slice(1)),
    supervisor: machines.flatMap(({ supervisor }) => supervisor ?? []),
  };
  return Object.entries(kinds)
    .filter(([, pids]) => pids.length > 0)
    .map(([process, pids]) => {
      const mib = (fields: string): number => median(pids.map((pid) => sumOfFields(pid, fields) / 1024));
      const privateMib = mib("Private_Clean|Private_Dirty");
      return { side, process, residentMib: mib("Rss"), proportionalMib: mib("Pss"), privateMib };
    });
}

function sumOfFields(pid: number, names: string): number {
  const fields = readFileSync(`/proc/${pid}/smaps_rollup`, "latin1").matchAll(RegExp(`^(?:${names}): +(\\d+)`, "gm"));
  return Array.from(fields, ([, kib]) => Number(kib)).reduce((sum, kib) => sum + kib, 0);
}

export function idleMemoryText(rows: readonly IdleMemory[]): string {
  return tableText(
    ["side", "idle process", "resident-MiB", "proportional-MiB", "private-MiB"],
    rows.map(({ privateMib, process, proportionalMib, residentMib, side }) => [
      side,
      process,
      ...[residentMib, proportionalMib, privateMib].map((mib) => mib.toFixed(1)),
    ]),
  );
}
