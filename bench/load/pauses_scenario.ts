/**
 * pauses: for how long the broker's event loop does something else, at 70 % of what it takes. Beside it a process that does
 * nothing has the same timer: what comes late there is the machine's doing.
 */
import { join } from "node:path";
import type { LatencySummary } from "../../engine/tools/bench/histogram.ts";
import { createTopic } from "./admin.ts";
import { askProbe } from "./ask_probe.ts";
import { lineOf } from "./lines.ts";
import type { Line } from "./lines.ts";
import { generatorCommand, measureWith } from "./generator.ts";
import { BROKER_PROPERTIES, PRODUCE_TOPIC } from "./network_run.ts";
import type { RunOptions } from "./network_run.ts";
import { type Outcome, shortNumber } from "./report.ts";
import type { Stalls } from "./stall_probe.ts";
import { newDir, removeDir, startMillrace } from "./targets.ts";

const LOAD_SHARE = 0.7;
/** Against the slices of other scenarios: a minute where they take 0.8 s. Ten minutes: --duration-ms 8000. */
const LENGTH = 75;
const PROBE = join(import.meta.dir, "stall_probe.ts");
const IDLE = "setInterval(() => {}, 1e6)";
const LOAD = { "topic": "bench", "batch-bytes": 1100, "connections": 10 } as const;

export async function runPausesScenario(options: RunOptions): Promise<Outcome> {
  const dir = newDir(options.dirRoot, "probe");
  const probe = join(dir, "stall.sock");
  const idleProbe = join(dir, "idle.sock");
  const broker = await startMillrace({
    flush: "os",
    dirRoot: options.dirRoot,
    properties: { ...BROKER_PROPERTIES, ...options.properties },
    environment: { MILLRACE_STALL_PROBE: probe },
    bunArguments: ["--preload", PROBE],
  });
  const idle = Bun.spawn([process.execPath, "--preload", PROBE, "-e", IDLE], { env: { ...process.env, MILLRACE_STALL_PROBE: idleProbe } });
  try {
    const { port } = broker;
    await createTopic(port, { name: "bench", partitions: 1, configs: PRODUCE_TOPIC });
    const closed = await measureWith(generatorCommand({ ...LOAD, port, "in-flight": 10, "warmup-ms": 2000 }));
    const rate = Math.round(closed.requestsPerSecond * LOAD_SHARE);
    const durationMs = options.durationMs * LENGTH;
    options.log(`  ${shortNumber(rate)} requests a second for ${durationMs / 1000} s`);
    const load = generatorCommand({ ...LOAD, port, rate, "in-flight": 1000, "duration-ms": durationMs });
    for (const path of [probe, idleProbe]) await askProbe(path);
    const measured = await measureWith(load);
    const [{ all, own }, { all: machine }] = (await Promise.all([probe, idleProbe].map(askProbe))) as [Stalls, Stalls];
    if ((measured.errors ?? 0) > 0) throw new Error(measured.firstProblem);
    if (all === null || own === null || machine === null) throw new Error("a timer did not come once");
    return summarize({ stalls: all, own, machine }, { rate, durationMs });
  } finally {
    idle.kill();
    await broker.stop();
    removeDir(dir);
  }
}

function summarize(
  { stalls, own, machine }: Readonly<Record<"stalls" | "own" | "machine", LatencySummary>>,
  load: { readonly rate: number; readonly durationMs: number },
): Outcome {
  const seconds = `${shortNumber(load.durationMs / 1000)} s`;
  const p9999 = ({ percentiles }: LatencySummary): number => percentiles.find(({ percentile }) => percentile === 99.99)!.ms;
  const line = (figure: string, label: string, of: (summary: LatencySummary) => number, mostMs: number): Line => ({
    ...lineOf({
      figure,
      label: [`event-loop stall in ${seconds}, ${label}`, "ms", "less"],
      millrace: of(stalls),
      kafka: null,
      floor: of(machine),
    }, [{ figure, of: null, bound: "at most", value: mostMs }]),
    aside: `an idle process: ${shortNumber(of(machine))} ms`,
  });
  const lines = [line("p9999", "p99.99", p9999, 1), line("max", "longest", ({ maxMs }) => maxMs, 10)];
  const cells = ({ percentiles, maxMs }: LatencySummary): string[] =>
    [...percentiles.map(({ ms }) => ms), maxMs].map((ms) => `${shortNumber(ms)} ms`);
  return {
    scenario: "pauses",
    about: `event-loop stalls in ${seconds} of ${shortNumber(load.rate)} messages of 1 KB a second`,
    table: [
      ["", ...stalls.percentiles.map(({ percentile }) => `p${percentile}`), "max"],
      ["millrace", ...cells(stalls)],
      ["millrace, without waiting for a processor", ...cells(own)],
      ["a process that does nothing", ...cells(machine)],
    ],
    lines,
    verdicts: lines.flatMap(({ verdicts }) => verdicts),
    notes: [`${stalls.count} ticks of a timer of 1 ms`],
    details: { stalls, own, machine, ...load },
  };
}
