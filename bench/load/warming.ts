/** Detects the end of JIT warm-up, which takes seconds on a fast CPU and minutes on a slow one. */
import { threadTimes } from "./machine.ts";

/** JIT thread names of the JVM and JavaScriptCore, as Linux truncates them. The latter also mark for the collector. */
export const COMPILERS = /^(C[12] Compiler|HelperThread)/;
/** A fraction of one core. */
export const COMPILING_SHARE_MAX = 0.05;

/** Cumulative CPU time, kept per thread because compiler threads start and exit. */
export type CompilerTimes = ReadonlyMap<string, number>;

export function compilerTimes(pid: number): CompilerTimes {
  const times = new Map<string, number>();
  for (const [id, { ms, name }] of threadTimes(pid)) if (COMPILERS.test(name)) times.set(id, ms);
  return times;
}

export function compiledMsBetween(before: CompilerTimes, after: CompilerTimes): number {
  let compiledMs = 0;
  for (const [id, ms] of after) compiledMs += ms - (before.get(id) ?? 0);
  return compiledMs;
}

export function isWarm(before: CompilerTimes, after: CompilerTimes, betweenMs: number): boolean {
  return compiledMsBetween(before, after) <= COMPILING_SHARE_MAX * betweenMs;
}

/** Repeats `load`, which takes `loadMs`, until the JIT is nearly idle. Returns false if it is still busy. */
export async function warm(
  pid: number,
  load: () => Promise<unknown>,
  loadMs: number,
  timesMax: number,
): Promise<boolean> {
  for (let times = 0; times < timesMax; times++) {
    const before = compilerTimes(pid);
    await load();
    if (isWarm(before, compilerTimes(pid), loadMs)) return true;
  }
  return false;
}
