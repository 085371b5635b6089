import { Producer, stringSerializers } from "@platformatic/kafka";
import { describe, expect, setDefaultTimeout, test } from "bun:test";
import { testBroker } from "../../../../engine/embed/testing/index.ts";
import type { TestBroker } from "../../../../engine/embed/testing/index.ts";
import { until } from "../../../support/broker/harness.ts";
import { adminAt, connected, kafkaAt, producerAt } from "../../../support/testing/clients.ts";

setDefaultTimeout(180_000);
const DAY_MS = 86_400_000;
const message = (value: string, partition = 0) => ({ topic: "t", messages: [{ value, partition }] });
const values = async (broker: TestBroker, topic = "t") => (await broker.records(topic)).map(({ value }) => value);
const failure = (promise: Promise<unknown>) =>
  promise.then(
    () => "no error",
    (error: Error & { type?: string }) => error.type ?? error.message,
  );

describe.each([1, 3])("%d brokers", (brokers) => {
  test("have the topics of a literal, with keys where a client puts them", async () => {
    const records = ["가", "b", "c", "d"].map((key) => ({ key, value: null, headers: { h: "مرحبا" } }));
    await using broker = await testBroker({ brokers, topics: { t: { partitions: 5, records }, u: 5, v: ["x"] } });
    await using producer = await producerAt(broker.brokers);
    await producer.send({ topic: "u", messages: records });
    const ours = await broker.records("t");
    const theirs = await broker.records("u");
    expect(ours).toHaveLength(4);
    expect(ours).toMatchObject(theirs.map((record) => ({ ...record, timestamp: expect.any(Number) as number })));
    expect(await broker.records("v", { encoding: "hex" })).toMatchObject([{ offset: 0, key: null, value: "78" }]);
  });

  test("expire records, compact, and abort a transaction when the clock has moved", async () => {
    const now = Date.UTC(2001, 0);
    const table = {
      config: { "cleanup.policy": "compact", "max.compaction.lag.ms": DAY_MS },
      records: [
        { key: "k", value: "1" },
        { key: "k", value: "2" },
      ],
    };
    await using broker = await testBroker({ brokers, now, topics: { t: 1, old: ["x"], table } });
    await using producer = await producerAt(broker.brokers, { transactionalId: "id", transactionTimeout: 900_000 });
    await (await producer.transaction()).send(message("open"));
    await broker.produce("t", ["behind"]);
    expect(await values(broker)).toEqual([]);
    await broker.clock.advance(6 * DAY_MS);
    expect([await values(broker), await values(broker, "old")]).toEqual([["behind"], ["x"]]);
    await broker.produce("table", [{ key: "other", value: "3" }]);
    await broker.clock.advance(400 * DAY_MS);
    expect([await values(broker, "old"), await values(broker, "table")]).toEqual([[], ["2", "3"]]);
    expect(Math.floor((broker.clock.now() - now) / DAY_MS)).toBe(406);
  });

  test("refuse one partition of a request, and store the others", async () => {
    await using broker = await testBroker({ brokers, topics: { t: 4, other: 1 } });
    await using producer = await producerAt(broker.brokers);
    broker.failNextProduce("INVALID_RECORD", { topic: "t", partition: 3 });
    await producer.send({ ...message("x"), topic: "other" });
    expect(broker.pendingFaults).toBe(1);
    const messages = [
      { value: "kept", partition: 0 },
      { value: "x".repeat(900_000), partition: 3 },
    ];
    expect(await failure(producer.send({ topic: "t", messages }))).toBe("INVALID_RECORD");
    broker.failNextProduce(19, { times: 2 });
    await producer.send(message("retried"));
    expect([await values(broker), broker.pendingFaults]).toEqual([["kept", "retried"], 0]);
  });

  test("lose answers: a duplicate, unless the producer is idempotent", async () => {
    await using broker = await testBroker({ brokers, topics: { t: 1 } });
    for (const idempotent of [false, true]) {
      await using producer = await producerAt(broker.brokers, { idempotent });
      broker.loseNextAnswer();
      await producer.send(message(String(idempotent)));
    }
    await using producer = await producerAt(broker.brokers, { transactionalId: "id" });
    const transaction = await producer.transaction();
    await transaction.send(message("committed"));
    broker.loseNextAnswer({ api: "EndTxn" });
    expect(await failure(transaction.commit())).toContain("Closed connection");
    expect(await values(broker)).toEqual(["false", "false", "true", "committed"]);
  });

  test("hold records back while the disk is slow", async () => {
    await using broker = await testBroker({ brokers, topics: { t: 1 } });
    broker.slowDisk(DAY_MS);
    const sent = broker.produce("t", ["slow"]);
    await broker.createTopics({ meanwhile: 1 });
    await broker.clock.advance(DAY_MS / 2);
    expect([await values(broker), Bun.peek.status(sent)]).toEqual([[], "pending"]);
    broker.heal();
    await sent;
    expect(await values(broker)).toEqual(["slow"]);
  });
});

test("a leader moves under a producer, also after a leap of the clock", async () => {
  await using broker = await testBroker({ brokers: 3, topics: { t: 2 } });
  await using producer = await producerAt(broker.brokers, { idempotent: true });
  for (const leader of [2, 3, 1]) {
    await broker.clock.advance(DAY_MS);
    expect(await broker.moveLeader("t")).toBe(leader);
    await producer.send(message(String(leader)));
    await using admin = await adminAt(broker.brokers);
    const { topics } = await admin.fetchTopicMetadata({ topics: ["t"] });
    expect(topics[0]!.partitions.map((partition) => partition.leader)).toEqual([leader, 2]);
  }
  expect(await values(broker)).toEqual(["2", "3", "1"]);
});

test("faults meet a client of the flexible versions, and one that wants no answer", async () => {
  await using broker = await testBroker({ topics: { t: 1 } });
  const producer = new Producer({
    clientId: "test",
    bootstrapBrokers: broker.brokers,
    serializers: stringSerializers,
    retryDelay: 5,
  });
  broker.failNextProduce("NOT_ENOUGH_REPLICAS", { topic: "t" });
  await producer.send({ messages: [{ topic: "t", value: "once" }], acks: -1 });
  await producer.close();
  await using silent = await producerAt(broker.brokers);
  broker.failNextProduce("CORRUPT_MESSAGE");
  await silent.send({ ...message("lost"), acks: 0 });
  await until(() => broker.pendingFaults === 0, "both faults");
  expect(await values(broker)).toEqual(["once"]);
});

test("mistakes are told, and change nothing", async () => {
  expect(await failure(testBroker({ topic: 1 } as never))).toContain("topic: no such option");
  expect(await failure(testBroker({ brokers: 10 }))).toContain("from 1 to 9");
  expect(await failure(testBroker({ properties: { listeners: "PLAINTEXT://127.0.0.1:0" } }))).toContain("leave it out");
  await using broker = await testBroker({ topics: { t: 1 } });
  expect(await failure(testBroker({ port: Number(broker.brokers[0]!.split(":")[1]) }))).toContain("EADDRINUSE");
  expect(await failure(broker.createTopics({ good: 1, "b a d": 1 }))).toContain("topic b a d");
  expect(await failure(broker.records("good"))).toContain("no topic good");
  expect(await failure(broker.produce("t", ["x", { value: "y", partition: 1 }]))).toContain("from 0 to 0");
  expect(await failure(broker.moveLeader("t"))).toContain("start 2 or more");
  expect(await failure(broker.clock.advance(-1))).toContain("not -1");
  expect(() => broker.failNextProduce("OOPS" as never)).toThrow("give a name");
  expect([await values(broker), broker.pendingFaults]).toEqual([[], 0]);
  await broker.close();
  expect(await failure(broker.records("t"))).toContain("closed");
});

test("a consumer group reads on across a leap, a lost commit and a new leader", async () => {
  await using broker = await testBroker({ brokers: 2, topics: { t: ["before"] } });
  await using consumer = await connected(
    kafkaAt(broker.brokers).consumer({ groupId: "g", maxWaitTimeInMs: 50, heartbeatInterval: 50 }),
  );
  const seen = new Set<string>();
  let joins = 0;
  consumer.on(consumer.events.GROUP_JOIN, () => joins++);
  broker.loseNextAnswer({ api: "OffsetCommit" });
  await consumer.subscribe({ topic: "t", fromBeginning: true });
  await consumer.run({ eachMessage: (got) => Promise.resolve(void seen.add(String(got.message.value))) });
  await until(() => broker.pendingFaults === 0, "the commit");
  await broker.clock.advance(DAY_MS);
  await until(() => joins > 1, "the end of its session");
  await broker.moveLeader("t");
  await broker.produce("t", ["after"]);
  await until(() => seen.has("after"), "the new leader's record");
  expect([...seen]).toEqual(["before", "after"]);
});
