/** The test kit's waits, reset, broker restarts and web UI. */
import { describe, expect, setDefaultTimeout, test } from "bun:test";
import { testBroker } from "../../../../engine/embed/testing/index.ts";
import type { TestBroker } from "../../../../engine/embed/testing/index.ts";
import { adminAt, connected, kafkaAt, producerAt } from "../../../support/testing/clients.ts";

setDefaultTimeout(120_000);
const PATIENT = { timeoutMs: 100_000 };
const AT_ONCE = { timeoutMs: 0 };
const values = async (broker: TestBroker) => (await broker.records("t")).map(({ value }) => value);
const failure = (promise: Promise<unknown>) =>
  promise.then(
    () => "no error",
    (error: Error & { code: string }) => `${error.code} ${error.message}`,
  );

/** Has group g consume topic t, and resolves to its committed offset. */
async function consume(broker: TestBroker, offset: number): Promise<number> {
  await using consumer = await connected(kafkaAt(broker.brokers).consumer({ groupId: "g", maxWaitTimeInMs: 50 }));
  await consumer.subscribe({ topic: "t", fromBeginning: true });
  await consumer.run({ eachMessage: () => Promise.resolve() });
  return await broker.waitForCommit("g", "t", offset, PATIENT);
}

describe.each([1, 3])("%d brokers", (brokers) => {
  test("wait for records, also of a topic that comes later and across a clock jump", async () => {
    await using broker = await testBroker({ brokers, topics: { other: 1 } });
    const waiting = broker.waitForRecords("t", 2, PATIENT);
    expect(await failure(broker.waitForRecords("t", 1, AT_ONCE))).toBe(
      "TIMEOUT timed out after 0 ms waiting for 1 record in topic t: there is no such topic (topics: other)",
    );
    await broker.clock.advance(200_000);
    await broker.createTopics({ t: ["one"] });
    await using producer = await producerAt(broker.brokers, { transactionalId: "id" });
    const transaction = await producer.transaction();
    await transaction.send({ topic: "t", messages: [{ value: "two" }] });
    expect(await failure(broker.waitForRecords("t", 2, { timeoutMs: 20 }))).toEndWith(
      "2 records in topic t: it has 1 record, and 1 more in or behind open or aborted transactions",
    );
    await transaction.commit();
    expect(await waiting).toMatchObject([{ value: "one" }, { value: "two" }]);
  });

  test("wait for a consumer's commit", async () => {
    await using broker = await testBroker({ brokers, topics: { t: ["a", "b", "c"], wide: 2 } });
    expect(await failure(broker.waitForCommit("g", "wide", 1, AT_ONCE))).toEndWith(
      "of wide-0: it has committed nothing there (the topic has 2 partitions: choose one with the option partition)",
    );
    expect(await failure(broker.waitForCommit("g", "t", 3, AT_ONCE))).toEndWith(
      "group g to commit offset 3 of t-0: it has committed nothing there",
    );
    expect(await consume(broker, 3)).toBe(3);
    expect(await failure(broker.waitForCommit("g", "t", 4, AT_ONCE))).toStartWith("TIMEOUT");
  });

  test("reset to the initial topics and clock, on the same ports", async () => {
    const now = Date.UTC(2001, 0);
    await using broker = await testBroker({ brokers, now, topics: { t: ["first"] } });
    const addresses = broker.brokers;
    await broker.produce("t", ["second"]);
    await broker.createTopics({ later: 1 });
    await consume(broker, 2);
    await broker.clock.advance(86_400_000);
    broker.failNextProduce("INVALID_RECORD");
    broker.slowDisk(1e9);
    await broker.stopBroker(brokers);
    await broker.reset();
    expect([broker.brokers, broker.pendingFaults]).toEqual([addresses, 0]);
    expect(broker.clock.now() - now).toBeLessThan(3_600_000);
    expect(await failure(broker.waitForCommit("g", "t", 0, AT_ONCE))).toEndWith("it has committed nothing there");
    await using admin = await adminAt(addresses);
    expect(await admin.listTopics()).toEqual(["t"]);
    await broker.produce("t", ["again"]);
    expect(await values(broker)).toEqual(["first", "again"]);
  });

  test("keep records and offsets while all of them stop and start", async () => {
    await using broker = await testBroker({ brokers, topics: { t: ["kept"] } });
    await consume(broker, 1);
    const ids = Array.from({ length: brokers }, (_, at) => at + 1);
    await Promise.all(ids.map((id) => broker.stopBroker(id)));
    expect(await failure(broker.records("t"))).toBe("USAGE every broker is stopped: start one first");
    const waiting = broker.waitForRecords("t", 2, PATIENT);
    for (const id of ids) await broker.startBroker(id);
    await using producer = await producerAt(broker.brokers);
    await producer.send({ topic: "t", messages: [{ value: "new" }] });
    expect(await waiting).toMatchObject([{ value: "kept" }, { value: "new" }]);
    expect(await broker.waitForCommit("g", "t", 1, PATIENT)).toBe(1);
  });
});

test("the others serve while one broker is stopped, and it catches up", async () => {
  await using broker = await testBroker({ brokers: 2, topics: { t: ["before"] } });
  await using producer = await producerAt(broker.brokers);
  await broker.stopBroker(1);
  await broker.stopBroker(1);
  expect(broker.leaderOf("t")).toBe(2);
  expect(await failure(broker.moveLeader("t", 0, 1))).toBe("USAGE broker 1 is stopped: start it first");
  await producer.send({ topic: "t", messages: [{ value: "during" }] });
  await broker.createTopics({ u: { partitions: 2, records: ["x"] } });
  await consume(broker, 2);
  await broker.startBroker(1);
  expect(await broker.moveLeader("t")).toBe(1);
  await broker.stopBroker(2);
  expect(await values(broker)).toEqual(["before", "during"]);
  expect(await broker.waitForCommit("g", "t", 1, PATIENT)).toBe(2);
});

test("the web UI keeps its URL across a stop and a reset, and ends with the brokers", async () => {
  await using broker = await testBroker({ topics: { t: 1 } });
  const url = await broker.webUi();
  const session = () =>
    fetch(new URL("/api/session", url), {
      method: "POST",
      headers: { "content-type": "application/json", authorization: `Bearer ${url.split("#token=")[1]}` },
      body: "{}",
    });
  expect(await (await fetch(url)).text()).toContain("page.js");
  await broker.stopBroker();
  expect((await session()).status).toBe(503);
  await broker.reset();
  expect(await (await session()).json()).toMatchObject({ mayChange: true, node: { id: 1 } });
  expect(await broker.webUi()).toBe(url);
  await broker.close();
  expect(await failure(broker.webUi())).toBe("USAGE the test broker is closed");
});

test("invalid arguments are refused, and close ends a wait", async () => {
  await using broker = await testBroker({ topics: { t: 1 } });
  for (const call of [
    () => broker.waitForRecords("t", -1),
    () => broker.waitForRecords("t", 1, { timeoutMs: Infinity }),
    () => broker.waitForRecords("t", 1, { timeout: 1 } as never),
    () => broker.waitForCommit("", "t", 1),
    () => broker.waitForCommit("g", "t", 1, { partition: 1 }),
    () => broker.waitForCommit("g", "t", 1n as never),
    () => broker.stopBroker(2),
    () => broker.startBroker(0),
  ]) {
    expect(await failure(call())).toStartWith("USAGE");
  }
  const waiting = failure(broker.waitForRecords("t", 1, PATIENT));
  await broker.close();
  expect(await waiting).toBe("USAGE the test broker was closed during the wait for 1 record in topic t: await it");
});

test("a reset ends the waits and faults from before its call, and no later ones", async () => {
  await using broker = await testBroker({ topics: { t: 1 } });
  const waiting = failure(broker.waitForRecords("t", 1, PATIENT));
  const resetting = broker.reset();
  broker.failNextProduce("INVALID_RECORD");
  await resetting;
  await broker.produce("t", ["of the next test"]);
  expect(await waiting).toBe("USAGE the test broker was reset during the wait for 1 record in topic t: await it");
  expect(broker.pendingFaults).toBe(1);
});

test("a restart names the port that another program has taken", async () => {
  await using broker = await testBroker();
  const port = Number(broker.brokers[0]!.split(":")[1]);
  await broker.stopBroker();
  using _other = Bun.listen({ hostname: "127.0.0.1", port, socket: { data() {} } });
  const refusal = `USAGE port ${port} is not available (EADDRINUSE): stop what listens there`;
  expect([await failure(broker.startBroker()), await failure(broker.reset())]).toEqual([refusal, refusal]);
});
