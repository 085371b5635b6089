import { afterAll, expect, test } from "bun:test";
import { statSync } from "node:fs";
import { join } from "node:path";
import { partitionOfKey } from "../../../../engine/cluster/client/partitioner.ts";
import { openDatabase, openLog, startBroker } from "../../../../engine/embed/index.ts";
import { millrace } from "../../../support/programs/millrace.ts";
import { adminAt } from "../../../support/testing/clients.ts";
import { COMPACTED, codeOf, newFolder, open, range, removeFolders, valuesOf } from "./helpers.ts";

afterAll(removeFolders);

const WEEKS_AGO = Date.now() - 30 * 86_400_000;

test("topics are created, listed and deleted, and a new one inherits nothing", async () => {
  await using db = await open();
  const orders = await db.topic("orders");
  await db.topic("audit");
  await db
    .atomic()
    .save(await orders.position("p"), await orders.append({ key: "a", value: 1 }))
    .append(orders, { value: 2 })
    .commit();
  expect((await orders.get("a"))?.value).toBe(1);
  expect(db.listTopics()).toEqual(["audit", "orders"]);
  expect([await db.deleteTopic("orders"), await db.deleteTopic("orders")]).toEqual([true, false]);
  expect(await codeOf(orders.append({ value: 3 }))).toBe("UNKNOWN_TOPIC_OR_PARTITION");
  const again = await db.topic("orders");
  expect([await again.get("a"), (await again.position("p")).offsets]).toEqual([null, [0]]);
  expect(await codeOf(db.deleteTopic("__consumer_offsets"))).toBe("USAGE");
  expect(await codeOf(db.topic("orders", { partitions: 2 }))).toBe("USAGE");
});

test("values are JSON, text, bytes or a codec's, and keep every character", async () => {
  await using db = await open();
  const text = "\ufeffa\0\u{1f600}";
  const dates = {
    encode: (date: Date) => Buffer.from(date.toISOString()),
    decode: (bytes: Uint8Array) => new Date(Buffer.from(bytes).toString()),
  };
  for (const [values, value] of [
    ["json", { text }],
    ["text", text],
    ["bytes", Uint8Array.of(0, 255)],
    [dates, new Date(5)],
  ] as const) {
    const topic = await db.topic<unknown>(`t${db.listTopics().length}`, { values: values as "json" });
    const headers = { source: text, none: null };
    const address = await topic.append({ key: text, value, headers, timestamp: 7 });
    const expected = { ...address, key: text, value, headers, timestamp: 7 };
    expect([await topic.get(text), ...(await Array.fromAsync(topic.read()))]).toEqual([expected, expected]);
  }
  await expect(valuesOf((await db.topic("t1")).read())).rejects.toThrow("offset 0 of t1-0 cannot be decoded");
});

test.each([
  [{ Key: "k", value: 1 }, undefined, "Key: no such field"],
  [{ value: 1, partition: 0 }, undefined, "pass it as an option"],
  [{ key: "k" }, undefined, "needs a value"],
  [{ key: 1, value: 1 }, undefined, "key must be a string"],
  [{ key: "\ud800", value: 1 }, undefined, "lone surrogate"],
  [{ value: 1n }, undefined, "cannot be encoded"],
  [{ value: () => 1 }, undefined, "cannot be encoded"],
  [{ value: 1, headers: new Map([["a", "b"]]) }, undefined, "plain object"],
  [{ value: 1 }, { partition: 1 }, "no partition 1"],
  [{ value: 1 }, { ifLastOffset: null }, "same key"],
  [{ key: "k", value: 1 }, { ifLastOffset: undefined }, "is undefined"],
  [{ key: "k", value: 1 }, { ifEndOffset: null }, "whole number"],
  [{ key: "k", value: 1 }, { expected: 1 }, "no such option"],
])("bad append %#", async (record, options, message) => {
  await using db = await open();
  const topic = await db.topic("t");
  await expect(topic.append([{ key: "k", value: 0 }, record as never], options as never)).rejects.toThrow(message);
  expect(topic.endOffset()).toBe(0);
});

test("keys are routed as by Kafka's Java client, also in a record that is appended again", async () => {
  await using db = await open();
  const from = await db.topic("from", { partitions: 2 });
  const to = await db.topic("to", { partitions: 7 });
  await from.append(range(0, 50).map((n) => ({ key: `k${n}`, value: n })));
  const records = await Array.fromAsync(from.read());
  const expected = records.map(({ key }) => partitionOfKey(Buffer.from(key!), 7));
  expect((await to.append(records)).map(({ partition }) => partition)).toEqual(expected);
});

test("records are kept until a retention is configured, also by a later openLog", async () => {
  const dir = newFolder();
  const old = [{ key: "k", value: "1", timestamp: WEEKS_AGO }];
  {
    await using log = await openLog({ dir, topic: "of-log" });
    await log.append(old);
  }
  {
    await using db = await open(dir);
    const ofLog = await db.topic("of-log");
    const own = await db.topic("own");
    await own.append(old);
    await Promise.all([ofLog.cleanUp(), own.cleanUp()]);
    expect([ofLog.startOffset(), own.startOffset()]).toEqual([0, 0]);
  }
  await using _log = await openLog({ dir, topic: "own" });
  await using db = await openDatabase(dir);
  const own = await db.topic("own");
  await own.cleanUp();
  expect((await own.get("k"))?.value).toBe("1");
  await (await db.topic("own", { config: { "retention.ms": 1_000 } })).cleanUp();
  expect([own.startOffset(), await own.get("k"), await valuesOf(own.read())]).toEqual([1, null, []]);
  await own.append({ key: "k", value: "2" }, { ifLastOffset: null });
});

test("cleanUp compacts up to the last record, whatever the dirty ratio", async () => {
  await using db = await open();
  const topic = await db.topic<number>("t", { config: COMPACTED });
  await topic.append(range(0, 100).map((n) => ({ key: `k${n}`, value: n })));
  await topic.cleanUp();
  await topic.append({ key: "k0", value: 100 });
  await topic.cleanUp();
  expect(await valuesOf(topic.read())).toEqual(range(1, 101));
});

test("a backup of an open database restores its records and positions", async () => {
  const dir = newFolder();
  const folder = newFolder();
  const restored = newFolder();
  await using db = await open(dir);
  const topic = await db.topic<number>("t");
  const addresses = await topic.append(range(0, 3_000).map((n) => ({ key: "k", value: n })));
  await topic.get("k");
  await db
    .atomic()
    .append(topic, { key: "k", value: -1 })
    .save(await topic.position("p"), addresses)
    .commit();
  expect(await db.backup(folder)).toMatchObject({ id: 1 });
  expect(statSync(folder).mode & 0o077).toBe(0);
  expect(await codeOf(db.backup(join(dir, "inside")))).toBe("USAGE");
  expect((await millrace(["restore", folder, restored])).code).toBe(0);
  await using copy = await open(restored);
  const again = await copy.topic("t");
  expect([(await again.get("k"))?.value, (await again.position("p")).offsets]).toEqual([-1, [3_000]]);
});

test("close waits for pending writes, and leaves other handles open", async () => {
  const dir = newFolder();
  const one = await openDatabase(dir);
  const other = await openDatabase(dir);
  const a = await one.topic("t", { partitions: 2 });
  const b = await other.topic("t");
  const pending = [
    a.append({ key: "x", value: 1 }, { ifLastOffset: null }),
    a.append(range(0, 9).map((n) => ({ key: `${n}`, value: n }))),
  ];
  await one.close();
  expect(await codeOf(a.append({ value: 2 }))).toBe("USAGE");
  pending.push(b.append({ key: "y", value: 3 }, { ifLastOffset: null }));
  await other.close();
  await Promise.all(pending);
  await using again = await open(dir);
  expect(await valuesOf((await again.topic("t")).read())).toHaveLength(11);
});

test.each([
  ["deleteTopic", "commit"],
  ["deleteTopic", "os"],
  ["a Kafka client", "commit"],
  ["a Kafka client", "os"],
] as const)("%s fails no write to other topics, flush %s", async (deleter, flush) => {
  const dir = newFolder();
  await using db = await open(dir, { flush });
  await using broker = await startBroker({ dir, port: 0 });
  await using admin = await adminAt([`127.0.0.1:${broker.port}`]);
  const remove = () =>
    deleter === "deleteTopic" ? db.deleteTopic("tenant") : admin.deleteTopics({ topics: ["tenant"] });
  const audit = await db.topic("audit");
  const other = await db.topic("other");
  const write = (topic: typeof audit) => db.atomic().append(topic, { value: 1 }).append(audit, { value: 1 }).commit();
  const outcomes = new Set<unknown>();
  for (let round = 0; round < 8; round++) {
    const tenant = await db.topic("tenant");
    await write(tenant);
    const loop = async () => {
      while (db.listTopics().includes("tenant"))
        outcomes.add((await Promise.all([tenant, other].map(write).map(codeOf)))[1]);
    };
    await Promise.all([loop(), write(other).then(loop), remove()]);
  }
  expect([...outcomes]).toEqual(["nothing"]);
});
