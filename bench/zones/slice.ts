/** One timed run of one workload against one side. */
import { cpus } from "node:os";
import { SystemMachineWatch } from "../../engine/tools/bench/machine_watch.ts";
import type { MachineUsage } from "../../engine/tools/bench/machine_watch.ts";
import type { ClientFigures, RunningLoad } from "../../engine/tools/bench/java_load.ts";
import { threadTimes } from "../../engine/tools/bench/thread_times.ts";
import type { VolumeCounters } from "../../test/support/programs/cloud_volume.ts";
import { loopCpuSeconds, processCpuSeconds } from "../load/machine.ts";
import { COMPILERS, compilerTimes, jitPercentBetween } from "../../engine/tools/bench/jit_warm_up.ts";
import type { CompilerTimes } from "../../engine/tools/bench/jit_warm_up.ts";
import type { Clients } from "./clients.ts";
import { pidsOf } from "./processes.ts";
import type { Row } from "./rows.ts";
import { isKafka } from "./sides.ts";
import type { Cluster, Side } from "./sides.ts";
import { limitThreads } from "./thread_quota.ts";
import { volumeFigures } from "./volume_figures.ts";
import type { VolumeFigures } from "./volume_figures.ts";
import type { Volumes } from "./volumes.ts";

/** In a longer window, a slow start would be lost in the average. */
const BURST_SECONDS = 1;
export const PROJECTED_CORES = 8;

/** CPU times are sums over the machines, and include the supervisors. */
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
  /** By node, in a row on simulated volumes. */
  readonly volumes?: readonly VolumeFigures[];
  /** The MB/s of each second between a volume's turning weak and the window. */
  readonly transition?: readonly number[];
}

export interface Timing {
  /** Unmeasured load that fills the producer's buffer and opens TCP's windows. */
  readonly leadSeconds: number;
  readonly seconds: number;
  /** Unmeasured load after a volume has turned weak. Absent: none turns weak. */
  readonly transitionSeconds?: number;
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
  readonly volumes: readonly VolumeCounters[];
}

export async function takeSlice(
  clients: Clients,
  volumes: Volumes,
  side: Side,
  row: Row,
  timing: Timing,
): Promise<Sample> {
  const { cluster } = side;
  await volumes.limitFor(row);
  await cluster.runAs(side.name);
  const servers = cluster.ports(row.isTls).map((port) => `127.0.0.1:${port}`);
  const load = await clients[row.workload.client](row, servers.join(), await cluster.topicFor(row));
  using limit = limitFor(cluster, row, timing);
  await Bun.sleep(timing.leadSeconds * 1_000);
  const transition = await weaken(volumes, load, row, timing);
  if (row.idleSeconds > 0) await load.pause();
  await Bun.sleep(row.idleSeconds * 1_000);
  const unmeasured = await load.acknowledged();
  await load.begin();
  const before = usageOf(cluster, volumes);
  await Bun.sleep((row.idleSeconds > 0 ? BURST_SECONDS : timing.seconds) * 1_000);
  const after = usageOf(cluster, volumes);
  const figures = await load.end();
  const { limits } = volumes;
  await volumes.limitFor(row);
  // Under the limit, replacing the topic can take longer than the slice.
  limit?.[Symbol.dispose]();
  const rate = figures.recordsPerSecond;
  const seconds = after.seconds - before.seconds;
  await cluster.noteWritten(row, unmeasured + rate * seconds);

  const cores = (key: Exclude<keyof Usage, "compilers" | "threads" | "volumes">): number =>
    (after[key] - before[key]) / seconds;
  const megabytesPerSecond = (rate * row.workload.recordBytes) / 1e6;
  const brokersPerMachine = cluster.machines[0]!.brokers.length;
  const busiestCores = busiestSeconds(before, after) / seconds;
  const machineBound = (row.nodes * PROJECTED_CORES) / cores("cpuSeconds");
  const threadBound = isKafka(side.name) ? Infinity : row.nodes / busiestCores;
  return {
    ...figures,
    megabytesPerSecond,
    cpuMicrosPerRecord: (cores("cpuSeconds") * 1e6) / rate,
    loopMicrosPerRecord: isKafka(side.name) ? Number.NaN : (cores("loopSeconds") * 1e6) / rate / brokersPerMachine,
    busiestMicrosPerRecord: (busiestCores * 1e6) / rate,
    projectedMegabytesPerSecond: megabytesPerSecond * Math.min(machineBound, threadBound),
    jitPercent: jitPercentBetween(before.compilers, after.compilers, seconds * 1_000),
    busyPercent: (100 * cores("busySeconds")) / cpus().length,
    stealPercent: (100 * cores("stealSeconds")) / cpus().length,
    ...(row.volume !== null && {
      volumes: limits.map((one, at) =>
        volumeFigures(
          { before: before.volumes[at]!, after: after.volumes[at]!, limits: one, seconds },
          megabytesPerSecond * 1e6,
        ),
      ),
    }),
    ...(transition.length > 0 && { transition }),
  };
}

/** In a weak row, weakens the volume and returns the MB/s of each second that follows. */
async function weaken(volumes: Volumes, load: RunningLoad, row: Row, { transitionSeconds }: Timing): Promise<number[]> {
  if (row.volume?.kind !== "weak" || transitionSeconds === undefined) return [];
  await volumes.limitFor(row, { isLastWeak: true });
  const beganMs = performance.now();
  const counts = [await load.acknowledged()];
  for (let second = 1; second <= transitionSeconds; second++) {
    await Bun.sleep(Math.max(0, beganMs + second * 1_000 - performance.now()));
    counts.push(await load.acknowledged());
  }
  return counts.slice(1).map((count, at) => ((count - counts[at]!) * row.workload.recordBytes) / 1e6);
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

function usageOf({ machines, pids }: Cluster, volumes: Volumes): Usage {
  return {
    ...new SystemMachineWatch().machineUsage()!,
    seconds: performance.now() / 1_000,
    volumes: volumes.counters(),
    cpuSeconds: pids.reduce((sum, pid) => sum + processCpuSeconds(pid), 0),
    loopSeconds: machines.flatMap(({ brokers }) => brokers).reduce((sum, pid) => sum + loopCpuSeconds(pid), 0),
    compilers: compilerTimes(...pids),
    threads: machines.map((machine) => new Map(pidsOf(machine).flatMap((pid) => [...threadTimes(pid)]))),
  };
}
