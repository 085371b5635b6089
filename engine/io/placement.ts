/** When threads serve sockets and write segments, and when the event loop does it itself. */
import { UsageError } from "../core/model/errors.ts";

/** Threads for bulk work on a small machine. On two processors, a third costs ten readers an eighth. */
const HELPERS_MAX = 3;
const THREADS_MAX = 8;

/**
 * Shares of one processor that this process uses. Waking a sleeping thread costs 35 us on a virtual machine.
 */
const SPREAD_ABOVE = 0.6;
const GATHER_BELOW = 0.25;
const WINDOW_MS = 100;

/** "load": threads serve sockets while the process is busy. The others are for tests and measurements. */
export type IoMode = "load" | "threads" | "inline";

export function ioModeOf(text: string | undefined): IoMode {
  if (text === undefined || text === "") return "load";
  if (text === "threads" || text === "inline") return text;
  throw new UsageError(`MILLRACE_IO is "${text}": give threads or inline, or leave it unset`);
}

export interface ThreadCounts {
  /** Threads that take over whole sockets under load. */
  readonly forSockets: number;
  /** Threads that run large sends. They are the same threads. */
  readonly forBulk: number;
}

/** `configured`: num.network.threads, if it is set. */
export function threadCounts(mode: IoMode, configured: number | null, processors: number): ThreadCounts {
  if (mode === "inline") return { forSockets: 0, forBulk: 0 };
  if (configured !== null) return { forSockets: configured, forBulk: configured };
  const spare = processors > 2 ? Math.min(THREADS_MAX, processors - 1) : 0;
  const forBulk = Math.max(spare, Math.min(HELPERS_MAX, processors));
  return { forSockets: mode === "threads" ? forBulk : spare, forBulk };
}

/**
 * LoadGauge: whether the process is busy. It counts all threads, so that moving work to them changes nothing.
 */
export class LoadGauge {
  isBusy = false;
  readonly #cpuMs: () => number;
  #sinceMs = -Infinity;
  #cpuMsThen = 0;

  constructor(cpuMs: () => number) {
    this.#cpuMs = cpuMs;
  }

  look(nowMs: number): void {
    if (nowMs - this.#sinceMs < WINDOW_MS) return;
    const cpuMs = this.#cpuMs();
    const share = (cpuMs - this.#cpuMsThen) / (nowMs - this.#sinceMs);
    this.isBusy = share > (this.isBusy ? GATHER_BELOW : SPREAD_ABOVE);
    this.#sinceMs = nowMs;
    this.#cpuMsThen = cpuMs;
  }
}

export function processCpuMs(): number {
  const { system, user } = process.cpuUsage();
  return (system + user) / 1_000;
}

/**
 * The disk is slow when several writes into the page cache in a row are, or one takes very long. A busy
 * virtual machine holds up a single one for 100 ms now and then, and threads cost a third more CPU time.
 */
const SLOW_WRITE_MS = 20;
/** Memory that the host of such a machine has yet to provide is filled no faster. */
const SLOW_BYTES_PER_MS = 20_000;
const SLOW_IN_ROW = 3;
const STALLED_WRITE_MS = 500;
/** After that, threads write for so long. */
const SLOW_FOR_MS = 2_000;
/** A fast write vouches for the disk for so long. After a pause, a thread finds out how it is. */
const FAST_FOR_MS = 100;

export interface WritePlacementOptions {
  readonly mode: IoMode;
  readonly processors: number;
  /** num.io.threads, if it is set. */
  readonly configured: () => number | null;
  readonly cpuMs: () => number;
}

/**
 * WritePlacement: who appends to the segments of one disk. The event loop does while that is the cheaper way:
 * no processor is to spare or the process is not busy, and the last writes were fast.
 */
export class WritePlacement {
  threadCount = 1;
  /** Threads check and write batches whatever the disk does. */
  isSpread = false;
  readonly #options: WritePlacementOptions;
  readonly #gauge: LoadGauge;
  #lookedMs = -Infinity;
  #fastUntilMs = -Infinity;
  #slowUntilMs = -Infinity;
  #slowInRow = 0;

  constructor(options: WritePlacementOptions) {
    this.#options = options;
    this.#gauge = new LoadGauge(options.cpuMs);
  }

  /** Brings `threadCount` and `isSpread` up to date. */
  look(nowMs: number): void {
    if (nowMs - this.#lookedMs < WINDOW_MS) return;
    this.#lookedMs = nowMs;
    const { mode, processors } = this.#options;
    const configured = this.#options.configured();
    if (processors > 2) this.#gauge.look(nowMs);
    this.threadCount = configured ?? Math.max(2, Math.min(THREADS_MAX, processors - 1));
    this.isSpread = mode === "threads" || (mode === "load" && (configured !== null || this.#gauge.isBusy));
  }

  isInline(nowMs: number): boolean {
    this.look(nowMs);
    if (this.#options.mode === "inline") return true;
    return !this.isSpread && nowMs < this.#fastUntilMs && nowMs >= this.#slowUntilMs;
  }

  wrote(bytes: number, wholeMs: number, nowMs: number): void {
    const tookMs = wholeMs - bytes / SLOW_BYTES_PER_MS;
    this.#slowInRow = tookMs < SLOW_WRITE_MS ? 0 : this.#slowInRow + 1;
    if (this.#slowInRow < SLOW_IN_ROW && tookMs < STALLED_WRITE_MS) this.#fastUntilMs = nowMs + FAST_FOR_MS;
    else this.#slowUntilMs = nowMs + SLOW_FOR_MS;
  }
}
