/** One timed run of one workload against one side. */
import { cpus } from "node:os";
import { SystemMachineWatch } from "../../engine/cli/bench/machine_watch.ts";
import type { MachineUsage } from "../../engine/cli/bench/machine_watch.ts";
import { loopCpuSeconds, processCpuSeconds } from "../load/machine.ts";
import { compiledMsBetween, compilerTimes } from "../load/warming.ts";
import type { CompilerTimes } from "../load/warming.ts";
import type { ClientFigures, Clients } from "./clients.ts";
import type { Row } from "./rows.ts";
import { isKafka } from "./sides.ts";
import type { Side } from "./sides.ts";

/** CPU times are sums over the three nodes. */
export interface Sample extends ClientFigures {
  readonly megabytesPerSecond: number;
  readonly cpuMicrosPerRecord: number;
  /** NaN for Kafka, which has no single event loop. */
  readonly loopMicrosPerRecord: number;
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
}

interface Usage extends MachineUsage {
  readonly seconds: number;
  readonly cpuSeconds: number;
  readonly loopSeconds: number;
  readonly compilers: CompilerTimes;
}

export async function takeSlice(clients: Clients, side: Side, row: Row, timing: Timing): Promise<Sample> {
  const servers = side.ports(row.isTls).map((port) => `127.0.0.1:${port}`);
  const load = await clients[row.workload.client](row, servers.join(), await side.topicFor(row));
  await Bun.sleep(timing.leadSeconds * 1_000);
  await load.begin();
  const before = usageOf(side);
  await Bun.sleep(timing.seconds * 1_000);
  const after = usageOf(side);
  const figures = await load.end();
  const rate = figures.recordsPerSecond;
  await side.noteWritten(row, rate * (timing.leadSeconds + timing.seconds));

  const seconds = after.seconds - before.seconds;
  const cores = (key: Exclude<keyof Usage, "compilers">): number => (after[key] - before[key]) / seconds;
  return {
    ...figures,
    megabytesPerSecond: (rate * row.workload.recordBytes) / 1e6,
    cpuMicrosPerRecord: (cores("cpuSeconds") * 1e6) / rate,
    loopMicrosPerRecord: isKafka(side.name) ? Number.NaN : (cores("loopSeconds") * 1e6) / rate,
    jitPercent: (100 * compiledMsBetween(before.compilers, after.compilers)) / (seconds * 1_000),
    busyPercent: (100 * cores("busySeconds")) / cpus().length,
    stealPercent: (100 * cores("stealSeconds")) / cpus().length,
  };
}

function usageOf({ pids }: Side): Usage {
  return {
    ...new SystemMachineWatch().machineUsage()!,
    seconds: performance.now() / 1_000,
    cpuSeconds: pids.reduce((sum, pid) => sum + processCpuSeconds(pid), 0),
    loopSeconds: pids.reduce((sum, pid) => sum + loopCpuSeconds(pid), 0),
    compilers: new Map(pids.flatMap((pid) => [...compilerTimes(pid)])),
  };
}
