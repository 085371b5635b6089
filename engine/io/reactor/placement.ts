/** When sockets are served by threads, and when by the event loop itself. */
import { UsageError } from "../../core/model/errors.ts";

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
