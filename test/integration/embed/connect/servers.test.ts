/** What only a URL has: logins, lost responses, and brokers that go away. */
import { expect, test } from "bun:test";
import { Cluster } from "../../../../engine/cluster/client/cluster.ts";
import { offsetFetchRequest, offsetFetchResponse } from "../../../../engine/core/wire/api/09_offset_fetch.ts";
import {
  listTransactionsRequest,
  listTransactionsResponse,
} from "../../../../engine/core/wire/api/66_list_transactions.ts";
import { hashKey } from "../../../../engine/database/keys/key_hash.ts";
import { UnknownOutcomeError, connect } from "../../../../engine/embed/index.ts";
import type { ConnectionTopic } from "../../../../engine/embed/index.ts";
import { TRUST, portOf, startSecured } from "../../../support/broker/secured.ts";
import { nodes } from "../../../support/connection/places.ts";
import { freePort } from "../../../support/programs/process.ts";

const valuesOf = (topic: ConnectionTopic<unknown>) => Array.fromAsync(topic.read(), ({ value }) => value);

test("TLS and SASL, from the URL and from properties", async () => {
  const broker = await startSecured();
  const at = (listener: string) => `localhost:${portOf(broker, listener)}`;
  try {
    for (const [url, properties] of [
      [`kafka+tls://${at("TLS")}`, TRUST],
      [`kafka://alice:wonder%20land@${at("LOGIN")}?sasl.mechanism=PLAIN`, {}],
      [
        `kafka+tls://bob:b%22ob@${at("BOTH")}`,
        { "ssl.ca.location": TRUST["ssl.truststore.location"], "sasl.mechanism": "PLAIN" },
      ],
    ] as const) {
      await using db = await connect(url, { properties });
      const topic = await db.topic("urls");
      await topic.append({ key: "last", value: url });
      expect((await topic.get("last"))?.value).toBe(url);
    }
    const refusal = await connect(`kafka://alice:guess@${at("LOGIN")}?sasl.mechanism=PLAIN`).catch((error) => error);
    expect([refusal.code, refusal.message.includes("guess")]).toEqual(["SASL_AUTHENTICATION_FAILED", false]);
    await expect(connect(`kafka+tls://${at("TLS")}`)).rejects.toThrow("certificate");
    await expect(connect(`kafka://${at("LOGIN")}`)).rejects.toThrow("or a user");
  } finally {
    await broker.stop();
  }
});

test.each([
  ["kafka://", "write the URL as kafka://HOST:PORT"],
  ["kafka://user:se/cr%et@host:1", "write the URL as"],
  ["kafka://127.0.0.1:1?acks=1", "acks: connect takes the properties"],
  ["kafka://127.0.0.1:1?ssl.ca.location=x", "begin the URL with kafka+tls://"],
  ["postgres://127.0.0.1:1/shop", "kafka://"],
  ["127.0.0.1:1", "this looks like a server"],
  ["localhost:1,localhost:2", "this looks like a server"],
  [" kafka://127.0.0.1:1", "this looks like a server"],
  ['"kafka://127.0.0.1:1"', "this looks like a server"],
  ["user:secret@127.0.0.1:1", "this looks like a server"],
  [undefined, 'connect("./data")'],
])("%s is refused", async (target, advice) => {
  await expect(connect(target!)).rejects.toMatchObject({ code: "USAGE", message: expect.stringContaining(advice) });
});

test("a port on which nothing listens is named", async () => {
  const address = `127.0.0.1:${freePort()}`;
  await expect(connect(`kafka://${address}`)).rejects.toThrow(address);
});

test("a silent server holds up neither the next one nor the timeout", async () => {
  await using place = await nodes(1);
  using silent = Bun.listen({ hostname: "127.0.0.1", port: 0, socket: { data() {} } });
  const url = `kafka://127.0.0.1:${silent.port}`;
  await expect(connect(url, { timeout: 100 })).rejects.toThrow("no progress for 100 ms");
  // The silent connection would be given up only after ten seconds.
  await using db = await connect(`${url},${place.kit.bootstrapServers}`, { timeout: 9_000 });
  expect(await db.listTopics()).toEqual([]);
}, 60_000);

test("a lost response, a refusal and a new leader double no write", async () => {
  await using place = await nodes(3);
  await using db = await connect(place.target);
  const topic = await db.topic("events");
  const other = await db.topic("other");
  place.kit.loseNextAnswer();
  await topic.append({ value: 1 });
  place.kit.failNextProduce("NOT_ENOUGH_REPLICAS");
  await topic.append({ value: 2 });
  place.kit.loseNextAnswer({ api: "EndTxn" });
  await db.atomic().append(topic, { value: 3 }).append(other, { value: 3 }).commit();
  await place.kit.moveLeader("events");
  await topic.append({ key: "k", value: 4 }, { ifLastOffset: null });
  expect([await valuesOf(topic), await valuesOf(other), place.kit.pendingFaults]).toEqual([[1, 2, 3, 4], [3], 0]);
}, 60_000);

test("writes and followers outlast a restart, and a signal ends their wait", async () => {
  await using place = await nodes(1);
  await using db = await connect(place.target);
  const topic = await db.topic("events");
  await topic.append({ value: "first" });
  const followed = Array.fromAsync(topic.follow({ key: "k", limit: 1 }));
  await place.kit.stopBroker();
  const kept = topic.append({ key: "k", value: "kept" });
  const signal = AbortSignal.timeout(50);
  const ended = await Promise.allSettled([topic.get("k", { signal }), db.topic("other", { signal })]);
  expect(ended).toMatchObject([{ reason: signal.reason }, { reason: signal.reason }]);
  await expect(topic.append({ value: "withdrawn" }, { signal: AbortSignal.timeout(1) })).rejects.not.toBeInstanceOf(
    UnknownOutcomeError,
  );
  await place.kit.startBroker();
  await kept;
  expect(await followed).toMatchObject([{ value: "kept" }]);
  expect(await valuesOf(topic)).toEqual(["first", "kept"]);
}, 60_000);

test("a save has the leader epoch of the connection's own append, and moves nothing in a later topic", async () => {
  await using place = await nodes(1);
  await using db = await connect(place.target);
  await using other = await connect(place.target);
  const topic = await db.topic("events");
  const position = await topic.position("reader");
  const address = await topic.append({ value: 1 });
  await position.save(address);
  const cluster = await Cluster.connect(place.kit.bootstrapServers, "test");
  const request = { groupId: "reader", topics: [{ name: "events", partitionIndexes: [0] }] };
  const { topics } = await cluster
    .any({ request: offsetFetchRequest, response: offsetFetchResponse }, request, 7)
    .finally(() => cluster.close());
  expect(topics[0]!.partitions[0]!.metadata).toEndWith(" epoch 0");

  await other.deleteTopic("events");
  const later = await other.topic("events");
  await (await later.position("reader")).save(await later.append([{ value: 1 }, { value: 2 }]));
  await expect(position.save(address)).rejects.toThrow("topic events was deleted");
  expect((await later.position("reader")).offsets).toEqual([2]);
}, 60_000);

test("a transaction on one leader has its coordinator there", async () => {
  await using place = await nodes(3, { "transaction.state.log.num.partitions": 3 });
  await place.kit.createTopics({ one: 1, other: 1 });
  const commit = async () => {
    await using db = await connect(place.target);
    const one = await db.topic("one");
    const other = await db.topic("other");
    await db.atomic().append(one, { value: 1 }).append(other, { value: 1 }).commit();
  };
  // The first creates the coordinators' topic, and each of the others misses the leader once in 130 times.
  await commit();
  await Promise.all(Array.from({ length: 12 }, commit));
  const cluster = await Cluster.connect(place.kit.bootstrapServers, "test");
  const leader = await cluster.broker((await cluster.topic("one", false)).leaders[0]!);
  const call = { request: listTransactionsRequest, response: listTransactionsResponse };
  const { transactionStates } = await leader
    .call(call, { stateFilters: [], producerIdFilters: [] })
    .finally(() => cluster.close());
  expect(transactionStates.length).toBeGreaterThanOrEqual(9);
}, 60_000);

test("writes that share a failed check are all refused by one transaction", async () => {
  await using cluster = await nodes(2);
  await using db = await connect(cluster.target);
  const [guards, results] = await Promise.all([db.topic("guards"), db.topic("results")]);
  await guards.append({ key: "k", value: 1 });
  const write = (value: number) =>
    db
      .atomic()
      .append(results, { value })
      .check(guards, "k", { ifLastOffset: value === 0 ? 0 : null })
      .commit();
  const outcomes = await Promise.allSettled(Array.from({ length: 30 }, (_, value) => write(value)));
  expect(outcomes.map((each) => (each.status === "rejected" ? each.reason.code : null))).toEqual([
    null,
    ...Array(29).fill("CONFLICT"),
  ]);
  expect(await cluster.kit.records("results", { isolation: "uncommitted" })).toHaveLength(31);
});

test("a transaction's conditions do not wait for its own records, however many or alike their keys are", async () => {
  await using cluster = await nodes(2);
  await using db = await connect(cluster.target, { timeout: 10_000 });
  const [topic, other] = await Promise.all([db.topic("t"), db.topic("other")]);
  const byHash = new Map<number, string>();
  let twin = "";
  let key = "";
  for (let at = 0; twin === key; at++) {
    key = `k${at}`;
    twin = byHash.getOrInsert(hashKey(Buffer.from(key), 0, key.length) >> 1, key);
  }
  await topic.get(key);
  const absent = { ifLastOffset: null };
  await db.atomic().append(topic, { key, value: 1 }).append(other, { value: 1 }).check(topic, twin, absent).commit();
  for (const [round, count] of [10_000, 120_000].entries()) {
    const write = db.atomic();
    for (let at = 0; at < count; at++) write.append(topic, { key: `${round} ${at}`, value: at }, absent);
    expect(await write.commit()).toHaveLength(count);
  }
  const again = db
    .atomic()
    .append(topic, { key: twin, value: 1 })
    .append(other, { value: 2 })
    .check(topic, key, absent);
  await expect(again.commit()).rejects.toMatchObject({ code: "CONFLICT" });
}, 120_000);
