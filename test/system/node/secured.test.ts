/** In an all-TLS cluster, nodes authenticate each other by certificate and password, and reject bad credentials. */
import { afterAll, expect, test } from "bun:test";
import { Client } from "../../../engine/cluster/client/client.ts";
import { Cluster } from "../../../engine/cluster/client/cluster.ts";
import { readClientSecurity } from "../../../engine/cluster/client/client_security.ts";
import { SystemClock } from "../../../engine/io/clock.ts";
import { ErrorCode } from "../../../engine/core/model/error_code.ts";
import { createTopicsRequest, createTopicsResponse } from "../../../engine/core/wire/api/19_create_topics.ts";
import { alterConfigsRequest, alterConfigsResponse } from "../../../engine/core/wire/api/33_alter_configs.ts";
import { metadataRequest, metadataResponse } from "../../../engine/core/wire/api/03_metadata.ts";
import { USERS, TRUST, credentials } from "../../support/broker/secured.ts";
import { WITH_TOKENS, overTls, tellTokenScenario } from "../../support/broker/token_scenario.ts";
import { certificatePath } from "../../support/certificates.ts";
import { Nodes, eventually } from "../../support/node/nodes.ts";

const SECURED = {
  "listener.security.protocol.map": "PLAINTEXT:SASL_SSL,CONTROLLER:SASL_SSL",
  "ssl.keystore.type": "PEM",
  "ssl.keystore.location": certificatePath("server"),
  ...TRUST,
  ...WITH_TOKENS,
  "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-512",
  "sasl.mechanism.inter.broker.protocol": "PLAIN",
  "sasl.mechanism.controller.protocol": "PLAIN",
  "listener.name.plaintext.plain.sasl.jaas.config": USERS,
  "listener.name.controller.plain.sasl.jaas.config": USERS,
};

const nodes = new Nodes(["broker,controller", "broker,controller", "broker,controller"], SECURED);
afterAll(() => nodes.remove());

test("nodes find each other, and replicate", async () => {
  await nodes.startAll();
  const properties = { "security.protocol": "SASL_SSL", ...TRUST, ...credentials("PLAIN", "node", "n") };
  const security = readClientSecurity((name) => (properties as Record<string, string>)[name] ?? null);
  const cluster = await Cluster.connect(`127.0.0.1:${nodes.node(1).port}`, "test", new SystemClock(), security);
  const create = { request: createTopicsRequest, response: createTopicsResponse };
  const { topics } = await cluster.any(create, {
    topics: [{ name: "copied", numPartitions: 3, replicationFactor: 3, assignments: [], configs: [] }],
    timeoutMs: 30_000,
  });
  expect(topics.map(({ errorCode }) => errorCode)).toEqual([0]);
  const metadata = { request: metadataRequest, response: metadataResponse };
  const isWhole = (response: { topics: readonly { partitions: readonly { isrNodes: readonly number[] }[] }[] }) =>
    response.topics[0]!.partitions.length === 3 &&
    response.topics[0]!.partitions.every(({ isrNodes }) => isrNodes.length === 3);
  await eventually(() => cluster.any(metadata, { topics: [{ name: "copied" }] }), isWhole);
  cluster.close();
  for (const port of [nodes.node(2).port, nodes.node(2).controllerPort]) {
    const plain = Client.connect({ host: "127.0.0.1", port, clientId: "test" });
    await expect(plain).rejects.toThrow("is closed");
    const outsider = readClientSecurity(
      (name) => ({ ...properties, ...credentials("PLAIN", "eve", "x") } as Record<string, string>)[name] ?? null,
    );
    const refused = Client.connect({ host: "127.0.0.1", port, clientId: "test", ...outsider });
    await expect(refused).rejects.toThrow("Invalid username or password");
  }
}, 180_000);

test("a delegation token of one node holds at another", async () => {
  await tellTokenScenario(overTls(nodes.node(1).port), overTls(nodes.node(3).port));
}, 180_000);

test("a broker looks at permissions before it looks at the values of its configs", async () => {
  const alice = await overTls(nodes.node(1).port)(credentials("PLAIN", "alice", "wonder land"));
  const resources = [{ resourceType: 4, resourceName: "1", configs: [{ name: "log.retention.ms", value: "soon" }] }];
  const call = { request: alterConfigsRequest, response: alterConfigsResponse };
  const { responses } = await alice.call(call, { resources, validateOnly: false });
  expect(responses).toMatchObject([{ errorCode: ErrorCode.CLUSTER_AUTHORIZATION_FAILED }]);
  alice.close();
}, 180_000);
