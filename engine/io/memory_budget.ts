import { planMemory } from "../core/config/broker_config_memory.ts";
import type { MemoryBudget, MemoryConfig } from "../core/config/broker_config_memory.ts";
import type { Logger } from "./logger.ts";
import { memoryShare } from "./machine_share.ts";

let machineBytes: number | undefined;

/** The budget of a node with this configuration in this process. */
export function memoryBudget(config: MemoryConfig): MemoryBudget {
  return planMemory(config, (machineBytes ??= memoryShare()));
}

export function warnOfLargeBudget({ requestBytes, totalBytes }: MemoryBudget, logger: Logger): void {
  if (2 * Math.max(requestBytes, totalBytes) <= (machineBytes ?? Infinity)) return;
  const name = requestBytes > totalBytes ? "queued.max.request.bytes" : "memory.budget.bytes";
  logger.warn(`overload can exhaust the memory: lower ${name} to at most half of it`, { memoryBytes: machineBytes });
}
