import { Durations } from "../../core/base/durations.ts";

/**
 * A file that nobody fsyncs is written back after so many bytes. Left to the kernel, gigabytes pile up and
 * then stall every writer at once.
 */
const WRITE_BACK_BYTES_MAX = 32 << 20;
/** Writing back the maximum at once delays requests by 15 to 35 ms, so an idle disk gets smaller writebacks. */
const WRITE_BACK_BYTES_MIN = 1 << 20;
const WRITE_BACK_PAUSE_MS = 50;

/** The event loop runs an fsync itself only up to this size, and while the disk is this fast. */
const QUICK_BYTES_MAX = 16 * 1024;
const QUICK_MS_MAX = 1;
/** After a quick round, a few may take this long. A garbage collection does not make a disk slow or a caller idle. */
const OUTLIER_MS_MAX = 5;
const OUTLIERS_MAX = 3;
/** Timers and sockets get their turn after inline fsyncs of this much time. */
const TURN_MS_MAX = 1;

/** The consecutive writes to one file since its last fsync. */
export class DirtyRun {
  start = 0;
  end = 0;
  isWritingBack = false;
  /** When the run reached WRITE_BACK_BYTES_MIN. */
  longSinceMs = 0;
}

/** SyncPace: tracks one disk's fsync latency, and decides when and where the next fsync runs. */
export class SyncPace {
  readonly times = new Durations();
  /** The disk serves only the embedding program, so an fsync may block the event loop. */
  mayBlock: boolean;
  readonly #nowMs: () => number;
  #lastTookMs = Infinity;
  #endedMs = -Infinity;
  #turnMs = -Infinity;
  #writtenBackMs = -Infinity;
  #running = 0;
  /** Consecutive rounds in which the fsync, or the pause after it, was not quick. */
  #outliers = Infinity;
  /** No other fsync or write overlapped the last fsync, which suggests a sequential caller. */
  #wasAlone = false;

  constructor(mayBlock: boolean, nowMs = (): number => performance.now()) {
    this.mayBlock = mayBlock;
    this.#nowMs = nowMs;
  }

  /** `bytes`: dirty in the page cache. True: the event loop runs the fsync, which saves two wake-ups. */
  begin(bytes: number, nowMs: number): boolean {
    const isInLoop = this.#wasAlone && this.#running === 0;
    const longestMs = Math.max(nowMs - this.#endedMs, this.#lastTookMs);
    if (longestMs <= QUICK_MS_MAX) this.#outliers = 0;
    else this.#outliers += longestMs <= OUTLIER_MS_MAX ? 1 : Infinity;
    this.#wasAlone = this.#running++ === 0;
    const isQuick = bytes > 0 && bytes <= QUICK_BYTES_MAX && this.#outliers <= OUTLIERS_MAX;
    return this.mayBlock && isInLoop && isQuick;
  }

  /** Calls `done` asynchronously. A turn of the event loop costs a tenth of a quick commit, so several share one. */
  afterInline(done: (error: unknown) => void, error: unknown, beganMs: number): void {
    if (beganMs - this.#turnMs < TURN_MS_MAX) return void Promise.resolve(error).then(done);
    this.#turnMs = beganMs;
    setImmediate(done, error);
  }

  end(beganMs: number, nowMs: number): void {
    this.#running--;
    this.#endedMs = nowMs;
    this.#lastTookMs = nowMs - beganMs;
    this.times.add(this.#lastTookMs, nowMs);
  }

  /** True: the caller fsyncs the file, and then calls `wroteBack`. */
  wrote(run: DirtyRun, position: number, end: number): boolean {
    if (this.#running > 0) this.#wasAlone = false;
    if (position !== run.end) run.start = position;
    run.end = end;
    const bytes = end - run.start;
    // The clock is read once per MiB, because that would slow a small append down.
    if (bytes % WRITE_BACK_BYTES_MIN >= end - position || bytes < WRITE_BACK_BYTES_MIN) return false;
    const nowMs = this.#nowMs();
    if (position - run.start < WRITE_BACK_BYTES_MIN) run.longSinceMs = nowMs;
    const pauseMs = nowMs - Math.max(run.longSinceMs, this.#writtenBackMs);
    if (run.isWritingBack || (bytes < WRITE_BACK_BYTES_MAX && pauseMs < WRITE_BACK_PAUSE_MS)) return false;
    this.#writtenBackMs = Infinity;
    return (run.isWritingBack = true);
  }

  wroteBack(run: DirtyRun): void {
    run.isWritingBack = false;
    this.#writtenBackMs = this.#nowMs();
  }
}
