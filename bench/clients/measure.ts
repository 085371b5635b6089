import { shortNumber } from "../../engine/tools/shell/units.ts";
import { loopCpuSeconds, processCpuSeconds, touchMib } from "../load/machine.ts";
import { PARTITIONS } from "./sides.ts";
import type { Side } from "./sides.ts";
import type { ClientRow, Sample } from "./table.ts";
import { RECORD_BYTES, figureIn, recordsIn } from "./tools.ts";
import type { ClientTool, Job } from "./tools.ts";
import { inRounds } from "../pairs.ts";

const RUN_MS_MAX = 300_000;
/** A Java client's heap and code, with a margin. */
const CLIENT_MIB = 768;

export interface ClientsRun {
  readonly nodes: number;
  readonly records: number;
  readonly rounds: number;
  /** Extra rounds of warm-up. Both JIT compilers need about two million records. */
  readonly warmRounds: number;
  readonly sides: readonly Side[];
  readonly tools: readonly ClientTool[];
  readonly tell: (line: string) => void;
}

/** Each round runs every client against every side, on new topics. A consumer reads what its producer wrote. */
export async function measureClients(run: ClientsRun): Promise<ClientRow[]> {
  const { nodes, rounds, sides, tools } = run;
  const warmRounds = (): number => run.warmRounds;
  const taken = await inRounds(sides, { rounds, warmRounds }, (side, round) => takeRound(run, side, round));
  return tools.map((tool) => ({
    title: tool.title,
    unit: tool.unit,
    nodes,
    sides: sides.map(({ name, peer }, at) => ({ name, peer, samples: taken[at]!.map((round) => round.get(tool)!) })),
  }));
}

async function takeRound(run: ClientsRun, side: Side, round: number): Promise<Map<ClientTool, Sample>> {
  const { records, rounds, tell, tools, warmRounds } = run;
  const samples = new Map<ClientTool, Sample>();
  for (const [family, own] of Map.groupBy(tools, (tool) => tool.family)) {
    const servers = family === "tls" ? side.tlsServers : side.servers;
    const job = { servers, topic: `${family}-${round + warmRounds}`, partitions: PARTITIONS, records };
    await side.createTopic(job.topic);
    // The kernel does not hand out exactly the pages that were touched last, so the data counts twice.
    touchMib(CLIENT_MIB + (2 * run.nodes * records * RECORD_BYTES) / 2 ** 20);
    for (const tool of own) {
      const sample = await takeSample(tool, job, side);
      tell(
        `${round < 0 ? "warm-up" : `round ${round + 1} of ${rounds}`}, ${side.name}, ${tool.title}: ` +
          `${shortNumber(sample.value)} ${tool.unit}, ${shortNumber(sample.cpuSecondsPerGib)} CPU-s/GiB`,
      );
      samples.set(tool, sample);
    }
    await side.deleteTopic(job.topic);
  }
  return samples;
}

async function takeSample(tool: ClientTool, job: Job, { pids }: Side): Promise<Sample> {
  const total = (secondsOf: (pid: number) => number) => pids.reduce((sum, pid) => sum + secondsOf(pid), 0);
  const [cpu, loop] = [total(processCpuSeconds), total(loopCpuSeconds)];
  const child = Bun.spawn([...tool.command(job)], { stdout: "pipe", stderr: "pipe", timeout: RUN_MS_MAX });
  const output = (await Promise.all([child.stdout.text(), child.stderr.text()])).join("\n");
  const value = figureIn(output, tool);
  if ((await child.exited) !== 0 || Number.isNaN(value))
    throw new Error(`${tool.title} failed:\n${output.slice(-2_000)}`);
  const gib = (recordsIn(output, tool, job) * RECORD_BYTES) / 2 ** 30;
  return {
    value,
    cpuSecondsPerGib: (total(processCpuSeconds) - cpu) / gib,
    loopSecondsPerGib: (total(loopCpuSeconds) - loop) / gib,
  };
}
