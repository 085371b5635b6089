/** Measures one row: prepares each side, warms it up with the row's own slices, and takes the pairs. */
import { SIDE_NAMES } from "../clients/table.ts";
import { createTopic, deleteTopic } from "../load/admin.ts";
import { evictPartition } from "../load/evict.ts";
import { loopCpuSeconds, processCpuSeconds } from "../load/machine.ts";
import { COMPILING_SHARE_MAX, compiledMsBetween, compilerTimes } from "../../engine/tools/bench/jit_warm_up.ts";
import { inRounds } from "../pairs.ts";
import { verify } from "./clients.ts";
import type { Clients, Heard, Tally } from "./clients.ts";
import { isCold } from "./rows.ts";
import type { Row } from "./rows.ts";
import type { Side } from "./sides.ts";
import { sampleText } from "./table.ts";
import type { RowResult, Sample } from "./table.ts";
import { writeTransactions } from "./transactions.ts";

const LIGHT = { light: "light", rate: 200, size: 100 };

export interface ReadsRun {
  readonly clients: Clients;
  readonly sides: readonly Side[];
  readonly pairs: number;
  /** A side's warm-up starts no further slice this long after its first one. */
  readonly warmSeconds: number;
  /** Makes the volume of the cold rows fast while their backlog is written, and gives it its limits afterwards. */
  readonly withoutLimits: (work: () => Promise<void>) => Promise<void>;
  readonly tell: (line: string) => void;
}

export async function measureRow(row: Row, run: ReadsRun): Promise<RowResult> {
  const { clients, pairs, sides } = run;
  const take = async (side: Side, phase: string): Promise<Sample> => {
    const sample = await takeSlice(row, side, clients);
    run.tell(`${row.name}, ${phase}, ${side.name}: ${sampleText(row, sample)}`);
    return sample;
  };
  for (const side of sides) {
    run.tell(`${row.name}, preparing ${side.name}, process ${side.target.pid}`);
    await run.withoutLimits(() => prepare(row, side, clients));
    await warmUp(() => take(side, "warm-up"), run.warmSeconds);
  }
  const samples = await inRounds(sides, { rounds: pairs }, (side, at) => take(side, `pair ${at + 1} of ${pairs}`));
  for (const { target } of sides) {
    if ("steady" in row) await clients("close", target.port);
    // Its partitions would add background work to the later rows. The cold rows share their topic.
    if (!isCold(row)) await deleteTopic(target.port, row.topic.name);
  }
  return { name: row.name, sides: sides.map(({ name }, at) => ({ name, samples: samples[at]! })) };
}

/** At least two slices, because the first includes the consumers' start. */
async function warmUp(take: () => Promise<Sample>, secondsMax: number): Promise<void> {
  await take();
  const endMs = performance.now() + secondsMax * 1_000;
  for (;;) {
    const { cpuSeconds, jitSeconds } = await take();
    if (jitSeconds <= COMPILING_SHARE_MAX * cpuSeconds || performance.now() > endMs) return;
  }
}

async function prepare(row: Row, { backlogs, target: { port } }: Side, clients: Clients): Promise<void> {
  const { configs = {}, name, partitions, recordBytes } = row.topic;
  if (backlogs.has(name)) return;
  await createTopic(port, { name, partitions, configs });
  if (isCold(row)) await createTopic(port, { name: LIGHT.light, partitions: 1, configs: {} });
  const topic = { topic: name, size: recordBytes };
  if ("steady" in row) return void (await clients("open", port, { ...topic, ...row.consumers, ...row.steady }));
  const { transactions } = row.backlog;
  const written =
    transactions === undefined
      ? (JSON.parse(await clients("fill", port, { ...topic, ...row.backlog })) as Tally)
      : await writeTransactions(port, row.topic, Number(transactions));
  backlogs.set(name, written);
}

async function takeSlice(row: Row, side: Side, clients: Clients): Promise<Sample> {
  if ("steady" in row) return timeRead(side, clients, row.steady.ticks * row.steady.burst, null);
  const { dir, port } = side.target;
  const topic = row.topic.name;
  const backlog = side.backlogs.get(topic)!;
  if (isCold(row)) evictPartition(dir, `${topic}-0`);
  await clients("open", port, { topic, ...row.consumers, ...(isCold(row) ? LIGHT : {}) });
  const sample = await timeRead(side, clients, backlog.records, backlog);
  await clients("close", port);
  return sample;
}

/** Without a backlog, the consumers must receive what the producer sends. */
async function timeRead(side: Side, clients: Clients, records: number, backlog: Tally | null): Promise<Sample> {
  const { pid, port } = side.target;
  const cpu = processCpuSeconds(pid);
  const loop = loopCpuSeconds(pid);
  const compilers = compilerTimes(pid);
  const { received, sent, ...figures } = JSON.parse(await clients("read", port, { records })) as Heard;
  const jitSeconds = compiledMsBetween(compilers, compilerTimes(pid)) / 1_000;
  // Bun's compiler threads also collect garbage, which is part of the work.
  const cpuSeconds = processCpuSeconds(pid) - cpu - (side.name === SIDE_NAMES.kafka ? jitSeconds : 0);
  const loopSeconds = loopCpuSeconds(pid) - loop;
  verify(received, backlog ?? sent!);
  return { ...figures, records: records * received.length, cpuSeconds, jitSeconds, loopSeconds };
}
