/** The registry's port is as closed as the broker's listener. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ErrorCode } from "../../../engine/core/model/error_code.ts";
import {
  registryForwardRequest,
  registryForwardResponse,
} from "../../../engine/core/wire/api/1000_registry_forward.ts";
import { startBroker } from "../../../engine/embed/index.ts";
import type { EmbeddedBroker } from "../../../engine/embed/index.ts";
import { testBroker } from "../../../engine/embed/testing/index.ts";
import { SECURED, connectAt, credentials } from "../../support/broker/secured.ts";
import { certificateText } from "../../support/certificates.ts";
import { printed } from "../../support/cli/harness.ts";
import { identityProvider } from "../../support/identity_provider.ts";
import { addScramUser } from "../../support/ui/scram_user.ts";
import { until } from "../../support/programs/until.ts";
import { Rest, avroRecord } from "../../support/registry/rest.ts";

const root = mkdtempSync(join(tmpdir(), "millrace-registry-"));
afterAll(() => rmSync(root, { recursive: true }));

const ca = certificateText("authority");
const AUTHORIZER = { "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer" };

describe("with SASL and ACLs", () => {
  const provider = identityProvider(root);
  let broker: EmbeddedBroker;
  const portOf = (name: string) => broker.addresses.find(({ listener }) => listener === name)!.port;
  const open = () => `127.0.0.1:${portOf("OPEN")}`;
  const withHeader = (Authorization: string) =>
    new Rest(broker.registryUrl!, { tls: { ca }, headers: { Authorization } });
  const as = (user: string, password: string) =>
    withHeader(`Basic ${Buffer.from(`${user}:${password}`).toString("base64")}`);
  const acl = (...flags: string[]) => printed(["acls", "--bootstrap-server", open(), "--add", ...flags]);

  beforeAll(async () => {
    const properties = {
      ...SECURED,
      ...AUTHORIZER,
      ...provider.propertiesFor("both"),
      "listener.name.both.sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER",
      "super.users": "User:ANONYMOUS;User:node",
    };
    broker = await startBroker({ dir: join(root, "sasl"), registryPort: 0, properties });
  });
  afterAll(() => broker.close());

  test("the most secure listener decides, although an open one comes first", async () => {
    expect(broker.registryUrl).toStartWith("https://");
    const anonymous = await fetch(`${broker.registryUrl}/subjects`, { tls: { ca } });
    expect([anonymous.status, anonymous.headers.get("www-authenticate")]).toEqual([
      401,
      expect.stringContaining("Basic"),
    ]);
    const wrong = [as("alice", "no"), as("nobody", "n"), as("node", ""), as("\0node", "n"), withHeader("Bearer x.y.z")];
    expect(await Promise.all(wrong.map((rest) => rest.code("GET", "/subjects")))).toEqual(wrong.map(() => 401));
    expect(await as("alice", "wonder land").code("GET", "/subjects")).toBe(200);
    expect(await withHeader(`Bearer ${provider.tokenOf("node")}`).code("PUT", "/config", { normalize: false })).toBe(
      200,
    );
  });

  test("a SCRAM password works, and stops working when it is changed", async () => {
    await addScramUser(open(), "carol", "fir:st", false);
    expect(await as("carol", "fir:st").code("GET", "/subjects")).toBe(200);
    await addScramUser(open(), "carol", "second", false);
    expect(await as("carol", "fir:st").code("GET", "/subjects")).toBe(401);
    expect(await as("carol", "second").code("GET", "/subjects")).toBe(200);
  });

  test("a subject has its own ACLs and those of its topic, and a denial wins", async () => {
    const admin = as("node", "n");
    const alice = as("alice", "wonder land");
    const secret = await admin.register("secret", avroRecord("Secret"));
    await admin.register("shared.avsc", avroRecord("Shared"));
    await acl("--allow-principal", "User:alice", "--producer", "--topic", "orders");
    await acl(
      "--allow-principal",
      "User:alice",
      "--operation",
      "Read",
      "--subject",
      "shared.",
      "--resource-pattern-type",
      "prefixed",
    );
    await acl("--deny-principal", "User:alice", "--operation", "Write", "--subject", "orders-key");
    const referring = (subject: string, name: string) => ({
      schema: `["${name}"]`,
      references: [{ name, subject, version: 1 }],
    });
    expect(await alice.code("POST", "/subjects/orders-value/versions", referring("shared.avsc", "Shared"))).toBe(200);
    const denied = [
      alice.code("POST", "/subjects/orders-key/versions", { schema: '"int"' }),
      alice.code("POST", "/subjects/shared.avsc/versions", { schema: avroRecord("Shared", "a") }),
      alice.code("POST", "/subjects/orders-value/versions", referring("secret", "Secret")),
      alice.code("POST", "/compatibility/subjects/secret/versions?verbose=true", { schema: '"int"' }),
      ...["", "/schema", "/subjects", "/versions", "/names"].map((rest) =>
        alice.code("GET", `/schemas/ids/${secret}${rest}`),
      ),
      alice.code("GET", "/subjects/missing/versions"),
      alice.code("DELETE", "/subjects/orders-value"),
      alice.code("PUT", "/config/orders-value", { compatibility: "NONE" }),
      alice.code("PUT", "/config", { compatibility: "NONE" }),
      alice.code("DELETE", "/mode"),
    ];
    expect(await Promise.all(denied)).toEqual(denied.map(() => 40301));
    expect(await alice.get("/subjects")).toEqual(["orders-value", "shared.avsc"]);
    expect(await alice.get("/schemas")).toHaveLength(2);
  });

  test("all subjects are not all topics", async () => {
    await acl("--allow-principal", "User:bob", "--subject", "*");
    const bob = as("bob", 'b"ob');
    expect(await bob.code("POST", "/subjects/any/versions", { schema: '"int"' })).toBe(200);
    expect(await bob.code("PUT", "/mode/new", { mode: "IMPORT" })).toBe(40301);
    const listed = await printed([
      "acls",
      "--bootstrap-server",
      open(),
      "--list",
      "--topic",
      "orders",
      "--resource-pattern-type",
      "match",
    ]);
    expect(listed).not.toContain("bob");
  });

  test("only a broker may forward a request in another user's name", async () => {
    const client = await connectAt(portOf("LOGIN"), {
      "security.protocol": "SASL_PLAINTEXT",
      ...credentials("PLAIN", "alice", "wonder land"),
    });
    const request = {
      method: "GET",
      path: "/subjects",
      query: "",
      body: new Uint8Array(),
      principal: "",
      clientHost: "",
    };
    const response = await client.call(
      { request: registryForwardRequest, response: registryForwardResponse },
      request,
      0,
    );
    client.close();
    expect([response.errorCode, response.body.length]).toEqual([ErrorCode.CLUSTER_AUTHORIZATION_FAILED, 0]);
  });
});

test("a client certificate is required and mapped to a user, as on the listener", async () => {
  const tls = Object.entries(SECURED).filter(([name]) => name.startsWith("ssl."));
  const properties = {
    ...Object.fromEntries(tls),
    ...AUTHORIZER,
    listeners: "SSL://127.0.0.1:0",
    "inter.broker.listener.name": "SSL",
    "ssl.client.auth": "required",
    "ssl.principal.mapping.rules": "RULE:^.*$/mapped/",
  };
  await using broker = await startBroker({ dir: join(root, "tls"), registryPort: 0, properties });
  await expect(new Rest(broker.registryUrl!, { tls: { ca } }).get("/subjects")).rejects.toThrow();
  const pem = certificateText("client");
  const { body } = await new Rest(broker.registryUrl!, { tls: { ca, cert: pem, key: pem } }).call(
    "GET",
    "/subjects/s/versions",
  );
  expect(body.message).toStartWith("User mapped is denied");
});

test("the port is bound to the host of the listener whose security it has", async () => {
  const properties = { ...SECURED, listeners: "OPEN://127.0.0.1:0,BOTH://127.0.0.2:0" };
  await using broker = await startBroker({ dir: join(root, "hosts"), registryPort: 0, properties });
  expect(broker.registryUrl).toStartWith("https://127.0.0.2:");
});

test("a forwarded request is authorized as its user", async () => {
  const properties = { ...AUTHORIZER, "allow.everyone.if.no.acl.found": true };
  await using cluster = await testBroker({ brokers: 2, registry: true, properties });
  const leader = cluster.brokers[cluster.leaderOf("_schemas") - 1]!;
  await printed([
    "acls",
    "--bootstrap-server",
    leader,
    "--add",
    "--allow-principal",
    "User:alice",
    "--topic",
    "closed",
  ]);
  const follower = new Rest(cluster.registryUrls[cluster.leaderOf("_schemas") % 2]!);
  await until("the ACL applies", async () => (await follower.code("GET", "/subjects/closed-value/versions")) === 40301);
  expect(await follower.code("GET", "/subjects/open-value/versions")).toBe(40401);
});

test("another site cannot use a browser to reach an open registry", async () => {
  await using broker = await testBroker({ registry: true });
  const code = (headers: Record<string, string>) =>
    new Rest(broker.registryUrl!, { headers }).code("POST", "/subjects/s/versions", { schema: '"int"' });
  expect([await code({ Host: "rebound.example" }), await code({ Origin: "http://other.example" })]).toEqual([
    40301, 40301,
  ]);
  expect(await code({ Origin: broker.registryUrl! })).toBe(200);
});
