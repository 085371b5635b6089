/** When a broker counts as warm: a slow processor takes minutes to compile what a fast one does in seconds. */
import { readdirSync } from "node:fs";
import { taskTime } from "./machine.ts";

/** Names of the threads that compile, as Linux shortens them: those of the JVM, and of Bun's engine. */
const COMPILERS = /^(C[12] Compiler|JITWorker)/;
/** Of one processor. */
const COMPILING_SHARE_MAX = 0.05;

/** Processor time so far, by thread: they come and go. */
export type CompilerTimes = ReadonlyMap<string, number>;

export function compilerTimes(pid: number): CompilerTimes {
  const times = new Map<string, number>();
  for (const id of readdirSync(`/proc/${pid}/task`)) {
    try {
      const { name, ms } = taskTime(`/proc/${pid}/task/${id}`);
      if (COMPILERS.test(name)) times.set(id, ms);
    } catch {
      // It has ended meanwhile.
    }
  }
  return times;
}

export function isWarm(before: CompilerTimes, after: CompilerTimes, betweenMs: number): boolean {
  let compiledMs = 0;
  for (const [id, ms] of after) compiledMs += ms - (before.get(id) ?? 0);
  return compiledMs <= COMPILING_SHARE_MAX * betweenMs;
}

/** Repeats `load`, which takes `loadMs`, until the process compiles next to nothing. False: it still does. */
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
