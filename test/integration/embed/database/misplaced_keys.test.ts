/** Keys that are not in the partition which their hash selects. */
import { afterAll, expect, test } from "bun:test";
import { partitionOfKey } from "../../../../engine/cluster/client/partitioner.ts";
import { openDatabase, startBroker } from "../../../../engine/embed/index.ts";
import { adminAt } from "../../../support/testing/clients.ts";
import { until } from "../../../support/programs/until.ts";
import { COMPACTED, codeOf, newFolder, open, range, removeFolders, valuesOf } from "./helpers.ts";

afterAll(removeFolders);

const KEYS = range(0, 12).map((at) => `key-${at}`);
const ROUTED = partitionOfKey(Buffer.from("k"), 3);
const OTHER = { partition: (ROUTED + 1) % 3 };

test("keys are found, updated and deleted after partitions were added, also by an earlier reader", async () => {
  const dir = newFolder();
  await using db = await open(dir);
  const topic = await db.topic("t");
  await topic.append([...KEYS, ...KEYS].map((key) => ({ key, value: "old" })));
  await using reader = await openDatabase(dir, { readOnly: true });
  const read = await reader.topic("t");
  {
    await using broker = await startBroker({ dir, port: 0 });
    await using admin = await adminAt([`127.0.0.1:${broker.port}`]);
    await admin.createPartitions({ topicPartitions: [{ topic: "t", count: 4 }] });
  }
  for (const key of KEYS) {
    const found = await topic.get(key);
    expect(found?.value).toBe("old");
    expect(await codeOf(topic.append({ key, value: "again" }, { ifLastOffset: null }))).toBe("CONFLICT");
    expect(await codeOf(db.atomic().check(topic, key, { ifLastOffset: null }).commit())).toBe("CONFLICT");
    await topic.append({ key, value: "new" }, { ifLastOffset: found!.offset });
    expect(await codeOf(topic.append({ key, value: "stale" }, { ifLastOffset: found!.offset }))).toBe("CONFLICT");
    expect([(await topic.get(key))?.value, (await read.get(key))?.value]).toEqual(["new", "new"]);
    expect((await valuesOf(topic.read({ key }))).sort()).toEqual(["new", "old", "old"]);
  }
  expect(await valuesOf(topic.entries())).toEqual(KEYS.map(() => "new"));
  await topic.append(KEYS.map((key) => ({ key, value: null })));
  expect(await Promise.all(KEYS.map((key) => topic.get(key)))).toEqual(KEYS.map(() => null));
  expect(await Array.fromAsync(topic.keys())).toEqual([]);
});

test("a key that another partitioner placed is found and followed", async () => {
  await using db = await open();
  const topic = await db.topic("t", { partitions: 3 });
  const follower = topic.follow({ key: "k" });
  const first = follower.next();
  expect(await topic.get("k")).toBeNull();
  const appended = topic.append({ key: "k", value: 1 }, OTHER);
  expect(await codeOf(topic.append({ key: "k", value: 2 }, { ifLastOffset: null }))).toBe("CONFLICT");
  expect(await topic.get("k")).toMatchObject({ ...(await appended), value: 1 });
  expect([(await first).value?.value, await valuesOf(topic.read({ key: "k", from: 0 }))]).toEqual([1, [1]]);
  expect(await topic.get("k", { partition: ROUTED })).toBeNull();
  await follower.return();
});

test("a key in several partitions is refused if its latest record or an offset is in doubt", async () => {
  await using db = await open();
  const topic = await db.topic("t", { partitions: 3 });
  await topic.append({ key: "k", value: null, timestamp: 1 });
  await topic.append({ key: "k", value: "newer", timestamp: 2 }, OTHER);
  await expect(topic.get("k")).rejects.toThrow("name a partition");
  expect(await codeOf(topic.append({ key: "k", value: 1 }, { ifLastOffset: null }))).toBe("USAGE");
  expect(await codeOf(valuesOf(topic.read({ key: "k", from: 0 })))).toBe("USAGE");
  const { offset } = await topic.append({ key: "k", value: "newer", timestamp: 3 }, OTHER);
  expect((await topic.append({ key: "k", value: "newest" })).offset).toBe(offset);
  expect((await topic.get("k"))?.value).toBe("newest");
  expect(await codeOf(topic.append({ key: "k", value: "stale" }, { ifLastOffset: offset }))).toBe("USAGE");
});

test.each(["producer", "gzip"])("a deleted key stays deleted after compaction; compression %s", async (compression) => {
  await using db = await open();
  const config = { ...COMPACTED, "delete.retention.ms": 0, "compression.type": compression };
  const topic = await db.topic("t", { partitions: 3, config });
  const deletions = [
    () => topic.append([{ key: "k", value: null }]),
    () => db.atomic().append(topic, { key: "k", value: null }).commit(),
  ];
  for (const remove of deletions) {
    const [, addresses] = await Promise.all([topic.append({ key: "k", value: "old" }, OTHER), remove()]);
    expect(addresses).toMatchObject([{ partition: ROUTED }]);
    await until("the removal of the tombstone", async () => {
      await topic.append({ key: "other", value: 1 }, { partition: ROUTED });
      await topic.cleanUp();
      return (await valuesOf(topic.read({ key: "k", partition: ROUTED }))).length === 0;
    });
    expect([await topic.get("k"), await Array.fromAsync(topic.keys())]).toEqual([null, ["other"]]);
  }
});

test("a deletion reaches other partitions only if its conditions hold and it names none", async () => {
  await using db = await open();
  const topic = await db.topic("t", { partitions: 3 });
  const old = await topic.append({ key: "k", value: "old", timestamp: 1 }, OTHER);
  expect(await codeOf(topic.append({ key: "k", value: null }, { ifLastOffset: null }))).toBe("CONFLICT");
  await topic.append([{ value: "filler" }, { key: "k", value: null }], { partition: (ROUTED + 2) % 3 });
  expect(await valuesOf(topic.read(OTHER))).toEqual(["old"]);
  const deleted = await topic.append({ key: "k", value: null });
  expect([await valuesOf(topic.read(OTHER)), deleted.offset]).toEqual([["old", null], old.offset]);
  expect(await codeOf(topic.append({ key: "k", value: "stale" }, { ifLastOffset: old.offset }))).toBe("USAGE");
});

test("a key that one write deletes and stores again ends with its value", async () => {
  await using db = await open();
  const topic = await db.topic("t", { partitions: 3 });
  for (const partition of [0, 1, 2]) await topic.append({ key: "k", value: "old", timestamp: 1 }, { partition });
  await topic.append([null, "new"].map((value) => ({ key: "k", value })));
  expect(await valuesOf(topic.read())).toEqual(["old", "old", "old", null, null, null, "new"]);
  const { offset } = (await topic.get("k"))!;
  await topic.append({ key: "k", value: "newer" }, { ifLastOffset: offset });
});
