/**
 * life: what a broker costs before and between requests: from time to the first Metadata response, its memory idle and
 * loaded, and how long after a kill -9 under load it serves again.
 */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { median } from "../../engine/tools/bench/statistics.ts";
import { createTopic, countBrokers, waitForLeader } from "./admin.ts";
import { generatorCommand, measureWith } from "./generator.ts";
import { lineOf } from "./lines.ts";
import type { Goal } from "./lines.ts";
import { processMemory } from "./machine.ts";
import type { RunOptions } from "./network_run.ts";
import { type Outcome, shortNumber } from "./report.ts";
import { bundledEntry, newDir, removeDir, startKafka, startMillrace } from "./targets.ts";
import type { BrokerOptions, Target } from "./targets.ts";

const TOPIC = "life";
const IDLE_MS = 2000;
const LOAD_MS = 2500;
const KAFKA_STARTS = 2;
const KILLS_MAX = 5;

const FIGURES = [
  { figure: "startMs", label: ["time to the first Metadata response", "ms", "less"], max: 30 },
  { figure: "idleMib", label: ["resident memory, idle", "MiB", "less"], max: 50 },
  { figure: "loadedMib", label: ["resident memory after load", "MiB", "less"], max: 200 },
  { figure: "againMs", label: ["recovery after kill -9 under load", "ms", "less"], max: 100 },
] as const;

type Life = Readonly<Record<(typeof FIGURES)[number]["figure"], number>>;
type Start = (dir: string) => Promise<Target>;

async function timed(start: Start, dir: string, serves: (port: number) => Promise<unknown>): Promise<[Target, number]> {
  const began = performance.now();
  const target = await start(dir);
  await serves(target.port);
  return [target, performance.now() - began];
}

async function liveOnce(start: Start, dir: string, starts: number, options: RunOptions): Promise<Life> {
  const first = await start(dir);
  await createTopic(first.port, { name: TOPIC, partitions: 1, configs: {} });
  await first.stop();
  const startsMs: number[] = [];
  for (let at = 1; at < starts; at++) {
    const [target, ms] = await timed(start, dir, countBrokers);
    startsMs.push(ms);
    await target.stop();
  }
  const [target, ms] = await timed(start, dir, countBrokers);
  startsMs.push(ms);
  await Bun.sleep(IDLE_MS);
  const idleMib = processMemory(target.pid).residentMib;
  const load = { "port": target.port, "topic": TOPIC, "warmup-ms": 0, "duration-ms": LOAD_MS };
  await measureWith(generatorCommand({ ...load, "batch-bytes": 170, "connections": 100, "in-flight": 10 }));
  await measureWith(generatorCommand({ ...load, "batch-bytes": 2 ** 18, "in-flight": 5 }));
  const loadedMib = processMemory(target.pid).residentMib;
  // One recovery takes up to three times as long as the next, so the figure is a median.
  const recoveriesMs: number[] = [];
  let running = target;
  for (let at = 0; at < Math.min(starts, KILLS_MAX); at++) {
    const command = generatorCommand({ ...load, "port": running.port, "batch-bytes": 2 ** 14, "in-flight": 5 });
    // It loses its connections, and says so.
    const cut = measureWith(command).catch(() => null);
    await Bun.sleep(LOAD_MS / 2);
    await running.kill();
    await cut;
    const [again, againMs] = await timed(start, dir, (port) => waitForLeader(port, TOPIC));
    recoveriesMs.push(againMs);
    running = again;
  }
  await running.stop();
  const life = { startMs: median(startsMs), idleMib, loadedMib, againMs: median(recoveriesMs) };
  options.log(`  ${target.name}: ${Object.entries(life).map(([name, value]) => `${name} ${shortNumber(value)}`).join(", ")}`);
  return life;
}

async function lifeOf(start: (options: BrokerOptions) => Promise<Target>, starts: number, options: RunOptions) {
  const root = newDir(options.dirRoot, "life");
  const dir = join(root, "broker");
  mkdirSync(dir);
  const { properties } = options;
  const broker = { flush: "os", dirRoot: null, properties, environment: {}, bunArguments: [] } as const;
  try {
    return await liveOnce((own) => start({ ...broker, dir: own }), dir, starts, options);
  } finally {
    removeDir(root);
  }
}

export async function runLifeScenario(options: RunOptions): Promise<Outcome> {
  const entry = process.env["MILLRACE_ENTRY"] ?? bundledEntry();
  const ours = await lifeOf((broker) => startMillrace({ ...broker, entry }), options.rounds, options);
  const kafka = options.withKafka ? await lifeOf(startKafka, KAFKA_STARTS, options) : null;
  const lines = FIGURES.map(({ figure, label, max }) => {
    const goal: Goal = { figure, of: null, bound: "at most", value: max };
    return lineOf({ figure, label, millrace: ours[figure], kafka: kafka?.[figure] ?? null, floor: null }, [goal]);
  });
  return {
    scenario: "life",
    about: "start, memory, and back after a kill",
    table: [
      ["", "millrace", ...(kafka === null ? [] : ["kafka"])],
      ...FIGURES.map(({ figure, label }) =>
        [`${label[0]}, ${label[1]}`, shortNumber(ours[figure]), ...(kafka === null ? [] : [shortNumber(kafka[figure])])]),
    ],
    lines,
    verdicts: lines.flatMap(({ verdicts }) => verdicts),
    notes: [],
    details: { millrace: ours, kafka },
  };
}
