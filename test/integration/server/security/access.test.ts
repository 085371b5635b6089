/** Tests authorization as clients see it. Every client is User:ANONYMOUS. access_matrix.test.ts covers all APIs. */
import { afterEach, describe, expect, test } from "bun:test";
import { ZERO_UUID } from "../../../../engine/core/base/uuid.ts";
import type { Client } from "../../../../engine/cluster/client/client.ts";
import type { Logger } from "../../../../engine/io/logger.ts";
import { SILENT_LOGGER } from "../../../../engine/io/logger.ts";
import { planAclCreation, planAclDeletion } from "../../../../engine/server/security/acls.ts";
import type { Acl } from "../../../../engine/core/model/acl.ts";
import { Operation, ResourceType } from "../../../../engine/core/model/acl.ts";
import { parseBrokerConfig } from "../../../../engine/core/config/broker_config.ts";
import { ErrorCode } from "../../../../engine/core/model/error_code.ts";
import { produceRequest, produceResponse } from "../../../../engine/core/wire/api/00_produce.ts";
import { fetchRequest, fetchResponse } from "../../../../engine/core/wire/api/01_fetch.ts";
import { listOffsetsRequest, listOffsetsResponse } from "../../../../engine/core/wire/api/02_list_offsets.ts";
import { metadataRequest, metadataResponse } from "../../../../engine/core/wire/api/03_metadata.ts";
import { createTopicsRequest, createTopicsResponse } from "../../../../engine/core/wire/api/19_create_topics.ts";
import { deleteTopicsRequest, deleteTopicsResponse } from "../../../../engine/core/wire/api/20_delete_topics.ts";
import {
  txnOffsetCommitRequest,
  txnOffsetCommitResponse,
} from "../../../../engine/core/wire/api/28_txn_offset_commit.ts";
import {
  createPartitionsRequest,
  createPartitionsResponse,
} from "../../../../engine/core/wire/api/37_create_partitions.ts";
import {
  alterClientQuotasRequest,
  alterClientQuotasResponse,
} from "../../../../engine/core/wire/api/49_alter_client_quotas.ts";
import {
  describeClusterRequest,
  describeClusterResponse,
} from "../../../../engine/core/wire/api/60_describe_cluster.ts";
import {
  consumerGroupHeartbeatRequest,
  consumerGroupHeartbeatResponse,
} from "../../../../engine/core/wire/api/68_consumer_group_heartbeat.ts";
import {
  describeTopicPartitionsRequest,
  describeTopicPartitionsResponse,
} from "../../../../engine/core/wire/api/75_describe_topic_partitions.ts";
import {
  streamsGroupHeartbeatRequest,
  streamsGroupHeartbeatResponse,
} from "../../../../engine/core/wire/api/88_streams_group_heartbeat.ts";
import { topologyOf } from "../../../support/group/streams/topologies.ts";
import { batchOf, startTestBroker } from "../../../support/broker/harness.ts";
import type { TestBroker, TestBrokerOptions } from "../../../support/broker/harness.ts";

const DENIED = ErrorCode.TOPIC_AUTHORIZATION_FAILED;
const { ALL, ALTER, CREATE, DESCRIBE, READ, WRITE } = Operation;
const { CLUSTER, GROUP, TOPIC } = ResourceType;

const started: TestBroker[] = [];
afterEach(async () => {
  for (const broker of started.splice(0)) await broker.stop();
});

async function start(options: TestBrokerOptions = {}): Promise<{ broker: TestBroker; client: Client }> {
  const broker = await startTestBroker({ ...options, properties: { authorizer: "acl", ...options.properties } });
  started.push(broker);
  return { broker, client: await broker.connect() };
}

async function addTopics({ store }: TestBroker, ...names: string[]): Promise<void> {
  const options = { numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] };
  await store.createTopics(
    names.map((name) => ({ name, ...options })),
    { validateOnly: false },
  );
}

const rule = (operation: Operation, resourceName: string, resourceType: ResourceType = TOPIC): Acl => ({
  resourceType,
  resourceName,
  patternType: 3,
  principal: "User:ANONYMOUS",
  host: "127.0.0.1",
  operation,
  permissionType: 3,
});

async function allow({ store }: TestBroker, ...acls: Acl[]): Promise<void> {
  await store.change((context) => planAclCreation(context, acls));
}

async function revoke({ store }: TestBroker, resourceNameFilter: string): Promise<void> {
  await store.change((context) =>
    planAclDeletion(context, [
      {
        resourceTypeFilter: 1,
        resourceNameFilter,
        patternTypeFilter: 1,
        principalFilter: null,
        hostFilter: null,
        operation: 1,
        permissionType: 1,
      },
    ]),
  );
}

async function produce(client: Client, ...names: string[]): Promise<ErrorCode[]> {
  const topicData = names.map((name) => ({ name, partitionData: [{ index: 0, records: batchOf(["v"]) }] }));
  const call = { request: produceRequest, response: produceResponse };
  const { responses } = await client.call(call, { acks: -1, timeoutMs: 30_000, topicData }, 9);
  return names.map((name) => responses.find((one) => one.name === name)!.partitionResponses[0]!.errorCode as ErrorCode);
}

interface Fetching {
  readonly maxWaitMs?: number;
  readonly sessionId?: number;
  readonly sessionEpoch?: number;
}

function fetch(client: Client, names: readonly string[], { maxWaitMs = 0, ...session }: Fetching = {}) {
  const topics = names.map((topic) => ({
    topic,
    partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1000 }],
  }));
  const call = { request: fetchRequest, response: fetchResponse };
  return client.call(call, { maxWaitMs, minBytes: 1, topics, ...session }, 12);
}

const codesOf = ({ responses }: Awaited<ReturnType<typeof fetch>>) =>
  responses.flatMap(({ partitions, topic }) => partitions.map(({ errorCode }) => `${topic} ${errorCode}`));

function metadata(client: Client, names: readonly string[] | null, rest: object = {}, version = 9) {
  const topics = names === null ? null : names.map((name) => ({ name }));
  return client.call(
    { request: metadataRequest, response: metadataResponse },
    { topics, allowAutoTopicCreation: true, ...rest },
    version,
  );
}

describe("with an authorizer", () => {
  test("a producer writes where it may, whether the rest exists or not", async () => {
    const { broker, client } = await start();
    await addTopics(broker, "open", "closed");
    await allow(broker, rule(WRITE, "open"));
    expect(await produce(client, "closed", "open", "absent")).toEqual([DENIED, ErrorCode.NONE, DENIED]);
    expect(broker.store.partitions.find("closed", 0)!.log.logEndOffset as number).toBe(0);
    await revoke(broker, "open");
    expect(await produce(client, "open")).toEqual([DENIED]);
  });

  test("a fetch session ends for a topic whose right is taken away, be the fetch parked or not", async () => {
    const { broker, client } = await start();
    await addTopics(broker, "a", "b");
    await allow(broker, rule(READ, "a"), rule(READ, "b"), rule(WRITE, "a"), rule(WRITE, "b"));
    const first = await fetch(client, ["a", "b"], { sessionEpoch: 0 });
    expect(codesOf(first)).toEqual(["a 0", "b 0"]);
    const parked = fetch(client, [], { maxWaitMs: 120_000, sessionId: first.sessionId, sessionEpoch: 1 });
    await revoke(broker, "a");
    await allow(broker, rule(WRITE, "a"));
    const writer = await broker.connect();
    expect(await produce(writer, "a")).toEqual([ErrorCode.NONE]);
    expect(codesOf(await parked)).toEqual([`a ${DENIED}`]);
  });

  test("a consumer that says it is a broker gets nothing without CLUSTER_ACTION", async () => {
    const { broker, client } = await start();
    await addTopics(broker, "a");
    await allow(broker, rule(ALL, "a"));
    const partitions = [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1000 }];
    const asBroker = { replicaId: 2, maxWaitMs: 0, minBytes: 1, topics: [{ topic: "a", partitions }] };
    const response = await client.call({ request: fetchRequest, response: fetchResponse }, asBroker, 12);
    expect(codesOf(response)).toEqual([`a ${DENIED}`]);
  });

  test("topics that one may not see are left out, and named ones do not tell whether they exist", async () => {
    const { broker, client } = await start();
    await addTopics(broker, "seen", "hidden");
    await allow(broker, rule(READ, "seen"));
    expect((await metadata(client, null)).topics.map(({ name }) => name)).toEqual(["seen"]);
    const { topics } = await metadata(client, ["hidden", "absent"], {}, 12);
    expect(topics).toMatchObject(
      ["hidden", "absent"].map((name) => ({ name, errorCode: DENIED, topicId: ZERO_UUID, partitions: [] })),
    );
    expect(broker.store.image.topic("absent")).toBeUndefined();
    const { id } = broker.store.image.topic("hidden")!;
    const byId = await client.call(
      { request: metadataRequest, response: metadataResponse },
      { topics: [{ topicId: id, name: null }], allowAutoTopicCreation: false },
      12,
    );
    expect(byId.topics).toMatchObject([{ name: null, topicId: id, errorCode: DENIED }]);
  });

  test("pages of topics go on behind what may not be seen, and tell nothing of it", async () => {
    const { broker, client } = await start();
    await addTopics(broker, "a", "b-hidden", "c", "d");
    await allow(broker, rule(READ, "a"), rule(READ, "c"), rule(READ, "d"));
    const call = { request: describeTopicPartitionsRequest, response: describeTopicPartitionsResponse };
    const from = (topicName: string) =>
      client.call(call, { topics: [], responsePartitionLimit: 1, cursor: { topicName, partitionIndex: 0 } });
    for (const topicName of ["b-hidden", "b-absent"]) {
      const { nextCursor, topics } = await from(topicName);
      expect(topics.map(({ name }) => name)).toEqual(["c"]);
      expect(nextCursor).toEqual({ topicName: "d", partitionIndex: 0 });
    }
    expect((await from("e")).topics).toEqual([]);
    const named = await client.call(call, { topics: [{ name: "b-hidden" }, { name: "a" }], cursor: null });
    expect(named.topics.map(({ errorCode, name }) => [name, errorCode])).toEqual([
      ["a", 0],
      ["b-hidden", DENIED],
    ]);
  });

  test("a topic is created on its first use by who may create it", async () => {
    const { broker, client } = await start();
    await allow(broker, rule(DESCRIBE, "*"), rule(CREATE, "made"));
    const { topics } = await metadata(client, ["made", "refused"]);
    expect(topics.map(({ errorCode, name }) => [name, errorCode])).toEqual([
      ["made", 0],
      ["refused", DENIED],
    ]);
  });

  test("configs of a new topic are for who may describe them", async () => {
    const { broker, client } = await start();
    await allow(broker, rule(CREATE, "made"));
    const topic = { name: "made", numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] };
    const response = await client.call(
      { request: createTopicsRequest, response: createTopicsResponse },
      { topics: [topic] },
      7,
    );
    expect(response.topics).toMatchObject([
      { errorCode: 0, topicConfigErrorCode: DENIED, numPartitions: -1, configs: [] },
    ]);
  });

  test("authorized operations are those that are allowed", async () => {
    const { broker, client } = await start();
    await addTopics(broker, "t");
    await allow(broker, rule(READ, "t"));
    const ask = { includeTopicAuthorizedOperations: true, includeClusterAuthorizedOperations: true };
    const set = (...operations: number[]) => operations.reduce((sum, operation) => sum + 2 ** operation, 0);
    expect(await metadata(client, ["t"], ask)).toMatchObject({
      topics: [{ topicAuthorizedOperations: set(READ, DESCRIBE) }],
      clusterAuthorizedOperations: 0,
    });
    await allow(broker, rule(ALTER, "kafka-cluster", CLUSTER));
    const call = { request: describeClusterRequest, response: describeClusterResponse };
    const { clusterAuthorizedOperations } = await client.call(call, { includeClusterAuthorizedOperations: true });
    expect(clusterAuthorizedOperations).toBe(set(ALTER, DESCRIBE));
  });

  test("a pattern finds the topics that one may see", async () => {
    const { broker, client } = await start();
    await addTopics(broker, "logs-seen", "logs-hidden");
    await broker.broker.groups.ensureTopic();
    await allow(broker, rule(READ, "g", GROUP), rule(READ, "logs-seen"));
    const call = { request: consumerGroupHeartbeatRequest, response: consumerGroupHeartbeatResponse };
    const asked = { groupId: "g", memberId: "m", subscribedTopicRegex: "logs-.*", topicPartitions: [] };
    let response = await client.call(call, { ...asked, memberEpoch: 0, rebalanceTimeoutMs: 60_000 });
    while ((response.assignment?.topicPartitions ?? []).length === 0) {
      expect(response.errorCode).toBe(0);
      response = await client.call(call, { ...asked, memberEpoch: response.memberEpoch, rebalanceTimeoutMs: 60_000 });
    }
    const ids = response.assignment!.topicPartitions.map(({ topicId }) => broker.store.image.topicById(topicId)!.name);
    expect(ids).toEqual(["logs-seen"]);
  });

  test("an application's internal topics are created for who may create them", async () => {
    const { broker, client } = await start();
    await addTopics(broker, "in");
    await broker.broker.groups.ensureTopic();
    await allow(broker, rule(READ, "app", GROUP), rule(DESCRIBE, "*"));
    const call = { request: streamsGroupHeartbeatRequest, response: streamsGroupHeartbeatResponse };
    const { status } = await client.call(call, {
      groupId: "app",
      memberId: "m",
      memberEpoch: 0,
      endpointInformationEpoch: 0,
      rebalanceTimeoutMs: 60_000,
      processId: "p",
      topology: topologyOf({ reads: ["in"], keeps: ["app-store-changelog"] }),
      activeTasks: [],
      standbyTasks: [],
      warmupTasks: [],
    });
    expect(JSON.stringify(status)).toContain("not authorized to CREATE app-store-changelog");
    expect(broker.store.image.topic("app-store-changelog")).toBeUndefined();
  });

  test("ACLs hold from the first request after a start", async () => {
    const { broker } = await start();
    await addTopics(broker, "open", "closed");
    await allow(broker, rule(WRITE, "open"));
    started.pop();
    await broker.stop(true);
    const { client } = await start({ dir: broker.dir });
    expect(await produce(client, "open", "closed")).toEqual([ErrorCode.NONE, DENIED]);
  });

  test("super users may do everything, and what no ACL is about may be open", async () => {
    const { client } = await start({ properties: { "super.users": "User:root;User:ANONYMOUS" } });
    expect((await metadata(client, ["new"])).topics).toMatchObject([{ errorCode: 0 }]);
    const open = await start({ properties: { "allow.everyone.if.no.acl.found": "true" } });
    await addTopics(open.broker, "a", "b");
    await allow(open.broker, { ...rule(WRITE, "a"), principal: "User:alice" });
    expect(await produce(open.client, "a", "b")).toEqual([DENIED, ErrorCode.NONE]);
  });

  test("a flood of denials is a few lines", async () => {
    const lines: string[] = [];
    const logger: Logger = { ...SILENT_LOGGER, info: (message) => void lines.push(message) };
    const { client } = await start({ logger });
    await metadata(
      client,
      Array.from({ length: 500 }, (_, at) => `t${at}`),
    );
    const denials = lines.filter((line) => line.startsWith("denied"));
    expect(denials[0]).toBe("denied: User:ANONYMOUS is not authorized to DESCRIBE TOPIC t0");
    expect(denials.length).toBeLessThan(10);
  });
});

test("settings that name no authorizer or no principal are refused", () => {
  const problems = (name: string, value: string) => parseBrokerConfig(new Map([[name, value]])).problems.join();
  expect(problems("authorizer.class.name", "com.example.Mine")).toContain("there is one authorizer");
  expect(problems("super.users", "alice")).toContain("User:alice");
  expect(problems("super.users", "User:a;User:CN=b,O=c;")).toBe("");
});

describe("a topic that is named twice, without the right,", () => {
  test("is not deleted, in whichever two ways it is named", async () => {
    const { broker, client } = await start();
    await addTopics(broker, "closed");
    const { id } = broker.store.image.topic("closed")!;
    const ways = ["closed", id, null].flatMap((name) => [id, ZERO_UUID].map((topicId) => ({ name, topicId })));
    for (const topics of ways.flatMap((one) => ways.map((other) => [one, other]))) {
      await client.call(
        { request: deleteTopicsRequest, response: deleteTopicsResponse },
        { topics, timeoutMs: 30_000 },
      );
      expect([topics, broker.store.image.topicCount]).toEqual([topics, 1]);
    }
  });

  test.each(["created", "grown"])("is not %s when a quota holds one of the two back", async (change) => {
    const { broker, client } = await start();
    await addTopics(broker, "closed");
    await allow(broker, rule(Operation.ALTER_CONFIGS, "kafka-cluster", CLUSTER));
    const ops = [{ key: "controller_mutation_rate", value: 0.001, remove: false }];
    await client.call(
      { request: alterClientQuotasRequest, response: alterClientQuotasResponse },
      { entries: [{ entity: [{ entityType: "user", entityName: null }], ops }], validateOnly: false },
    );
    const twice = <Topic>(topic: Topic) => ({ topics: [topic, topic], timeoutMs: 30_000, validateOnly: false });
    if (change === "created") {
      const topic = { name: "new", numPartitions: 2, replicationFactor: 1, assignments: [], configs: [] };
      await client.call({ request: createTopicsRequest, response: createTopicsResponse }, twice(topic));
    } else {
      const topic = { name: "closed", count: 3, assignments: null };
      await client.call({ request: createPartitionsRequest, response: createPartitionsResponse }, twice(topic));
    }
    expect([...broker.store.image.topics()].map(({ partitions }) => partitions.length)).toEqual([1]);
  });
});

test("a replica id shows the uncommitted end of a log only to a principal with ClusterAction", async () => {
  const { broker, client } = await start();
  await addTopics(broker, "t");
  await allow(broker, rule(WRITE, "t"));
  await produce(client, "t");
  // A single node commits at once, so this stands in for a follower that lags.
  const partition = broker.store.partitions.find("t", 0)!;
  Object.defineProperty(partition, "highWatermark", { value: 0, configurable: true });
  const topics = [{ name: "t", partitions: [{ partitionIndex: 0, timestamp: -1 }] }];
  const call = { request: listOffsetsRequest, response: listOffsetsResponse };
  const end = async () =>
    (await client.call(call, { replicaId: 2, isolationLevel: 0, topics })).topics[0]!.partitions[0]!.offset;
  expect(await end()).toBe(0);
  await allow(broker, rule(Operation.CLUSTER_ACTION, "kafka-cluster", CLUSTER));
  expect(await end()).toBe(1);
  Reflect.deleteProperty(partition, "highWatermark");
});

test("TxnOffsetCommit authorizes a topic ID by the topic's name", async () => {
  const { broker, client } = await start();
  await addTopics(broker, "open", "closed");
  await allow(broker, rule(WRITE, "x", ResourceType.TRANSACTIONAL_ID), rule(READ, "g", GROUP), rule(READ, "open"));
  const [open, closed] = ["open", "closed"].map((name) => broker.store.image.topic(name)!.id);
  const partitions = [{ partitionIndex: 9, committedOffset: 1, committedMetadata: "" }];
  const topics = [open!, closed!, ZERO_UUID].map((topicId) => ({ topicId, partitions }));
  const request = { transactionalId: "x", groupId: "g", producerId: 1, producerEpoch: 0, topics };
  const response = await client.call({ request: txnOffsetCommitRequest, response: txnOffsetCommitResponse }, request);
  expect(Object.fromEntries(response.topics.map((one) => [one.topicId, one.partitions[0]!.errorCode]))).toEqual({
    [open!]: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
    [closed!]: DENIED,
    [ZERO_UUID]: ErrorCode.UNKNOWN_TOPIC_ID,
  });
});
