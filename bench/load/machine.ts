/** Facts about this machine and its processes, read from /proc, and the touching of memory before a slice. */
import { ftruncateSync, openSync, readFileSync, readSync, rmSync } from "node:fs";
import { cpus, tmpdir } from "node:os";
import { join } from "node:path";
import { conditionsText } from "../../engine/tools/bench/conditions_text.ts";
import { machineConditions } from "../../engine/tools/bench/machine_conditions.ts";
import type { MachineConditions } from "../../engine/tools/bench/machine_conditions.ts";
import { taskTime } from "../../engine/tools/bench/thread_times.ts";
import { currentRevision } from "../release/revision.ts";
import { buildProgram, compilerVersion } from "./native_build.ts";

/** Touched before each slice that writes: more than a slice keeps in the page cache. */
const TOUCH_MIB = 3072;
const WRITTEN_MIB_PER_MS = 1.2;
/** Of the memory that is available, the most that touching takes: others may be using the machine. */
const TOUCH_SHARE = 0.4;

export interface ProcessMemory {
  readonly residentMib: number;
  readonly anonymousMib: number;
}

function field(text: string, name: string): number {
  const match = new RegExp(`^${name}:\\s+(\\d+)`, "m").exec(text);
  return match === null ? 0 : Number(match[1]);
}

export function processMemory(pid: number): ProcessMemory {
  const status = readFileSync(`/proc/${pid}/status`, "latin1");
  return { residentMib: field(status, "VmRSS") / 1024, anonymousMib: field(status, "RssAnon") / 1024 };
}

/** Of all threads of a process so far. */
export function processCpuSeconds(pid: number): number {
  return taskTime(`/proc/${pid}`).ms / 1000;
}

/** Of its main thread so far. */
export function loopCpuSeconds(pid: number): number {
  return taskTime(`/proc/${pid}/task/${pid}`).ms / 1000;
}

/**
 * Makes the host back some memory, so that the slice that follows does not pay for it: as much as a slice of `sliceMs`
 * writes.
 */
export function touchMemory(sliceMs = Infinity): void {
  touchMib(sliceMs * WRITTEN_MIB_PER_MS);
}

export function touchMib(wantedMib: number): void {
  const available = field(readFileSync("/proc/meminfo", "latin1"), "MemAvailable") / 1024;
  const mib = Math.floor(Math.min(TOUCH_MIB, wantedMib, available * TOUCH_SHARE));
  Bun.spawnSync([buildProgram("touch_memory"), "--mib", String(mib)]);
}

const FILL_STEP_BYTES = 2 ** 20;

/**
 * Fills the page cache, as it is on a machine that has run for a while, with a file of holes that goes when this
 * process ends. Memory that is free goes back to the host of a virtual machine, and whoever writes there next pays
 * for it: a slice took up to twice the processor time. Takes two to three seconds a GiB.
 */
export function fillPageCache(): void {
  const freeMib = field(readFileSync("/proc/meminfo", "latin1"), "MemFree") / 1024;
  const bytes = Math.floor(freeMib) * 2 ** 20;
  const path = join(tmpdir(), `millrace-bench-fill-${process.pid}`);
  const fd = openSync(path, "wx+");
  rmSync(path);
  ftruncateSync(fd, bytes);
  const buffer = new Uint8Array(FILL_STEP_BYTES);
  for (let at = 0; at < bytes; at += buffer.length) readSync(fd, buffer, 0, buffer.length, at);
}

export interface MachineFacts {
  readonly processor: string;
  readonly processors: number;
  readonly memoryGib: number;
  readonly kernel: string;
  readonly bun: string;
  readonly compiler: string | null;
  readonly revision: string;
  readonly date: string;
  readonly conditions: MachineConditions;
}

export function machineFacts(): MachineFacts {
  return {
    processor: cpus()[0]?.model ?? "unknown",
    processors: cpus().length,
    memoryGib: Math.round(field(readFileSync("/proc/meminfo", "latin1"), "MemTotal") / 1024 / 1024),
    kernel: readFileSync("/proc/sys/kernel/osrelease", "latin1").trim(),
    bun: Bun.version,
    compiler: compilerVersion(),
    revision: currentRevision(),
    date: new Date().toISOString(),
    conditions: machineConditions(),
  };
}

/** All of them, for people. */
export function machineLine({ conditions, ...facts }: MachineFacts): string {
  return [...Object.values(facts), conditionsText(conditions)].join(" | ");
}
