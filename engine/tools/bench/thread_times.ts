/** The CPU times of processes and their threads, from Linux's /proc. */
import { readFileSync, readdirSync } from "node:fs";

const TICK_MS = 10;

export interface TaskTime {
  readonly name: string;
  /** User and system time so far. */
  readonly ms: number;
}

/** Of the process or thread that has this folder in /proc. */
export function taskTime(folder: string): TaskTime {
  const [, name, rest] = /\((.*)\) (.*)/s.exec(readFileSync(`${folder}/stat`, "latin1"))!;
  const fields = rest!.split(" ");
  return { name: name!, ms: (Number(fields[11]) + Number(fields[12])) * TICK_MS };
}

/** By thread ID: the threads of a process that are running now. */
export function threadTimes(pid: number): Map<string, TaskTime> {
  const times = new Map<string, TaskTime>();
  for (const id of readdirSync(`/proc/${pid}/task`)) {
    try {
      times.set(id, taskTime(`/proc/${pid}/task/${id}`));
    } catch {
      // The thread has exited since the listing.
    }
  }
  return times;
}
