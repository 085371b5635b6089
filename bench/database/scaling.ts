/** The steps of the database suite that compare Millrace with itself at two sizes, or measure its memory and disk use. */
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { openDatabase } from "millrace";
import type { Topic, TopicReadOptions } from "millrace";
import { median } from "../../engine/tools/bench/statistics.ts";
import { keyOf } from "./sides.ts";

const MANY_KEYS = 10_000_000;
const PAIRS = 7;
/** The first makes the cleaner run, and the others leave it more and more to tolerate. */
const BURSTS = [1_000_000, 15_000, 280_000, 60_000];
/** The cleaner looks every 15 s. */
const REST_MS = 17_000;

/** A permutation, so that keys arrive in no order. */
const scatteredKey = (n: number): string => `user-${(n * 7_654_321) % MANY_KEYS}`;

export async function cpuMicrosOf(count: number, work: () => unknown): Promise<number> {
  const before = process.cpuUsage();
  for (let left = count; left > 0; left--) await work();
  const { system, user } = process.cpuUsage(before);
  return (system + user) / count;
}

async function cpuRatio(one: () => unknown, other: () => unknown): Promise<number> {
  const pair = async (): Promise<number> => (await cpuMicrosOf(500, one)) / (await cpuMicrosOf(500, other));
  return median(await Array.fromAsync({ length: PAIRS }, pair));
}

async function fill(topic: Topic<unknown>, count: number, keyAt: (n: number) => string): Promise<number> {
  for (let from = 0; from < count; from += 1_000) {
    await topic.append(Array.from({ length: 1_000 }, (_, at) => ({ key: keyAt(from + at), value: at })));
  }
  return count;
}

async function pageRatio(topic: Topic<unknown>, options: TopicReadOptions): Promise<number> {
  await fill(topic, 1_001_000, (n) => (n % 1_001 === 0 ? "short" : "long"));
  const page = (key: string) => () => Array.fromAsync(topic.read({ key, ...options }));
  return cpuRatio(page("long"), page("short"));
}

function step(
  work: (topic: Topic<unknown>, other: Topic<unknown>) => Promise<number>,
): (dir: string) => Promise<number> {
  return async (dir) => {
    await using db = await openDatabase(dir);
    return await work(await db.topic("scaling"), await db.topic("other"));
  };
}

function bytesOnDisk(dir: string): number {
  const names = readdirSync(dir, { recursive: true, encoding: "utf8" });
  return names.reduce(
    (sum, name) => sum + 512 * (statSync(join(dir, name), { throwIfNoEntry: false })?.blocks ?? 0),
    0,
  );
}

async function bytesAtRest(dir: string): Promise<number> {
  for (let before = -1; ; await sleep(REST_MS)) {
    const bytes = bytesOnDisk(dir);
    if (bytes === before) return bytes;
    before = bytes;
  }
}

/** The MiB that a whole directory takes at most, at rest after each burst of overwrites. It never calls `cleanUp`. */
function diskAfterOverwrites(keyCount: number, recordsPerWrite: number): (dir: string) => Promise<number> {
  return async (dir) => {
    await using db = await openDatabase(dir);
    const options = { values: "text", config: { "cleanup.policy": "compact" } } as const;
    const topic = await db.topic("sessions", options);
    const other = await db.topic("counter", options);
    let written = 0;
    const record = () => ({ key: keyOf(written++ % keyCount), value: "v".repeat(100) });
    const write = (): Promise<unknown> =>
      recordsPerWrite > 1
        ? topic.append(Array.from({ length: recordsPerWrite }, record))
        : db
            .atomic()
            .append(topic, record())
            .append(other, { key: "writes", value: String(written) })
            .commit();
    let most = 0;
    for (const burst of BURSTS) {
      for (const end = written + burst; written < end;) {
        await Promise.all(Array.from({ length: 1_000 / recordsPerWrite }, write));
        await topic.get(keyOf(0));
      }
      most = Math.max(most, await bytesAtRest(dir));
    }
    return most / 2 ** 20;
  };
}

export const SCALING: Readonly<Record<string, (dir: string) => Promise<number>>> = {
  "first-page": step((topic) => pageRatio(topic, { limit: 10 })),
  "last-page": step((topic) => pageRatio(topic, { last: 10 })),
  followers: step((followed, alone) => {
    for (let n = 0; n < 1_000; n++) void followed.follow({ key: `idle-${n}` }).next();
    const record = { key: "busy", value: 1 };
    return cpuRatio(
      () => followed.append(record),
      () => alone.append(record),
    );
  }),
  "disk-few": diskAfterOverwrites(1_000, 1_000),
  "disk-many": diskAfterOverwrites(500_000, 1_000),
  "disk-few-atomic": diskAfterOverwrites(1_000, 1),
  "disk-many-atomic": diskAfterOverwrites(500_000, 1),
  import: step((topic) => fill(topic, MANY_KEYS, scatteredKey)),
  memory: step(async (topic) => {
    for (let n = 0; n < MANY_KEYS; n += 100)
      if ((await topic.get(scatteredKey(n))) === null) throw new Error("a key is missing");
    return process.resourceUsage().maxRSS / 1_024;
  }),
};
