/** Measures how a follower catches up on 1 GiB under acks=all load. */
import { quantile } from "../../engine/tools/bench/statistics.ts";
import { deleteTopic } from "../load/admin.ts";
import type { BenchCluster } from "../load/clusters.ts";
import { generatorCommand, measureWith } from "../load/generator.ts";
import { touchMemory } from "../load/machine.ts";
import type { Measured } from "../load/measurement.ts";
import { SteadyProducer } from "../load/steady_producer.ts";

const BATCH_BYTES = 2 ** 18;
const ALL = -1;
const AWAY_BATCHES = 4096;

export const STEADY = { topic: "steady", rate: 200, recordBytes: 1024 };
/** How long the producer's baseline is measured before the follower restarts. */
const ALONE_MS = 5_000;

interface Return {
  /** Time from the follower's start until it is in the ISR. */
  readonly inSyncSeconds: number;
  /** Time from the follower's start until it reports that it is ready. */
  readonly startSeconds: number;
  readonly p99AloneMs: number;
  readonly p99DuringMs: number;
}

function load(
  cluster: BenchCluster,
  topic: string,
  settings: Readonly<Record<string, string | number>>,
): Promise<Measured> {
  const { pid, port } = cluster.leader;
  return measureWith(generatorCommand({ port, pid, topic, acks: ALL, ...settings }));
}

function bulk(
  cluster: BenchCluster,
  topic: string,
  settings: Readonly<Record<string, string | number>>,
): Promise<Measured> {
  return load(cluster, topic, { "batch-bytes": BATCH_BYTES, "in-flight": 5, ...settings });
}

function failUnlessWhole({ errors, firstProblem }: Measured): void {
  if ((errors ?? 0) > 0) throw new Error(`${errors} errors: ${firstProblem}`);
}

export async function bringBack(cluster: BenchCluster, round: number): Promise<Return> {
  const away = cluster.followers.at(-1)!;
  const topic = `missed-${round}`;
  await cluster.createTopic(topic, {});
  touchMemory();
  await away.stop();
  failUnlessWhole(await bulk(cluster, topic, { count: AWAY_BATCHES }));
  const producer = await SteadyProducer.start(cluster.leader.port, STEADY.topic, STEADY.rate, STEADY.recordBytes);
  try {
    await Bun.sleep(ALONE_MS / 5); // its first requests are slower
    const aloneMs = performance.now();
    await Bun.sleep(ALONE_MS);
    const startedMs = performance.now();
    const serving = away.start().then(() => performance.now());
    await Promise.all([serving, cluster.untilInSync(topic)]);
    const inSyncMs = performance.now();
    const p99 = async (fromMs: number, toMs: number) => quantile(await producer.latenciesMs(fromMs, toMs), 0.99);
    return {
      inSyncSeconds: (inSyncMs - startedMs) / 1_000,
      startSeconds: ((await serving) - startedMs) / 1_000,
      p99AloneMs: await p99(aloneMs, startedMs),
      p99DuringMs: await p99(startedMs, inSyncMs),
    };
  } finally {
    producer.stop();
    await deleteTopic(cluster.leader.port, topic);
  }
}
