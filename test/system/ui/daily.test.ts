/** The web UI's calls for columns, export, producing again, purges, ACLs and schemas, with and without permissions. */
import { afterAll, beforeAll, describe, expect, onTestFinished, setDefaultTimeout, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { AclChange } from "../../../engine/tools/ui/browser/access_api.ts";
import type { ExportQuery, Exported, NewMessage } from "../../../engine/tools/ui/browser/message_api.ts";
import { SECURED } from "../../support/broker/secured.ts";
import { certificatePath } from "../../support/certificates.ts";
import { printed } from "../../support/cli/harness.ts";
import { eventually } from "../../support/node/nodes.ts";
import { ORDER_BYTES, ORDER_JSON, ORDER_V1, register, withId } from "../../support/ui/schemas.ts";
import { LIST, QUERY, QUICK_GROUPS, WAIT_MS, settings, startSite } from "../../support/ui/site.ts";
import type { Site } from "../../support/ui/site.ts";
import { Program } from "../../support/programs/process.ts";

setDefaultTimeout(WAIT_MS);
const root = mkdtempSync(join(tmpdir(), "millrace-page-"));
const AUTHORIZED = settings({
  ...SECURED,
  ...QUICK_GROUPS,
  "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
  "super.users": "User:alice;User:ANONYMOUS",
});
const EMPTY = { partition: null, key: null, value: null, headers: [] };
const BOB = { action: "add", principal: "User:bob", host: "*", permission: "allow", pattern: "literal" } as const;
let alice: Site;
let bob: Site;
let registry = "";
let orderId = 0;

const acl = (change: Partial<AclChange>, acceptsLockout = false) => ({
  ...BOB,
  type: "topic",
  name: "",
  operations: [],
  ...change,
  acceptsLockout,
});
const first = (topic: string, offset = 0) => ({ topic, partition: 0, offset });

async function exported(topic: string, query: Partial<ExportQuery>): Promise<string> {
  let text: string = "";
  let rest: ExportQuery["rest"] = null;
  while (rest?.length !== 0) {
    const found: Exported = await alice.call("export", { ...QUERY, topic, format: "raw", columns: [], ...query, rest });
    [text, rest] = [(text || found.head) + found.text, found.rest];
  }
  return text;
}

beforeAll(async () => {
  const { site } = await startSite(join(root, "data"), ["--page-port", "0", "--registry-port", "0", ...AUTHORIZED]);
  [alice, bob] = [await site.as("alice", "wonder land"), await site.as("bob", 'b"ob')];
  registry = site.registry.replace("//", "//alice:wonder%20land@");
  orderId = await register(registry, "shop.Order", ORDER_V1);
  await alice.create("orders");
  await alice.write("orders", [[{ value: withId(orderId, ORDER_BYTES) }, { value: withId(99, [1]) }]]);
  await alice.call("changeAcls", acl({ name: "orders", operations: ["read"] }));
});

afterAll(async () => {
  await Program.killAll();
  rmSync(root, { recursive: true, force: true });
});

test("the overview counts the topics that the list shows", async () => {
  await alice.commit("makes-an-internal-topic", "orders", [0]);
  const { partitions, topics } = await alice.call("overview", { since: 0 });
  const list = await alice.call("topics", LIST);
  expect([topics, partitions]).toEqual([list.total, list.rows.reduce((sum, row) => sum + row.partitions, 0)]);
});

test("lag counts an assigned partition without a commit", async () => {
  await alice.create("unread", 2);
  await alice.write("unread", [[0, 0, 1, 1, 1].map((partition) => ({ partition, value: "v" }))]);
  await alice.commit("idlers", "unread", [1]);
  const consumer = alice.kafka().consumer({ groupId: "idlers", maxWaitTimeInMs: 100 });
  await consumer.subscribe({ topic: "unread" });
  await consumer.run({ autoCommit: false, eachBatch: async () => {} });
  onTestFinished(() => consumer.disconnect());
  expect(await alice.call("group", { group: "idlers" })).toMatchObject({
    lag: 4,
    offsets: [{ lag: 1 }, { committed: null, lag: 3 }],
  });
});

test("an export holds what consume prints, in pieces, and its CSV holds no formula", async () => {
  await alice.create("odd", 2);
  const values = ['{"n":-5,"t":"=1+1"}', '{"n":9007199254740993,"t":"a,\\"b"}', Buffer.from([0, 255]), null];
  await alice.write(
    "odd",
    [Array.from({ length: 120 }, (_, n) => ({ partition: n % 2, value: values[n % 4], timestamp: "5" }))],
    1,
  );
  const consumed = await printed(["consume", "-b", alice.broker, "-t", "odd", "--from-beginning", "-e", "--json"]);
  expect((await exported("odd", { rowsMax: 7 })).split("\n").sort()).toEqual(consumed.split("\n").sort());
  const csv = (await exported("odd", { format: "csv", columns: ["value.n", "value.t"], text: '"n"' })).split("\n");
  expect([csv.length, csv[0], csv[1], csv[31]]).toEqual([
    62,
    "partition,offset,time,value.n,value.t,headers,note",
    "0,0,1970-01-01T00:00:00.005Z,-5,'=1+1,,",
    '1,0,1970-01-01T00:00:00.005Z,9007199254740993,"a,""b",,',
  ]);
  expect(await bob.refusal("export", { ...QUERY, topic: "odd", format: "raw", columns: [] })).toStartWith("403");
  expect(await bob.refusal("fields", { topic: "odd" })).toStartWith("403");
  expect(await bob.refusal("messages", { ...QUERY, topic: "odd", committed: true, key: "" })).toStartWith("403");
  expect(await bob.call("findTopic", { topic: "odd" })).toMatchObject({
    id: null,
    problem: expect.stringContaining("not authorized"),
  });
});

test("producing again copies bytes, and needs to read the original", async () => {
  await alice.create("binary");
  await alice.create("target");
  const bytes = Buffer.from([0xff, 0, 13, 10]);
  await alice.write("binary", [[{ key: bytes, value: bytes, headers: { a: [bytes, ""] } }]]);
  const { time, ...parts } = await alice.call("message", first("binary"));
  const again: NewMessage = {
    ...EMPTY,
    topic: "target",
    original: { ...first("binary"), time, keeps: ["key", "value", "headers"] },
  };
  await alice.call("produce", again);
  expect(await alice.call("message", first("target"))).toMatchObject(parts);
  expect(await alice.refusal("produce", { ...again, original: { ...again.original!, time: 1 } })).toStartWith("409");
  await alice.call("changeAcls", acl({ name: "target", operations: ["write"] }));
  expect(await bob.refusal("produce", again)).toMatch(/^403.*binary/);
  const valueEncoding = { kind: "base64", subject: "", version: null, message: "" } as const;
  expect(await alice.refusal("produce", { ...EMPTY, topic: "target", value: "a?b=", valueEncoding })).toContain(
    "not valid base64",
  );
});

test("a key is placed by Java's partitioner or by librdkafka's", async () => {
  await alice.create("keyed", 7);
  const place = async (partitioner: "crc32" | null) =>
    (await alice.call("produce", { ...EMPTY, topic: "keyed", key: "foobar", partitioner })).partition;
  // The hashes of "foobar" are -790332482 and 0x9ef61f95.
  expect([await place(null), await place("crc32")]).toEqual([(-790332482 & 0x7fff_ffff) % 7, 0x9ef61f95 % 7]);
});

test("a purge deletes only what was shown", async () => {
  await alice.create("full", 2);
  const fill = () => alice.write("full", [[0, 1].map((partition) => ({ partition, value: "v" }))]);
  await fill();
  const plan = { topic: "full", ...(await alice.call("planPurge", { topic: "full", partition: 1 })) };
  await fill();
  expect(await bob.refusal("purge", plan)).toStartWith("403");
  await alice.call("purge", plan);
  expect((await alice.call("partitions", { topic: "full", skip: 0 })).rows).toMatchObject([
    { start: 0 },
    { start: 1, end: 2 },
  ]);
  await alice.call("deleteTopic", { topic: "full" });
  await alice.create("full", 2);
  await fill();
  expect(await alice.refusal("purge", plan)).toStartWith("409");
  expect(await alice.refusal("planPurge", { topic: "_schemas", partition: null })).toMatch(
    /registry's schemas and cannot be purged"/,
  );
});

test("only administrators see and change ACLs, and a lockout needs consent", async () => {
  const manage = { type: "cluster", name: "kafka-cluster", operations: ["alter"] };
  expect(await bob.refusal("acls", { filter: "", type: "", skip: 0 })).toStartWith("403");
  expect(await bob.refusal("changeAcls", acl(manage))).toStartWith("403");
  await alice.call("changeAcls", acl(manage));
  expect((await bob.call("acls", { filter: "BOB alter", type: "cluster", skip: 0 })).rows).toMatchObject([
    { operation: "alter" },
  ]);
  expect(await bob.refusal("changeAcls", acl({ ...manage, action: "remove" }))).toMatch(/^409.*no longer manage/);
  await bob.call("changeAcls", acl({ ...manage, action: "remove" }, true));
  expect(await bob.refusal("acls", { filter: "", type: "", skip: 0 })).toStartWith("403");
});

describe("schemas", () => {
  test("search, columns, export and produce work on decoded messages", async () => {
    const rows = await alice.walk("orders", { text: '"customer": "ada"', columns: ["value.id"] });
    expect(rows).toMatchObject([{ value: { text: ORDER_JSON }, cells: [{ text: "9007199254740993" }] }]);
    expect((await alice.walk("orders"))[0].value).toMatchObject({
      isHex: true,
      problem: expect.stringContaining("no schema 99"),
    });
    expect((await alice.call("fields", { topic: "orders" })).fields).toEqual(["value.id", "value.customer"]);
    expect(await exported("orders", { format: "decoded" })).toContain(`"value":${ORDER_JSON}`);
    await alice.create("typed");
    const typed = {
      ...EMPTY,
      topic: "typed",
      valueEncoding: { kind: "subject", subject: "shop.Order", version: null, message: "" },
    } as const;
    await alice.call("produce", { ...typed, value: ORDER_JSON });
    expect((await alice.call("message", first("typed"))).value).toBe(withId(orderId, ORDER_BYTES).toString("base64"));
    expect(await alice.refusal("produce", { ...typed, value: '{"id":1}' })).toMatch(/^400.*customer/);
  });

  test("keys are decoded only on evidence", async () => {
    const keys = [withId(await register(registry, "numbers", '"int"'), [0x81, 0x81, 1]), withId(400, [1, 2, 3])];
    await alice.create("longs");
    await alice.write("longs", [keys.map((key) => ({ key, value: "v" }))]);
    const shown = async (decodesKeys: boolean) =>
      (await alice.walk("longs", { start: "oldest", decodesKeys })).map(({ key }) => key);
    expect(await shown(false)).toEqual(keys.map(() => ({ isHex: true, text: expect.any(String) })));
    expect(await exported("longs", { format: "decoded" })).not.toMatch(/-8257|keyError/);
    expect((await shown(true))[0]?.text).toBe("-8257");
    await register(registry, "longs-key", '"int"');
    expect((await shown(false))[0]?.text).toBe("-8257");
  });

  test("--page-registry-config supplies the login and the CA of an external registry", async () => {
    const file = join(root, "registry.properties");
    const trust = `schema.registry.ssl.ca.location=${certificatePath("authority")}`;
    writeFileSync(file, `${trust}\nbasic.auth.user.info=alice:wonder land\n`);
    const flags = ["--page-registry", new URL(registry).origin, "--page-registry-config", file];
    const { site } = await startSite(join(root, "configured"), ["--port", "0", ...flags]);
    expect((await site.call("subject", { subject: "shop.Order", version: null })).id).toBe(orderId);
  });

  test("a schema that one user has loaded stays hidden from another", async () => {
    const decoding = async (user: Site) => (await user.call("message", first("orders"))).valueDecoding;
    const grant = { type: "subject", name: "shop.", pattern: "prefixed", operations: ["describe"] };
    expect(await decoding(alice)).toMatchObject({ json: ORDER_JSON });
    expect(await decoding(bob)).toEqual({ problem: expect.stringContaining("denies access") });
    expect(await bob.walk("orders", { text: "customer" })).toEqual([]);
    expect((await bob.call("subjects", LIST)).rows).toEqual([]);
    expect(await bob.refusal("subject", { subject: "shop.Order", version: null })).toStartWith("403");
    await alice.call("changeAcls", acl(grant));
    expect(await decoding(bob)).toMatchObject({ json: ORDER_JSON });
    await alice.call("changeAcls", acl({ ...grant, action: "remove" }));
    expect(await decoding(bob)).toHaveProperty("problem");
  });

  test("an external registry is subject to ACLs, and may hang", async () => {
    const awake = Promise.withResolvers<void>();
    const external = Bun.serve({
      hostname: "127.0.0.1",
      port: 0,
      idleTimeout: 0,
      fetch: async ({ url }) => {
        await awake.promise;
        return Response.json(
          url.endsWith("/subjects") ? ["s"] : { id: 1, version: 1, schema: JSON.stringify(ORDER_V1) },
        );
      },
    });
    onTestFinished(() => external.stop(true));
    const { site } = await startSite(join(root, "other"), [
      "--page-port",
      "0",
      "--page-registry",
      external.url.origin,
      ...AUTHORIZED,
    ]);
    const admin = await site.as("alice", "wonder land");
    const user = await site.as("bob", 'b"ob');
    await admin.create("t");
    await admin.write("t", [[{ value: withId(1, ORDER_BYTES) }]]);
    expect(await admin.call("messages", { ...QUERY, topic: "t" })).toMatchObject({
      rows: [{ value: { isHex: true } }],
      notes: [expect.stringContaining("did not respond")],
    });
    awake.resolve();
    await eventually(
      () => admin.walk("t"),
      ([row]) => row.value?.text === ORDER_JSON,
    );
    expect([(await admin.call("subjects", LIST)).total, (await user.call("subjects", LIST)).total]).toEqual([1, 0]);
    expect(await user.refusal("subject", { subject: "s", version: null })).toStartWith("403");
  });
});
