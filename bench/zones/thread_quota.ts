/** Limits each thread of the brokers to a share of one core, as if each had a slow core of its own. */
import { existsSync, mkdirSync, readdirSync, readFileSync, rmdirSync, writeFileSync } from "node:fs";
import { UsageError } from "../../engine/core/model/errors.ts";

/** Only version 1 puts the threads of one process into different groups without further setup. */
const CPU_CGROUP = "/sys/fs/cgroup/cpu";
const PERIOD_MICROS_MIN = 20_000;
/** Linux refuses a smaller one, so a small share needs a longer period. */
const QUOTA_MICROS_MIN = 1_000;
/** A new thread starts in the group of the thread that started it. */
const ASSIGN_MS = 200;

export interface CpuLimit {
  readonly threadShare: number;
  /** How many such shares all threads of a machine get together. Absent: no limit. */
  readonly machineCores?: number | undefined;
}

export function periodMicros(threadShare: number): number {
  return Math.max(PERIOD_MICROS_MIN, Math.ceil(QUOTA_MICROS_MIN / threadShare));
}

/** `machines` has the processes of each machine. The limit lasts until the result is disposed of. */
export function limitThreads(machines: readonly (readonly number[])[], limit: CpuLimit): Disposable {
  if (!existsSync(`${CPU_CGROUP}/tasks`)) throw new UsageError(`--thread-share needs cgroup v1 at ${CPU_CGROUP}`);
  const { machineCores, threadShare } = limit;
  const period = periodMicros(threadShare);
  const groups = new Set<string>();
  const create = (group: string, cores: number): string => {
    mkdirSync(group);
    groups.add(group);
    writeFileSync(`${group}/cpu.cfs_period_us`, String(period));
    writeFileSync(`${group}/cpu.cfs_quota_us`, String(Math.round(cores * threadShare * period)));
    return group;
  };
  const parents = machines.map(([pid]) =>
    machineCores === undefined ? CPU_CGROUP : create(`${CPU_CGROUP}/millrace-bench-machine-${pid}`, machineCores),
  );
  const assign = (): void => {
    for (const [machine, pids] of machines.entries()) {
      for (const thread of pids.flatMap(threadsOfProcess)) {
        const group = `${parents[machine]}/millrace-bench-${thread}`;
        if (!groups.has(group)) move(thread, create(group, 1));
      }
    }
  };
  assign();
  const timer = setInterval(assign, ASSIGN_MS);
  return {
    [Symbol.dispose](): void {
      clearInterval(timer);
      // A machine's group can go only after those of its threads.
      for (const group of [...groups].toReversed()) remove(group);
      groups.clear();
    },
  };
}

/** The slice reports a broker that has exited. An error in the timer would leave the groups behind. */
function threadsOfProcess(pid: number): string[] {
  try {
    return readdirSync(`/proc/${pid}/task`);
  } catch {
    return [];
  }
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
