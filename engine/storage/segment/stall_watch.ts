import type { Cancel, Clock } from "../../io/clock.ts";
import type { DiskHealth } from "../../io/disk.ts";
import type { Logger } from "../../io/logger.ts";

/** A stall is noticed at most a tenth of the timeout late. */
const CHECKS_PER_TIMEOUT = 10;
/** A disk that writes less than this is not merely busy. */
const BYTES_PER_MS_MIN = 16 * 1024;
/** A call that lasts this many timeouts is a stall, even if the disk makes other progress. */
const TIMEOUTS_MAX = 6;

/**
 * Notices when an fsync or write in a data directory does not return. Nothing fails because of it: it may
 * still succeed, and the stall is over when it does. A busy disk is given longer, because moving its leaders
 * would only move the load: one that completes other fsyncs, or has much to write. Directories on one file
 * system count together for that, because an fsync in a quiet one waits behind the writes of a busy one.
 *
 * Owner: the LogEnvironment of the directory; the LogDirectory starts and stops it.
 */
export class StallWatch {
  readonly #disk: DiskHealth;
  readonly #clock: Clock;
  readonly #listeners = new Set<() => void>();
  /** This directory's disk, and those of the node's other directories on its file system. */
  #sharers: readonly DiskHealth[];
  #reason: string | null = null;
  #cancel: Cancel | null = null;
  #syncedBytes = 0;
  #silentChecks = 0;

  constructor(disk: DiskHealth, clock: Clock) {
    this.#disk = disk;
    this.#clock = clock;
    this.#sharers = [disk];
  }

  get isStalled(): boolean {
    return this.#reason !== null;
  }

  /** Null while the disk is not stalled. */
  get reason(): string | null {
    return this.#reason;
  }

  sharesFileSystemWith(others: readonly DiskHealth[]): void {
    this.#sharers = [this.#disk, ...others];
  }

  start(dir: string, timeoutMs: number, logger: Logger): void {
    const checkMs = timeoutMs / CHECKS_PER_TIMEOUT;
    this.#cancel = this.#clock.every(checkMs, () => {
      const isStalled = this.#check(checkMs);
      if (isStalled === this.isStalled) return;
      this.#reason = isStalled ? `an fsync in ${dir} has not returned for more than ${timeoutMs} ms` : null;
      if (!isStalled) return logger.info("disk is no longer stalled", { dir });
      logger.error("disk is stalled: an fsync does not return", { dir, timeoutMs });
      for (const listener of [...this.#listeners]) listener();
    });
  }

  #check(checkMs: number): boolean {
    const age = this.#disk.pendingSyncs.check();
    const syncedBytes = this.#total("syncedBytes");
    const isSilent = age > 0 && syncedBytes === this.#syncedBytes;
    this.#silentChecks = isSilent ? this.#silentChecks + 1 : 0;
    this.#syncedBytes = syncedBytes;
    if (age < CHECKS_PER_TIMEOUT) return false;
    if (this.isStalled || age >= TIMEOUTS_MAX * CHECKS_PER_TIMEOUT) return true;
    const neededChecks = this.#total("pendingBytes") / BYTES_PER_MS_MIN / checkMs;
    return this.#silentChecks >= Math.max(CHECKS_PER_TIMEOUT, neededChecks);
  }

  #total(count: "pendingBytes" | "syncedBytes"): number {
    return this.#sharers.reduce((sum, { pendingSyncs }) => sum + pendingSyncs[count], 0);
  }

  stop(): void {
    this.#cancel?.();
  }

  /** Calls `listener` whenever a stall begins. */
  onStall(listener: () => void): Cancel {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /** Resolves to true when `work` is done, or to false as soon as the disk is stalled. Rejects as `work`. */
  async unlessStalled(work: Promise<unknown>): Promise<boolean> {
    const stall = Promise.withResolvers<boolean>();
    const cancel = this.onStall(() => stall.resolve(false));
    if (this.isStalled) stall.resolve(false);
    try {
      return await Promise.race([work.then(() => true), stall.promise]);
    } finally {
      cancel();
    }
  }
}
