import type { Offset } from "../../core/model/offsets.ts";
import type { SealedSegment } from "../segment/sealed_segment.ts";
import type { LogParts } from "./log_parts.ts";

const NO_LIMIT = (): number => Infinity;

/** Lets the cleaner, and a repair, replace sealed segments. Its methods reject with DiskFault. */
export class LogCompaction {
  /** Since the log was opened, only records below this offset have made the cleaner remove older ones. */
  reachedOffset = 0;
  /** Each swap may move records within their files. */
  swapCount = 0;
  /** `swapCount` when the cleaner last let go of the log. */
  finishedSwapCount = 0;
  /** It grows before and after a swap for the batches of another replica. */
  recopyCount = 0;
  /** An embedded database sets it: see SpentMarkers. */
  dropsSpentMarkers = false;
  /** Its topic has an erasure ID. */
  keepsErasures = false;
  /** The cleaner purges no tombstone or transaction marker from this offset on. A leader sets it for its followers. */
  purgeLimit: () => number = NO_LIMIT;
  readonly #parts: LogParts;
  #purgedBelow: Offset;
  #purgeCount = 0;

  constructor(parts: LogParts, purgedBelow = 0 as Offset) {
    this.#parts = parts;
    this.#purgedBelow = purgedBelow;
  }

  /** Tombstones and transaction markers below this offset may be gone. Only a replica in a cluster tracks it. */
  get purgedBelow(): Offset {
    return this.#purgedBelow;
  }

  /** Changes before and after each purge. */
  get purgeCount(): number {
    return this.#purgeCount;
  }

  /** Must resolve before the log lacks a tombstone or marker below `offset`, whichever replica has purged it. */
  async notePurge(offset: Offset): Promise<void> {
    const { log, replica } = this.#parts;
    if (replica === null || !log.isOpen) return;
    await replica.persistPurgedBelow(Math.max(offset, this.#purgedBelow) as Offset);
    this.#purgedBelow = Math.max(offset, this.#purgedBelow) as Offset;
  }

  /** Afterwards the journal has no byte of what was appended before. */
  async wipeJournal(): Promise<void> {
    await this.#parts.environment.syncer.wipe?.();
  }

  /** Completes a swap that a fault interrupted. A caller does this before it writes another segment. */
  resumeSwap(): Promise<void> {
    return this.#parts.segments.resumeSwap();
  }

  /**
   * Replaces adjacent segments with `cleaned`, which may lack their tombstones and markers below `purgedBelow`. Returns
   * false if one of them is no longer in the log.
   */
  async swap(
    old: readonly SealedSegment[],
    cleaned: SealedSegment,
    contentEnd: Offset,
    purgedBelow = 0 as Offset,
  ): Promise<boolean> {
    const { log, replica, segments } = this.#parts;
    if (replica !== null && !(await this.#moveRecoveryPointTo(cleaned.nextOffset))) return false;
    if (purgedBelow > 0) await this.notePurge(purgedBelow);
    while (segments.retention !== null) await segments.retention;
    if (!log.isOpen) return false;
    log.activate();
    this.#parts.changes++;
    this.swapCount++;
    const swapped = segments.swap(old, cleaned, contentEnd, log.config.fileDeleteDelayMs);
    if (purgedBelow === 0) return swapped;
    this.#purgeCount++;
    return swapped.finally(() => this.#purgeCount++);
  }

  /** A replica's recovery uses the recovery point to distinguish compaction gaps from lost writes. */
  async #moveRecoveryPointTo(offset: Offset): Promise<boolean> {
    const { environment, log } = this.#parts;
    if (log.isOpen && log.recoveryPoint < offset) {
      await log.flush();
      await environment.syncer.retire();
    }
    if (!log.isOpen || log.recoveryPoint < offset) return false;
    await this.#parts.replica!.persistRecoveryPoint(log.recoveryPoint);
    return true;
  }
}
