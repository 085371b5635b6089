/** Who may write erasure records and companions, and what protects a topic's erasure ID. */
import { expect, test } from "bun:test";
import { Client } from "../../../../engine/cluster/client/client.ts";
import {
  ERASURE_ID_CONFIG,
  erasureIdOf,
  erasureIds,
} from "../../../../engine/cluster/metadata/configs/topic_configs.ts";
import { ConfigResourceType } from "../../../../engine/cluster/metadata/image.ts";
import { Codec } from "../../../../engine/core/model/compression.ts";
import { ErrorCode } from "../../../../engine/core/model/error_code.ts";
import { TRANSACTIONAL_BIT } from "../../../../engine/core/model/record_batch.ts";
import type { RecordInput } from "../../../../engine/core/model/records.ts";
import { produceRequest, produceResponse } from "../../../../engine/core/wire/api/00_produce.ts";
import { databaseWriteRequest, databaseWriteResponse } from "../../../../engine/core/wire/api/1005_database_write.ts";
import { initProducerIdRequest, initProducerIdResponse } from "../../../../engine/core/wire/api/22_init_producer_id.ts";
import { createAclsRequest, createAclsResponse } from "../../../../engine/core/wire/api/30_create_acls.ts";
import {
  describeConfigsRequest,
  describeConfigsResponse,
} from "../../../../engine/core/wire/api/32_describe_configs.ts";
import { alterConfigsRequest, alterConfigsResponse } from "../../../../engine/core/wire/api/33_alter_configs.ts";
import * as incremental from "../../../../engine/core/wire/api/44_incremental_alter_configs.ts";
import {
  findCoordinatorRequest,
  findCoordinatorResponse,
} from "../../../../engine/core/wire/api/10_find_coordinator.ts";
import { connect, streamHandler } from "../../../../engine/embed/index.ts";
import { testBroker } from "../../../../engine/embed/testing/index.ts";
import { EXPIRY, STATE, companionRecord } from "../../../../engine/storage/erasure/companions.ts";
import { erasureRecord } from "../../../../engine/storage/erasure/erasure_record.ts";
import { batchOf } from "../../../support/broker/harness.ts";
import { portOf, startSecured } from "../../../support/broker/secured.ts";
import { valuesOf } from "../../../support/connection/erasure_contract.ts";
import { codeOf } from "../../../support/connection/queue_contract.ts";
import { until } from "../../../support/programs/until.ts";
import { requestsTo, statusOf } from "../../../support/streams/requests.ts";

const { INVALID_RECORD, NONE, TOPIC_AUTHORIZATION_FAILED: DENIED } = ErrorCode;
const KEY = Buffer.from("k");
const TOPIC = 2;
const TRANSACTIONAL_ID = 5;
const ALL = 2;
const DELETE = 6;
const DENY = 2;
const ALLOW = 3;

async function produce(client: Client, records: Uint8Array, transactionalId: string | null = null): Promise<number> {
  const request = {
    transactionalId,
    acks: -1,
    timeoutMs: 5_000,
    topicData: [{ name: "t", partitionData: [{ index: 0, records }] }],
  };
  const { responses } = await client.call({ request: produceRequest, response: produceResponse }, request, 12);
  return responses[0]!.partitionResponses[0]!.errorCode;
}

/** Alice may do everything but delete in "t", which has an erasure ID. */
async function secured() {
  const stack = new AsyncDisposableStack();
  const starting = startSecured({
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:ANONYMOUS",
    "transaction.state.log.num.partitions": "1",
  });
  const broker = stack.adopt(await starting, (running) => running.stop());
  const dial = async (more: object) =>
    stack.adopt(
      await Client.connect({ host: "127.0.0.1", port: broker.port, clientId: "test", asksOwnApis: true, ...more }),
      (each) => each.close(),
    );
  const admin = await dial({});
  const rule = {
    patternType: 3,
    principal: "User:alice",
    host: "*",
    resourceName: "*",
    operation: ALL,
    permissionType: ALLOW,
  };
  const creations = [
    { ...rule, resourceType: TOPIC },
    { ...rule, resourceType: TRANSACTIONAL_ID },
    { ...rule, resourceType: TOPIC, resourceName: "t", operation: DELETE, permissionType: DENY },
  ];
  await admin.call({ request: createAclsRequest, response: createAclsResponse }, { creations });
  const db = stack.use(await connect(`kafka://127.0.0.1:${broker.port}`));
  const topic = await db.topic<unknown>("t");
  await topic.append({ key: "k", value: 1 });
  await topic.erase("other");
  const { topicId } = broker.store.partitions.find("t", 0)!;
  const port = portOf(broker, "LOGIN");
  return {
    ...{ admin, broker, db, topic, topicId },
    id: erasureIdOf(broker.store.image, topicId)!,
    alice: await dial({ port, login: { mechanism: "PLAIN", user: "alice", password: "wonder land" } }),
    aliceUrl: `kafka://alice:wonder%20land@127.0.0.1:${port}?sasl.mechanism=PLAIN`,
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
}

test("without Delete, no request writes an erasure or an expiry, and Write is enough to close a stream", async () => {
  await using world = await secured();
  const { admin, alice, id, topic, topicId } = world;
  const write = async (batch: Uint8Array): Promise<number> => {
    const partitions = [
      { topicId, partition: 0, leaderEpoch: 0, partitionCount: -1, batches: [batch], conditions: [] },
    ];
    const request = { isRetry: false, maxWaitMs: 1_000, partitions, positions: [] };
    return (await alice.call({ request: databaseWriteRequest, response: databaseWriteResponse }, request)).errorCode;
  };
  const transaction = { transactionalId: "x", transactionTimeoutMs: 60_000 };
  const init = () => alice.call({ request: initProducerIdRequest, response: initProducerIdResponse }, transaction);
  await alice.call({ request: findCoordinatorRequest, response: findCoordinatorResponse }, { key: "x", keyType: 1 }, 3);
  await until("a coordinator", async () => (await init()).errorCode === NONE);
  const { producerEpoch, producerId } = await init();
  const producer = { producerId, producerEpoch, baseSequence: 0 };
  const expiry = companionRecord(KEY, EXPIRY, { id, at: 0 });
  const erasures = [erasureRecord({ id, key: "k" }), erasureRecord({ id, key: "k", isPrefix: true })];
  for (const record of [...erasures, expiry, { key: expiry.key!, value: null }] as RecordInput[]) {
    for (const codec of [Codec.none, Codec.gzip]) {
      expect(await produce(alice, batchOf(["first", record], { codec }))).toBe(DENIED);
      expect(await write(batchOf(["first", record], { codec, ...producer }))).toBe(DENIED);
    }
    expect(await produce(alice, batchOf([record], { ...producer, attributes: TRANSACTIONAL_BIT }), "x")).toBe(DENIED);
  }
  expect(await produce(alice, oldMessage())).toBe(INVALID_RECORD);
  expect(await valuesOf(topic)).toEqual([1]);

  await using db = await connect(world.aliceUrl);
  const own = await db.topic<unknown>("t");
  const codes = [own.erase("k"), own.expire("k", { after: 0 }), own.purge()].map(codeOf);
  expect(new Set(await Promise.all(codes))).toEqual(new Set(["TOPIC_AUTHORIZATION_FAILED"]));
  await own.append({ key: "k", value: 2 });
  await own.closeStream("k");
  expect(await produce(admin, batchOf([erasures[0]!]))).toBe(NONE);
  expect(await valuesOf(topic)).toEqual([]);
});

test("no config request shows, changes or removes the erasure ID, which goes with its topic", async () => {
  await using world = await secured();
  const { admin, broker, db, id, topicId } = world;
  const resources = [
    { resourceType: ConfigResourceType.TOPIC, resourceName: "t" },
    { resourceType: ConfigResourceType.BROKER, resourceName: "" },
    { resourceType: ConfigResourceType.BROKER, resourceName: String(broker.store.nodeId) },
  ];
  const alter = {
    request: incremental.incrementalAlterConfigsRequest,
    response: incremental.incrementalAlterConfigsResponse,
  };
  for (const resource of resources) {
    for (const name of [ERASURE_ID_CONFIG, `${ERASURE_ID_CONFIG}.topic.${topicId}`]) {
      for (const value of ["A".repeat(22), null]) {
        for (const configOperation of [0, 1, 2, 3]) {
          await admin.call(alter, {
            resources: [{ ...resource, configs: [{ name, value, configOperation }] }],
            validateOnly: false,
          });
        }
        for (const configs of [[], [{ name, value }]]) {
          const request = { resources: [{ ...resource, configs }], validateOnly: false };
          await admin.call({ request: alterConfigsRequest, response: alterConfigsResponse }, request);
        }
        expect(erasureIdOf(broker.store.image, topicId)).toBe(id);
      }
    }
  }
  const described = await admin.call(
    { request: describeConfigsRequest, response: describeConfigsResponse },
    { resources: resources.map((each) => ({ ...each, configurationKeys: null })), includeSynonyms: true },
  );
  expect(JSON.stringify(described)).not.toContain("erasure");
  await db.deleteTopic("t");
  expect(erasureIds(broker.store.image).size).toBe(0);
});

test("schema validation accepts erasures and companions, but no ordinary record in their guise", async () => {
  const config = { "confluent.key.schema.validation": true, "confluent.value.schema.validation": true };
  await using kit = await testBroker({ registry: true, topics: { t: { config } } });
  await using db = await kit.connect();
  const topic = await db.topic("t");
  await topic.erase("k");
  await topic.erase({ prefix: "k" });
  await topic.expire("k", { after: 60_000 });
  await topic.closeStream("k");
  const port = Number(kit.brokers[0]!.split(":")[1]);
  using stack = new DisposableStack();
  const client = stack.adopt(await Client.connect({ host: "127.0.0.1", port, clientId: "test" }), (each) =>
    each.close(),
  );
  const companion = companionRecord(KEY, STATE, {});
  const foreign = erasureRecord({ id: "another", key: "k" });
  const guises = [
    { ...companion, key: KEY },
    { ...companion, headers: [] },
    { ...companion, value: KEY },
    foreign,
    { ...foreign, value: KEY },
  ];
  for (const record of guises) expect(await produce(client, batchOf([record]))).toBe(INVALID_RECORD);
});

/** A message of format 1 with the key of an expiry. */
function oldMessage(): Uint8Array {
  const key = Buffer.from("k\0millrace.expiry");
  const message = Buffer.alloc(34 + key.length + 32);
  message.writeInt32BE(message.length - 12, 8);
  message[16] = 1;
  message.writeInt32BE(key.length, 26);
  key.copy(message, 30);
  message.writeInt32BE(32, 30 + key.length);
  message.writeUInt32BE(Bun.hash.crc32(message.subarray(16)), 12);
  return message;
}

test("without Delete, a read renews a TTL, and a stream with a TTL can be closed", async () => {
  await using world = await secured();
  await using db = await connect(world.aliceUrl);
  const [admin, alice] = [world.db, db].map((each) =>
    requestsTo("http://localhost/streams", streamHandler(each, { authorize: () => true }).fetch),
  );
  await admin!.put("t/brief", "1", { "stream-ttl": "3600" });
  const { log } = world.broker.store.partitions.find("t", 0)!;
  const end = log.logEndOffset;
  await until("a renewal", async () => (await alice!.text("t/brief")) === "[1]" && log.logEndOffset > end);
  expect(await statusOf(alice!.post("t/brief", undefined, { "stream-closed": "true" }))).toBe(204);
});
