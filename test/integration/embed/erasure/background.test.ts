/** What a database or a node does by itself, driven by the test kit's clock. */
import { afterAll, describe, expect, test } from "bun:test";
import { Kafka, logLevel } from "kafkajs";
import { openOn } from "../../../../engine/embed/database/database.ts";
import { streamHandler } from "../../../../engine/embed/index.ts";
import type { Topic } from "../../../../engine/embed/index.ts";
import { systemMachine } from "../../../../engine/embed/machine.ts";
import { testBroker, testDatabase } from "../../../../engine/embed/testing/index.ts";
import type { TestClock } from "../../../../engine/embed/testing/index.ts";
import { LeapingClock } from "../../../../engine/io/leaping_clock.ts";
import { recordsOf, valuesOf } from "../../../support/connection/erasure_contract.ts";
import { filesWith } from "../../../support/connection/holders.ts";
import { nodesIn } from "../../../support/connection/places.ts";
import { range } from "../../../support/connection/queue_contract.ts";
import { until } from "../../../support/programs/until.ts";
import { requestsTo, statusOf } from "../../../support/streams/requests.ts";
import { newFolder, removeFolders } from "../folders.ts";

afterAll(removeFolders);

const MINUTE = 60_000;
const HOUR = 3_600_000;
const KEY = "erase-me@example.org";

async function embedded() {
  const db = await testDatabase();
  return { db, clock: db.clock, [Symbol.asyncDispose]: () => db.close() };
}

async function connected() {
  const broker = await testBroker();
  const db = await broker.connect();
  return { db, clock: broker.clock, [Symbol.asyncDispose]: () => db.close().then(() => broker.close()) };
}

const untilTicking = (clock: TestClock, what: string, holds: () => boolean | Promise<boolean>) =>
  until(what, () => clock.advance(500).then(holds));

describe.each([
  ["testDatabase", embedded],
  ["a test broker", connected],
])("%s", (_, start) => {
  test("each write puts off the expiry of an idle stream, whatever its timestamp", async () => {
    await using kit = await start();
    const { clock, db } = kit;
    const topic = await db.topic("t");
    const keys = () => Array.fromAsync(topic.keys());
    await topic.append(recordsOf("quiet=1", "busy=1", "backdated=1"));
    for (const key of await keys()) await topic.expire(key, { after: HOUR });
    await clock.advance(40 * MINUTE);
    await topic.append({ key: "busy", value: 2, timestamp: clock.now() });
    await topic.append({ key: "backdated", value: 2, timestamp: 0 });
    await clock.advance(21 * MINUTE);
    await untilTicking(clock, "one has expired", async () => (await keys()).length < 3);
    expect(await keys()).toEqual(["backdated", "busy"]);
    await clock.advance(40 * MINUTE);
    await untilTicking(clock, "two have expired", async () => (await keys()).length < 2);
    expect(await valuesOf(topic)).toEqual(["backdated=1", 2]);
    await clock.advance(21 * MINUTE);
    await untilTicking(clock, "all have expired", async () => (await keys()).length === 0);
  });

  test("a read over HTTP puts off an expiry", async () => {
    await using kit = await start();
    const { clock, db } = kit;
    const http = requestsTo("http://localhost/streams", streamHandler(db, { authorize: () => true }).fetch);
    for (const key of ["read", "unread"]) await http.put(`t/${key}`, "1", { "stream-ttl": "3600" });
    const topic = await db.topic("t");
    const keys = () => Array.fromAsync(topic.keys());
    await clock.advance(40 * MINUTE);
    const end = await topic.endOffset();
    expect(await http.text("t/read")).toBe("[1]");
    await until("the renewal", async () => (await topic.endOffset()) > end);
    await clock.advance(21 * MINUTE);
    await untilTicking(clock, "one has expired", async () => (await keys()).length < 2);
    await clock.advance(38 * MINUTE);
    expect([await keys(), await statusOf(http.call("HEAD", "t/read"))]).toEqual([["read"], 200]);
    await clock.advance(5 * MINUTE);
    await untilTicking(clock, "both have expired", async () => (await keys()).length === 0);
  });

  test("thousands of streams expire at once, and an erased one does not take its successor along", async () => {
    await using kit = await start();
    const { clock, db } = kit;
    const topic = await db.topic("t", { config: { "max.message.bytes": 20_000 } });
    const at = clock.now() + HOUR;
    await Promise.all(range(2_000).flatMap((key) => [topic.append({ key: `${key}`, value: key })]));
    await Promise.all(range(2_000).map((key) => topic.expire(`${key}`, { at })));
    await topic.erase("7");
    await topic.append({ key: "7", value: "anew" });
    await clock.advance(HOUR);
    await untilTicking(clock, "they have expired", async () => (await valuesOf(topic, { limit: 2 })).length < 2);
    expect(await valuesOf(topic)).toEqual(["anew"]);
  });
});

test("what has expired while a database was closed is gone when it opens, unless its clock may be wrong", async () => {
  const dir = newFolder();
  const clock = new LeapingClock();
  const run = async (work: (topic: Topic<unknown>) => Promise<unknown>) => {
    await using db = await openOn(dir, {}, { ...systemMachine(undefined), clock });
    const topic = await db.topic("t");
    const keys = await Array.fromAsync(topic.keys());
    await work(topic);
    return keys;
  };
  const add = (key: string, after: number) => (topic: Topic<unknown>) =>
    Promise.all([topic.append({ key, value: 1 }), topic.expire(key, { after })]);
  await run((topic) => Promise.all([add("short", MINUTE)(topic), add("long", 24 * HOUR)(topic)]));
  clock.leap(2 * MINUTE);
  expect(await run(async () => {})).toEqual(["long"]);
  clock.leap(365 * 24 * HOUR);
  expect(await run(add("new", MINUTE))).toEqual(["long"]);
  clock.leap(2 * MINUTE);
  expect(await run(async () => {})).toEqual(["long"]);
  clock.leap(24 * HOUR);
  expect(await run(async () => {})).toEqual([]);
});

test("the bytes leave a minute later without a client, with those of aborted transactions", async () => {
  await using place = await nodesIn(1);
  const { kit } = place;
  await kit.createTopics({ t: { config: { "segment.bytes": 1 << 20 } } });
  const kafka = new Kafka({ brokers: kit.brokers, logLevel: logLevel.NOTHING });
  const producer = kafka.producer({ transactionalId: "x", maxInFlightRequests: 1, idempotent: true });
  await producer.connect();
  const transaction = await producer.transaction();
  await transaction.send({ topic: "t", messages: [{ key: KEY, value: "aborted" }] });
  await transaction.abort();
  await producer.disconnect();
  const db = await kit.connect();
  const topic = await db.topic("t");
  for (const value of range(8)) await topic.append({ key: "other", value: `${value}`.padEnd(500_000) });
  await topic.erase(KEY);
  await db.close();
  const erasedMs = kit.clock.now();
  await untilTicking(kit.clock, "it is purged", () => filesWith(place.dir, KEY).length === 0);
  expect(kit.clock.now() - erasedMs).toBeWithin(MINUTE - 5_000, 10 * MINUTE);
});

test.each([false, true])("a replica that was away purges when it is back (it leads at once: %p)", async (leads) => {
  await using place = await nodesIn(3);
  const { kit } = place;
  await using db = await kit.connect();
  const topic = await db.topic("t");
  await topic.append(recordsOf(`${KEY}=1`, "team/a=1", "kept=1"));
  const away = [1, 2, 3].find((id) => id !== kit.leaderOf("t"))!;
  await kit.stopBroker(away);
  await topic.erase(KEY);
  await topic.erase({ prefix: "team/" });
  const { left } = await topic.purge();
  expect(left).toEqual([{ partition: 0, nodeId: away, reason: expect.stringContaining("back in service") }]);
  expect(filesWith(place.dir, KEY).filter((name) => name.endsWith(".log"))).toHaveLength(1);
  await kit.startBroker(away);
  if (leads) await until("it leads", () => kit.moveLeader("t", 0, away).then(Boolean, () => false));
  expect([await valuesOf(topic), await topic.get(KEY)]).toEqual([["kept=1"], null]);
  await until("it has purged", async () => (await topic.purge()).left.length === 0);
  expect([KEY, "team/"].flatMap((key) => filesWith(place.dir, key))).toEqual([]);
});

test("an erasure behind an open transaction resolves only when readers obey it", async () => {
  await using place = await nodesIn(1);
  await using db = await place.kit.connect();
  const topic = await db.topic("t");
  await topic.append({ key: KEY, value: 1 });
  const kafka = new Kafka({ brokers: place.kit.brokers, logLevel: logLevel.NOTHING });
  const producer = kafka.producer({ transactionalId: "x", maxInFlightRequests: 1, idempotent: true });
  await producer.connect();
  const transaction = await producer.transaction();
  await transaction.send({ topic: "t", messages: [{ key: "other", value: "2" }] });
  const first = topic
    .erase(KEY)
    .then(() => Array.fromAsync(topic.follow({ key: KEY, limit: 1 }), ({ value }) => value));
  await topic.append({ key: KEY, value: "anew" });
  await topic.append({ key: "other", value: 3 });
  await transaction.commit();
  await producer.disconnect();
  expect(await first).toEqual(["anew"]);
});
