/**
 * The published scenarios of the suite load: Millrace beside Apache Kafka and the baselines, with the same brokers for
 * all rows. Wants a machine that does nothing else, a C compiler, Java, and Maven or Kafka's jars ($KAFKA_LIB).
 *
 *   bun bench/run.ts single-node [--minutes 48] [--only SCENARIO,SCENARIO]
 *   bun bench/run.ts single-node --steal-max 0.1   on a machine whose host takes more time away (--foreign-max likewise)
 *   bun bench/run.ts single-node --quick           an indication on a busy machine: nothing is thrown out
 *
 * A row that fails says why, and the others are measured all the same.
 */
import { cpus } from "node:os";
import { parseArgs } from "node:util";
import { shortNumber } from "../../engine/tools/shell/units.ts";
import { loadLmdb } from "../embedded/lmdb.ts";
import type { BrokerPool } from "../load/broker_pool.ts";
import { useSameCongestionControl } from "../load/congestion.ts";
import { WARMUPS_MAX } from "../load/network_run.ts";
import type { RunOptions } from "../load/network_run.ts";
import { fillPageCache } from "../load/machine.ts";
import { kafkaLibrary } from "../load/targets.ts";
import { measureRows } from "../release/measure.ts";
import { ROWS, WHOLE_MINUTES } from "../release/rows.ts";
import type { Row, SingleNode } from "../release/rows.ts";

const ROUNDS = 10;
const ROUNDS_MIN = 3;
const WARMUP_MS = 250;
const DURATION_MS = 800;
/** Of so short a slice 1 % are two ticks of the clock by which it is counted. */
const STEAL_SHARE_MAX = 0.03;
const FOREIGN_SHARE_MAX = 0.12;

interface Arguments {
  readonly minutes: number;
  readonly rows: readonly Row[];
  readonly quick: boolean;
  /** Shares of all processors' time, above which a slice does not count. */
  readonly stealMax: number;
  readonly foreignMax: number;
}

function parseArguments(args: string[]): Arguments {
  const text = { type: "string" } as const;
  const flag = { type: "boolean", default: false } as const;
  const { values } = parseArgs({
    args,
    options: {
      "minutes": text, "only": text, "steal-max": text, "foreign-max": text, "quick": flag,
    },
  });
  const { quick, only } = values;
  const number = (name: "minutes" | "steal-max" | "foreign-max", fallback: number): number => {
    const value = Number(values[name] ?? fallback);
    if (!(value > 0)) throw new Error(`--${name} ${values[name]}: give a number above 0`);
    return value;
  };
  return {
    minutes: number("minutes", WHOLE_MINUTES),
    rows: only === undefined ? ROWS : only.split(",").map(rowOf),
    quick,
    stealMax: quick ? 1 : number("steal-max", STEAL_SHARE_MAX),
    foreignMax: quick ? 1 : number("foreign-max", FOREIGN_SHARE_MAX),
  };
}

function rowOf(name: string): Row {
  const row = ROWS.find(({ scenario }) => scenario === name);
  if (row === undefined) throw new Error(`no row ${name}: ${ROWS.map(({ scenario }) => scenario).join(", ")}`);
  return row;
}

function optionsOf(row: Row, { minutes, quick, stealMax, foreignMax }: Arguments, pool: BrokerPool): RunOptions {
  const share = minutes / WHOLE_MINUTES;
  return {
    rounds: Math.max(ROUNDS_MIN, Math.round(ROUNDS * share)),
    warmupMs: WARMUP_MS,
    durationMs: DURATION_MS,
    warmupsMax: quick ? 1 : WARMUPS_MAX,
    seed: 1,
    rule: { stealShareMax: stealMax, foreignShareMax: foreignMax, processors: cpus().length },
    dirRoot: null,
    properties: {},
    withKafka: row.withKafka,
    withMillrace: true,
    pool,
    floorsMax: 1,
    log: (line) => process.stderr.write(`${line}\n`),
  };
}

/** Each goal with the figure; what was missed stands last. */
function summary(measured: SingleNode): string {
  const verdicts = ROWS.flatMap(({ scenario }) =>
    (measured[scenario]?.lines ?? []).flatMap((line) =>
      line.verdicts.map((verdict) => ({ scenario, ...verdict }))));
  const lines = verdicts.sort((one, other) => Number(other.met) - Number(one.met)).map(({ scenario, goal, met, value }) =>
    `${met ? "met   " : "MISSED"}  ${scenario}  ${goal}: ${shortNumber(value)}`);
  return [...lines, `${verdicts.filter(({ met }) => met).length} of ${verdicts.length} goals met`].join("\n");
}

const given = parseArguments(process.argv.slice(2));
// Downloads come first: the network namespace has only loopback.
await kafkaLibrary();
if (given.rows.some(({ scenario }) => scenario === "embedded")) await loadLmdb();
useSameCongestionControl(console.error);
if (!given.quick) {
  process.stderr.write("filling the page cache\n");
  fillPageCache();
}
const measured = await measureRows({
  rows: given.rows,
  optionsOf: (row, pool) => optionsOf(row, given, pool),
  commandOf: ({ scenario }) => `bun bench/run.ts single-node --minutes ${given.minutes} --only ${scenario} ` +
    `--steal-max ${given.stealMax} --foreign-max ${given.foreignMax}`,
  quick: given.quick,
  tell: (line) => process.stderr.write(`${line}\n`),
});
console.log(summary(measured));
const failed = Object.keys(measured).filter((scenario) => measured[scenario]!.failure !== undefined);
if (failed.length > 0) console.error(`not measured: ${failed.join(", ")}; try again with --only ${failed.join(",")}`);
process.exit(failed.length > 0 ? 1 : 0);
