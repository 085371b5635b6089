/** What a long-running program can pile up in the library. */
import { afterAll, expect, spyOn, test } from "bun:test";
import { MEMTABLES } from "../../../../engine/database/keys/memtable_budget.ts";
import { openDatabase } from "../../../../engine/embed/index.ts";
import { until } from "../../../support/programs/until.ts";
import { newFolder, removeFolders } from "../folders.ts";
import { range } from "./helpers.ts";

afterAll(removeFolders);

const ROUNDS = 12;

function liveCount(className: string): number {
  const { nodeClassNames, nodes } = Bun.generateHeapSnapshot();
  const wanted = nodeClassNames.indexOf(className);
  return nodes.filter((value, at) => at % 4 === 2 && value === wanted).length;
}

/** The collector scans stacks conservatively, so a few may stay. */
async function expectFreed(className: string, repeat: (name: string) => Promise<unknown>): Promise<void> {
  const before = liveCount(className);
  for (const at of range(0, ROUNDS)) await repeat(`n${at}`);
  await until(`the end of each ${className}`, () => liveCount(className) - before < ROUNDS / 2);
  expect(liveCount(className) - before).toBeLessThan(ROUNDS / 2);
}

test("a directory that was closed is forgotten", () =>
  expectFreed("Store", async () => (await openDatabase(newFolder(), { flush: "os" })).close()));

test("a deleted topic is forgotten by the databases that have read it", async () => {
  const dir = newFolder();
  await using db = await openDatabase(dir, { flush: "os" });
  await using reader = await openDatabase(dir, { readOnly: true });
  await expectFreed("LogReader", async (name) => {
    await (await db.topic(name)).append({ key: "k", value: 1 });
    for (const each of [db, reader]) await Array.fromAsync((await each.topic(name)).read());
    await db.deleteTopic(name);
  });
});

test("the key indexes of many topics share one limit, and still find every key", async () => {
  const limit = MEMTABLES.bytes + 100_000;
  using _ = spyOn(MEMTABLES, "limitBytes").mockReturnValue(limit);
  const db = await openDatabase(newFolder(), { flush: "os" });
  const topics = await Promise.all(range(0, 8).map((at) => db.topic<number>(`t${at}`)));
  for (const round of range(0, 2)) {
    for (const topic of topics) {
      await topic.append(range(0, 300).map((at) => ({ key: `k${round}-${at}`, value: at })));
      await topic.get("k0-0");
      await topic.get(`k${round}-299`);
      expect(MEMTABLES.bytes).toBeWithin(limit - 100_000 + 1, limit);
    }
  }
  for (const topic of topics) expect(await Array.fromAsync(topic.keys())).toHaveLength(600);
  await db.close();
  expect(MEMTABLES.bytes).toBe(limit - 100_000);
});

test("new positions and topics are refused at their limits, and the others go on", async () => {
  const properties = { "state.memory.bytes": 1 << 20, "offsets.topic.num.partitions": 1 };
  await using db = await openDatabase(newFolder(), { flush: "os", properties });
  const topic = await db.topic("t");
  await topic.append({ value: 1 });
  const [record] = await Array.fromAsync(topic.read());
  const save = async (name: string) => (await topic.position(name)).save(record!);
  const saveAll = async () => {
    for (const at of range(0, 100)) await save(`${at}`.padEnd(10_000));
  };
  await expect(saveAll()).rejects.toThrow(/filled their 256 KiB of memory.*raise state.memory.bytes/);
  await save("0".padEnd(10_000));
  await expect(db.topic("wide", { partitions: 64 })).rejects.toThrow("max.broker.partitions is 64");
});
