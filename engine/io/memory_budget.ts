import type * as V8 from "node:v8";
import { planMemory } from "../core/config/broker_config_memory.ts";
import type { MemoryBudget, MemoryConfig } from "../core/config/broker_config_memory.ts";
import type { Logger } from "./logger.ts";
import { memoryShare } from "./machine_share.ts";

let machineBytes: number | undefined;
let heapBytes: number | undefined;

/** The budget of a node with this configuration in this process. */
export function memoryBudget(config: MemoryConfig): MemoryBudget {
  return planMemory(config, (machineBytes ??= memoryShare()));
}

/** state.memory.bytes in this process. Without a config, its default. */
export function stateBytes(config: MemoryConfig | null): number {
  const configured = config?.number("state.memory.bytes") ?? -1;
  if (configured > 0) return configured;
  // V8 ends the process at its own limit.
  heapBytes ??=
    process.versions["bun"] === undefined
      ? (require("node:v8") as typeof V8).getHeapStatistics().heap_size_limit
      : Infinity;
  return Math.floor(Math.min((machineBytes ??= memoryShare()), heapBytes) / 2);
}

export function warnOfLargeBudget({ requestBytes, totalBytes }: MemoryBudget, logger: Logger): void {
  if (2 * Math.max(requestBytes, totalBytes) <= (machineBytes ?? Infinity)) return;
  const name = requestBytes > totalBytes ? "queued.max.request.bytes" : "memory.budget.bytes";
  logger.warn(`overload can exhaust the memory: lower ${name} to at most half of it`, { memoryBytes: machineBytes });
}
