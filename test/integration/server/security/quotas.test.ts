/** Tests quotas as clients see them. The tests advance the clock explicitly. */
import { afterEach, expect, test } from "bun:test";
import { Client } from "../../../../engine/cluster/client/client.ts";
import { planClientQuotas } from "../../../../engine/server/security/client_quotas.ts";
import { ErrorCode } from "../../../../engine/core/model/error_code.ts";
import type { Offset } from "../../../../engine/core/model/offsets.ts";
import { produceRequest, produceResponse } from "../../../../engine/core/wire/api/00_produce.ts";
import { fetchRequest, fetchResponse } from "../../../../engine/core/wire/api/01_fetch.ts";
import { metadataRequest, metadataResponse } from "../../../../engine/core/wire/api/03_metadata.ts";
import { listGroupsRequest, listGroupsResponse } from "../../../../engine/core/wire/api/16_list_groups.ts";
import { createTopicsRequest, createTopicsResponse } from "../../../../engine/core/wire/api/19_create_topics.ts";
import {
  createPartitionsRequest,
  createPartitionsResponse,
} from "../../../../engine/core/wire/api/37_create_partitions.ts";
import { shareFetchRequest, shareFetchResponse } from "../../../../engine/core/wire/api/78_share_fetch.ts";
import { ANONYMOUS } from "../../../../engine/core/model/principal.ts";
import { writeTxnMarkersRequest } from "../../../../engine/core/wire/api/27_write_txn_markers.ts";
import { findApi } from "../../../../engine/core/wire/apis.ts";
import type { NodeCall } from "../../../../engine/server/kafka/call.ts";
import { LeapingClock } from "../../../support/leaping_clock.ts";
import { batchOf, startTestBroker, until } from "../../../support/broker/harness.ts";
import type { TestBroker } from "../../../support/broker/harness.ts";

const started: TestBroker[] = [];
const clients: Client[] = [];
afterEach(async () => {
  for (const client of clients.splice(0)) client.close();
  for (const broker of started.splice(0)) await broker.stop();
});

const MB = 1_000_000;
const TOPIC = { numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] };

const BUSY = { entityType: "client-id", entityName: "busy" };

async function limited(
  quotas: Readonly<Record<string, number>>,
  entity = BUSY,
  properties: Readonly<Record<string, string>> = {},
) {
  const clock = new LeapingClock();
  const broker = await startTestBroker({ clock, properties });
  started.push(broker);
  await broker.store.createTopics([{ name: "t", ...TOPIC }], { validateOnly: false });
  const ops = Object.entries(quotas).map(([key, value]) => ({ key, value, remove: false }));
  await broker.store.change((context) => planClientQuotas(context, [{ entity: [entity], ops }]));
  const connect = async (clientId: string) => {
    const client = await Client.connect({ host: "127.0.0.1", port: broker.port, clientId });
    clients.push(client);
    return client;
  };
  return { broker, clock, connect };
}

function produce(client: Client, byteCount: number, acks = -1) {
  const records = batchOf([{ value: new Uint8Array(byteCount) }]);
  const topicData = [{ name: "t", partitionData: [{ index: 0, records }] }];
  const request = { acks, timeoutMs: 600_000, topicData };
  return client.call({ request: produceRequest, response: produceResponse }, request, 9);
}

function fetch(client: Client, from = 0) {
  const partitions = [{ partition: 0, fetchOffset: from, partitionMaxBytes: 50 * MB }];
  const request = { maxWaitMs: 0, minBytes: 1, maxBytes: 50 * MB, topics: [{ topic: "t", partitions }] };
  return client.call({ request: fetchRequest, response: fetchResponse }, request, 12);
}

/** Tracks whether `response` has resolved, so that a test can assert that it is still pending. */
function pending(response: Promise<unknown>): { isOver: boolean } {
  const state = { isOver: false };
  void response.then(() => (state.isOver = true));
  return state;
}

test("a producer over its rate is told to wait, and not listened to meanwhile; others are", async () => {
  const { clock, connect } = await limited({ producer_byte_rate: 100_000 });
  const busy = await connect("busy");
  const calm = await connect("calm");
  // A burst that fits into the quota windows is not throttled.
  expect((await produce(busy, 500_000)).throttleTimeMs).toBe(0);
  const { responses, throttleTimeMs } = await produce(busy, MB);
  expect(responses[0]!.partitionResponses[0]!.errorCode).toBe(ErrorCode.NONE);
  expect(throttleTimeMs).toBeGreaterThan(4_000);
  const next = produce(busy, 10);
  const state = pending(next);
  for (let turn = 0; turn < 5; turn++) expect((await produce(calm, MB)).throttleTimeMs).toBe(0);
  expect(state.isOver).toBe(false);
  clock.leap(throttleTimeMs);
  await next;
});

test("who shares a quota shares its rate", async () => {
  const { connect } = await limited({ producer_byte_rate: 100_000 }, { entityType: "user", entityName: "ANONYMOUS" });
  const one = await connect("one");
  const other = await connect("other");
  await produce(one, 900_000);
  expect((await produce(other, 900_000)).throttleTimeMs).toBeGreaterThan(0);
});

test("without an answer the producer is slowed down all the same", async () => {
  const { clock, connect } = await limited({ producer_byte_rate: 100_000 });
  const busy = await connect("busy");
  const records = batchOf([{ value: new Uint8Array((3 * MB) / 4) }]);
  const unanswered = {
    acks: 0,
    timeoutMs: 600_000,
    topicData: [{ name: "t", partitionData: [{ index: 0, records }] }],
  };
  for (let turn = 0; turn < 2; turn++) busy.tell(produceRequest, unanswered, 9);
  const next = produce(busy, 10);
  const state = pending(next);
  const calm = await connect("calm");
  for (let turn = 0; turn < 5; turn++) await produce(calm, 10);
  expect(state.isOver).toBe(false);
  clock.leap(60_000);
  await next;
});

test("a consumer over its rate gets its records after the wait", async () => {
  const { clock, connect } = await limited({ consumer_byte_rate: 100_000 });
  const busy = await connect("busy");
  const calm = await connect("calm");
  for (let turn = 0; turn < 4; turn++) await produce(calm, 400_000);
  const bytesOf = ({ responses }: Awaited<ReturnType<typeof fetch>>) =>
    responses
      .flatMap(({ partitions }) => partitions)
      .reduce((sum, { records }) => sum + (records as Uint8Array).length, 0);
  // The broker caps a response at the size that the quota windows allow.
  const first = await fetch(busy);
  expect(first.throttleTimeMs).toBe(0);
  expect(bytesOf(first)).toBeLessThanOrEqual(MB);
  expect(bytesOf(first)).toBeGreaterThan(700_000);
  const second = await fetch(busy, 2);
  expect(second).toMatchObject({ errorCode: 0, responses: [] });
  expect(second.throttleTimeMs).toBeGreaterThan(0);
  const third = fetch(busy, 2);
  const state = pending(third);
  expect(bytesOf(await fetch(calm))).toBeGreaterThan(MB);
  expect(state.isOver).toBe(false);
  clock.leap(60_000);
  expect(bytesOf(await third)).toBeGreaterThan(700_000);
});

test("a batch larger than a consumer's quota lets through is sent, and paid for", async () => {
  const { clock, connect } = await limited({ consumer_byte_rate: 1_000 });
  const busy = await connect("busy");
  const calm = await connect("calm");
  await produce(calm, 100_000);
  const { responses, throttleTimeMs } = await fetch(busy);
  expect((responses[0]!.partitions[0]!.records as Uint8Array).length).toBeGreaterThan(100_000);
  expect(throttleTimeMs).toBeGreaterThan(80_000);
  clock.leap(throttleTimeMs);
});

test("a client that takes too much of the processor waits for a second at most", async () => {
  const { connect } = await limited({ request_percentage: 0.000_001 });
  const busy = await connect("busy");
  const call = { request: listGroupsRequest, response: listGroupsResponse };
  let throttleTimeMs = 0;
  await until(async () => {
    ({ throttleTimeMs } = await busy.call(call, {}));
    return throttleTimeMs > 0;
  }, "throttled");
  expect(throttleTimeMs).toBe(1000);
});

test.each([
  ["User:ANONYMOUS", 0],
  ["User:admin", 1000],
])("with the super user %s, the requests of a broker are throttled for %d ms", async (user, expectedMs) => {
  const properties = { authorizer: "acl", "super.users": user };
  const { broker, connect } = await limited({ request_percentage: 0.000_001 }, BUSY, properties);
  const first = await connect("busy");
  const listGroups = { request: listGroupsRequest, response: listGroupsResponse };
  await until(async () => (await first.call(listGroups, {})).throttleTimeMs > 0, "throttled");
  const request = { replicaId: 2, maxWaitMs: 0, minBytes: 1, maxBytes: MB, topics: [] };
  const second = await connect("busy");
  const response = await second.call({ request: fetchRequest, response: fetchResponse }, request, 12);
  expect(response.throttleTimeMs).toBe(expectedMs);
  // This response has no throttle time, so the quotas are asked as they are for a response.
  const caller = { principal: ANONYMOUS, remoteAddress: "127.0.0.1", permissions: null };
  const call = { api: findApi(writeTxnMarkersRequest.apiKey), caller, clientId: "busy", services: broker.broker };
  expect(broker.broker.quotas!.charge(call as unknown as NodeCall)).toBe(expectedMs);
});

test("changes of topics over their rate are refused, or done and paid for where clients know no refusal", async () => {
  const { broker, clock, connect } = await limited({ controller_mutation_rate: 1 });
  const busy = await connect("busy");
  const create = { request: createTopicsRequest, response: createTopicsResponse };
  const topics = (...names: string[]) => ({ topics: names.map((name) => ({ name, ...TOPIC, numPartitions: 8 })) });
  // The burst allowance is eleven partitions, and the last accepted mutation may overdraw it.
  const first = await busy.call(create, topics("a", "b", "c"), 7);
  expect(first.topics.map(({ errorCode }) => errorCode)).toEqual([0, 0, ErrorCode.THROTTLING_QUOTA_EXCEEDED]);
  expect(first.throttleTimeMs).toBeGreaterThan(4_000);
  clock.leap(first.throttleTimeMs);
  const old = await busy.call(create, topics("d"), 5);
  expect(old.topics[0]!.errorCode).toBe(0);
  expect(old.throttleTimeMs).toBeGreaterThan(7_000);
  clock.leap(2_000);
  const other = await connect("busy");
  const grow = { request: createPartitionsRequest, response: createPartitionsResponse };
  const grown = await other.call(
    grow,
    { topics: [{ name: "a", count: 9, assignments: null }], timeoutMs: 1, validateOnly: false },
    3,
  );
  expect(grown.results[0]!.errorCode).toBe(ErrorCode.THROTTLING_QUOTA_EXCEEDED);
  expect(broker.store.image.topic("a")!.partitions.length).toBe(8);
});

test("topics that Metadata creates count against the rate of changes", async () => {
  const { broker, clock, connect } = await limited({ controller_mutation_rate: 0.1 });
  const create = async (client: Client, prefix: string) => {
    const topics = Array.from({ length: 10 }, (_, index) => ({ name: `${prefix}${index}` }));
    const response = await client.call(
      { request: metadataRequest, response: metadataResponse },
      { topics, allowAutoTopicCreation: true },
    );
    return response.topics.map(({ errorCode }) => errorCode).join("");
  };
  expect(await create(await connect("busy"), "a")).toBe("0033333333");
  expect(await create(await connect("calm"), "b")).toBe("0000000000");
  clock.leap(10_000);
  expect(await create(await connect("busy"), "a")).toBe("0003333333");
  expect(broker.store.image.topicCount).toBe(14);
});

test("a share consumer pays for all that it gets, and gets nothing by a new connection meanwhile", async () => {
  const { broker, clock, connect } = await limited({ consumer_byte_rate: 100_000 }, BUSY, {
    "share.coordinator.state.topic.num.partitions": "1",
  });
  const producer = await connect("calm");
  for (let batch = 0; batch < 8; batch++) await produce(producer, 600_000);
  const topicId = broker.store.image.topic("t")!.id;
  const { coordinator } = broker.broker.shares;
  await coordinator.ensureTopic();
  await coordinator.initialize({ groupId: "g", topicId, partition: 0 }, 0, 0 as Offset);
  let members = 0;
  const take = async () => {
    const { responses, throttleTimeMs } = await (
      await connect("busy")
    ).call(
      { request: shareFetchRequest, response: shareFetchResponse },
      {
        groupId: "g",
        memberId: `m${members++}`,
        shareSessionEpoch: 0,
        maxWaitMs: 0,
        minBytes: 0,
        maxBytes: 50 * MB,
        maxRecords: 1,
        batchSize: 1,
        topics: [{ topicId, partitions: [{ partitionIndex: 0, acknowledgementBatches: [] }] }],
        forgottenTopicsData: [],
      },
    );
    return { count: responses[0]!.partitions[0]!.acquiredRecords.length, isThrottled: throttleTimeMs > 0 };
  };
  expect([await take(), await take(), await take()]).toEqual([
    { count: 1, isThrottled: false },
    { count: 1, isThrottled: true },
    { count: 0, isThrottled: true },
  ]);
  clock.leap(12_000);
  expect((await take()).count).toBe(1);
});

test("an address that connects too often is held, and turned away", async () => {
  const { clock, connect } = await limited(
    { connection_creation_rate: 1 },
    { entityType: "ip", entityName: "127.0.0.1" },
  );
  const welcome = await Promise.all(Array.from({ length: 10 }, (_, at) => connect(`${at}`)));
  expect(welcome.length).toBe(10);
  const refused = connect("late");
  const state = pending(refused.catch(() => null));
  await welcome[0]!.call({ request: listGroupsRequest, response: listGroupsResponse }, {});
  expect(state.isOver).toBe(false);
  clock.leap(1_000);
  await expect(refused).rejects.toThrow("closed");
});

test("the windows say how long a burst may be", async () => {
  const properties = {
    "quota.window.num": "3",
    "quota.window.size.seconds": "2",
    "controller.quota.window.num": "2",
    "controller.quota.window.size.seconds": "3",
  };
  const { connect } = await limited({ producer_byte_rate: 100_000, controller_mutation_rate: 1 }, BUSY, properties);
  const busy = await connect("busy");
  const create = { request: createTopicsRequest, response: createTopicsResponse };
  const topics = ["a", "b", "c"].map((name) => ({ name, ...TOPIC, numPartitions: 4 }));
  const { throttleTimeMs, topics: created } = await busy.call(create, { topics }, 7);
  // The burst allowance is six partitions, and the second topic overdraws it by two.
  expect(created.map(({ errorCode }) => errorCode)).toEqual([0, 0, ErrorCode.THROTTLING_QUOTA_EXCEEDED]);
  expect(throttleTimeMs).toBeGreaterThan(1_000);
  expect(throttleTimeMs).toBeLessThanOrEqual(2_000);
  const other = await connect("busy");
  expect((await produce(other, 390_000)).throttleTimeMs).toBe(0);
  expect((await produce(other, 20_000)).throttleTimeMs).toBeGreaterThan(0);
});

test("a quota that is taken away holds no longer", async () => {
  const { broker, connect } = await limited({ producer_byte_rate: 1_000 });
  const entity = [{ entityType: "client-id", entityName: "busy" }];
  const ops = [{ key: "producer_byte_rate", value: 0, remove: true }];
  await broker.store.change((context) => planClientQuotas(context, [{ entity, ops }]));
  expect(broker.broker.quotas).toBeNull();
  expect((await produce(await connect("busy"), MB)).throttleTimeMs).toBe(0);
});
