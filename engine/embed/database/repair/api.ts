import type { Logger } from "../../../io/logger.ts";
import type { Salvaged } from "../../../tools/salvage/salvage_log.ts";

export interface ProgressOption {
  /** Called as the work proceeds. The counts start again with each step. */
  readonly onProgress?: (progress: { readonly step: string; readonly done: number; readonly total: number }) => void;
}

export interface RestoreOptions extends ProgressOption {
  /** The `id` of a backup (default: the newest, or the first after `toTime`). */
  readonly backup?: number;
  /** Omits everything that was written after this time. */
  readonly toTime?: Date | number;
  /** Restores even if the backups lack data for that point. */
  readonly force?: boolean;
}

export interface RestoredDatabase {
  readonly backup: number;
  /** The time of the restored state, in milliseconds since 1970. */
  readonly timestamp: number;
  /** What `force` has accepted, and whether older backups have data that this one lacks. */
  readonly warnings: readonly string[];
}

export interface DatabaseProblem {
  /** A warning is harmless: the next open removes or rebuilds the file. */
  readonly severity: "error" | "warning";
  readonly path: string;
  /** The wrong bytes, with `end` excluded. Absent: the whole file. */
  readonly position?: { readonly start: number; readonly end: number };
  readonly message: string;
}

export interface RecoverOptions extends ProgressOption {
  /** Gives up the unreadable records, and keeps all others at their offsets. */
  readonly acceptLoss?: boolean;
  readonly logger?: Logger;
}

export interface DamagedPartition {
  readonly topic: string;
  readonly partition: number;
  readonly path: string;
  readonly reason: string;
  /** Null if the partition is still damaged. */
  readonly salvaged: Salvaged | null;
}
