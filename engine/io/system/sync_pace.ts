import { Durations } from "../../core/base/durations.ts";

/**
 * A file that nobody fsyncs is written back after so many bytes. Left to the kernel, gigabytes pile up and
 * then stall every writer at once.
 */
const WRITE_BACK_BYTES_MAX = 32 << 20;
/** So much at once delays requests by 15 to 35 ms, so an idle disk gets smaller pieces in between. */
export const WRITE_BACK_BYTES_MIN = 1 << 20;
const WRITE_BACK_PAUSE_MS = 50;

/** The event loop takes part in an fsync only up to this size, and while the disk is this fast. */
const QUICK_BYTES_MAX = 16 * 1024;
const QUICK_MS_MAX = 1;

/**
 *   thread   a thread does all of it
 *   early    the event loop starts the write, so that the device works while the thread wakes up
 *   inline   the event loop does all of it, which saves two wake-ups
 */
export type SyncWay = "thread" | "early" | "inline";

/** SyncPace: how fast the fsyncs of one disk are, and what follows for the next one. */
export class SyncPace {
  readonly times = new Durations();
  /** Nobody is served from this disk but the program that embeds it. */
  mayBlock: boolean;
  #lastTookMs = Infinity;
  #endedMs = -Infinity;
  #writtenBackMs = -Infinity;
  #running = 0;
  /** No other fsync or write came while the last fsync ran: its caller does one thing at a time. */
  #wasAlone = false;

  constructor(mayBlock: boolean) {
    this.mayBlock = mayBlock;
  }

  /** `bytes`: in the page cache, and written since the file's last fsync. */
  begin(bytes: number, nowMs: number): SyncWay {
    const isInLoop = this.#wasAlone && this.#running === 0 && nowMs - this.#endedMs <= QUICK_MS_MAX;
    this.#wasAlone = this.#running++ === 0;
    if (bytes === 0 || bytes > QUICK_BYTES_MAX || this.#lastTookMs > QUICK_MS_MAX) return "thread";
    return this.mayBlock && isInLoop ? "inline" : "early";
  }

  end(beganMs: number, nowMs: number): void {
    this.#running--;
    this.#endedMs = nowMs;
    this.#lastTookMs = nowMs - beganMs;
    this.times.add(this.#lastTookMs, nowMs);
  }

  wrote(): void {
    if (this.#running > 0) this.#wasAlone = false;
  }

  /** For a file that has had WRITE_BACK_BYTES_MIN since `sinceMs`. True: fsync it, then call `wroteBack`. */
  beginsWriteBack(bytes: number, sinceMs: number, nowMs: number): boolean {
    const pauseMs = nowMs - Math.max(sinceMs, this.#writtenBackMs);
    if (bytes < WRITE_BACK_BYTES_MAX && pauseMs < WRITE_BACK_PAUSE_MS) return false;
    this.#writtenBackMs = Infinity;
    return true;
  }

  wroteBack(nowMs: number): void {
    this.#writtenBackMs = nowMs;
  }
}
