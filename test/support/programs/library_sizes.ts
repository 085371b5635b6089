/** Prints the heap that the library keeps for each thing that a program repeats. Arguments as for state_sizes.ts. */
import { heapStats } from "bun:jsc";
import { openDatabase, openLog } from "../../../engine/embed/index.ts";

/** By then the directories of deleted topics are removed, and a read-only database has noticed. */
const SWEPT_MS = 4_000;
const [dir, countText, pattern = ""] = process.argv.slice(2) as [string, string, string?];
const db = await openDatabase(dir, { flush: "os", properties: { "log.segment.delete.delay.ms": 0 } });
const reader = await openDatabase(dir, { readOnly: true });
const shared = await db.topic("shared");
await shared.append({ key: "k", value: "v" });
let next = 0;

async function usedTopic(name: string): Promise<void> {
  const topic = await db.topic(name);
  await topic.append({ key: "k", value: "v" });
  await topic.get("k");
  await Array.fromAsync(topic.read());
}

const THINGS: Record<string, (name: string) => Promise<unknown>> = {
  "topic handle": () => db.topic("shared"),
  "position that is not saved": (name) => shared.position(name),
  "saved position": async (name) => (await shared.position(name)).save((await Array.fromAsync(shared.read()))[0]!),
  "finished read": () => Array.fromAsync(shared.read()),
  "abandoned read": () => shared.read()[Symbol.asyncIterator]().next(),
  "closed database handle": async () => {
    await using other = await openDatabase(dir, { flush: "os" });
    await Array.fromAsync((await other.topic("shared")).read());
  },
  "closed log": async () => (await openLog({ dir, topic: "shared", flush: "os" })).close(),
  "closed read-only log": async () => (await openLog({ dir, topic: "shared", readOnly: true })).close(),
  "closed directory": async (name) => {
    await using other = await openDatabase(`${dir}-more/${name}`, { flush: "os" });
    await (await other.topic("t")).append({ key: "k", value: "v" });
  },
  "closed log of its own topic": async (topic) => {
    await using log = await openLog({ dir, topic, flush: "os" });
    await log.append([{ value: "v" }]);
  },
  "topic in use": usedTopic,
  "deleted topic": (name) => usedTopic(name).then(() => db.deleteTopic(name)),
  "deleted topic with a read-only reader": async (name) => {
    await usedTopic(name);
    await Array.fromAsync((await reader.topic(name)).read());
    await db.deleteTopic(name);
  },
};

async function heapAfter(repeat: (name: string) => Promise<unknown>, count: number): Promise<number> {
  for (let made = 0; made < count; made++) await repeat(`job-${++next}`);
  await Bun.sleep(SWEPT_MS);
  for (let round = 0; round < 3; round++) await Bun.sleep((Bun.gc(true), 1));
  return heapStats().heapSize;
}

for (const [name, repeat] of Object.entries(THINGS).filter(([each]) => new RegExp(pattern).test(each))) {
  const count = Number(countText);
  const before = await heapAfter(repeat, count);
  const after = await heapAfter(repeat, count);
  console.log(JSON.stringify({ name, bytes: Math.round((after - before) / count) }));
}
await reader.close();
await db.close();
