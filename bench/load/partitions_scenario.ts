/**
 * partitions: what a broker with very many partitions costs, each with a segment that holds a record: to make
 * them, to stop, to start again (after a clean stop, and killed under load), and in memory.
 */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import type { Client } from "../../engine/cluster/client/client.ts";
import { seededRandom } from "../../engine/tools/bench/statistics.ts";
import { ManyPartitions, askMetadata, connect, countLedPartitions } from "./many_partitions.ts";
import { processCpuSeconds, processMemory } from "./machine.ts";
import { lineOf } from "./lines.ts";
import type { Goal } from "./lines.ts";
import type { RunOptions } from "./network_run.ts";
import { type Outcome, shortNumber } from "./report.ts";
import { bundledEntry, newDir, removeDir, startKafka, startMillrace } from "./targets.ts";
import type { BrokerOptions, Target } from "./targets.ts";

const PARTITIONS = 10_000;

/** Goals at ten thousand partitions, and at ten times as many. */
const GOALS = [
  { partitions: 10_000, createMs: 5_000, restartMs: 1_000, residentMib: 300 },
  { partitions: 100_000, createMs: 30_000, restartMs: 3_000, residentMib: 2_048 },
] as const;
const SERVING_AFTER_KILL_MS = 100;

/** Long enough for logs to be open and written to when the kill comes. */
const LOAD_MS = 1000;
const LOAD_IN_FLIGHT = 16;

interface Row {
  readonly name: string;
  readonly ms: number;
  readonly residentMib: number;
  readonly cpuSeconds: number;
}

type Start = (options: BrokerOptions) => Promise<Target>;

class Run {
  readonly rows: Row[] = [];
  readonly #options: RunOptions;
  readonly #startBroker: Start;
  readonly #dir: string;
  readonly #many: ManyPartitions;
  readonly #random: () => number;
  #cpuBefore = 0;
  #target: Target | null = null;

  constructor(options: RunOptions, startBroker: Start, dir: string) {
    this.#options = options;
    this.#startBroker = startBroker;
    this.#dir = dir;
    this.#many = new ManyPartitions(options.partitions ?? PARTITIONS);
    this.#random = seededRandom(options.seed);
  }

  async all(): Promise<void> {
    let [target, client] = await this.#start("first start");
    await this.#timed("create", target, () => this.#many.create(client));
    await this.#timed("a record to each", target, () => this.#many.fill(client));
    await this.#idle("idle, all open", target);
    await this.#stop("clean stop", target);
    [target, client] = await this.#start("start after it");
    await this.#check("metadata of all", target, client);
    await this.#timed("a record to one", target, () => this.#produceToOne(client));
    await this.#idle("idle, one open", target);
    await this.#timed("a record to each again", target, () => this.#many.fill(client));
    await this.#killUnderLoad(target, client);
    [target, client] = await this.#start("start after kill -9");
    await this.#timed("a record to one, killed", target, () => this.#produceToOne(client));
    await this.#stop("stop soon after", target);
  }

  /** A broker that a failure left behind would disturb whoever is measured next. */
  async end(): Promise<void> {
    await this.#target?.kill();
  }

  /** Where each step takes a while: a Kafka, or a hundred thousand partitions. */
  async createAndRestart(): Promise<void> {
    const [target, client] = await this.#start("first start");
    await this.#timed("create", target, () => this.#many.create(client));
    await this.#timed("a record to each", target, () => this.#many.fill(client));
    await this.#stop("clean stop", target);
    const [again] = await this.#start("start after it");
    await again.stop();
  }

  async #start(name: string): Promise<[Target, Client]> {
    const began = performance.now();
    const target = await this.#startBroker({
      flush: this.#options.properties["flush.mode"] === "os" ? "os" : "commit",
      dirRoot: null,
      properties: this.#options.properties,
      environment: {},
      bunArguments: [],
      dir: this.#dir,
    });
    this.#target = target;
    const client = await connect(target.port);
    await askMetadata(client);
    this.#cpuBefore = 0;
    this.#note(name, performance.now() - began, target.pid);
    return [target, client];
  }

  async #stop(name: string, target: Target): Promise<void> {
    const began = performance.now();
    await target.stop();
    this.#note(name, performance.now() - began, null);
  }

  async #timed(name: string, target: Target, action: () => Promise<void>): Promise<void> {
    const began = performance.now();
    await action();
    this.#note(name, performance.now() - began, target.pid);
  }

  /** For what upkeep costs; retention is first looked at after 30 s. */
  async #idle(name: string, target: Target): Promise<void> {
    const { idleMs = 0 } = this.#options;
    if (idleMs > 0) await this.#timed(name, target, () => Bun.sleep(idleMs));
  }

  async #check(name: string, target: Target, client: Client): Promise<void> {
    let led = 0;
    await this.#timed(name, target, async () => {
      led = await countLedPartitions(client);
    });
    if (led !== this.#many.count) throw new Error(`${led} partitions are led, not ${this.#many.count}`);
  }

  async #produceToOne(client: Client): Promise<void> {
    const offset = await this.#many.produce(client, [this.#many.place(this.#random())]);
    if (offset === 0) throw new Error("a partition that held a record was empty after the start");
  }

  async #killUnderLoad(target: Target, client: Client): Promise<void> {
    let isKilled = false;
    const produce = async (): Promise<void> => {
      while (!isKilled) await this.#many.produce(client, [this.#many.place(this.#random())]);
    };
    const load = Array.from({ length: LOAD_IN_FLIGHT }, () => produce().catch((error: unknown) => {
      if (!isKilled) throw error;
    }));
    await Promise.race([Bun.sleep(LOAD_MS), ...load]);
    isKilled = true;
    await target.kill();
    await Promise.all(load);
  }

  #note(name: string, ms: number, pid: number | null): void {
    const cpuSeconds = pid === null ? 0 : processCpuSeconds(pid);
    const residentMib = pid === null ? 0 : processMemory(pid).residentMib;
    this.rows.push({ name, ms, residentMib, cpuSeconds: Math.max(0, cpuSeconds - this.#cpuBefore) });
    this.#cpuBefore = cpuSeconds;
    this.#options.log(`  ${name}: ${ms.toFixed(1)} ms, ${residentMib.toFixed(0)} MiB`);
  }
}

export async function runPartitionsScenario(options: RunOptions): Promise<Outcome> {
  const entry = process.env["MILLRACE_ENTRY"] ?? bundledEntry();
  const isLarge = (options.partitions ?? PARTITIONS) > PARTITIONS;
  const ours = await rowsOf((broker) => startMillrace({ ...broker, entry }), options, (run) =>
    isLarge ? run.createAndRestart() : run.all());
  const kafka = options.withKafka ? await rowsOfKafka(options) : null;
  return summarize(options.partitions ?? PARTITIONS, ours, kafka);
}

/** Null when it does not lead them all in time: what was found of ours stays. */
async function rowsOfKafka(options: RunOptions): Promise<readonly Row[] | null> {
  try {
    return await rowsOf(startKafka, options, (run) => run.createAndRestart());
  } catch (error) {
    options.log(`  without Kafka: ${(error as Error).message}`);
    return null;
  }
}

async function rowsOf(start: Start, options: RunOptions, act: (run: Run) => Promise<void>): Promise<readonly Row[]> {
  const root = newDir(options.dirRoot, "partitions");
  try {
    const dir = join(root, "data");
    mkdirSync(dir);
    const run = new Run(options, start, dir);
    await act(run).finally(() => run.end());
    return run.rows;
  } finally {
    removeDir(root);
  }
}

interface Found {
  readonly createMs: number;
  readonly restartMs: number;
  readonly residentMib: number;
  /** Null: not tried. */
  readonly servingMs: number | null;
}

function foundIn(rows: readonly Row[]): Found {
  const msOf = (name: string): number | null => rows.find((each) => each.name === name)?.ms ?? null;
  return {
    createMs: msOf("create")! + msOf("a record to each")!,
    restartMs: msOf("clean stop")! + msOf("start after it")!,
    residentMib: rows.find(({ name }) => name === "a record to each")!.residentMib,
    servingMs: msOf("start after kill -9"),
  };
}

const LABELS = {
  createMs: ["create and fill", "ms", "less"],
  restartMs: ["clean stop and start", "ms", "less"],
  residentMib: ["resident memory", "MiB", "less"],
  servingMs: ["recovery after kill -9", "ms", "less"],
} as const;

function summarize(partitions: number, rows: readonly Row[], kafkaRows: readonly Row[] | null): Outcome {
  const ours = foundIn(rows);
  const kafka = kafkaRows === null ? null : foundIn(kafkaRows);
  const own = GOALS.find((each) => partitions <= each.partitions);
  const goals: Partial<Record<keyof Found, number>> = { ...own, servingMs: SERVING_AFTER_KILL_MS };
  const tried = (Object.keys(LABELS) as (keyof typeof LABELS)[]).filter((figure) => ours[figure] !== null);
  const lines = tried.map((figure) => {
    const value = goals[figure];
    const bounds: Goal[] = value === undefined ? [] : [{ figure, of: null, bound: "at most", value }];
    const peers = { kafka: kafka?.[figure] ?? null, floor: null };
    return lineOf({ figure, label: LABELS[figure], millrace: ours[figure], ...peers }, bounds);
  });
  return {
    scenario: "partitions",
    about: `${partitions} partitions, each with a segment that holds a record`,
    table: [
      ["", "ms", "MiB resident", "CPU-s"],
      ...[...rows, ...(kafkaRows ?? []).map((row) => ({ ...row, name: `kafka: ${row.name}` }))]
        .map(({ name, ms, residentMib: mib, cpuSeconds }) =>
          [name, shortNumber(ms), mib === 0 ? "" : shortNumber(mib), mib === 0 ? "" : shortNumber(cpuSeconds)]),
    ],
    lines,
    verdicts: lines.flatMap(({ verdicts }) => verdicts),
    notes: [],
    details: { rows, kafka: kafkaRows },
  };
}
