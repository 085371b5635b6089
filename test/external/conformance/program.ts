/**
 * Programs of a suite: output into a file, an end after a while, and none left behind.
 */
import { closeSync, openSync, readFileSync } from "node:fs";
import type { Subprocess } from "bun";

export interface ProgramOptions {
  readonly cwd?: string;
  readonly env?: Readonly<Record<string, string | undefined>>;
  /** Standard output and error go there. */
  readonly logFile: string;
  readonly timeoutMs: number;
}

export interface ProgramEnd {
  /** Null when a signal ended it. */
  readonly code: number | null;
  readonly timedOut: boolean;
  readonly elapsedMs: number;
  readonly output: string;
}

const running = new Set<Subprocess>();

/** Runs a program to its end, or kills it after `timeoutMs`. */
export async function runProgram(command: readonly string[], options: ProgramOptions): Promise<ProgramEnd> {
  const log = openSync(options.logFile, "w");
  const begunMs = performance.now();
  const child = Bun.spawn([...command], {
    stdin: "ignore",
    stdout: log,
    stderr: log,
    env: { ...process.env, ...options.env },
    ...(options.cwd === undefined ? {} : { cwd: options.cwd }),
  });
  running.add(child);
  let timedOut = false;
  const timer = setTimeout(() => {
    timedOut = true;
    child.kill("SIGKILL");
  }, options.timeoutMs);
  try {
    await child.exited;
  } finally {
    clearTimeout(timer);
    running.delete(child);
    closeSync(log);
  }
  const output = readFileSync(options.logFile, "utf8");
  return { code: child.exitCode, timedOut, elapsedMs: performance.now() - begunMs, output };
}

/** Ends what still runs: for exit handlers. */
export function killPrograms(): void {
  for (const child of running) child.kill("SIGKILL");
}

/** Runs `work` for all items, at most `jobs` at a time, in order of the list. */
export async function inParallel<T>(
  items: readonly T[],
  jobs: number,
  work: (item: T) => Promise<void>,
): Promise<void> {
  const waiting = [...items];
  const lane = async (): Promise<void> => {
    for (let item = waiting.shift(); item !== undefined; item = waiting.shift()) await work(item);
  };
  await Promise.all(Array.from({ length: Math.min(jobs, items.length) }, lane));
}
