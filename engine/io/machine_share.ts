/** The CPUs and the memory that this process sizes itself for. */
import type * as Os from "node:os";

let sharers = 1;

/** A process that is one of several on its machine calls this before it opens a disk or a socket. */
export function shareMachine(processes: number): void {
  sharers = processes;
}

/** Follows the CPU affinity and the cgroup's quota. */
export function processorShare(): number {
  return Math.ceil(navigator.hardwareConcurrency / sharers);
}

/** In bytes, of the cgroup's limit or else the machine's memory. Deno would prompt for permission to read either. */
export function memoryShare(): number {
  if (process.versions["deno"] !== undefined) return Infinity;
  const limit = process.constrainedMemory();
  const total = limit > 0 && Number.isSafeInteger(limit) ? limit : (require("node:os") as typeof Os).totalmem();
  return Math.floor(total / sharers);
}
