import type { Native } from "../../../native/native.ts";
import { OpenWatches } from "./open_watches.ts";
import type { OpenWatch } from "./open_watches.ts";

export const TRUST_MS = 1_000;
/** A reader needs several reads within one period to make progress, so slow reads lengthen it. */
const READS_PER_PERIOD = 8;
const TRUST_MS_MAX = 60_000;
/** Asking a watch is a system call. */
const ASKED_EVERY_MS = 1;

const watchesOf = new WeakMap<Native, OpenWatches>();

/**
 * CacheTrust: for how long one file's cached pages count as the ones that this process has put there. Trust ends with
 * each period, unless a watch shows that nobody else has had the file open.
 *
 * Owner: one NodeDiskFile, which closes it.
 */
export class CacheTrust {
  readonly #watches: OpenWatches;
  #watch: OpenWatch | null = null;
  /** Once per period, because another process may keep the file open for hours. */
  #mayWatch = true;
  #sinceMs: number;
  #periodMs = TRUST_MS;
  #askedAtMs = -Infinity;

  constructor(native: Native, nowMs: number) {
    this.#watches = watchesOf.get(native) ?? new OpenWatches(native);
    watchesOf.set(native, this.#watches);
    this.#sinceMs = nowMs;
  }

  get isWatched(): boolean {
    return this.#watch !== null;
  }

  /** True when its watch has ended, and once for each period that ends without one. */
  hasLapsed(nowMs: number): boolean {
    const isOver = nowMs - this.#sinceMs >= this.#periodMs;
    if (!isOver && (this.#watch === null || nowMs - this.#askedAtMs < ASKED_EVERY_MS)) return false;
    this.#askedAtMs = nowMs;
    const isIntact = this.#watch !== null && this.#watches.isIntact(this.#watch, nowMs);
    if (isOver) this.#periodMs = TRUST_MS;
    if (isOver || !isIntact) this.#sinceMs = nowMs;
    if (isIntact) return false;
    this.#watch = null;
    this.#mayWatch = isOver;
    return true;
  }

  watch(fd: number): void {
    if (!this.#mayWatch) return;
    this.#mayWatch = false;
    this.#watch = this.#watches.add(fd, this.#sinceMs);
  }

  noteRead(tookMs: number): void {
    this.#periodMs = Math.max(this.#periodMs, Math.min(TRUST_MS + READS_PER_PERIOD * tookMs, TRUST_MS_MAX));
  }

  close(): void {
    this.#watches.release(this.#watch);
  }
}
