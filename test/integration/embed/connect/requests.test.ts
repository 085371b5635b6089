/** What a broker asks of KeyLookup, DatabaseWrite and MaintainPartition: permissions, quotas and limits. */
import { afterEach, describe, expect, spyOn, test } from "bun:test";
import { readdirSync } from "node:fs";
import { Client } from "../../../../engine/cluster/client/client.ts";
import { Codec } from "../../../../engine/core/model/compression.ts";
import { ErrorCode } from "../../../../engine/core/model/error_code.ts";
import { produceRequest, produceResponse } from "../../../../engine/core/wire/api/00_produce.ts";
import {
  LOOKUP_ITEMS_MAX,
  QUERY_COUNT_MAX,
  QueryKind,
  keyLookupRequest,
  keyLookupResponse,
} from "../../../../engine/core/wire/api/1004_key_lookup.ts";
import {
  ANY_OFFSET,
  WRITE_ITEMS_MAX,
  databaseWriteRequest,
  databaseWriteResponse,
} from "../../../../engine/core/wire/api/1005_database_write.ts";
import {
  maintainPartitionRequest,
  maintainPartitionResponse,
} from "../../../../engine/core/wire/api/1006_maintain_partition.ts";
import { createAclsRequest, createAclsResponse } from "../../../../engine/core/wire/api/30_create_acls.ts";
import type { InputOf } from "../../../../engine/core/wire/schema.ts";
import { SharedEngine } from "../../../../engine/database/shared_engine.ts";
import { connect } from "../../../../engine/embed/index.ts";
import { planClientQuotas } from "../../../../engine/server/security/client_quotas.ts";
import { batchOf, startTestBroker } from "../../../support/broker/harness.ts";
import { portOf, startSecured } from "../../../support/broker/secured.ts";
import { codeOf, range, valuesOf } from "../database/helpers.ts";

type Query = InputOf<typeof keyLookupRequest>["partitions"][number]["queries"][number];
type WriteRequest = InputOf<typeof databaseWriteRequest>;

const TOPIC = { numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] };
const SMALL = { "offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1" };
const KEY = Buffer.from("k");
const { INVALID_REQUEST } = ErrorCode;

let stack = new AsyncDisposableStack();
afterEach(async () => {
  await stack.disposeAsync();
  stack = new AsyncDisposableStack();
});

/** A broker with the topics "a" and "b", and a client that sends requests as they are given. */
async function started(starting = startTestBroker({ properties: { ...SMALL, "flush.mode": "commit" } })) {
  const broker = stack.adopt(await starting, (running) => running.stop());
  const topics = ["a", "b"].map((name) => ({ name, ...TOPIC }));
  await broker.store.createTopics(topics, { validateOnly: false });
  const options = { host: "127.0.0.1", port: broker.port, clientId: "test", asksOwnApis: true };
  const dial = async () => stack.adopt(await Client.connect(options), (each) => each.close());
  const client = await dial();
  const named = (name: string) => ({ topicId: broker.store.partitions.find(name, 0)!.topicId, partition: 0 });
  const part = (name: string, batches: Uint8Array[]) => {
    const { leaderEpoch } = broker.store.partitions.find(name, 0)!;
    return { ...named(name), leaderEpoch, partitionCount: -1, batches, conditions: [] };
  };
  const write = (request: Partial<WriteRequest>, sender: Client = client) =>
    sender.call(
      { request: databaseWriteRequest, response: databaseWriteResponse },
      { isRetry: false, maxWaitMs: 1_000, partitions: [], positions: [], ...request },
    );
  const lookUp = (keys: Uint8Array[], queries: Query[] = []) =>
    client.call(
      { request: keyLookupRequest, response: keyLookupResponse },
      { maxWaitMs: 1_000, partitions: [{ ...named("a"), role: 0, keys, queries }] },
    );
  return { broker, client, dial, named, part, write, lookUp };
}

const sent = (producerId: number, value: string | Uint8Array = "1", options = {}): Uint8Array =>
  batchOf([{ key: KEY, value: Buffer.from(value) }], { producerId, producerEpoch: 0, baseSequence: 0, ...options });

describe("ACLs", () => {
  const TYPES = { topic: 2, group: 3, id: 5 };
  const OPERATIONS = { ALL: 2, READ: 3, WRITE: 4, ALTER: 7 };
  const DENY = 2;
  const ALLOW = 3;
  const TOPIC_DENIED = "TOPIC_AUTHORIZATION_FAILED";

  /** Alice may do everything but this. The listener without a login is that of a super user. */
  async function without(type: keyof typeof TYPES, operation: keyof typeof OPERATIONS, name: string) {
    const authorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
    const properties = { "authorizer.class.name": authorizer, "super.users": "User:ANONYMOUS", ...SMALL };
    const { broker, client } = await started(startSecured(properties));
    const rule = { patternType: 3, principal: "User:alice", host: "*" };
    const creations = [
      ...Object.values(TYPES).map((resourceType) => {
        return { ...rule, resourceType, resourceName: "*", operation: OPERATIONS.ALL, permissionType: ALLOW };
      }),
      {
        ...rule,
        resourceType: TYPES[type],
        resourceName: name,
        operation: OPERATIONS[operation],
        permissionType: DENY,
      },
    ];
    await client.call({ request: createAclsRequest, response: createAclsResponse }, { creations });
    const admin = stack.use(await connect(`kafka://127.0.0.1:${broker.port}`));
    const stored = await admin.topic("a");
    const address = await stored.append({ key: "k", value: 0 });
    const login = `alice:wonder%20land@127.0.0.1:${portOf(broker, "LOGIN")}`;
    const db = stack.use(await connect(`kafka://${login}?sasl.mechanism=PLAIN`));
    return { db, a: await db.topic("a"), b: await db.topic("b"), address, stored };
  }

  test("a worker needs READ on its queue's topic and group, and counts on the topic", async () => {
    const ofTopic = await (await without("topic", "READ", "millrace-queue.q")).db.queue("q");
    await ofTopic.add(1);
    expect(await codeOf(ofTopic.counts())).toBe(TOPIC_DENIED);
    expect(await codeOf(ofTopic.work(() => {}).then(({ closed }) => closed))).toBe(TOPIC_DENIED);
    const ofGroup = await (await without("group", "READ", "millrace-queue.q")).db.queue("q");
    expect(await codeOf(ofGroup.work(() => {}))).toBe("GROUP_AUTHORIZATION_FAILED");
  });

  test("without READ there is no lookup, listing or condition, but an append", async () => {
    const { a, b, db, stored } = await without("topic", "READ", "a");
    const calls = [
      () => a.get("k"),
      () => Array.fromAsync(a.keys()),
      () => valuesOf(a.read({ key: "k" })),
      () => a.append({ key: "k", value: 1 }, { ifLastOffset: 0 }),
      () => a.append({ value: 1 }, { ifEndOffset: 7 }),
      () => db.atomic().append(b, { value: 1 }).check(a, "k", { ifLastOffset: 0 }).commit(),
    ];
    expect(await Array.fromAsync(calls, (call) => codeOf(call()))).toEqual(calls.map(() => TOPIC_DENIED));
    await db.atomic().append(a, { value: 2 }).append(b, { value: 2 }).commit();
    expect([await valuesOf(stored.read()), await valuesOf(b.read())]).toEqual([[0, 2], [2]]);
  });

  test("without WRITE nothing of a write is stored, but a key can be checked", async () => {
    const { a, b, db } = await without("topic", "WRITE", "a");
    expect(await codeOf(a.append({ key: "k", value: 1 }, { ifLastOffset: 0 }))).toBe(TOPIC_DENIED);
    expect(await codeOf(db.atomic().append(b, { value: 1 }).append(a, { value: 1 }).commit())).toBe(TOPIC_DENIED);
    await db.atomic().append(b, { value: 2 }).check(a, "k", { ifLastOffset: 0 }).commit();
    expect([await valuesOf(a.read()), await valuesOf(b.read())]).toEqual([[0], [2]]);
  });

  test("upkeep needs ALTER", async () => {
    const { a, b } = await without("topic", "ALTER", "a");
    const codes = await Promise.all([a.cleanUp(), a.dropIndex(), b.dropIndex()].map(codeOf));
    expect(codes).toEqual([TOPIC_DENIED, TOPIC_DENIED, "nothing"]);
  });

  test("a position needs READ on its group", async () => {
    const { a, address, b, db } = await without("group", "READ", "p");
    const write = db
      .atomic()
      .append(b, { value: 1 })
      .save(await a.position("p"), address);
    expect([await codeOf(write.commit()), await valuesOf(b.read())]).toEqual(["GROUP_AUTHORIZATION_FAILED", []]);
  });

  test("a transaction needs WRITE on its id", async () => {
    const authorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
    const properties = { "authorizer.class.name": authorizer, "allow.everyone.if.no.acl.found": "true" };
    const { client, part, write } = await started(startTestBroker({ properties }));
    const rule = { resourceType: TYPES.id, resourceName: "x", patternType: 3, principal: "User:alice", host: "*" };
    const creations = [{ ...rule, operation: OPERATIONS.WRITE, permissionType: ALLOW }];
    await client.call({ request: createAclsRequest, response: createAclsResponse }, { creations });
    const { errorCode } = await write({ transactionalId: "x", partitions: [part("a", [])] });
    expect(errorCode).toBe(ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED);
  });
});

test.each(["producer_byte_rate", "consumer_byte_rate"])("%s throttles only its own direction", async (key) => {
  const { broker, dial, lookUp, part, write } = await started();
  const entity = [{ entityType: "client-id", entityName: "test" }];
  const ops = [{ key, value: 10_000, remove: false }];
  await broker.store.change((context) => planClientQuotas(context, [{ entity, ops }]));
  const writer = await dial();
  const written = await write({ partitions: [part("a", [sent(1, new Uint8Array(500_000))])] }, writer);
  const found = await lookUp([KEY]);
  expect([written.errorCode, found.partitions[0]!.found[0]!.value!.length]).toEqual([0, 500_000]);
  const throttled = [written, found].map(({ throttleTimeMs }) => throttleTimeMs > 0);
  expect(throttled).toEqual([key === "producer_byte_rate", key === "consumer_byte_rate"]);
});

test("the stated limits hold, and unknown kinds are refused", async () => {
  const { client, lookUp, named, part, write } = await started();
  const lookUpMany = async (count: number) => (await lookUp(range(0, count).map(() => KEY))).partitions[0]!.errorCode;
  expect([await lookUpMany(LOOKUP_ITEMS_MAX - 1), await lookUpMany(LOOKUP_ITEMS_MAX)]).toEqual([0, INVALID_REQUEST]);
  const counted = [QUERY_COUNT_MAX, QUERY_COUNT_MAX + 1, 0].map((count) => ({ kind: QueryKind.KEYS, key: KEY, count }));
  const { results } = (await lookUp([], [...counted, { kind: 9, key: KEY }, { kind: QueryKind.LATEST }]))
    .partitions[0]!;
  expect(results.map(({ errorCode }) => errorCode)).toEqual([0, ...range(0, 4).map(() => INVALID_REQUEST)]);
  const checkMany = async (count: number) => {
    const conditions = range(0, count).map(() => ({ key: KEY, expected: -1 }));
    return (await write({ partitions: [{ ...part("a", []), conditions }] })).errorCode;
  };
  expect([await checkMany(WRITE_ITEMS_MAX - 1), await checkMany(WRITE_ITEMS_MAX)]).toEqual([
    ErrorCode.NONE,
    ErrorCode.TRANSACTION_ABORTABLE,
  ]);
  const call = { request: maintainPartitionRequest, response: maintainPartitionResponse };
  expect((await client.call(call, { ...named("a"), upkeep: 9 })).errorCode).toBe(ErrorCode.INVALID_REQUEST);
});

test("a bad write fails alone among those that share its commit", async () => {
  const { broker, named, part, write } = await started();
  const changed = (bytes: Uint8Array, at: number) => bytes.with(at, bytes.at(at)! ^ 1);
  const batches: Record<string, (producerId: number) => Uint8Array[]> = {
    "a wrong CRC": (id) => [changed(sent(id), -2)],
    "a wrong CRC of compressed records": (id) => [changed(sent(id, "1", { codec: Codec.gzip }), 18)],
    "another magic": (id) => [changed(sent(id), 16)],
    "a short header": (id) => [sent(id).subarray(0, 40)],
    "a cut record": (id) => [sent(id).subarray(0, -1)],
    "two batches as one": (id) => [Buffer.concat([sent(id), sent(id)])],
    "no records behind the header": (id) => [sent(id, "1", { packed: Uint8Array.of(9, 9, 9) })],
    "no gzip": (id) => [sent(id, "1", { codec: Codec.gzip, packed: Uint8Array.of(9, 9, 9) })],
    "a control batch": (id) => [sent(id, "1", { attributes: 0x20 })],
    "too large": (id) => [sent(id, new Uint8Array(1_100_000))],
    "a far timestamp": (id) => [sent(id, "1", { timestamp: Date.now() + 1e10 })],
    "no producer": () => [sent(-1)],
    "a negative epoch": (id) => [sent(id, "1", { producerEpoch: -5 })],
    "a negative sequence": (id) => [sent(id, "1", { baseSequence: -5 })],
    "a gap in the sequence": (id) => [sent(id), sent(id, "1", { baseSequence: 2 })],
  };
  const position = { ...named("a"), name: "p", offset: 0, expected: ANY_OFFSET };
  const bad: Record<string, (id: number) => Partial<WriteRequest>> = {
    "a position without a name": (id) => ({
      partitions: [part("a", [sent(id)])],
      positions: [{ ...position, name: "" }],
    }),
    "a partition twice": (id) => ({ partitions: [part("a", [sent(id)]), part("a", [sent(id)])] }),
  };
  for (const [name, of] of Object.entries(batches)) {
    bad[name] = (id) => ({ partitions: [part("a", [sent(id)]), part("b", of(id))] });
  }
  let nextId = 1;
  const good = () => write({ partitions: ["a", "b"].map((name) => part(name, [sent(nextId++, "0")])) });
  for (const [name, requestOf] of Object.entries(bad)) {
    const responses = await Promise.all([good(), good(), write(requestOf(nextId++)), good()]);
    const outcomes = responses.map(({ errorCode, mayBeWritten }) => (errorCode === 0 ? "stored" : mayBeWritten));
    expect([name, ...outcomes]).toEqual([name, "stored", "stored", false, "stored"]);
  }
  await using db = await connect(`kafka://127.0.0.1:${broker.port}`);
  const expected = range(0, 3 * Object.keys(bad).length).map(() => 0);
  for (const name of ["a", "b"]) expect(await valuesOf((await db.topic(name)).read())).toEqual(expected);
});

test("Kafka's requests create no database server, and reads without keys no index", async () => {
  using retain = spyOn(SharedEngine, "retain");
  const { broker, client } = await started();
  const topicData = [{ name: "a", partitionData: [{ index: 0, records: sent(1) }] }];
  await client.call(
    { request: produceRequest, response: produceResponse },
    { acks: -1, timeoutMs: 9_000, topicData },
    9,
  );
  await using db = await connect(`kafka://127.0.0.1:${broker.port}`);
  const topic = await db.topic("a");
  await topic.append({ key: "k", value: 2 });
  expect(retain).not.toHaveBeenCalled();
  const from = await topic.position("p");
  await db
    .atomic()
    .append(topic, { key: "k", value: 3 })
    .save(from, await Array.fromAsync(topic.read({ from })))
    .commit();
  expect(await valuesOf(topic.read({ from }))).toEqual([3]);
  const engine = (await retain.mock.results[0]!.value) as SharedEngine;
  expect(engine.open(broker.store.partitions.find("a", 0)!).indexInUse).toBeNull();
  expect(readdirSync(`${broker.dir}/a-0`).filter((name) => name.includes("keys"))).toEqual([]);
});
