/** Limits each thread of the brokers to a share of one core, as if each had a slow core of its own. */
import { existsSync, mkdirSync, readdirSync, readFileSync, rmdirSync, writeFileSync } from "node:fs";
import { UsageError } from "../../engine/core/model/errors.ts";

/** Only version 1 puts the threads of one process into different groups without further setup. */
const CPU_CGROUP = "/sys/fs/cgroup/cpu";
const PERIOD_MICROS = 20_000;
/** A new thread starts in the group of the thread that started it. */
const ASSIGN_MS = 200;

/** The limit lasts until the result is disposed of. */
export function limitThreads(pids: readonly number[], share: number): Disposable {
  if (!existsSync(`${CPU_CGROUP}/tasks`)) throw new UsageError(`--thread-share needs cgroup v1 at ${CPU_CGROUP}`);
  const groups = new Map<string, string>();
  const assign = (): void => {
    for (const thread of pids.flatMap((pid) => readdirSync(`/proc/${pid}/task`))) {
      if (groups.has(thread)) continue;
      const group = `${CPU_CGROUP}/millrace-bench-${thread}`;
      mkdirSync(group);
      groups.set(thread, group);
      writeFileSync(`${group}/cpu.cfs_period_us`, String(PERIOD_MICROS));
      writeFileSync(`${group}/cpu.cfs_quota_us`, String(Math.round(share * PERIOD_MICROS)));
      move(thread, group);
    }
  };
  assign();
  const timer = setInterval(assign, ASSIGN_MS);
  return {
    [Symbol.dispose](): void {
      clearInterval(timer);
      for (const group of groups.values()) remove(group);
    },
  };
}

function remove(group: string): void {
  const threadsOf = (): string[] => readFileSync(`${group}/tasks`, "latin1").split("\n").filter(Boolean);
  for (let threads = threadsOf(); threads.length > 0; threads = threadsOf()) {
    for (const thread of threads) move(thread, CPU_CGROUP);
  }
  rmdirSync(group);
}

function move(thread: string, group: string): void {
  try {
    writeFileSync(`${group}/tasks`, thread);
  } catch (error) {
    if ((error as { code?: string }).code !== "ESRCH") throw error;
  }
}
