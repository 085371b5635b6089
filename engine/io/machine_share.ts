/** The CPUs and the memory that this process sizes itself for. */
import { readFileSync } from "node:fs";
import type * as Os from "node:os";
import { UsageError } from "../core/model/errors.ts";
import { cgroupMemoryLimit, cgroupProcessorLimit } from "./cgroup_limits.ts";

/** For a process that is promised less than it could take, as a pod with a request and no limit is. */
const MEMORY_VARIABLE = "MILLRACE_MEMORY_BYTES";

/** Deno would prompt for permission to read the limits. */
const IS_DENO = process.versions["deno"] !== undefined;

let sharers = 1;
let processors: number | undefined;

/** A process that is one of several on its machine calls this before it opens a disk or a socket. */
export function shareMachine(processes: number): void {
  sharers = processes;
}

/** Follows the CPU affinity and the cgroups' quotas. */
export function machineProcessors(): number {
  return (processors ??= Math.min(navigator.hardwareConcurrency, Math.ceil(cgroupProcessorLimit(readSystemFile))));
}

export function processorShare(): number {
  return Math.ceil(machineProcessors() / sharers);
}

/** In bytes: the cgroups' limit, or the machine's memory. */
export function memoryLimit(): number {
  if (IS_DENO) return Infinity;
  // node:os takes milliseconds to load.
  const kib = /^MemTotal: *(\d+)/.exec(readSystemFile("/proc/meminfo"))?.[1];
  const total = kib === undefined ? (require("node:os") as typeof Os).totalmem() : Number(kib) * 1024;
  return Math.min(cgroupMemoryLimit(readSystemFile), total);
}

/** In bytes. Throws UsageError. */
export function memoryShare(): number {
  const text = IS_DENO ? "" : (process.env[MEMORY_VARIABLE] ?? "");
  if (!/^\d*$/.test(text)) throw new UsageError(`${MEMORY_VARIABLE}=${text}: give a number of bytes`);
  return Math.floor(Math.min(memoryLimit(), Number(text) || Infinity) / sharers);
}

/** Returns "" if the file is missing. */
export function readSystemFile(path: string): string {
  if (IS_DENO || process.platform !== "linux") return "";
  try {
    return readFileSync(path, "latin1");
  } catch {
    return "";
  }
}
