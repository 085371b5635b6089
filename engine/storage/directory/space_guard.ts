import type { DiskLookup } from "../../io/disk.ts";
import type { Logger } from "../../io/logger.ts";
import { DiskFault } from "../../core/model/errors.ts";
import type { AppendGate, LogEnvironment } from "../segment/log_environment.ts";

/** Room that must come back, as a share of the floor, before appends are taken again: no flapping. */
const RESUME_SHARE = 1.25;

/**
 * Followers go on copying into this share of the floor, so that what a leader has accepted can still be
 * committed. The rest is for the metadata log and for the new segment that retention needs.
 */
const COPYING_SHARE = 0.5;

/** Of the space well above the floor: evenly loaded logs all reserve at the same time. */
const RESERVABLE_SHARE = 0.25;

/** Of the file system. With less free, slow compaction or uploads could end in refused records. */
const SHORT_SHARE = 0.1;

/**
 * Closes the gate of appends while the file system has too little room left, so that indexes, checkpoints and
 * metadata still can be written and the broker lives on: fetching, deleting and retention go on, and
 * appends resume by themselves when room comes back.
 */
export class SpaceGuard {
  readonly #disk: DiskLookup;
  readonly #dir: string;
  readonly #floorBytes: number;
  readonly #logger: Logger;
  readonly #gate: AppendGate;
  #looking: Promise<void> | null = null;
  #totalBytes: number | null = null;

  constructor(environment: LogEnvironment, dir: string, floorBytes: number, logger: Logger) {
    this.#disk = environment.disk;
    this.#gate = environment.gate;
    this.#gate.neededBytes = floorBytes * RESUME_SHARE;
    this.#dir = dir;
    this.#floorBytes = floorBytes;
    this.#logger = logger;
  }

  get isLow(): boolean {
    return this.#gate.reason !== null;
  }

  /** Why records are refused; null: they are not. */
  get reason(): string | null {
    return this.#gate.reason;
  }

  /** The check that is waiting for the disk, if any. */
  get looking(): Promise<void> | null {
    return this.#looking;
  }

  /** Looks again, unless the last look has not returned. */
  look(): void {
    if (this.#looking !== null) return;
    try {
      const free = this.#disk.freeBytesSoon(this.#dir);
      if (!(free instanceof Promise)) return this.#judge(free);
      this.#looking = free.then((bytes) => this.#judge(bytes)).catch(ignoreFault).finally(() => (this.#looking = null));
    } catch (error) {
      ignoreFault(error);
    }
  }

  #judge(free: number): void {
    this.#gate.reservableBytes = (free - 2 * this.#gate.neededBytes) * RESERVABLE_SHARE;
    this.#gate.isExhausted = free < this.#floorBytes * (1 - COPYING_SHARE);
    if (!this.isLow && free < this.#floorBytes) {
      const neededMib = Math.ceil(this.#gate.neededBytes / 2 ** 20);
      this.#gate.reason = `the disk is nearly full: ${this.#dir} needs ${neededMib} MiB free to accept records`;
      this.#logger.error("disk is nearly full: records are refused until space is freed", {
        dir: this.#dir,
        freeBytes: free,
        floorBytes: this.#floorBytes,
      });
    } else if (this.isLow && free >= this.#gate.neededBytes) {
      this.#gate.reason = null;
      this.#logger.info("disk has free space again: records are accepted", {
        dir: this.#dir,
        freeBytes: free,
      });
    }
    this.#totalBytes ??= this.#disk.totalBytes(this.#dir);
    this.#gate.isShort = this.isLow || free < SHORT_SHARE * this.#totalBytes;
  }
}

/** A device that cannot say how full it is says more through its next write. */
function ignoreFault(error: unknown): void {
  if (!(error instanceof DiskFault)) throw error;
}
