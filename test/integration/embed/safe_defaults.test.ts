/** What the library does when the program has set nothing. */
import { afterAll, expect, test } from "bun:test";
import { existsSync } from "node:fs";
import { pathToFileURL } from "node:url";
import { checkDatabase, openDatabase, openLog, startBroker } from "../../../engine/embed/index.ts";
import { transactionsIn } from "../../support/kafka_transactions.ts";
import { until } from "../../support/programs/until.ts";
import { adminAt } from "../../support/testing/clients.ts";
import { copyOf } from "./database/helpers.ts";
import { codeOf, newFolder, removeFolders, values } from "./folders.ts";

afterAll(removeFolders);

const SOON = {
  "log.initial.task.delay.ms": 0,
  "log.retention.check.interval.ms": 10,
  "log.retention.confirmed.timestamp": 9e15,
};
const OLD = { value: "old", timestamp: 1 };

/** Resolves when retention has been over all topics. */
async function retentionPasses(dir: string): Promise<void> {
  await using log = await openLog({ dir, topic: "expiring", config: { "retention.ms": 1_000 } });
  for (const _ of [1, 2, 3]) {
    await log.append(OLD);
    await until("retention", () => log.logStartOffset === log.highWatermark);
  }
}

test.each([
  ["openLog", (dir: string) => openLog({ dir, topic: "first", properties: SOON })],
  ["openDatabase", (dir: string) => openDatabase(dir, { properties: SOON })],
  ["startBroker", (dir: string) => startBroker({ dir, port: 0, properties: SOON })],
])("a topic without a retention keeps its records if %s comes first", async (_, openFirst) => {
  const dir = newFolder();
  await using _first = await openFirst(dir);
  await using broker = await startBroker({ dir, port: 0 });
  await using admin = await adminAt([`127.0.0.1:${broker.port}`]);
  await admin.createTopics({ topics: [{ topic: "t" }] });
  await using log = await openLog({ dir, topic: "t" });
  await log.append(OLD);
  await retentionPasses(dir);
  expect(await values(log.read())).toEqual(["old"]);
  expect(await codeOf(openLog({ dir, topic: "t", properties: { "log.retention.hours": 168 } }))).toBe("USAGE");
});

test("under a retention of seven days, a topic that openLog created without one keeps its records", async () => {
  const dir = newFolder();
  await (await openLog({ dir, topic: "kept" })).close();
  await using later = await openLog({ dir, topic: "later", properties: { ...SOON, "log.retention.hours": 168 } });
  await using kept = await openLog({ dir, topic: "kept" });
  for (const log of [kept, later]) await log.append(OLD);
  await retentionPasses(dir);
  expect([await values(kept.read()), await values(later.read())]).toEqual([["old"], []]);
});

test("openLog reads committed records unless it is asked for more", async () => {
  const dir = newFolder();
  await using log = await openLog({ dir, topic: "t" });
  await using client = await transactionsIn(dir);
  await (await client.begin(["aborted"])).abort();
  await log.append({ value: "plain" });
  await client.begin(["open"]);
  await using reader = await openLog({ dir, topic: "t", readOnly: true });
  for (const each of [log, reader]) {
    expect(await values(each.read())).toEqual(["plain"]);
    expect(await values(each.read({ isolation: "uncommitted" }))).toEqual(['"aborted"', "plain", '"open"']);
  }
});

test("openLog ends the atomic write that a crash has left open, which would hide its appends", async () => {
  const dir = newFolder();
  await using _log = await openLog({ dir, topic: "t" });
  await using client = await transactionsIn(dir);
  await client.begin(["open"], "millrace-embedded");
  await using log = await openLog({ dir: copyOf(dir), topic: "t" });
  await log.append({ value: "later" });
  expect(await values(log.read())).toEqual(["later"]);
});

test("JSON refuses what it would store as null, at any depth", async () => {
  await using db = await openDatabase(newFolder(), { flush: "os" });
  const topic = await db.topic("t");
  for (const part of [NaN, Infinity, -Infinity, new Date(NaN), Object(NaN), { toJSON: (): number => NaN }]) {
    await expect(topic.append({ value: { order: { total: part } } })).rejects.toThrow('in "total" as null');
    expect(await codeOf(topic.append({ value: [1, part] }))).toBe("USAGE");
  }
  await topic.append({ key: "k", value: { none: null, text: "null", at: new Date(0) } });
  expect((await topic.get("k"))?.value).toEqual({ none: null, text: "null", at: "1970-01-01T00:00:00.000Z" });
});

test.each(["postgres://ann:secret@localhost/shop", "kafka://localhost:9092", "file:shop.db", "file:///shop"])(
  "the URL %s is refused",
  async (dir) => {
    const calls = [
      () => openDatabase(dir),
      () => openDatabase(dir, { readOnly: true }),
      () => openLog({ dir, topic: "t" }),
      () => openLog({ dir, topic: "t", readOnly: true }),
      () => startBroker({ dir, port: 0 }),
      () => checkDatabase(dir),
    ];
    for (const call of calls) await expect(call()).rejects.toThrow(/^"\w+:\/*\.\.\." is a URL/);
    expect(existsSync(dir)).toBe(false);
  },
);

test("a URL object is refused", async () => {
  const dir = pathToFileURL(newFolder()) as never;
  const calls = [openDatabase(dir), openLog({ dir, topic: "t" }), startBroker({ dir, port: 0 })];
  expect(await Promise.all(calls.map(codeOf))).toEqual(["USAGE", "USAGE", "USAGE"]);
});
