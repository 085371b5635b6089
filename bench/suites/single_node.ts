/**
 * The figures of a release: every row of the table in bench/results, Millrace beside Apache Kafka 4.3.1 and the floors. Wants
 * a machine that does nothing else, a C compiler, Java, and Maven or Kafka's jars ($KAFKA_LIB).
 *
 *   bun bench/release.ts [--minutes 48] [--only SCENARIO,SCENARIO]
 *   bun bench/release.ts --render            the tables and plots again, from what was measured
 *   bun bench/release.ts --steal-max 0.1     on a machine whose host takes more time away (--foreign-max likewise)
 *   bun bench/release.ts --quick --to DIR    an indication on a busy machine: nothing is thrown out
 *
 * Writes bench/results/VERSION.json (every slice), VERSION.md (every figure) and *.svg, and puts the
 * plots into docs/reference/benchmark-results.md, a few figures into docs/performance/kafka.md;
 * with --to all of it into DIR. Rows that are not asked for keep the figures they had;
 * a row that fails says why in the tables, and the others are measured all the same.
 */
import { mkdirSync } from "node:fs";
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
import { RESULTS, currentVersion, measuredVersion, readRelease } from "../release/release_file.ts";
import type { Release } from "../release/release_file.ts";
import { renderRelease } from "../release/render.ts";
import { ROWS, WHOLE_MINUTES } from "../release/rows.ts";
import type { Row } from "../release/rows.ts";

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
  readonly rendersOnly: boolean;
  readonly quick: boolean;
  /** Shares of all processors' time, above which a slice does not count. */
  readonly stealMax: number;
  readonly foreignMax: number;
  /** Null: where the release's figures belong. */
  readonly to: string | null;
}

function parseArguments(args: string[]): Arguments {
  const text = { type: "string" } as const;
  const flag = { type: "boolean", default: false } as const;
  const { values } = parseArgs({
    args,
    options: {
      "minutes": text, "only": text, "to": text, "steal-max": text, "foreign-max": text, "quick": flag, "render": flag,
    },
  });
  const { quick, render: rendersOnly, only, to = null } = values;
  if (quick && to === null) throw new Error("--quick is no release: say where to write with --to DIR");
  const number = (name: "minutes" | "steal-max" | "foreign-max", fallback: number): number => {
    const value = Number(values[name] ?? fallback);
    if (!(value > 0)) throw new Error(`--${name} ${values[name]}: give a number above 0`);
    return value;
  };
  return {
    minutes: number("minutes", WHOLE_MINUTES),
    rows: only === undefined ? ROWS : only.split(",").map(rowOf),
    rendersOnly,
    quick,
    stealMax: quick ? 1 : number("steal-max", STEAL_SHARE_MAX),
    foreignMax: quick ? 1 : number("foreign-max", FOREIGN_SHARE_MAX),
    to,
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
function summary(release: Release): string {
  const verdicts = ROWS.flatMap(({ scenario }) =>
    (release.measurements[scenario]?.lines ?? []).flatMap((line) =>
      line.verdicts.map((verdict) => ({ scenario, ...verdict }))));
  const lines = verdicts.sort((one, other) => Number(other.met) - Number(one.met)).map(({ scenario, goal, met, value }) =>
    `${met ? "met   " : "MISSED"}  ${scenario}  ${goal}: ${shortNumber(value)}`);
  return [...lines, `${verdicts.filter(({ met }) => met).length} of ${verdicts.length} goals met`].join("\n");
}

const given = parseArguments(process.argv.slice(2));
const folder = given.to ?? RESULTS;
mkdirSync(folder, { recursive: true });
if (!given.rendersOnly) {
  // Downloads come first: the network namespace has only loopback.
  await kafkaLibrary();
  if (given.rows.some(({ scenario }) => scenario === "embedded")) await loadLmdb();
  useSameCongestionControl(console.error);
}
if (!given.rendersOnly && !given.quick) {
  process.stderr.write("filling the page cache\n");
  fillPageCache();
}
const failed = given.rendersOnly ? [] : await measureRows({
  rows: given.rows,
  optionsOf: (row, pool) => optionsOf(row, given, pool),
  commandOf: ({ scenario }) => `bun bench/release.ts --minutes ${given.minutes} --only ${scenario} ` +
    `--steal-max ${given.stealMax} --foreign-max ${given.foreignMax}`,
  quick: given.quick,
  folder,
  tell: (line) => process.stderr.write(`${line}\n`),
});
const release = readRelease(given.rendersOnly ? measuredVersion(folder) : currentVersion(), folder);
renderRelease(release, given.to);
console.log(summary(release));
if (failed.length > 0) console.error(`not measured: ${failed.join(", ")}; try again with --only ${failed.join(",")}`);
process.exit(failed.length > 0 ? 1 : 0);
