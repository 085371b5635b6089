/** Measures rows one after another, whatever becomes of one of them, and tells how far it is. */
import { shortNumber } from "../../engine/tools/shell/units.ts";
import { BrokerPool, KAFKA_WARMUP_MS } from "../load/broker_pool.ts";
import { machineFacts } from "../load/machine.ts";
import { BROKER_PROPERTIES } from "../load/network_run.ts";
import type { RunOptions } from "../load/network_run.ts";
import { formatOutcome } from "../load/report.ts";
import { runScenario } from "../load/run_scenario.ts";
import { keepRawData } from "../raw_data.ts";
import type { Measurement, Row, SingleNode } from "./rows.ts";

const QUICK_WARMUP_MS = 6_000;
/** What takes so many times as long as planned, and then some, will not end. */
const OVERDUE = 2;
const OVERDUE_SECONDS = 120;

export interface MeasureOptions {
  readonly rows: readonly Row[];
  /** Of each row. */
  readonly optionsOf: (row: Row, pool: BrokerPool) => RunOptions;
  /** What repeats a row's measurement. */
  readonly commandOf: (row: Row) => string;
  /** JVMs are hardly warmed up: for trying out. */
  readonly quick: boolean;
  readonly tell: (line: string) => void;
}

/** Each row is kept as soon as it is there, and so is why there is none. */
export async function measureRows(options: MeasureOptions): Promise<SingleNode> {
  const { rows, tell } = options;
  const measured: Record<string, Measurement> = {};
  let pool = newPool(options);
  const began = performance.now();
  try {
    for (const [index, row] of rows.entries()) {
      tell(progressLine(rows, index, (performance.now() - began) / 1000));
      const measurement = await measure(row, options, pool);
      measured[row.scenario] = measurement;
      keepRawData(measured);
      if (measurement.failure === undefined) continue;
      tell(`failed  ${row.scenario}: ${measurement.failure}`);
      // Whatever happened to its brokers, the next row gets others.
      await pool.stop();
      pool = newPool(options);
    }
  } finally {
    await pool.stop();
  }
  return measured;
}

function newPool({ quick }: MeasureOptions): BrokerPool {
  const broker = { dirRoot: null, properties: BROKER_PROPERTIES, environment: {}, bunArguments: [] };
  return new BrokerPool(broker, quick ? QUICK_WARMUP_MS : KAFKA_WARMUP_MS);
}

/** What is left takes as much longer than planned as what is done did. */
export function progressLine(rows: readonly Row[], index: number, tookSeconds: number): string {
  const planned = (some: readonly Row[]): number => some.reduce((sum, { seconds }) => sum + seconds, 0);
  const done = planned(rows.slice(0, index));
  const left = (planned(rows.slice(index)) * (done === 0 ? 1 : tookSeconds / done)) / 60;
  const { scenario, title } = rows[index]!;
  return `\n[${index + 1} of ${rows.length}, about ${Math.max(1, Math.round(left))} min left] ${scenario}: ${title}`;
}

async function measure(row: Row, options: MeasureOptions, pool: BrokerPool): Promise<Measurement> {
  const began = performance.now();
  const about = {
    scenario: row.scenario,
    machine: machineFacts(),
    commandLine: options.commandOf(row),
  };
  const runOptions = options.optionsOf(row, pool);
  const tookSeconds = (): number => Math.round((performance.now() - began) / 1000);
  try {
    const secondsMax = row.seconds * OVERDUE + OVERDUE_SECONDS;
    const outcome = await within(secondsMax, runScenario(row.scenario, runOptions));
    options.tell(formatOutcome(outcome));
    const { lines = [], notes, details } = outcome;
    if (lines.every(({ millrace }) => millrace === null)) throw new Error("no round counts: the machine is too busy");
    return { ...about, about: outcome.about, tookSeconds: tookSeconds(), lines, notes, details };
  } catch (error) {
    const failure = (error as Error).message.trim().split("\n")[0]!;
    return { ...about, about: row.title, tookSeconds: tookSeconds(), lines: [], notes: [], details: {}, failure };
  }
}

function within<Value>(seconds: number, work: Promise<Value>): Promise<Value> {
  const { promise, reject } = Promise.withResolvers<never>();
  const timer = setTimeout(() => reject(new Error(`not done after ${shortNumber(seconds)} s`)), seconds * 1000);
  return Promise.race([work, promise]).finally(() => clearTimeout(timer));
}
