/** embedded: records of 100 B kept by a program itself: appended and read back, beside what else it could use. */
import { join } from "node:path";
import { median } from "../../engine/tools/bench/statistics.ts";
import { BATCH_RECORDS } from "../embedded/work.ts";
import type { EmbeddedResult } from "../embedded/work.ts";
import type { FollowResult } from "../embedded/follow.ts";
import { STORES } from "../embedded/stores.ts";
import type { StoreName } from "../embedded/stores.ts";
import { measureWith } from "./generator.ts";
import { lineOf } from "./lines.ts";
import type { Goal, Line } from "./lines.ts";
import { touchMemory } from "./machine.ts";
import type { RunOptions } from "./network_run.ts";
import { type Outcome, shortNumber } from "./report.ts";
import { newDir, removeDir } from "./targets.ts";
import { inRounds } from "../pairs.ts";

const WORKS = [
  { title: "append, awaited one by one", work: "single", durable: false },
  { title: `append ${BATCH_RECORDS} at a time`, work: "batch", durable: false },
  { title: "append one by one, with fsync", work: "single", durable: true },
  { title: `append ${BATCH_RECORDS} at a time, with fsync`, work: "batch", durable: true },
  { title: "read back", work: "read", durable: false },
] as const;
type Work = (typeof WORKS)[number];

/** Five works in five stores are one round: shorter slices than others have. */
const SLICE_SHARE = 0.5;

const FOLLOW_GOALS: readonly Goal<keyof FollowResult>[] = [
  { figure: "recordsPerSecond", of: null, bound: "at least", value: 1_000_000 },
  { figure: "p50Us", of: null, bound: "at most", value: 20 },
];

/** Records a second of each store, for docs/reference/benchmark-results.md. */
export interface EmbeddedTable {
  readonly stores: readonly string[];
  readonly rows: readonly { readonly title: string; readonly recordsPerSecond: readonly number[] }[];
}

/** What a program of bench/embedded prints. */
async function inChild<Result>(program: string, options: RunOptions, flags: (dir: string, ms: string) => string[]): Promise<Result> {
  const dir = newDir(options.dirRoot, "embedded");
  try {
    const path = join(import.meta.dir, "../embedded", program);
    return await measureWith<Result>([process.execPath, path, ...flags(dir, String(options.durationMs * SLICE_SHARE))]);
  } finally {
    removeDir(dir);
  }
}

function slice(store: StoreName, { work, durable }: Work, options: RunOptions): Promise<EmbeddedResult> {
  return inChild("child.ts", options, (dir, ms) =>
    ["--store", store, "--work", work, "--durable", durable ? "1" : "0", "--dir", dir, "--ms", ms]);
}

async function followLines(rounds: number, options: RunOptions): Promise<Line[]> {
  const found: FollowResult[] = [];
  for (let round = 0; round < rounds; round++) {
    touchMemory();
    found.push(await inChild("follow.ts", options, (dir, ms) => [dir, ms]));
  }
  const alone = (figure: keyof FollowResult) =>
    ({ figure, millrace: median(found.map((each) => each[figure])), kafka: null, floor: null });
  return [
    lineOf({ ...alone("recordsPerSecond"), label: ["append and follow", "records/s", "more"] }, FOLLOW_GOALS),
    lineOf({ ...alone("p50Us"), label: ["from append to the follower, p50", "us", "less"] }, FOLLOW_GOALS),
  ];
}

export async function runEmbeddedScenario(options: RunOptions): Promise<Outcome> {
  const stores = Object.keys(STORES) as StoreName[];
  const { rounds } = options;
  const found = await Array.fromAsync(WORKS, (work) => inRounds(stores, { rounds }, async (store, round) => {
    const { cpuNs, recordsPerSecond } = await slice(store, work, options);
    options.log(`  ${round} ${work.title}, ${store}: ${shortNumber(recordsPerSecond)} records/s, ${shortNumber(cpuNs)} ns each`);
    return recordsPerSecond;
  }));
  const rows = WORKS.map(({ title }, row) => ({ title, recordsPerSecond: found[row]!.map(median) }));
  const table: EmbeddedTable = { stores, rows };
  const lines = rows.map(({ title, recordsPerSecond }) => lineOf({
    figure: title,
    label: [title, "records/s", "more"],
    millrace: recordsPerSecond[0]!,
    kafka: null,
    floor: recordsPerSecond.at(-1)!,
  }, []));
  lines.push(...await followLines(rounds, options));
  return {
    scenario: "embedded",
    about: "records of 100 B a second, in a program of Bun; the floor is a loop of pwrite and pread",
    table: [["", ...stores], ...rows.map(({ title, recordsPerSecond }) => [title, ...recordsPerSecond.map(shortNumber)])],
    lines,
    verdicts: lines.flatMap(({ verdicts }) => verdicts),
    notes: [],
    details: { table, slices: found },
  };
}
