import { readFileSync } from "node:fs";
import type { Clock } from "../../io/clock.ts";
import type { MonotonicMs } from "../../core/model/offsets.ts";

/** SIGHUP: the terminal was closed. */
const EXIT_BY_SIGNAL: Readonly<Record<string, number>> = { SIGHUP: 129, SIGINT: 130, SIGTERM: 143 };

/**
 * One Ctrl-C may arrive twice: the terminal signals the whole process group, and npm passes on what it
 * got. What follows this closely is the same key.
 */
const SAME_SIGNAL_MS = 500;

export function exitCodeOf(signal: string): number {
  return EXIT_BY_SIGNAL[signal]!;
}

/** The first signal that asks this process to end is awaited, the second ends it at once. */
export class Signals {
  readonly first: Promise<string>;

  /** `beforeExit` may still say what the second one leaves undone. */
  constructor(clock: Clock, beforeExit: () => void = () => {}) {
    const { promise, resolve: hear } = Promise.withResolvers<string>();
    this.first = promise;
    let stoppingAt: MonotonicMs | null = null;
    for (const signal of stopSignals()) {
      process.on(signal, () => {
        const now = clock.monotonicMs();
        if (stoppingAt === null) {
          stoppingAt = now;
          hear(signal);
        } else if (now - stoppingAt > SAME_SIGNAL_MS) {
          beforeExit();
          process.exit(EXIT_BY_SIGNAL[signal]);
        }
      });
    }
  }
}

/** The kernel discards a signal to a container's first process, unless that has a handler for it. */
export function exitOnUnheardSignals(): void {
  for (const signal of stopSignals()) {
    process.on(signal, () => process.listenerCount(signal) === 1 && process.exit(exitCodeOf(signal)));
  }
}

function stopSignals(): string[] {
  return Object.keys(EXIT_BY_SIGNAL).filter((signal) => signal !== "SIGHUP" || !outlivesTerminal());
}

/** `nohup` starts a program with SIGHUP ignored, its lowest bit here; a handler would undo that. */
function outlivesTerminal(): boolean {
  try {
    const ignored = /^SigIgn:\s*([0-9a-f]+)$/m.exec(readFileSync("/proc/self/status", "latin1"));
    return ignored !== null && (BigInt(`0x${ignored[1]}`) & 1n) === 1n;
  } catch {
    return false; // no /proc: not Linux
  }
}
