/** Requests about many topics, partitions and ACLs: they yield, and cost what their result holds. */
import { afterAll, beforeAll, expect, spyOn, test } from "bun:test";
import type { Client } from "../../../../engine/cluster/client/client.ts";
import { ErrorCode } from "../../../../engine/core/model/error_code.ts";
import { findApi } from "../../../../engine/core/wire/apis.ts";
import { metadataRequest, metadataResponse } from "../../../../engine/core/wire/api/03_metadata.ts";
import { createAclsRequest, createAclsResponse } from "../../../../engine/core/wire/api/30_create_acls.ts";
import {
  describeConfigsRequest,
  describeConfigsResponse,
} from "../../../../engine/core/wire/api/32_describe_configs.ts";
import {
  describeClientQuotasRequest,
  describeClientQuotasResponse,
} from "../../../../engine/core/wire/api/48_describe_client_quotas.ts";
import {
  describeUserScramCredentialsRequest,
  describeUserScramCredentialsResponse,
} from "../../../../engine/core/wire/api/50_describe_user_scram_credentials.ts";
import {
  describeTopicPartitionsRequest,
  describeTopicPartitionsResponse,
} from "../../../../engine/core/wire/api/75_describe_topic_partitions.ts";
import { Turn } from "../../../../engine/io/async/turn.ts";
import { AclLookup } from "../../../../engine/server/security/acl_lookup.ts";
import { startTestBroker } from "../../../support/broker/harness.ts";
import type { TestBroker } from "../../../support/broker/harness.ts";
import { BusyClock } from "../../../support/busy_clock.ts";
import { mostInOneTick } from "../../../support/ticks.ts";
import { visits } from "../../../support/visits.ts";

const NAMES = Array.from({ length: 9_000 }, (_, id) => `tenant-${id}.events`).sort();
/** The client may do everything, except with these. */
const HIDDEN = NAMES.slice(100, 3_100);
const VISIBLE = [...NAMES.slice(0, 100), ...NAMES.slice(3_100)];
const METADATA = { request: metadataRequest, response: metadataResponse };
const PAGES = { request: describeTopicPartitionsRequest, response: describeTopicPartitionsResponse };

const clock = new BusyClock();
let broker: TestBroker;
let client: Client;

async function create(names: readonly string[]): Promise<void> {
  const topics = names.map((name) => ({ name, numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }));
  await broker.store.createTopics(topics, { validateOnly: false });
}

beforeAll(async () => {
  const properties = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "allow.everyone.if.no.acl.found": "true",
  };
  broker = await startTestBroker({ clock, properties });
  client = await broker.connect();
  await create(NAMES);
  const rule = {
    resourceType: 2,
    resourcePatternType: 3,
    principal: "User:b",
    host: "*",
    operation: 2,
    permissionType: 3,
  };
  const creations = HIDDEN.map((resourceName) => ({ ...rule, resourceName }));
  await client.call({ request: createAclsRequest, response: createAclsResponse }, { creations });
});

afterAll(async () => {
  client.close();
  await broker.stop();
});

test("Metadata lists all visible topics in order", async () => {
  const { topics } = await client.call(METADATA, { topics: null });
  expect(topics.map(({ name }) => name)).toEqual(VISIBLE);
});

test("Metadata for all topics is made for one client at a time, while a small request goes on", async () => {
  const clients = await Promise.all(Array.from({ length: 4 }, () => broker.connect()));
  using described = spyOn(broker.store.image, "topic");
  await clock.turnsOf(async () => {
    const all = Promise.all(clients.map((each) => each.call(METADATA, { topics: null })));
    await client.call(METADATA, { topics: [{ name: NAMES[1]! }] });
    expect(described.mock.calls.length).toBeLessThan(2 * NAMES.length);
    expect((await all).map(({ topics }) => topics.length)).toEqual(clients.map(() => VISIBLE.length));
  }, 0.1);
  const ends = described.mock.calls.flatMap(([name]) => [NAMES[0], NAMES.at(-1)].filter((end) => end === name));
  expect(ends).toEqual(clients.flatMap(() => [NAMES[0], NAMES.at(-1)]));
  for (const each of clients) each.close();
});

test("pages are full, leave out hidden topics, and do not visit the other topics", async () => {
  const page = (topicName: string, responsePartitionLimit: number) =>
    client.call(PAGES, { topics: [], responsePartitionLimit, cursor: { topicName, partitionIndex: 0 } });
  const first = await page("", 100);
  expect(first.topics.map(({ name }) => name)).toEqual(VISIBLE.slice(0, 100));
  expect(first.nextCursor?.topicName).toBe(VISIBLE[100]!);
  expect((await page(HIDDEN[5]!, 1)).topics.map(({ name }) => name)).toEqual([VISIBLE[100]!]);
  await create(["zz"]);
  const count = await visits(async () => {
    const { nextCursor, topics } = await page(NAMES.at(-1)!, 10);
    expect([topics.map(({ name }) => name), nextCursor]).toEqual([[NAMES.at(-1)!, "zz"], null]);
  });
  expect(count).toBeLessThan(NAMES.length / 10);
});

test("DescribeConfigs describes every topic of a long list", async () => {
  const resources = NAMES.map((resourceName) => ({ resourceType: 2, resourceName, configurationKeys: null }));
  const calls = { request: describeConfigsRequest, response: describeConfigsResponse };
  const { results } = await client.call(calls, { resources });
  const described = results.filter(({ configs, errorCode }) => errorCode === ErrorCode.NONE && configs.length > 0);
  expect(described.map(({ resourceName }) => resourceName)).toEqual(VISIBLE);
});

test("the quotas and credentials of one user are found without a look at the ACLs", async () => {
  const quotas = { request: describeClientQuotasRequest, response: describeClientQuotasResponse };
  const scram = { request: describeUserScramCredentialsRequest, response: describeUserScramCredentialsResponse };
  const ask = async (): Promise<void> => {
    await client.call(quotas, { components: [{ entityType: "user", matchType: 0, match: "a" }], strict: true });
    await client.call(scram, { users: [{ name: "a" }] });
  };
  await ask(); // loads the handlers
  expect(await visits(ask)).toBeLessThan(HIDDEN.length / 10);
});

const ALL_TOPICS = [
  ["Metadata", 3, { topics: null }],
  ["ElectLeaders", 43, { electionType: 0, topicPartitions: null, timeoutMs: 60_000 }],
  ["ListPartitionReassignments", 46, { timeoutMs: 60_000, topics: null }],
  ["ListConfigResources", 74, { resourceTypes: [] }],
  ["FindCoordinator", 10, { keyType: 9, coordinatorKeys: NAMES }],
] as const;

test.each(ALL_TOPICS)("%s yields", async (_, key, request) => {
  const open = await startTestBroker({ clock, properties: { "connections.max.idle.ms": "86400000" } });
  const topics = NAMES.map((name) => ({ name, numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }));
  await open.store.createTopics(topics, { validateOnly: false });
  const own = await open.connect();
  await own.call(findApi(key)!, request);
  expect(await clock.turnsOf(() => own.call(findApi(key)!, request), 3)).toBeGreaterThan(10);
  own.close();
  await open.stop();
});

test("DescribeAcls yields", async () => {
  const any = { resourceTypeFilter: 1, patternTypeFilter: 1, operation: 1, permissionType: 1 };
  const filter = { ...any, resourceNameFilter: null, principalFilter: null, hostFilter: null };
  const turns = await clock.turnsOf(async () => {
    expect((await client.call(findApi(29)!, filter))["resources"]).toHaveLength(HIDDEN.length);
  }, 0.05);
  expect(turns).toBeGreaterThan(10);
});

test("CreateAcls and DeleteAcls are planned in turns, and written in one batch", async () => {
  const rule = { principal: "User:c", host: "*", operation: 3, permissionType: 3 };
  const creations = HIDDEN.map((resourceName) => ({ ...rule, resourceType: 3, resourcePatternType: 3, resourceName }));
  const any = { resourceTypeFilter: 1, patternTypeFilter: 1, operation: 1, permissionType: 1 };
  const filters = [{ ...any, resourceNameFilter: null, principalFilter: rule.principal, hostFilter: null }];
  const changes: number[] = [];
  const stop = broker.store.onImage((image, { base }) =>
    changes.push(image.parts.preserved.size - base.parts.preserved.size),
  );
  using candidates = spyOn(AclLookup.prototype, "candidates");
  const most = (key: number, request: Record<string, unknown>): Promise<number> =>
    mostInOneTick(
      () => candidates.mock.calls.length,
      () => clock.turnsOf(() => client.call(findApi(key)!, request), 0.05),
    );
  expect(await most(30, { creations })).toBeLessThan(HIDDEN.length / 10);
  const byName = HIDDEN.map((resourceNameFilter) => ({ ...filters[0], resourceNameFilter }));
  expect(await most(31, { filters: byName })).toBeLessThan(HIDDEN.length / 10);
  stop();
  expect(changes).toEqual([HIDDEN.length, -HIDDEN.length]);
});

test("a client can decode a large response in turns", async () => {
  let pauseCount = 0;
  const turn = new Turn(clock, 0, { pause: () => Promise.resolve(void pauseCount++) });
  const request = { topics: null };
  expect(await client.callInTurns(METADATA, request, turn)).toEqual(await client.call(METADATA, request));
  expect(pauseCount).toBeGreaterThan(5);
});

test("the broker's config is not built from the flush.mode of each topic", async () => {
  const configs = [{ name: "flush.mode", value: "commit" }];
  const topics = [{ name: "durable", numPartitions: 1, replicationFactor: 1, assignments: [], configs }];
  await broker.store.createTopics(topics, { validateOnly: false });
  expect([...broker.store.config.dynamicDefaults.keys()].filter((name) => name.startsWith("flush.mode"))).toEqual([]);
  expect(broker.store.partitions.find("durable", 0)!.log.config.flushMode).toBe("commit");
});
