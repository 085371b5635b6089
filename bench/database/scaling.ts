/** The steps of bench/database.ts that compare Millrace with itself at two sizes, or measure its memory. */
import { openDatabase } from "millrace";
import type { Topic, TopicReadOptions } from "millrace";
import { median } from "../../engine/tools/bench/statistics.ts";

const MANY_KEYS = 10_000_000;
const PAIRS = 7;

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

async function fill(topic: Topic<unknown>, count: number, keyOf: (n: number) => string): Promise<number> {
  for (let from = 0; from < count; from += 1_000) {
    await topic.append(Array.from({ length: 1_000 }, (_, at) => ({ key: keyOf(from + at), value: at })));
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
  import: step((topic) => fill(topic, MANY_KEYS, scatteredKey)),
  memory: step(async (topic) => {
    for (let n = 0; n < MANY_KEYS; n += 100)
      if ((await topic.get(scatteredKey(n))) === null) throw new Error("a key is missing");
    return process.resourceUsage().maxRSS / 1_024;
  }),
};
