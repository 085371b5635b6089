import { define } from "./broker_config_definition.ts";

const MIB = 1024 * 1024;
const BUDGET_BYTES_MIN = 16 * MIB;
/** Memory beyond this is more useful as page cache. */
const DEFAULT_BUDGET_BYTES_MAX = 1024 * MIB;

export const MEMORY_CONFIGS = [
  define(
    "memory.budget.bytes",
    "long",
    "-1",
    "Millrace only: memory for requests, responses, decompression and compaction. " +
      "-1 is a quarter of the container's or machine's memory, up to 1 GiB.",
    { check: automaticOrAtLeast(BUDGET_BYTES_MIN) },
  ),
  define(
    "state.memory.bytes",
    "long",
    "-1",
    "Millrace only: memory for what clients create, such as groups, producers and schemas. " +
      "-1 is half of the container's or machine's memory.",
    { check: automaticOrAtLeast(MIB), update: "cluster-wide" },
  ),
  define(
    "queued.max.request.bytes",
    "long",
    "-1",
    "Memory for requests and their unwritten records; -1 is 7/16 of memory.budget.bytes.",
  ),
] as const;

function automaticOrAtLeast(least: number): (value: unknown) => string | null {
  return (value) => (value === -1 || (value as number) >= least ? null : `Value must be -1, or at least ${least}`);
}

export interface MemoryConfig {
  number(name: (typeof MEMORY_CONFIGS)[number]["name"]): number;
}

/** The shares are fixed, so that no kind of load can take the memory that another needs to make progress. */
export interface MemoryBudget {
  readonly totalBytes: number;
  readonly requestBytes: number;
  /** Memory for records that are in the journal but not yet in their segments. */
  readonly tailBytes: number;
  readonly responseBytes: number;
  /** The limit on a single decompression. Twice this amount is budgeted, because the output is copied. */
  readonly unpackedBytes: number;
  /** The cleaner's offset maps. */
  readonly dedupeBytes: number;
}

/** `machineBytes`: the memory that this process may use. */
export function planMemory(config: MemoryConfig, machineBytes: number): MemoryBudget {
  const configured = config.number("memory.budget.bytes");
  const queued = config.number("queued.max.request.bytes");
  const automatic = Math.max(BUDGET_BYTES_MIN, Math.min(machineBytes / 4, DEFAULT_BUDGET_BYTES_MAX));
  const totalBytes = configured > 0 ? configured : Math.floor(automatic);
  const eighth = Math.floor(totalBytes / 8);
  return {
    totalBytes,
    requestBytes: queued > 0 ? queued : Math.floor(3.5 * eighth),
    tailBytes: Math.floor(eighth / 2),
    responseBytes: eighth,
    unpackedBytes: Math.min(eighth, 1024 * MIB),
    dedupeBytes: eighth,
  };
}
