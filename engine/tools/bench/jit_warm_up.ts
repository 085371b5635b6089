/** Detects the end of JIT warm-up, which takes seconds on a fast CPU and minutes on a slow one. */
import { threadTimes } from "./thread_times.ts";

/** JIT thread names of the JVM and JavaScriptCore, as Linux truncates them. The latter also mark for the collector. */
export const COMPILERS = /^(C[12] Compiler|HelperThread)/;
/** A fraction of one core. */
export const COMPILING_SHARE_MAX = 0.05;
/** The compilers pause between bursts, so one quiet slice proves little. */
export const QUIET_SLICES_MIN = 2;

/** Cumulative CPU time, kept per thread because compiler threads start and exit. */
export type CompilerTimes = ReadonlyMap<string, number>;

export function compilerTimes(...pids: readonly number[]): CompilerTimes {
  const times = new Map<string, number>();
  for (const pid of pids) {
    for (const [id, { ms, name }] of threadTimes(pid)) if (COMPILERS.test(name)) times.set(id, ms);
  }
  return times;
}

export function compiledMsBetween(before: CompilerTimes, after: CompilerTimes): number {
  let compiledMs = 0;
  for (const [id, ms] of after) compiledMs += ms - (before.get(id) ?? 0);
  return compiledMs;
}

/** In percent of one core. */
export function jitPercentBetween(before: CompilerTimes, after: CompilerTimes, betweenMs: number): number {
  return (100 * compiledMsBetween(before, after)) / betweenMs;
}

/** Up to this, so many nodes count as warm. */
export function jitPercentMax(nodes: number): number {
  return nodes * (100 * COMPILING_SHARE_MAX);
}

export function isWarm(before: CompilerTimes, after: CompilerTimes, betweenMs: number): boolean {
  return compiledMsBetween(before, after) <= COMPILING_SHARE_MAX * betweenMs;
}

/** Takes slices until `quietWanted` in a row find the JIT nearly idle. Returns false if the time ends first. */
export async function warmUntilQuiet(
  hasTime: (slicesTaken: number) => boolean,
  isQuietSlice: (slicesTaken: number) => Promise<boolean>,
  quietWanted: number = QUIET_SLICES_MIN,
): Promise<boolean> {
  let quietSlices = 0;
  for (let taken = 0; quietSlices < quietWanted && hasTime(taken); taken++) {
    quietSlices = (await isQuietSlice(taken)) ? quietSlices + 1 : 0;
  }
  return quietSlices === quietWanted;
}

/** Repeats `load`, which takes `loadMs`, until the JIT is nearly idle. Returns false if it is still busy. */
export function warm(pid: number, load: () => Promise<unknown>, loadMs: number, timesMax: number): Promise<boolean> {
  const isQuiet = async (): Promise<boolean> => {
    const before = compilerTimes(pid);
    await load();
    return isWarm(before, compilerTimes(pid), loadMs);
  };
  return warmUntilQuiet((times) => times < timesMax, isQuiet, 1);
}
