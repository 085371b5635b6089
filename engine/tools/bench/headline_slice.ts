/** One timed run of the default Java producer against one cluster, on a topic of its own. */
import { Cluster } from "../../cluster/client/cluster.ts";
import { sleep } from "../../io/async/wait.ts";
import type { Clock } from "../../io/clock.ts";
import { createBenchTopics, deleteBenchTopics } from "./bench_topics.ts";
import { noiseOf } from "./compare.ts";
import type { NoiseRule } from "./compare.ts";
import { HEADLINE_CLUSTER, HEADLINE_LOAD } from "./headline_result.ts";
import type { HeadlineSlice } from "./headline_result.ts";
import type { JavaDriver } from "./java_driver.ts";
import { startJavaLoad } from "./java_load.ts";
import { compilerTimes, jitPercentBetween } from "./jit_warm_up.ts";
import type { CompilerTimes } from "./jit_warm_up.ts";
import { totalUsage } from "./machine_watch.ts";
import type { MachineUsage, MachineWatch } from "./machine_watch.ts";
import { DEFAULT_PLANS } from "./plan.ts";
import type { LoadPlan } from "./plan.ts";
import type { Side } from "./started_broker.ts";

export interface SliceWorld {
  readonly clock: Clock;
  readonly machine: MachineWatch;
  readonly driver: JavaDriver;
  readonly rule: NoiseRule;
  /** Both clusters: the one that idles is no noise. */
  readonly sides: readonly Side[];
}

export interface SliceTimes {
  /** Unmeasured load that fills the producer's buffer and lets the followers find the new topic. */
  readonly leadMs: number;
  readonly windowMs: number;
}

interface Usage {
  readonly atMs: number;
  readonly machine: MachineUsage | null;
  readonly brokerSeconds: number;
  /** Of the producer, the proxies and the other cluster. */
  readonly restSeconds: number;
  readonly compilers: CompilerTimes | null;
}

const TOPIC_PLAN: LoadPlan = {
  ...DEFAULT_PLANS.produce,
  partitions: HEADLINE_LOAD.partitions,
  replicationFactor: HEADLINE_CLUSTER.nodes,
  flush: "broker",
};

export async function takeSlice(world: SliceWorld, side: Side, times: SliceTimes): Promise<HeadlineSlice> {
  const { clock, driver } = world;
  const cluster = await Cluster.connect(side.address, "millrace-bench", clock);
  try {
    const topics = await createBenchTopics(cluster, TOPIC_PLAN, { tag: String(clock.wallMs()), clock, configs: {} });
    const job = { ...HEADLINE_LOAD, servers: side.address, topic: topics.names[0]!, settings: [] };
    const load = await startJavaLoad(driver, job);
    await sleep(clock, times.leadMs);
    await load.begin();
    const before = usageOf(world, side);
    await sleep(clock, times.windowMs);
    const after = usageOf(world, side);
    const figures = await load.end();
    // This bounds the disk use, and Kafka's dirty pages cannot slow Millrace's fsyncs.
    await deleteBenchTopics(cluster, topics);
    const megabytesPerSecond = (figures.recordsPerSecond * HEADLINE_LOAD.recordBytes) / 1e6;
    return { ...figures, megabytesPerSecond, ...costsOf(world, before, after, figures.recordsPerSecond) };
  } finally {
    cluster.close();
  }
}

function usageOf({ clock, driver, machine, sides }: SliceWorld, side: Side): Usage {
  const secondsOf = (pids: readonly number[]): number => totalUsage(machine, pids)?.cpuSeconds ?? Number.NaN;
  const otherPids = sides.flatMap((other) => (other === side ? [] : other.nodePids!));
  const brokerSeconds = secondsOf(side.nodePids!);
  return {
    atMs: clock.monotonicMs(),
    machine: machine.machineUsage(),
    brokerSeconds,
    restSeconds: machine.ownCpuSeconds() + secondsOf([...driver.pids, ...otherPids]),
    compilers: Number.isNaN(brokerSeconds) ? null : compilerTimes(...side.nodePids!),
  };
}

function costsOf(
  { machine, rule }: SliceWorld,
  before: Usage,
  after: Usage,
  recordsPerSecond: number,
): Pick<HeadlineSlice, "cpuMicrosPerRecord" | "jitPercent" | "noise"> {
  const ms = after.atMs - before.atMs;
  const seconds = ms / 1_000;
  const ofMachine = (key: keyof MachineUsage): number | null =>
    after.machine && before.machine && after.machine[key] - before.machine[key];
  const usage = {
    busySeconds: ofMachine("busySeconds"),
    stealSeconds: ofMachine("stealSeconds"),
    brokerCpuSeconds: after.brokerSeconds - before.brokerSeconds,
    generatorCpuSeconds: after.restSeconds - before.restSeconds,
    processors: machine.facts().processors,
  };
  return {
    cpuMicrosPerRecord: (usage.brokerCpuSeconds * 1e6) / (recordsPerSecond * seconds),
    jitPercent:
      before.compilers && after.compilers ? jitPercentBetween(before.compilers, after.compilers, ms) : Number.NaN,
    noise: noiseOf({ usage, seconds }, rule),
  };
}
