/** The controller authorizes a forwarded request against the principal of the original client. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Client } from "../../../engine/cluster/client/client.ts";
import { readClientSecurity } from "../../../engine/cluster/client/client_security.ts";
import { ErrorCode } from "../../../engine/core/model/error_code.ts";
import { produceRequest, produceResponse } from "../../../engine/core/wire/api/00_produce.ts";
import { createTopicsRequest, createTopicsResponse } from "../../../engine/core/wire/api/19_create_topics.ts";
import { createAclsRequest, createAclsResponse } from "../../../engine/core/wire/api/30_create_acls.ts";
import {
  alterClientQuotasRequest,
  alterClientQuotasResponse,
} from "../../../engine/core/wire/api/49_alter_client_quotas.ts";
import {
  allocateProducerIdsRequest,
  allocateProducerIdsResponse,
} from "../../../engine/core/wire/api/67_allocate_producer_ids.ts";
import { USERS, credentials } from "../../support/broker/secured.ts";
import { Nodes, eventually } from "../../support/node/nodes.ts";

const GUARDED = {
  "listener.security.protocol.map": "PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT",
  "sasl.enabled.mechanisms": "PLAIN",
  "sasl.mechanism.inter.broker.protocol": "PLAIN",
  "sasl.mechanism.controller.protocol": "PLAIN",
  "listener.name.plaintext.plain.sasl.jaas.config": USERS,
  "listener.name.controller.plain.sasl.jaas.config": USERS,
  "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
  "super.users": "User:node",
};

const nodes = new Nodes(["controller", "broker", "broker"], GUARDED);
const folder = mkdtempSync(join(tmpdir(), "millrace-access-"));
beforeAll(() => {
  const config = join(folder, "zoo.cfg");
  writeFileSync(config, "sessionRequireClientSASLAuth=false\n");
  const znodes = ["--zookeeper-port", "0", "--zookeeper-config", config];
  return Promise.all(nodes.all.map((node) => node.start(node.id === 1 ? znodes : [])));
}, 180_000);
afterAll(() => nodes.remove());
afterAll(() => rmSync(folder, { recursive: true }));

function connect(port: number, user: string, password: string): Promise<Client> {
  const properties: Record<string, string> = {
    "security.protocol": "SASL_PLAINTEXT",
    ...credentials("PLAIN", user, password),
  };
  const security = readClientSecurity((name) => properties[name] ?? null);
  return Client.connect({ host: "127.0.0.1", port, clientId: "test", ...security });
}

async function create(client: Client, name: string): Promise<number> {
  const topic = { name, numPartitions: 1, replicationFactor: 2, assignments: [], configs: [] };
  const call = { request: createTopicsRequest, response: createTopicsResponse };
  return (await client.call(call, { topics: [topic], timeoutMs: 30_000 })).topics[0]!.errorCode;
}

test("permissions hold whichever node is asked", async () => {
  const [alice, node] = await Promise.all([
    connect(nodes.node(2).port, "alice", "wonder land"),
    connect(nodes.node(3).port, "node", "n"),
  ]);
  expect(await create(alice, "hers")).toBe(ErrorCode.TOPIC_AUTHORIZATION_FAILED);
  const acl = {
    resourceType: 2,
    resourceName: "hers",
    resourcePatternType: 3,
    principal: "User:alice",
    host: "127.0.0.1",
    operation: 5,
    permissionType: 3,
  };
  const createAcls = { request: createAclsRequest, response: createAclsResponse };
  const add = async (client: Client) => (await client.call(createAcls, { creations: [acl] })).results[0]!.errorCode;
  expect(await add(alice)).toBe(ErrorCode.CLUSTER_AUTHORIZATION_FAILED);
  expect(await add(node)).toBe(ErrorCode.NONE);
  await eventually(
    () => create(alice, "hers"),
    (code) => code !== ErrorCode.TOPIC_AUTHORIZATION_FAILED,
  );
  expect(await create(alice, "others")).toBe(ErrorCode.TOPIC_AUTHORIZATION_FAILED);
  // Alice also lacks a node's permissions when she connects directly to the controller.
  const direct = await connect(nodes.node(1).controllerPort, "alice", "wonder land");
  const allocate = { request: allocateProducerIdsRequest, response: allocateProducerIdsResponse };
  const { errorCode } = await direct.call(allocate, { brokerId: 2, brokerEpoch: 0 });
  expect(errorCode).toBe(ErrorCode.CLUSTER_AUTHORIZATION_FAILED);
  for (const client of [alice, node, direct]) client.close();
}, 180_000);

test("only nodes may submit entries of the znodes, which name their clients' identities", async () => {
  const submit = async (user: string, password: string) => {
    const client = await connect(nodes.node(1).controllerPort, user, password);
    const request = { transactionalId: "another tree", acks: 1, timeoutMs: 0, topicData: [] };
    const { responses } = await client.call({ request: produceRequest, response: produceResponse }, request, 12);
    client.close();
    return responses.length;
  };
  await eventually(
    () => submit("node", "n"),
    (count) => count === 1,
  );
  expect(await submit("alice", "wonder land")).toBe(0);
}, 180_000);

test("changes of topics over their quota are refused by the controller, and the broker does the waiting", async () => {
  const [alice, node] = await Promise.all([
    connect(nodes.node(2).port, "alice", "wonder land"),
    connect(nodes.node(3).port, "node", "n"),
  ]);
  const entity = [{ entityType: "user", entityName: "node" }];
  const ops = [{ key: "controller_mutation_rate", value: 0.1, remove: false }];
  const alter = { request: alterClientQuotasRequest, response: alterClientQuotasResponse };
  const altered = await node.call(alter, { entries: [{ entity, ops }], validateOnly: false });
  expect(altered.entries[0]!.errorCode).toBe(ErrorCode.NONE);
  // The quota allows a burst of one partition, and the last accepted mutation may overdraw it.
  const codes: number[] = [];
  for (const name of ["q1", "q2", "q3"]) {
    codes.push(await create(node, name));
    if (codes.at(-1) !== ErrorCode.NONE) break;
  }
  expect(codes.at(-1)).toBe(ErrorCode.THROTTLING_QUOTA_EXCEEDED);
  let isAnswered = false;
  void create(node, "q4").then(
    () => (isAnswered = true),
    () => {},
  );
  for (let turn = 0; turn < 5; turn++) await create(alice, "hers too");
  expect(isAnswered).toBe(false);
  for (const client of [alice, node]) client.close();
}, 180_000);
