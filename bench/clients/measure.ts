/** Runs each client against each side: a warm-up, and then alternating runs of a minimum length. */
import { tmpdir } from "node:os";
import {
  compilerTimes,
  jitPercentBetween,
  jitPercentMax,
  warmUntilQuiet,
} from "../../engine/tools/bench/jit_warm_up.ts";
import { freeBytes } from "../../engine/tools/bench/workspace.ts";
import { bytesText, shortNumber } from "../../engine/tools/shell/units.ts";
import { loopCpuSeconds, processCpuSeconds, touchMib } from "../load/machine.ts";
import { inRounds } from "../pairs.ts";
import { PARTITIONS } from "./sides.ts";
import type { Side } from "./sides.ts";
import { firstRecords, recordsFor, recordsPerSecond } from "./sizing.ts";
import { SIDE_NAMES } from "./table.ts";
import type { ClientRow, Sample } from "./table.ts";
import { RECORD_BYTES, figureIn, producerOf, recordsIn } from "./tools.ts";
import type { ClientTool, Job } from "./tools.ts";

const RUN_MS_MAX = 300_000;
/** A Java client's heap and code, with a margin. */
const CLIENT_MIB = 768;
/** What a consumer reads again and again. */
const BACKLOG_RECORDS = 500_000;
/** A run that ends too soon is repeated with more records. */
const ATTEMPTS_MAX = 4;
/** The last run's topic may not have left the disk yet. */
const FREE_SHARE_MAX = 0.7;

export interface ClientsRun {
  readonly nodes: number;
  /** Each counted run lasts at least this long. */
  readonly seconds: number;
  readonly rounds: number;
  /** Ends the warm-up of a Kafka whose JIT compilers are still busy, for each client. */
  readonly warmRunsMax: number;
  readonly sides: readonly Side[];
  readonly tools: readonly ClientTool[];
  readonly tell: (line: string) => void;
}

/** One client's runs against one side. */
interface Series {
  readonly side: Side;
  readonly tool: ClientTool;
  /** In records per second, of all runs so far. */
  readonly rates: number[];
}

let topicCount = 0;

export async function measureClients(run: ClientsRun): Promise<ClientRow[]> {
  const rows: ClientRow[] = [];
  for (const tool of run.tools) rows.push(await measureTool(run, tool));
  return rows;
}

async function measureTool(run: ClientsRun, tool: ClientTool): Promise<ClientRow> {
  const { nodes, rounds, sides } = run;
  const all = sides.map((side): Series => ({ side, tool, rates: [] }));
  const areWarm: boolean[] = [];
  for (const series of all) areWarm.push(await warmUp(run, series));
  const taken = await inRounds(all, { rounds }, (series, at) =>
    takeLongRun(run, series, `round ${at + 1} of ${rounds}`),
  );
  return {
    title: tool.title,
    unit: tool.unit,
    nodes,
    sides: sides.map(({ name, peer }, at) => ({ name, peer, isWarm: areWarm[at]!, samples: taken[at]! })),
  };
}

/** Bun's compiler threads also collect garbage, so they may never be quiet. Millrace gets one full run. */
async function warmUp(run: ClientsRun, series: Series): Promise<boolean> {
  await takeRun(run, series, "sizing");
  const runsMax = series.side.name === SIDE_NAMES.kafka ? run.warmRunsMax : Math.min(1, run.warmRunsMax);
  const isQuiet = async (): Promise<boolean> =>
    (await takeRun(run, series, "warm-up")).jitPercent <= jitPercentMax(run.nodes);
  return warmUntilQuiet((runs) => runs < runsMax, isQuiet);
}

async function takeLongRun(run: ClientsRun, series: Series, phase: string): Promise<Sample> {
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
    const sample = await takeRun(run, series, phase);
    if (sample.seconds >= run.seconds) return sample;
  }
  throw new Error(`${series.tool.title}, ${series.side.name}: ${ATTEMPTS_MAX} runs ended before ${run.seconds} s`);
}

/** Each run has a topic of its own, so the disk holds only one at a time. */
async function takeRun(run: ClientsRun, { rates, side, tool }: Series, phase: string): Promise<Sample> {
  const isSizing = rates.length === 0;
  const job: Job = {
    servers: tool.family === "tls" ? side.tlsServers : side.servers,
    topic: `${tool.family}-${topicCount++}`,
    partitions: PARTITIONS,
    records: isSizing ? firstRecords(tool) : recordsFor(run.seconds, rates),
    seconds: isSizing ? 1 : run.seconds,
  };
  const bytes = run.nodes * (tool.isConsumer ? BACKLOG_RECORDS : job.records) * RECORD_BYTES;
  if (bytes > FREE_SHARE_MAX * freeBytes(tmpdir())) {
    throw new Error(`${tool.title} would write ${bytesText(bytes)}: free some space, or give fewer --seconds`);
  }
  await side.createTopic(job.topic);
  // The kernel does not hand out exactly the pages that were touched last, so the data counts twice.
  touchMib(CLIENT_MIB + (2 * bytes) / 2 ** 20);
  if (tool.isConsumer) await takeSample(producerOf(run.tools, tool), { ...job, records: BACKLOG_RECORDS }, side);
  const sample = await takeSample(tool, job, side);
  await side.deleteTopic(job.topic);
  rates.push(recordsPerSecond(tool, sample.value));
  run.tell(
    `${tool.title}, ${phase}, ${side.name}: ${shortNumber(sample.value)} ${tool.unit} for ` +
      `${shortNumber(sample.seconds)} s, ${shortNumber(sample.cpuSecondsPerGib)} CPU-s/GiB, ` +
      `JIT ${shortNumber(sample.jitPercent)}%`,
  );
  return sample;
}

async function takeSample(tool: ClientTool, job: Job, { pids }: Side): Promise<Sample> {
  const total = (secondsOf: (pid: number) => number): number => pids.reduce((sum, pid) => sum + secondsOf(pid), 0);
  const before = { cpu: total(processCpuSeconds), loop: total(loopCpuSeconds), compilers: compilerTimes(...pids) };
  const child = Bun.spawn([...tool.command(job)], { stdout: "pipe", stderr: "pipe", timeout: RUN_MS_MAX });
  const output = (await Promise.all([child.stdout.text(), child.stderr.text()])).join("\n");
  const value = figureIn(output, tool);
  if ((await child.exited) !== 0 || !(value > 0)) throw new Error(`${tool.title} failed:\n${output.slice(-2_000)}`);
  const records = recordsIn(output, tool, job);
  const gib = (records * RECORD_BYTES) / 2 ** 30;
  const seconds = records / recordsPerSecond(tool, value);
  return {
    value,
    seconds,
    jitPercent: jitPercentBetween(before.compilers, compilerTimes(...pids), seconds * 1_000),
    cpuSecondsPerGib: (total(processCpuSeconds) - before.cpu) / gib,
    loopSecondsPerGib: (total(loopCpuSeconds) - before.loop) / gib,
  };
}
