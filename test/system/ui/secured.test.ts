/** The web UI of a secured broker grants no more access than a Kafka client would get. */
import { afterAll, beforeAll, expect, setDefaultTimeout, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseBrokerConfig } from "../../../engine/core/config/broker_config.ts";
import { entranceOf } from "../../../engine/tools/ui/entrance.ts";
import { ROUTES } from "../../../engine/tools/ui/routes.ts";
import { until } from "../../support/broker/harness.ts";
import { SECURED, TRUST } from "../../support/broker/secured.ts";
import { Program, freePort, hasProgram, mustRun } from "../../support/programs/process.ts";
import { Operation, PatternType, Permission, ResourceType } from "../../../engine/core/model/acl.ts";
import { createAclsRequest, createAclsResponse } from "../../../engine/core/wire/api/30_create_acls.ts";
import { ask } from "../../support/node/nodes.ts";
import { addScramUser } from "../../support/ui/scram_user.ts";
import { LIST, QUERY, QUICK_GROUPS, WAIT_MS, settings, startSite } from "../../support/ui/site.ts";
import type { Site } from "../../support/ui/site.ts";

setDefaultTimeout(WAIT_MS);
const root = mkdtempSync(join(tmpdir(), "millrace-page-"));
const HELLO = { partition: null, key: null, value: "hello", headers: [] };
let site: Site;
let alice: Site;
let bob: Site;
let program: Program;

beforeAll(async () => {
  ({ program, site } = await startSite(join(root, "data"), [
    "--page-port",
    `0.0.0.0:${freePort()}`,
    ...settings({
      ...SECURED,
      ...QUICK_GROUPS,
      "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
      // This mimics an unauthenticated inter-broker listener, which the web UI must not use.
      "super.users": "User:alice;User:ANONYMOUS",
    }),
  ]));
  [alice, bob] = [await site.as("alice", "wonder land"), await site.as("bob", 'b"ob')];
  for (const topic of ["open", "named", "secret"]) {
    await alice.create(topic);
    await alice.call("produce", { topic, ...HELLO });
  }
  await site.commit("hidden", "open", [0]);
  const creations = (
    [
      ["open", Operation.READ],
      ["named", Operation.DESCRIBE],
    ] as const
  ).map(([resourceName, operation]) => ({
    resourceType: ResourceType.TOPIC,
    resourceName,
    resourcePatternType: PatternType.LITERAL,
    principal: "User:bob",
    host: "127.0.0.1",
    operation,
    permissionType: Permission.ALLOW,
  }));
  await ask(Number(site.broker.split(":")[1]), createAclsRequest, createAclsResponse, { creations });
});

afterAll(async () => {
  await Program.killAll();
  rmSync(root, { recursive: true, force: true });
});

test("an unauthenticated client gets nothing; beyond this machine it is encrypted", async () => {
  expect(site.url).toStartWith("https://");
  expect(site.token).toBe("");
  for (const name of Object.keys(ROUTES)) expect((await site.post(name, "{}")).status, name).toBe(401);
  expect((await site.call("session", {})).node).toBeNull();
  expect(await site.refusal("login", { user: "alice", password: "no", mechanism: "PLAIN" })).toStartWith("401");
});

test("a wrong password is logged with the browser's address", async () => {
  await site.refusal("login", { user: "alice", password: "no", mechanism: "PLAIN" });
  await until(() => program.output.includes("a login to the web UI failed peer=127.0.0.1"), "the line");
});

test("a deeply nested request is refused before it is parsed; brackets in a text do not count", async () => {
  const response = await alice.post("topic", "[".repeat(2_000_000));
  expect([response.status, await response.text()]).toEqual([400, expect.stringContaining("nested deeper")]);
  await alice.create("brackets");
  await alice.call("produce", { topic: "brackets", ...HELLO, value: `\\"${"[".repeat(100)}` });
  await alice.call("deleteTopic", { topic: "brackets" });
});

test("an open page closes when its listener begins to require certificates", async () => {
  const { site: open } = await startSite(join(root, "open"), [
    "--page-port",
    String(freePort()),
    ...settings({
      listeners: "SSL://127.0.0.1:0",
      "ssl.keystore.location": SECURED["ssl.keystore.location"],
      ...TRUST,
    }),
  ]);
  await open.create("t");
  await open.call("set", {
    kind: "broker",
    name: "1",
    setting: "listener.name.ssl.ssl.client.auth",
    value: "required",
    acceptsRisks: true,
  });
  expect(await open.refusal("createTopic", { topic: "u", partitions: 1, replicas: 1, policy: "" })).toStartWith("401");
});

test("a login without a mechanism finds the one that knows the password", async () => {
  await addScramUser(site.broker, "carol", "salted", false);
  const userOf = async (user: string, password: string) =>
    (await site.with((await site.call("login", { user, password, mechanism: "" })).token).call("session", {})).user;
  expect([await userOf("carol", "salted"), await userOf("alice", "wonder land")]).toEqual(["carol", "alice"]);
  expect(await site.refusal("login", { user: "carol", password: "no", mechanism: "" })).toStartWith("401");
  expect(await site.refusal("login", { user: "carol", password: "salted", mechanism: "PLAIN" })).toStartWith("401");
});

test("a user sees and does what his ACLs allow", async () => {
  expect((await bob.call("topics", LIST)).rows).toMatchObject([
    { name: "named", bytes: null },
    { name: "open", messages: 1 },
  ]);
  expect((await bob.call("leaders", LIST)).total).toBe(2);
  expect([(await alice.call("groups", LIST)).total, (await bob.call("groups", LIST)).total]).toEqual([1, 0]);
  expect(await bob.walk("open")).toMatchObject([{ value: { text: "hello" } }]);
  for (const refusal of [
    await bob.refusal("messages", { ...QUERY, topic: "named" }),
    await bob.refusal("message", { topic: "named", partition: 0, offset: 0 }),
    await bob.refusal("topic", { topic: "secret" }),
    await bob.refusal("topic", { topic: "absent" }),
    await bob.refusal("partitions", { topic: "secret", skip: 0 }),
    await bob.refusal("overview", { since: 0 }),
    await bob.refusal("cluster", {}),
    await bob.refusal("group", { group: "hidden" }),
    await bob.refusal("reset", { group: "hidden", moves: [] }),
    await bob.refusal("settings", { kind: "broker", name: "1" }),
    await bob.refusal("produce", { topic: "open", ...HELLO }),
    await bob.refusal("deleteTopic", { topic: "open" }),
  ])
    expect(refusal).toStartWith("403");
});

test.skipIf(!hasProgram("curl"))("an ACL for one host does not hold for a browser on another", async () => {
  const from = async (address: string) =>
    (
      await mustRun([
        "curl",
        "-sk",
        "--noproxy",
        "*",
        "--interface",
        address,
        "-H",
        `Authorization: Bearer ${bob.token}`,
        "-H",
        "Content-Type: application/json",
        "-d",
        JSON.stringify({ ...QUERY, topic: "open" }),
        `${site.url}api/messages`,
      ])
    ).stdout;
  expect(await from("127.0.0.1")).toContain("hello");
  expect(await from("127.0.0.2")).toContain("is not authorized");
});

test("settings show no password, and a login ends with its logout", async () => {
  const name = String((await alice.call("session", {})).node!.id);
  expect(JSON.stringify(await alice.call("settings", { kind: "broker", name }))).not.toContain("wonder land");
  await alice.call("logout", {});
  expect(await alice.refusal("topics", LIST)).toStartWith("401");
});

test.each([
  ["OPEN", "127.0.0.1", { entry: "token", isOpen: true }],
  ["OPEN", "0.0.0.0", { entry: "token", isOpen: false }],
  ["OPEN,TLS", "127.0.0.1", { entry: "none", isOpen: false }],
  ["OPEN,BOTH", "127.0.0.1", { entry: "none", isOpen: false, mechanisms: [] }],
  ["OPEN,BOTH,LOGIN", "127.0.0.1", { entry: "password", isOpen: false, listener: "LOGIN" }],
])("listeners %s, the web UI on %s: no way around certificates", (names, host, expected) => {
  const listeners = names
    .split(",")
    .map((name) => `${name}://127.0.0.1:0`)
    .join();
  const properties = { ...SECURED, listeners, "listener.name.both.ssl.client.auth": "required" };
  const { config } = parseBrokerConfig(new Map(Object.entries(properties)), new Map());
  expect(entranceOf(config!.listeners, host)).toMatchObject(expected);
});
