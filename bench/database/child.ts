/** One step of the database suite: `child.mjs millrace|sqlite STEP DIR`. */
import { execFileSync } from "node:child_process";
import { writeSync } from "node:fs";
import { SCALING, cpuMicrosOf } from "./scaling.ts";
import { KEYS, keyOf, millrace, randomKey, sqlite } from "./sides.ts";
import type { Side } from "./sides.ts";

const INPUT_RECORDS = 100_000;
const RESULT_KEYS = 10_000;
const SLICE_MS = 1_500;

/** The rate of `work`, which counts for `units`, in the last slice. The others are the warm-up. */
async function rateOf(units: number, workers: number, work: (worker: number) => unknown, slices = 2): Promise<number> {
  let rate = 0;
  for (let slice = 0; slice < slices; slice++) {
    const startMs = performance.now();
    let count = 0;
    const loop = async (_: unknown, worker: number): Promise<void> => {
      for (; performance.now() < startMs + SLICE_MS; count += units) await work(worker);
    };
    await Promise.all(Array.from({ length: workers }, loop));
    rate = (1_000 * count) / (performance.now() - startMs);
  }
  return rate;
}

async function project(side: Side, isEach: boolean, slices = 2): Promise<number> {
  let rate = 0;
  for (let slice = 0; slice < slices; slice++) {
    await side.appendInput(Array.from({ length: INPUT_RECORDS }, () => randomKey(RESULT_KEYS)));
    const startMs = performance.now();
    await side.project(isEach);
    rate = (1_000 * INPUT_RECORDS) / (performance.now() - startMs);
  }
  return rate;
}

async function fill(side: Side, count = KEYS, stride = 1): Promise<number> {
  for (let from = 0; from < count; from += 5_000)
    await side.putAll(Array.from({ length: 5_000 }, (_, at) => keyOf(((from + at) * stride) % count)));
  return 0;
}

/** A second handle's lookups warm the JIT, but not the cache of SQLite's first. */
async function uncached(side: Side, second: Side): Promise<number> {
  await second.lookUp(50_000);
  await second.close();
  execFileSync("find", [dir, "-type", "f", "-exec", "dd", "if={}", "iflag=nocache", "count=0", "status=none", ";"]);
  return (await cpuMicrosOf(1, () => side.lookUp(2_000))) / 2_000;
}

/** The CPU time of one listing of 100 keys, after a warm-up. */
async function list(count: (prefix: string) => Promise<number> | number): Promise<number> {
  const once = async (): Promise<void> => {
    if ((await count(randomKey(KEYS).slice(0, -2))) !== 100) throw new Error("a listing lacks keys");
  };
  await rateOf(1, 1, once);
  return cpuMicrosOf(10_000, once);
}

async function outbox(side: Side, savesPosition: boolean): Promise<number> {
  const round = await side.outbox(savesPosition);
  return rateOf(1, 1, () => round(keyOf(written++)));
}

const [name, step, dir] = process.argv.slice(2) as [string, string, string];
const openedMs = performance.now();
const open = name === "sqlite" ? sqlite : millrace;
const side = await open(dir);
let written = 0;
const STEPS: Readonly<Record<string, (dir: string) => Promise<number>>> = {
  append: () => rateOf(1, 1, () => side.append(keyOf(written++))),
  atomic: () => rateOf(1, 1, () => side.appendTwo(keyOf(written++))),
  "atomic-warm": () => rateOf(1, 1, () => side.appendTwo(keyOf(written++)), 5),
  "project-one-warm": () => project(side, false, 6),
  compacted: async () => (await side.compact(), rateOf(1_000, 1, () => side.lookUp(1_000))),
  uncached: async () => uncached(side, await open(dir)),
  keys: () => list(side.countKeys),
  entries: () => list(side.countEntries),
  outbox: () => outbox(side, true),
  "outbox-short": () => outbox(side, false),
  conditional: () => rateOf(1, 100, (worker) => side.appendIfUnchanged(keyOf(worker))),
  latest: () => rateOf(1_000, 1, () => side.lookUp(1_000)),
  "project-each": () => project(side, true),
  "project-one": () => project(side, false),
  fill: () => fill(side),
  "fill-scattered": () => fill(side, KEYS, 654_321),
  "fill-small": () => fill(side, 200_000),
  "fill-and-die": () => fill(side),
  reopen: async () => (await side.lookUp(1), performance.now() - openedMs),
};
writeSync(1, String(await (STEPS[step] ?? SCALING[step]!)(dir)));
if (step === "fill-and-die") process.kill(process.pid, "SIGKILL");
await side.close();
