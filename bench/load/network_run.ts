/**
 * Runs one network scenario: starts every target, then takes slices in turn (ours, floor, ours, floor ...),
 * each with a topic of its own, until enough rounds count.
 */
import { createTopic, deleteTopic } from "./admin.ts";
import { generatorCommand, measureWith } from "./generator.ts";
import { linesOf } from "./lines.ts";
import { touchMemory } from "./machine.ts";
import { foreignShare, reasonToThrowOut, withCalmestRounds } from "./measurement.ts";
import type { Measured, RejectRule, Slice } from "./measurement.ts";
import { buildProgram } from "./native_build.ts";
import { compare, describeComparison, figureTable, medianFigures, type Outcome, shortNumber } from "./report.ts";
import type { FloorSpec, NetworkScenario } from "./scenarios.ts";
import { newDir, removeDir, startBunFloor, startFloor, startKafka, startMillrace, type Target } from "./targets.ts";
import { SCENARIO_WARMUP_MS } from "./broker_pool.ts";
import type { BrokerPool } from "./broker_pool.ts";
import { warm } from "../../engine/tools/bench/jit_warm_up.ts";
import { inRounds } from "../pairs.ts";

export interface RunOptions {
  readonly rounds: number;
  readonly warmupMs: number;
  readonly durationMs: number;
  readonly seed: number;
  readonly rule: RejectRule;
  readonly dirRoot: string | null;
  /** Broker properties of Millrace's. */
  readonly properties: Readonly<Record<string, string>>;
  readonly withKafka: boolean;
  readonly withMillrace: boolean;
  /** What Bun runs for another Millrace beside, an earlier one say. */
  readonly otherEntry?: string | undefined;
  /** Brokers that several scenarios share; null: each scenario starts its own and stops them. */
  readonly pool: BrokerPool | null;
  /** Of each scenario's floors, the first so many. */
  readonly floorsMax: number;
  /** Slices that a broker may get before the first round, while it still compiles; absent: one. */
  readonly warmupsMax?: number;
  /** Of the scenario `partitions`; absent: ten thousand, not watched while they are idle. */
  readonly partitions?: number;
  readonly idleMs?: number;
  readonly log: (line: string) => void;
}

/** How many more slices than rounds are tried before the run gives up on a disturbed machine. */
const ATTEMPTS_PER_ROUND = 3;
/** With fewer rounds that count, the calmest of the others do, and a note says so. */
const ROUNDS_MIN = 3;
export const DISTURBED = "disturbed: the calmest rounds count, although others used the machine";
export const NOT_WARM = "still compiling after the warm-up: ";
/** For figures that are to be reported. */
export const WARMUPS_MAX = 10;
/** A JVM compiles for about a minute before it is itself. */
const KAFKA_WARMUP_MS = 60_000;
const KAFKA_WARMUP_QUICK_MS = 10_000;
const FILL_IN_FLIGHT = 8;

/** Of a topic, behind its active segments. */
const RETAINED_BYTES = 128 * 2 ** 20;

/**
 * About 300 MiB live at any time, like the floor's: a page that is freed and taken again at once is still
 * backed by the host, one that stays free for two seconds is not, and writing it costs five times as much.
 */
export const PRODUCE_TOPIC = {
  "segment.bytes": String(64 * 2 ** 20),
  "retention.bytes": String(RETAINED_BYTES),
  "file.delete.delay.ms": "0",
} as const;
export const BROKER_PROPERTIES = {
  "log.retention.check.interval.ms": "100",
  "log.initial.task.delay.ms": "100",
} as const;

interface Lane {
  readonly name: string;
  readonly target: Target | null;
  /** For a floor without a socket: its command, and the folder it writes in. */
  readonly program: readonly string[] | null;
  readonly programDir: string | null;
  readonly topicConfigs: Readonly<Record<string, string>>;
}

async function startFloorLane(floor: FloorSpec, options: RunOptions): Promise<Lane> {
  if (floor.kind === "program") {
    const dir = newDir(options.dirRoot, "floor");
    const duration = ["--duration-ms", String(options.durationMs)];
    const program = [buildProgram(floor.program), "--dir", dir, ...floor.options, ...duration];
    return { name: `floor ${floor.program}`, target: null, program, programDir: dir, topicConfigs: {} };
  }
  const target =
    floor.kind === "bun"
      ? await startBunFloor("bench", options.dirRoot)
      : await startFloor(floor.program, floor.options, options.dirRoot);
  return { name: target.name, target, program: null, programDir: null, topicConfigs: {} };
}

async function startLanes(scenario: NetworkScenario, options: RunOptions): Promise<Lane[]> {
  const lanes: Lane[] = [];
  const { pool } = options;
  const broker = {
    flush: scenario.flush,
    dirRoot: options.dirRoot,
    properties: BROKER_PROPERTIES,
    environment: {},
    bunArguments: [],
  } as const;
  const asLane = (target: Target): Lane => ({
    name: target.name,
    target,
    program: null,
    programDir: null,
    topicConfigs: target.topicConfigs,
  });
  try {
    if (options.withMillrace) {
      const properties = { ...broker.properties, ...options.properties };
      lanes.push(asLane(await (pool?.millrace(scenario.flush) ?? startMillrace({ ...broker, properties }))));
    }
    if (options.otherEntry !== undefined) {
      const other = { ...broker, properties: { ...broker.properties, ...options.properties }, entry: options.otherEntry };
      lanes.push({ ...asLane(await startMillrace(other)), name: "other checkout" });
    }
    for (const floor of scenario.floors.slice(0, options.floorsMax)) lanes.push(await startFloorLane(floor, options));
    if (options.withKafka) lanes.push(asLane(await (pool?.kafka(scenario.flush) ?? startKafka(broker))));
    return lanes;
  } catch (error) {
    await stopLanes(lanes, pool);
    throw error;
  }
}

async function stopLanes(lanes: readonly Lane[], pool: BrokerPool | null): Promise<void> {
  const own = lanes.filter(({ target }) => target !== null && pool?.owns(target) !== true);
  await Promise.all(own.map((lane) => lane.target!.stop()));
  for (const { programDir } of lanes) {
    if (programDir !== null) removeDir(programDir);
  }
}

async function prepareTopic(lane: Lane, scenario: NetworkScenario, topic: string): Promise<void> {
  const target = lane.target;
  if (target === null || !target.isBroker) return;
  const partitions = Number(scenario.generator["partitions"] ?? 1);
  const retained = {
    ...PRODUCE_TOPIC,
    "retention.bytes": String(Math.ceil(RETAINED_BYTES / partitions)),
    "file.delete.delay.ms": String(scenario.deleteDelayMs ?? 0),
  };
  const retention = scenario.fillBatches === null ? retained : {};
  await createTopic(target.port, { name: topic, partitions, configs: { ...retention, ...lane.topicConfigs } });
  if (scenario.fillBatches === null) return;
  const { connections: _, verify: __, ...rest } = scenario.generator;
  const fill = {
    ...rest,
    mode: "produce",
    topic,
    port: target.port,
    count: scenario.fillBatches,
    "in-flight": FILL_IN_FLIGHT,
  };
  const filled = await measureWith(generatorCommand(fill));
  if ((filled.errors ?? 0) > 0) throw new Error(`filling ${lane.name}: ${filled.firstProblem}`);
}

async function takeSlice(lane: Lane, settings: Readonly<Record<string, string | number>>): Promise<Measured> {
  if (lane.program !== null) return measureWith(lane.program);
  const target = lane.target!;
  return measureWith(generatorCommand({ ...settings, port: target.port, pid: target.pid })).catch((cause) => {
    throw new Error(`against ${lane.name}: ${(cause as Error).message}`, { cause });
  });
}

class NetworkRun {
  readonly #scenario: NetworkScenario;
  readonly #options: RunOptions;
  readonly #lanes: readonly Lane[];
  readonly #slices: Slice[] = [];
  readonly notes: string[] = [];
  #topics = 0;

  constructor(scenario: NetworkScenario, options: RunOptions, lanes: readonly Lane[]) {
    this.#scenario = scenario;
    this.#options = options;
    this.#lanes = lanes;
  }

  /** What fetches read is written once, and goes in the end: brokers may serve other scenarios, too. */
  async slices(): Promise<readonly Slice[]> {
    const { name, fillBatches } = this.#scenario;
    if (fillBatches === null) return this.#takeAll();
    for (const lane of this.#lanes) await prepareTopic(lane, this.#scenario, name);
    const slices = await this.#takeAll();
    for (const { target } of this.#lanes) if (target?.isBroker === true) await deleteTopic(target.port, name);
    return slices;
  }

  async #takeAll(): Promise<readonly Slice[]> {
    const { rounds, durationMs } = this.#options;
    for (const lane of this.#lanes) await this.#warm(lane);
    const isEnough = (taken: readonly (readonly Slice[])[]): boolean =>
      taken[0]!.filter((_, round) => taken.every((slices) => slices[round]!.thrownOut === null)).length >= rounds;
    await inRounds(this.#lanes, { rounds: rounds * ATTEMPTS_PER_ROUND, isEnough }, async (lane, round) => {
      if (this.#scenario.touchesMemory) touchMemory(this.#options.warmupMs + durationMs);
      const slice = await this.#measure(lane, round);
      this.#slices.push(slice);
      this.#options.log(sliceLine(slice, this.#options.rule.processors));
      return slice;
    });
    return this.#slices;
  }

  async #warm(lane: Lane): Promise<void> {
    if (lane.target?.isBroker !== true) return;
    const { durationMs, pool, warmupsMax = 1 } = this.#options;
    const isCold = lane.name.startsWith("kafka") && pool === null;
    if (isCold) await this.#slice(lane, durationMs < 1500 ? KAFKA_WARMUP_QUICK_MS : KAFKA_WARMUP_MS);
    const load = () => this.#slice(lane, SCENARIO_WARMUP_MS);
    const isWarm = await warm(lane.target.pid, load, SCENARIO_WARMUP_MS, warmupsMax);
    if (!isWarm) this.notes.push(`${NOT_WARM}${lane.name}`);
  }

  async #measure(lane: Lane, round: number): Promise<Slice> {
    const measured = await this.#slice(lane, this.#options.durationMs);
    return {
      target: lane.name,
      round,
      measured,
      thrownOut: reasonToThrowOut(measured, this.#options.rule),
    };
  }

  async #slice(lane: Lane, durationMs: number): Promise<Measured> {
    const { name, fillBatches } = this.#scenario;
    const isBroker = lane.target?.isBroker === true;
    const ownTopic = isBroker && fillBatches === null;
    // The floor in Bun knows one topic only.
    const topic = !isBroker ? "bench" : ownTopic ? `${name}-${this.#topics++}` : name;
    if (ownTopic) await prepareTopic(lane, this.#scenario, topic);
    const measured = await takeSlice(lane, {
      ...this.#scenario.generator,
      topic,
      "warmup-ms": Math.max(this.#options.warmupMs, this.#scenario.warmupMsMin ?? 0),
      "duration-ms": durationMs,
      seed: this.#options.seed,
    });
    if (ownTopic) await deleteTopic(lane.target!.port, topic);
    return measured;
  }
}

function sliceLine(slice: Slice, processors: number): string {
  const { measured } = slice;
  const rate = `${shortNumber(measured.megabytesPerSecond ?? Number.NaN)} MB/s`;
  const others = `others ${(foreignShare(measured, processors) * 100).toFixed(0)} %`;
  const steal = `steal ${(measured.stealSeconds ?? 0).toFixed(2)} s`;
  const fate = slice.thrownOut === null ? "" : `  thrown out: ${slice.thrownOut}`;
  return `  ${slice.round} ${slice.target}: ${rate}, ${shortNumber(measured.requestsPerSecond)} req/s, ${others}, ${steal}${fate}`;
}

/** Of its one processor. */
const GENERATOR_BUSY = 0.9;

function generatorCores(slices: readonly Slice[], target: string): number {
  return medianFigures(slices.filter((slice) => slice.target === target && slice.thrownOut === null)).generatorCores;
}

export async function runNetworkScenario(scenario: NetworkScenario, options: RunOptions): Promise<Outcome> {
  const lanes = await startLanes(scenario, options);
  try {
    const run = new NetworkRun(scenario, options, lanes);
    const taken = await run.slices();
    const slices = withCalmestRounds(taken, Math.min(ROUNDS_MIN, options.rounds), options.rule.processors);
    const outcome = summarize(scenario, lanes, slices, options);
    return { ...outcome, notes: [...outcome.notes, ...run.notes, ...(slices === taken ? [] : [DISTURBED])] };
  } finally {
    await stopLanes(lanes, options.pool);
  }
}

function summarize(
  scenario: NetworkScenario,
  lanes: readonly Lane[],
  slices: readonly Slice[],
  options: RunOptions,
): Outcome {
  const names = lanes.map((lane) => lane.name);
  const ours = names[0]!;
  const others = names.slice(1);
  const comparisons = others.map((name) => compare(slices, [ours, name], scenario.metric, options.seed));
  const called = {
    millrace: ours,
    kafka: names.find((name) => name.startsWith("kafka")) ?? null,
    floor: names.find((name) => name.startsWith("floor")) ?? null,
  };
  const cpu = scenario.metric === "megabytesPerSecond" ? "cpuSecondsPerGib" : "cpuUsPerRequest";
  const figures = [...new Set([scenario.metric, cpu, "p50Us", "p99Us", "p999Us", "residentMib"] as const)];
  const lines = options.withMillrace ? linesOf(slices, called, figures, scenario.goals, options.seed) : [];
  return {
    scenario: scenario.name,
    about: scenario.about,
    table: figureTable(names, slices),
    lines,
    verdicts: lines.flatMap((line) => line.verdicts),
    notes: [
      ...comparisons.map((comparison) => describeComparison(ours, scenario.metric, comparison)),
      ...names.filter((name) => generatorCores(slices, name) > GENERATOR_BUSY)
        .map((name) => `the generator was at its limit: ${name} may do more`),
    ],
    details: {
      metric: scenario.metric,
      generator: scenario.generator,
      commands: lanes.map((lane) => lane.target?.commandLine ?? lane.program?.join(" ")),
      comparisons,
      medians: Object.fromEntries(
        names.map((name) => [
          name,
          medianFigures(slices.filter((slice) => slice.target === name && slice.thrownOut === null)),
        ]),
      ),
      slices,
    },
  };
}
