/** Decides whether socket I/O and segment writes run on threads or on the event loop. */
import { UsageError } from "../core/model/errors.ts";

/** Bulk threads on a small machine. On two CPUs, a third thread slows ten consumers by an eighth. */
const HELPERS_MAX = 3;
const THREADS_MAX = 8;

/** Thresholds of process CPU usage, as fractions of one CPU. Waking a thread costs 35 us on a virtual machine. */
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
 * A disk counts as slow after several consecutive slow page cache writes, or one very slow write. A busy virtual
 * machine occasionally delays a single write by 100 ms, and threads cost a third more CPU time.
 */
const SLOW_WRITE_MS = 20;
/** The write rate into memory that the hypervisor has yet to back. */
const SLOW_BYTES_PER_MS = 20_000;
const SLOW_IN_ROW = 3;
const STALLED_WRITE_MS = 500;
/** How long threads keep writing after the disk was found slow. */
const SLOW_FOR_MS = 2_000;
/** How long a fast write permits inline writes. After a longer pause, the next write runs on a thread. */
const FAST_FOR_MS = 100;

export interface WritePlacementOptions {
  readonly mode: IoMode;
  readonly processors: number;
  /** num.io.threads, if it is set. */
  readonly configured: () => number | null;
  readonly cpuMs: () => number;
}

/**
 * WritePlacement: decides where the appends of one disk run. They stay on the event loop while recent writes were fast
 * and either no CPU is spare or the process is not busy.
 */
export class WritePlacement {
  threadCount = 1;
  /** If true, threads validate and write batches regardless of disk speed. */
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
