/** Tests which principal, limits and keys apply between a broker and a controller in separate processes. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import type { Client } from "../../../engine/cluster/client/client.ts";
import { metadataRequest, metadataResponse } from "../../../engine/core/wire/api/03_metadata.ts";
import {
  incrementalAlterConfigsRequest,
  incrementalAlterConfigsResponse,
} from "../../../engine/core/wire/api/44_incremental_alter_configs.ts";
import {
  alterClientQuotasRequest,
  alterClientQuotasResponse,
} from "../../../engine/core/wire/api/49_alter_client_quotas.ts";
import { TRUST, USERS, connectAt, credentials } from "../../support/broker/secured.ts";
import { certificatePath } from "../../support/certificates.ts";
import { Nodes, eventually } from "../../support/node/nodes.ts";
import { createTopicsRequest, createTopicsResponse } from "../../../engine/core/wire/api/19_create_topics.ts";

const nodes = new Nodes(["controller", "broker"], {
  "listener.security.protocol.map": "PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:SSL",
  "sasl.enabled.mechanisms": "PLAIN",
  "sasl.mechanism.inter.broker.protocol": "PLAIN",
  "listener.name.plaintext.plain.sasl.jaas.config": USERS,
  "ssl.keystore.location": certificatePath("server"),
  "ssl.client.auth": "required",
  ...TRUST,
  "max.connections.per.ip": "12",
});
beforeAll(() => nodes.startAll(), 180_000);
afterAll(() => nodes.remove());

const logIn = (user: string, password: string) =>
  connectAt(nodes.node(2).port, { "security.protocol": "SASL_PLAINTEXT", ...credentials("PLAIN", user, password) });

async function created(client: Client, names: readonly string[]): Promise<number> {
  const request = { topics: names.map((name) => ({ name })), allowAutoTopicCreation: true };
  const { topics } = await client.call({ request: metadataRequest, response: metadataResponse }, request);
  return topics.filter(({ errorCode }) => errorCode === 0).length;
}

test("the controller charges an automatically created topic to the client, not to the broker", async () => {
  const alice = await logIn("alice", "wonder land");
  const node = await logIn("node", "n");
  const ops = [{ key: "controller_mutation_rate", value: 0.001, remove: false }];
  await node.call(
    { request: alterClientQuotasRequest, response: alterClientQuotasResponse },
    { entries: [{ entity: [{ entityType: "user", entityName: "alice" }], ops }], validateOnly: false },
  );
  expect([await created(alice, ["a1", "a2", "a3"]), await created(node, ["n1", "n2", "n3"])]).toEqual([1, 3]);
  alice.close();
  node.close();
}, 180_000);

test("a response that the controller encodes in turns reaches the client whole", async () => {
  const node = await logIn("node", "n");
  const names = Array.from({ length: 1_000 }, (_, id) => `large${id}`);
  const topics = names.map((name) => ({ name, numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }));
  const calls = { request: createTopicsRequest, response: createTopicsResponse };
  const response = await node.call(calls, { topics, timeoutMs: 120_000, validateOnly: true });
  expect(response.topics.filter(({ configs }) => configs!.length > 10).map(({ name }) => name)).toEqual(names);
  node.close();
}, 180_000);

test("the controller listener has the limits on connections", async () => {
  const properties = { "security.protocol": "SSL", ...TRUST, "ssl.keystore.location": certificatePath("client") };
  const served: Client[] = [];
  for (let count = 0; count < 20; count++)
    await connectAt(nodes.node(1).port, properties).then(
      (one) => served.push(one),
      () => {},
    );
  for (const client of served) client.close();
  expect(served.length).toBeWithin(1, 13);
}, 180_000);

test("a key store that is set at run time is the one that the broker shows to the controller", async () => {
  const node = await logIn("node", "n");
  const configs = [
    { name: "listener.name.controller.ssl.keystore.location", configOperation: 0, value: certificatePath("renewed") },
  ];
  const { responses } = await node.call(
    { request: incrementalAlterConfigsRequest, response: incrementalAlterConfigsResponse },
    { resources: [{ resourceType: 4, resourceName: "2", configs }], validateOnly: false },
  );
  expect(responses).toMatchObject([{ errorCode: 0 }]);
  await eventually(
    () => Promise.resolve(nodes.node(2).log),
    (log) => log.includes("config changed"),
  );
  await nodes.node(1).stop();
  await nodes.node(1).start(["--set", `ssl.truststore.location=${certificatePath("renewed")}`]);
  await eventually(
    () => created(node, ["after"]),
    (count) => count === 1,
  );
  node.close();
}, 180_000);
