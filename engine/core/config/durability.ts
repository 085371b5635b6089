import type { LogConfig } from "./log_config.ts";

/** What a `flush.mode` means for a log. Nothing else compares the mode's name. */
export interface Durability {
  /**
   * If true, an append is acknowledged and readable only after an fsync that covers it. Otherwise that happens once it
   * is in the page cache, and a power failure may lose it.
   */
  readonly syncsBeforeAck: boolean;
  /** How a segment file grows without `preallocate`: see SegmentSettings. */
  readonly reserve: "steps" | "room";
}

const COMMIT: Durability = { syncsBeforeAck: true, reserve: "steps" };
const OS: Durability = { syncsBeforeAck: false, reserve: "room" };

export function durabilityOf({ flushMode }: Pick<LogConfig, "flushMode">): Durability {
  return flushMode === "commit" ? COMMIT : OS;
}
