/** A single node whose partitions have one record each: what they cost when idle, and how long a start takes. */
import { eventually } from "../../test/support/node/nodes.ts";
import { processCpuSeconds, processMemory } from "../load/machine.ts";
import { ManyPartitions, connect } from "../load/many_partitions.ts";
import { bundledEntry, newDir, startKafka, startMillrace } from "../load/targets.ts";
import type { Target } from "../load/targets.ts";
import { secondsSince, tell } from "./large_run.ts";
import type { Figures, LargeRun } from "./large_run.ts";

/** Longer than two periodic checkpoints, which still have work from the writes. */
const IDLE_WAIT_MS = 130_000;
const IDLE_MS = 60_000;

async function idleCosts(pid: number): Promise<Figures> {
  await Bun.sleep(IDLE_WAIT_MS);
  const usedS = processCpuSeconds(pid);
  await Bun.sleep(IDLE_MS);
  const idleCpuPercent = ((processCpuSeconds(pid) - usedS) * 100_000) / IDLE_MS;
  return { residentMib: Math.round(processMemory(pid).residentMib), idleCpuPercent };
}

export async function idlePartitions({ partitions, side }: LargeRun, waitsForIdle: boolean): Promise<Figures> {
  const many = new ManyPartitions(partitions);
  const flush = side === "kafka" ? "os" : "commit";
  const options = { flush, dirRoot: null, properties: {}, environment: {}, bunArguments: [] } as const;
  const place = { dir: newDir(null, side), entry: bundledEntry() };
  const start = (): Promise<Target> => (side === "kafka" ? startKafka : startMillrace)({ ...options, ...place });
  let node = await start();
  /** Until a write to the last partition is acknowledged. */
  const restart = async (): Promise<number> => {
    const beganMs = performance.now();
    node = await start();
    const client = await connect(node.port);
    await eventually(() => many.produce(client, [many.place(1 - 0.5 / partitions)]));
    return secondsSince(beganMs);
  };
  try {
    const client = await connect(node.port);
    await many.create(client);
    await many.fill(client);
    tell("every partition has a record");
    const idle = waitsForIdle ? await idleCosts(node.pid) : {};
    const stoppedMs = performance.now();
    await node.stop();
    const stopS = secondsSince(stoppedMs);
    tell("stopped");
    const cleanStartS = await restart();
    const rested = waitsForIdle ? await idleCosts(node.pid) : null;
    const unopened = rested && { restartedMib: rested["residentMib"]!, restartedCpuPercent: rested["idleCpuPercent"]! };
    await node.kill();
    return { ...idle, ...unopened, stopS, cleanStartS, killedStartS: await restart() };
  } finally {
    await node.kill();
  }
}
