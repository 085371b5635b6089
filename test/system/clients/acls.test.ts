/** Tests ACLs with KafkaJS: a user has exactly the permissions that an administrator grants. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import {
  AclOperationTypes,
  AclPermissionTypes,
  AclResourceTypes,
  Kafka,
  ResourcePatternTypes,
  logLevel,
} from "kafkajs";
import type { Consumer, EachMessageHandler, Producer } from "kafkajs";
import { USERS } from "../../support/broker/secured.ts";
import { startTestBroker } from "../../support/broker/harness.ts";
import type { TestBroker } from "../../support/broker/harness.ts";

let broker: TestBroker;
beforeAll(async () => {
  broker = await startTestBroker({
    properties: {
      listeners: "LOGIN://127.0.0.1:0",
      "listener.security.protocol.map": "LOGIN:SASL_PLAINTEXT",
      "inter.broker.listener.name": "LOGIN",
      "sasl.enabled.mechanisms": "PLAIN",
      "listener.name.login.plain.sasl.jaas.config": USERS,
      "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
      "super.users": "User:node",
      "group.initial.rebalance.delay.ms": "0",
    },
  });
});
afterAll(() => broker.stop());

const as = (username: string, password: string): Kafka =>
  new Kafka({
    clientId: username,
    brokers: [`127.0.0.1:${broker.port}`],
    logLevel: logLevel.NOTHING,
    sasl: { mechanism: "plain", username, password },
    retry: { retries: 2, initialRetryTime: 10 },
  });

const rule = (resourceType: AclResourceTypes, resourceName: string, operation: AclOperationTypes) => ({
  resourceType,
  resourceName,
  resourcePatternType: ResourcePatternTypes.LITERAL,
  principal: "User:alice",
  host: "*",
  operation,
  permissionType: AclPermissionTypes.ALLOW,
});

async function sent(producer: Producer, topic: string, value: string): Promise<string> {
  try {
    await producer.send({ topic, messages: [{ value }] });
    return "sent";
  } catch (error) {
    return (error as Error).message;
  }
}

function firstValue(consumer: Consumer): Promise<string> {
  const { promise, reject, resolve } = Promise.withResolvers<string>();
  consumer.on(consumer.events.CRASH, ({ payload }) => reject(payload.error));
  const eachMessage: EachMessageHandler = ({ message }) => {
    resolve(message.value!.toString());
    return Promise.resolve();
  };
  void consumer.run({ eachMessage }).catch(reject);
  return promise;
}

test("permissions are given, used and taken away", async () => {
  const admin = as("node", "n").admin();
  await admin.connect();
  await admin.createTopics({ topics: [{ topic: "orders" }, { topic: "salaries" }] });
  const alice = as("alice", "wonder land");
  const producer = alice.producer({ idempotent: true, maxInFlightRequests: 1 });
  const { ALL, READ, WRITE } = AclOperationTypes;
  const { GROUP, TOPIC } = AclResourceTypes;
  await admin.createAcls({
    acl: [rule(TOPIC, "orders", WRITE), rule(TOPIC, "orders", READ), rule(GROUP, "billing", READ)],
  });
  await producer.connect();
  expect(await sent(producer, "orders", "tea")).toBe("sent");
  expect(await sent(producer, "salaries", "much")).toContain("Topic authorization failed");

  const consumer = alice.consumer({ groupId: "billing" });
  await consumer.connect();
  await consumer.subscribe({ topic: "orders", fromBeginning: true });
  expect(await firstValue(consumer)).toBe("tea");
  await consumer.disconnect();
  const outsider = alice.consumer({ groupId: "others", retry: { retries: 0 } });
  await outsider.connect();
  await outsider.subscribe({ topic: "orders" });
  await expect(firstValue(outsider)).rejects.toThrow("Failed to find group coordinator");
  await outsider.disconnect();

  const seen = alice.admin();
  await seen.connect();
  expect(await seen.listTopics()).toEqual(["orders"]);
  await expect(seen.createAcls({ acl: [rule(TOPIC, "salaries", ALL)] })).rejects.toThrow(
    "Cluster authorization failed",
  );
  await seen.disconnect();

  const filter = { ...rule(TOPIC, "orders", WRITE) };
  const { resources } = await admin.describeAcls(filter);
  expect(resources).toMatchObject([{ resourceName: "orders", acls: [{ principal: "User:alice", operation: WRITE }] }]);
  await admin.deleteAcls({ filters: [filter] });
  expect(await sent(producer, "orders", "coffee")).toContain("Topic authorization failed");
  await producer.disconnect();
  await admin.disconnect();
}, 120_000);
