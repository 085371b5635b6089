/** `consume --registry` and `produce --registry`, with the built-in registry. */
import { afterAll, beforeAll, expect, onTestFinished, setDefaultTimeout, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { testBroker } from "../../../engine/embed/testing/index.ts";
import { SECURED } from "../../support/broker/secured.ts";
import { certificatePath } from "../../support/certificates.ts";
import { MAIN, millrace, printed } from "../../support/cli/harness.ts";
import { ORDER_BYTES, ORDER_JSON, ORDER_V1, ORDER_V2, REFUND_BYTES, USER_SCHEMA } from "../../support/ui/schemas.ts";
import { register, registerShop, withId } from "../../support/ui/schemas.ts";
import { QUICK_GROUPS, WAIT_MS, settings, startSite } from "../../support/ui/site.ts";
import type { Site } from "../../support/ui/site.ts";
import { Program } from "../../support/programs/process.ts";
import { Rest, avroRecord } from "../../support/registry/rest.ts";

setDefaultTimeout(WAIT_MS);
const root = mkdtempSync(join(tmpdir(), "millrace-schemas-"));
let site: Site;
let ids: Record<"order" | "key" | "shop" | "user", number>;

const args = (command: string, topic: string, ...flags: string[]) => [
  command,
  "-b",
  site.broker,
  "-t",
  topic,
  ...flags,
];
const reading = (topic: string, ...flags: string[]) => args("consume", topic, "--from-beginning", "-e", ...flags);
const writing = (topic: string, ...flags: string[]) => args("produce", topic, "--registry", site.registry, ...flags);
const dump = async (topic: string) => (await printed(reading(topic, "--json"))).replaceAll(`"topic":"${topic}"`, "");

beforeAll(async () => {
  ({ site } = await startSite(join(root, "data"), ["--port", "0", "--registry-port", "0", ...settings(QUICK_GROUPS)]));
  ids = {
    order: await register(site.registry, "orders-value", ORDER_V1),
    key: await register(site.registry, "ids", '"int"'),
    shop: await registerShop(site.registry, "shop"),
    user: await register(site.registry, "users", USER_SCHEMA, { schemaType: "JSON" }),
  };
  await register(site.registry, "orders-value", ORDER_V2);
});

afterAll(async () => {
  await Program.killAll();
  rmSync(root, { recursive: true, force: true });
});

test("all formats are decoded, the rest is printed as it is, and the JSON reads back to the same bytes", async () => {
  await site.create("mixed");
  await register(site.registry, "mixed-key", '"int"');
  await site.write("mixed", [
    [
      { key: withId(ids.key, [14]), value: withId(ids.order, ORDER_BYTES), headers: { h: "1" } },
      { value: withId(ids.shop, REFUND_BYTES) },
      { key: "k", value: withId(ids.user, Buffer.from('{"name":"Ada"}')) },
      { value: "plain" },
      { key: "gone", value: null },
      { value: withId(99, [65]) },
      { value: withId(ids.order, [2]) },
    ],
  ]);
  const { code, error, out } = await millrace(reading("mixed", "--registry", site.registry, "-K", " "));
  expect([code, ...out.split("\n")]).toEqual([
    0,
    `7 ${ORDER_JSON}`,
    'null {"reason":"late","amount":{"cents":5}}',
    'k {"name":"Ada"}',
    "null plain",
    "gone null",
    "null \0\0\0\0cA",
    `null ${withId(ids.order, [2]).toString()}`,
    "",
  ]);
  expect(error).toMatch(/offset 5 .* no schema 99\n.*offset 6 .* does not match schema/);
  const lines = (await millrace(reading("mixed", "--registry", site.registry, "--json"))).out;
  expect(lines).toContain(`"valueSchema":{"id":${ids.shop},"type":"PROTOBUF","message":"shop.Refund","hash":"`);
  await printed(writing("copy", "--from-json"), lines);
  expect(await dump("copy")).toBe(await dump("mixed"));
  expect((await millrace(args("produce", "copy", "--from-json"), lines)).error).toContain(
    "line 1: the record was decoded",
  );
});

test("a key that may be a 64-bit integer is decoded only on evidence", async () => {
  const long = withId(ids.key, [0x81, 0x81, 1]);
  const headed = { key: Buffer.of(14), value: "v", headers: { __key_schema_id: withId(ids.key, []) } };
  await site.create("longs");
  await site.write("longs", [[{ key: long, value: "v" }, { key: withId(400, [1, 2, 3]), value: "v" }, headed]]);
  const keys = async (...flags: string[]) => {
    const { error, out } = await millrace(reading("longs", "--registry", site.registry, "--json", ...flags));
    return [
      error,
      ...out
        .trim()
        .split("\n")
        .map((line) => (JSON.parse(line) as { key: unknown }).key),
    ];
  };
  expect(await keys()).toEqual(["", { base64: long.toString("base64") }, expect.anything(), 7]);
  expect((await keys("--decode-keys"))[1]).toBe(-8257);
  expect((await millrace(reading("longs", "--decode-keys"))).error).toContain("needs --registry");
});

test("a copy keeps an id in its header, and never drops Protobuf fields that the schema lacks", async () => {
  await site.create("headed");
  await site.write("headed", [
    [
      { value: Buffer.from(ORDER_BYTES), headers: { __value_schema_id: withId(ids.order, []), after: "1" } },
      { value: Buffer.from(REFUND_BYTES.slice(2)), headers: { __value_schema_id: withId(ids.shop, [2, 2]) } },
    ],
  ]);
  const decoded = () => millrace(reading("headed", "--registry", site.registry, "--json"));
  await printed(writing("headed-copy", "--from-json"), (await decoded()).out);
  expect(await dump("headed-copy")).toBe(await dump("headed"));
  await site.write("headed", [[{ value: withId(ids.shop, [...REFUND_BYTES, 0x18, 1]) }]]);
  const { error, out } = await decoded();
  expect(out.match(/"unknownFields":.*\]/g)).toEqual(['"unknownFields":["shop.Refund.3"]']);
  expect(error).toMatch(/offset 2 .*left out \(shop.Refund.3\)/);
  const copied = await millrace(writing("headed-copy", "--from-json"), out);
  expect(copied.code).not.toBe(0);
  expect(copied.error).toMatch(/line 3: .*"unknownFields"/);
  await printed(writing("headed-copy", "--from-json"), out.replace(/,"unknownFields":\[.*?\]/, ""));
  const plain = await millrace(reading("headed", "--registry", site.registry));
  expect(plain.error).toMatch(/offset 2 .*printed as bytes: .*shop.Refund.3/);
  expect(plain.out).toEndWith(`${withId(ids.shop, [...REFUND_BYTES, 0x18, 1]).toString()}\n`);
});

test("produce encodes by the chosen subject, version and message", async () => {
  await printed(
    writing("orders", "--value-version", "1", "--key-subject", "ids", "-K", "|"),
    `\ufeff7|${ORDER_JSON}\r\n`,
  );
  await printed(
    writing("orders", "--value-subject", "shop", "--value-message", "Refund"),
    '{"reason":"late","amount":{"cents":5}}',
  );
  await printed(writing("orders", "--from-json"), `{"key":"k","value":${ORDER_JSON}}\n{"value":null}`);
  const values = [0, 1].map(
    async (offset) => (await site.call("message", { topic: "orders", partition: 0, offset })).value,
  );
  expect(await Promise.all(values)).toEqual(
    [withId(ids.order, ORDER_BYTES), withId(ids.shop, REFUND_BYTES)].map((bytes) => bytes.toString("base64")),
  );
  expect(await printed(reading("orders", "--registry", site.registry, "--print-key", "--decode-keys"))).toMatch(
    /^7\t.*\n.*\nk\t\{"id":9007199254740993,"customer":"Ada","note":""\}\nnull\tnull\n$/,
  );
});

test("produce names the line and field that do not match, and keeps the lines before", async () => {
  const bad = await millrace(
    writing("partial", "--value-subject", "orders-value"),
    `${ORDER_JSON}\n{"id":1,"customer":2}\n${ORDER_JSON}\n`,
  );
  expect([bad.code, bad.error]).toEqual([
    1,
    expect.stringMatching(/line 2: the value .*customer.*1 record was acknowledged/),
  ]);
  expect((await millrace(writing("unmade"), "{}")).error).toContain("no subject unmade-value: register it");
  expect(await site.refusal("topic", { topic: "unmade" })).toStartWith("404");
  expect((await millrace(args("produce", "unmade", "--key-subject", "ids"))).error).toContain("needs --registry");
});

test("a group commits nothing that it could not print, and a follower waits for the registry", async () => {
  let isUp = false;
  const proxy = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch: ({ url }) => (isUp ? fetch(site.registry + new URL(url).pathname) : new Response("", { status: 503 })),
  });
  onTestFinished(() => proxy.stop(true));
  await site.create("grouped");
  await site.write("grouped", [[{ value: "first" }, { value: withId(ids.order, ORDER_BYTES) }, { value: "last" }]]);
  const flags = ["--registry", proxy.url.origin, "--group", "g"];
  expect(await millrace(reading("grouped", ...flags))).toEqual({
    code: 1,
    out: "first\n",
    error: expect.stringContaining("stopped before offset 1"),
  });
  expect((await site.call("group", { group: "g" })).offsets).toMatchObject([{ committed: 1 }]);
  const follower = Program.start([process.execPath, MAIN, ...args("consume", "grouped", "-c", "2", ...flags)]);
  await follower.waitFor(/waiting for it/, WAIT_MS);
  isUp = true;
  await follower.waitFor(/"Ada"\}\nlast\n/, WAIT_MS);
});

test("the login and a private CA come from the client's properties", async () => {
  const { site: secured } = await startSite(join(root, "secured"), [
    "--page-port",
    "0",
    "--registry-port",
    "0",
    ...settings(SECURED),
  ]);
  expect(secured.registry).toStartWith("https://");
  await register(secured.registry.replace("//", "//alice:wonder%20land@"), "t-value", ORDER_V1);
  const attempt = (...lines: string[]) => {
    const file = join(root, "client.properties");
    writeFileSync(file, [`schema.registry.url=${secured.registry}`, ...lines].join("\n"));
    return millrace(["produce", "-b", secured.broker, "-t", "t", "--command-config", file, "--registry"], ORDER_JSON);
  };
  const trust = `schema.registry.ssl.ca.location=${certificatePath("authority")}`;
  expect((await attempt("basic.auth.user.info=alice:wonder land")).error).toMatch(/certificate|signature/);
  expect((await attempt(trust, "basic.auth.user.info=alice:guess")).error).toBe(
    "millrace: the schema registry needs a valid user name and password: " +
      "set basic.auth.user.info=USER:PASSWORD or basic.auth.credentials.source=SASL_INHERIT in the properties file\n",
  );
  expect(await attempt(trust, "basic.auth.user.info=alice:wonder land")).toMatchObject({ code: 0, error: "" });
});

test("a copy to another registry finds each line's schema there, and never takes another with its id", async () => {
  await using from = await testBroker({ registry: true });
  await using to = await testBroker({ registry: true });
  const on = (broker: typeof from) => [
    "-b",
    broker.bootstrapServers,
    "--topic",
    "t",
    "--registry",
    broker.registryUrl!,
  ];
  const read = (broker: typeof from) =>
    printed(["consume", ...on(broker), "--from-beginning", "--exit-at-end", "--json"]);
  const versions = [avroRecord("T", "old"), avroRecord("T", "new")];
  for (const schema of versions) {
    await new Rest(from.registryUrl!).register("t-value", schema);
    await printed(["produce", ...on(from)], "{}\n");
  }
  const lines = await read(from);
  const target = new Rest(to.registryUrl!);
  await target.register("other-value", avroRecord("Other", "old"));
  expect((await millrace(["produce", ...on(to), "--from-json"], lines)).error).toContain("register it under t-value");
  for (const schema of versions) await target.register("t-value", schema);
  for (const flags of [[], ["--value-subject", "t-value"]])
    await printed(["produce", ...on(to), "--from-json", ...flags], lines);
  expect((await read(to)).match(/(?<="valueSchema":\{"id":)\d+/g)).toEqual(["2", "3", "2", "3"]);
}, 300_000);

test("blank lines are skipped, and count in line numbers", async () => {
  await register(site.registry, "blank-value", '"int"');
  expect((await millrace(writing("blank", "--json"), "\n1\r\n \r\n2\n\n")).out).toContain('"records":2');
  expect((await millrace(writing("blank"), "1\n\n\ntrue\n")).error).toContain("line 4:");
});
