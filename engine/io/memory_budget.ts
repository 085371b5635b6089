import type * as Os from "node:os";
import { planMemory } from "../core/config/broker_config_memory.ts";
import type { MemoryBudget, MemoryConfig } from "../core/config/broker_config_memory.ts";
import type { Logger } from "./logger.ts";

let machineBytes: number | undefined;

/** The budget of a node with this configuration in this process. */
export function memoryBudget(config: MemoryConfig): MemoryBudget {
  return planMemory(config, (machineBytes ??= readMachineBytes()));
}

export function warnOfLargeBudget({ requestBytes, totalBytes }: MemoryBudget, logger: Logger): void {
  if (2 * Math.max(requestBytes, totalBytes) <= (machineBytes ?? Infinity)) return;
  const name = requestBytes > totalBytes ? "queued.max.request.bytes" : "memory.budget.bytes";
  logger.warn(`overload can exhaust the memory: lower ${name} to at most half of it`, { memoryBytes: machineBytes });
}

/** The cgroup's limit, or else the machine's memory. Deno would prompt for permission to read either. */
function readMachineBytes(): number {
  if (process.versions["deno"] !== undefined) return Infinity;
  const limit = process.constrainedMemory();
  return limit > 0 && Number.isSafeInteger(limit) ? limit : (require("node:os") as typeof Os).totalmem();
}
