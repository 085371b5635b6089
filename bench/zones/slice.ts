/** One timed run of one workload against one side. */
import { cpus } from "node:os";
import { SystemMachineWatch } from "../../engine/tools/bench/machine_watch.ts";
import type { MachineUsage } from "../../engine/tools/bench/machine_watch.ts";
import { loopCpuSeconds, processCpuSeconds, threadTimes } from "../load/machine.ts";
import { COMPILERS, compiledMsBetween, compilerTimes } from "../load/warming.ts";
import type { CompilerTimes } from "../load/warming.ts";
import type { ClientFigures, Clients } from "./clients.ts";
import { pidsOf } from "./processes.ts";
import type { Row } from "./rows.ts";
import { isKafka } from "./sides.ts";
import type { Cluster, Side } from "./sides.ts";
import { limitThreads } from "./thread_quota.ts";

const MACHINES = 3;
export const PROJECTED_CORES = 8;

/** CPU times are sums over the three machines, and include the supervisors. */
export interface Sample extends ClientFigures {
  readonly megabytesPerSecond: number;
  readonly cpuMicrosPerRecord: number;
  /** Of one event loop per machine. NaN for Kafka, which has none. */
  readonly loopMicrosPerRecord: number;
  /** Of each machine's busiest thread, apart from the JIT compilers. */
  readonly busiestMicrosPerRecord: number;
  /** What the CPU times allow with PROJECTED_CORES per machine. Kafka is assumed to use all of them evenly. */
  readonly projectedMegabytesPerSecond: number;
  /** JIT compiler threads, in percent of one core. */
  readonly jitPercent: number;
  /** In percent of the whole machine, as is steal. */
  readonly busyPercent: number;
  readonly stealPercent: number;
}

export interface Timing {
  /** Unmeasured load that fills the producer's buffer and opens TCP's windows. */
  readonly leadSeconds: number;
  readonly seconds: number;
  /** The share of a core to which each broker thread is limited in a limited row. Absent: no limit. */
  readonly threadShare?: number;
  /** How many such shares each machine has in a capped row. */
  readonly machineCores?: number;
}

interface Usage extends MachineUsage {
  readonly seconds: number;
  readonly cpuSeconds: number;
  readonly loopSeconds: number;
  readonly compilers: CompilerTimes;
  /** By machine. */
  readonly threads: readonly ReturnType<typeof threadTimes>[];
}

export async function takeSlice(clients: Clients, side: Side, row: Row, timing: Timing): Promise<Sample> {
  const { cluster } = side;
  await cluster.runAs(side.name);
  const servers = cluster.ports(row.isTls).map((port) => `127.0.0.1:${port}`);
  const load = await clients[row.workload.client](row, servers.join(), await cluster.topicFor(row));
  using limit = limitFor(cluster, row, timing);
  await Bun.sleep(timing.leadSeconds * 1_000);
  await load.begin();
  const before = usageOf(cluster);
  await Bun.sleep(timing.seconds * 1_000);
  const after = usageOf(cluster);
  const figures = await load.end();
  // Under the limit, replacing the topic can take longer than the slice.
  limit?.[Symbol.dispose]();
  const rate = figures.recordsPerSecond;
  await cluster.noteWritten(row, rate * (timing.leadSeconds + timing.seconds));

  const seconds = after.seconds - before.seconds;
  const cores = (key: Exclude<keyof Usage, "compilers" | "threads">): number => (after[key] - before[key]) / seconds;
  const megabytesPerSecond = (rate * row.workload.recordBytes) / 1e6;
  const brokersPerMachine = cluster.machines[0]!.brokers.length;
  const busiestCores = busiestSeconds(before, after) / seconds;
  const machineBound = (MACHINES * PROJECTED_CORES) / cores("cpuSeconds");
  const threadBound = isKafka(side.name) ? Infinity : MACHINES / busiestCores;
  return {
    ...figures,
    megabytesPerSecond,
    cpuMicrosPerRecord: (cores("cpuSeconds") * 1e6) / rate,
    loopMicrosPerRecord: isKafka(side.name) ? Number.NaN : (cores("loopSeconds") * 1e6) / rate / brokersPerMachine,
    busiestMicrosPerRecord: (busiestCores * 1e6) / rate,
    projectedMegabytesPerSecond: megabytesPerSecond * Math.min(machineBound, threadBound),
    jitPercent: (100 * compiledMsBetween(before.compilers, after.compilers)) / (seconds * 1_000),
    busyPercent: (100 * cores("busySeconds")) / cpus().length,
    stealPercent: (100 * cores("stealSeconds")) / cpus().length,
  };
}

function limitFor({ machines }: Cluster, row: Row, { machineCores, threadShare }: Timing): Disposable | null {
  if (!row.isLimited || threadShare === undefined) return null;
  return limitThreads(machines.map(pidsOf), { threadShare, machineCores: row.isCapped ? machineCores : undefined });
}

/** The sum over the machines. */
function busiestSeconds(before: Usage, after: Usage): number {
  const busiestMs = after.threads.map((threads, machine) => {
    const workers = [...threads].filter(([, { name }]) => !COMPILERS.test(name));
    return Math.max(...workers.map(([id, { ms }]) => ms - (before.threads[machine]!.get(id)?.ms ?? 0)));
  });
  return busiestMs.reduce((sum, ms) => sum + ms, 0) / 1_000;
}

function usageOf({ machines, pids }: Cluster): Usage {
  return {
    ...new SystemMachineWatch().machineUsage()!,
    seconds: performance.now() / 1_000,
    cpuSeconds: pids.reduce((sum, pid) => sum + processCpuSeconds(pid), 0),
    loopSeconds: machines.flatMap(({ brokers }) => brokers).reduce((sum, pid) => sum + loopCpuSeconds(pid), 0),
    compilers: new Map(pids.flatMap((pid) => [...compilerTimes(pid)])),
    threads: machines.map((machine) => new Map(pidsOf(machine).flatMap((pid) => [...threadTimes(pid)]))),
  };
}
