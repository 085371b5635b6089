import type { Offset } from "../../core/model/offsets.ts";
import type { SealedSegment } from "../segment/sealed_segment.ts";
import type { LogParts } from "./log_parts.ts";

type PersistRecoveryPoint = (offset: Offset) => Promise<void>;

/** Lets the cleaner, and a repair, replace sealed segments. Both methods reject with DiskFault. */
export class LogCompaction {
  /** Since the log was opened, only records below this offset have made the cleaner remove older ones. */
  reachedOffset = 0;
  /** Each swap may move records within their files. */
  swapCount = 0;
  readonly #parts: LogParts;
  readonly #persistRecoveryPoint: PersistRecoveryPoint | undefined;

  constructor(parts: LogParts, persistRecoveryPoint: PersistRecoveryPoint | undefined) {
    this.#parts = parts;
    this.#persistRecoveryPoint = persistRecoveryPoint;
  }

  /** Completes a swap that a fault interrupted. A caller does this before it writes another segment. */
  resumeSwap(): Promise<void> {
    return this.#parts.segments.resumeSwap();
  }

  /** Replaces adjacent segments with `cleaned`. Returns false if one of them is no longer in the log. */
  async swap(old: readonly SealedSegment[], cleaned: SealedSegment, contentEnd: Offset): Promise<boolean> {
    const { log, segments } = this.#parts;
    const isReplicated = this.#persistRecoveryPoint !== undefined;
    if (isReplicated && !(await this.#moveRecoveryPointTo(cleaned.nextOffset))) return false;
    while (segments.retention !== null) await segments.retention;
    if (!log.isOpen) return false;
    this.#parts.changes++;
    this.swapCount++;
    return segments.swap(old, cleaned, contentEnd, log.config.fileDeleteDelayMs);
  }

  /** A replica's recovery uses the recovery point to distinguish compaction gaps from lost writes. */
  async #moveRecoveryPointTo(offset: Offset): Promise<boolean> {
    const { environment, log } = this.#parts;
    if (log.isOpen && log.recoveryPoint < offset) {
      await log.flush();
      await environment.syncer.retire();
    }
    if (!log.isOpen || log.recoveryPoint < offset) return false;
    await this.#persistRecoveryPoint!(log.recoveryPoint);
    return true;
  }
}
