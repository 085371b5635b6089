import { afterAll, expect, test } from "bun:test";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { Kafka, logLevel } from "kafkajs";
import { startBroker } from "../../../../engine/embed/index.ts";
import { until } from "../../../support/programs/until.ts";
import { COMPACTED, codeOf, newFolder, open, range, removeFolders, valuesOf } from "./helpers.ts";

afterAll(removeFolders);

test("a codec may reuse its output buffer", async () => {
  await using db = await open();
  const scratch = new Uint8Array(1);
  const values = { encode: (value: number) => scratch.fill(value), decode: (bytes: Uint8Array) => bytes[0]! };
  const topic = await db.topic("t", { values });
  await topic.append([1, 2, 3].map((value) => ({ value })));
  expect(await valuesOf(topic.read())).toEqual([1, 2, 3]);
});

test("a value that JSON would store as null or as an empty object is rejected", async () => {
  await using db = await open();
  const topic = await db.topic("t");
  for (const value of [NaN, Infinity, new Date(NaN), new Map([[1, 2]]), new Set([1])])
    expect(await codeOf(topic.append({ key: "k", value }))).toBe("USAGE");
  expect(topic.endOffset()).toBe(0);
});

test("the offset of a deleted record satisfies no condition", async () => {
  await using db = await open();
  const topic = await db.topic("t");
  const { offset } = await topic.append({ key: "k", value: 1 }, { ifLastOffset: null });
  await topic.deleteBefore(offset + 1);
  expect(await codeOf(topic.append({ key: "k", value: 2 }, { ifLastOffset: offset }))).toBe("CONFLICT");
});

test("a follower ends without an error if the database closes before its first record", async () => {
  const db = await open();
  const topic = await db.topic("t");
  const started = valuesOf(topic.follow());
  const unstarted = topic.follow();
  await db.close();
  expect([await started, await valuesOf(unstarted)]).toEqual([[], []]);
  expect(await codeOf(valuesOf(topic.follow()))).toBe("USAGE");
});

test("appends fail after the directory of one partition was removed", async () => {
  const dir = newFolder();
  const warnings = [] as string[];
  const logger = { debug() {}, info() {}, error() {}, warn: (text: string) => void warnings.push(text) };
  const db = await open(dir, { logger });
  const topic = await db.topic("t");
  await topic.append({ value: "old" });
  rmSync(join(dir, "t-0"), { recursive: true });
  await until("a warning", () => warnings.some((text) => text.includes("t-0 was removed")));
  expect(await codeOf(topic.append({ value: "lost" }))).toBe("KAFKA_STORAGE_ERROR");
  await db.close().catch(() => {});
});

test("a reopened database shows all of a write that a Kafka client's open transaction holds back", async () => {
  const dir = newFolder();
  await using broker = await startBroker({ dir, port: 0, flush: "os" });
  const brokers = [`127.0.0.1:${broker.port}`];
  const kafka = new Kafka({ brokers, logLevel: logLevel.NOTHING, retry: { initialRetryTime: 10 } });
  const producer = kafka.producer({ transactionalId: "other", idempotent: true, maxInFlightRequests: 1 });
  const before = await open(dir);
  const held = await before.topic("held");
  const free = await before.topic("free");
  await producer.connect();
  try {
    const transaction = await producer.transaction();
    await transaction.send({ topic: "held", messages: [{ key: "theirs", value: "0" }] });
    await before.atomic().append(held, { key: "k", value: 1 }).append(free, { key: "k", value: 1 }).commit();
    await before.close();

    await using after = await open(dir);
    const topic = await after.topic("held");
    const latest = topic.get("k");
    const all = valuesOf(topic.read());
    const stop = new AbortController();
    const aborted = valuesOf(topic.read({ signal: stop.signal })).catch((error: unknown) => error);
    const followed = valuesOf(topic.follow({ signal: stop.signal }));
    stop.abort("enough");
    expect([await aborted, await followed]).toEqual(["enough", []]);
    await transaction.abort();
    expect([(await latest)?.value, await all]).toEqual([1, [1]]);
  } finally {
    await producer.disconnect();
  }
});

test("no reader sees half of an atomic write", async () => {
  await using db = await open(newFolder(), { flush: "commit" });
  const topic = await db.topic<number>("t", { partitions: 2 });
  const valueIn = async (partition: number) => (await topic.get("k", { partition }))?.value ?? 0;
  const rounds = 100;
  const torn: string[] = [];
  const watch = async (partition: number) => {
    for await (const { value } of topic.follow({ partition, limit: rounds })) {
      const [other, all] = await Promise.all([valueIn(1 - partition), valuesOf(topic.read())]);
      if (other < value || all.length % 2 !== 0) torn.push(`${value}: ${other} of ${all.length}`);
    }
  };
  const watching = Promise.all([watch(0), watch(1)]);
  for (let value = 1; value <= rounds; value++) {
    const record = { key: "k", value };
    await db.atomic().append(topic, record, { partition: 0 }).append(topic, record, { partition: 1 }).commit();
  }
  await watching;
  expect(torn).toEqual([]);
}, 60_000);

test("the timestamp of a transaction marker does not bound a read", async () => {
  await using db = await open();
  const topic = await db.topic("t");
  const other = await db.topic("other");
  await db.atomic().append(topic, { value: "a", timestamp: 1_000 }).append(other, { value: 0 }).commit();
  await topic.append({ value: "b", timestamp: 2_000 });
  await topic.append({ value: "c", timestamp: 3_000 });
  expect(await valuesOf(topic.read({ until: 2_500 }))).toEqual(["a", "b"]);
  expect(await valuesOf(topic.read({ since: 2_500 }))).toEqual(["c"]);
  expect(await valuesOf(topic.read({ since: 3_500 }))).toEqual([]);
});

test("a read throws if compaction replaces its records with ones beyond its end", async () => {
  await using db = await open();
  const topic = await db.topic("t", { config: COMPACTED });
  const overwrite = async () => {
    for (const key of range(0, 8)) await topic.append({ key: String(key), value: "x".repeat(500_000) });
    await topic.cleanUp();
  };
  await overwrite();
  const reader = topic.read();
  await reader.next();
  await overwrite();
  expect(await codeOf(valuesOf(reader))).toBe("OFFSET_OUT_OF_RANGE");
  expect(await valuesOf(topic.read())).toHaveLength(8);
});

test("lookups and conditions continue through dropIndex", async () => {
  await using db = await open();
  const topic = await db.topic("t");
  await topic.append(range(0, 5_000).map((value) => ({ key: `k${value}`, value })));
  const [found, appended] = await Promise.all([
    topic.get("k1"),
    topic.append({ key: "new", value: 0 }, { ifLastOffset: null }),
    Promise.resolve().then(() => topic.dropIndex()),
  ]);
  expect([found?.value, appended.offset]).toEqual([1, 5_000]);
});
