/** What Confluent's clients rely on. The GUIDs were computed by its Java library 8.3.1. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { testBroker } from "../../../engine/embed/testing/index.ts";
import type { TestBroker } from "../../../engine/embed/testing/index.ts";
import {
  COLLAPSED,
  PROTOBUF,
  SPELLED_OUT,
  descriptorOf,
  indexesOfDeposit,
} from "../../support/registry/nested_messages.ts";
import { Rest, avroRecord } from "../../support/registry/rest.ts";

let broker: TestBroker;
let rest: Rest;
beforeAll(async () => {
  broker = await testBroker({ registry: true });
  rest = new Rest(broker.registryUrl!);
});
afterAll(() => broker.close());

const latest = (subject: string) => rest.get(`/subjects/${subject}/versions/latest`);

describe("Protobuf message indexes", () => {
  test.each([
    ["java", SPELLED_OUT, false, 1],
    ["java", SPELLED_OUT, true, 0],
    ["python", descriptorOf(SPELLED_OUT), false, 1],
    ["python", descriptorOf(SPELLED_OUT), true, 1],
    ["javascript", descriptorOf(SPELLED_OUT), false, 0],
    ["curl", COLLAPSED, false, 0],
  ])("are served as %s writes them (%#)", async (client, schema, normalize, index) => {
    const writer = new Rest(rest.url, { headers: { "Confluent-Client-Version": `${client}/1` } });
    const send = (path: string) => writer.ok("POST", `${path}?normalize=${normalize}`, { schema, ...PROTOBUF });
    // The writers share a subject, so each meets the others' spellings.
    const { id } = await send("/subjects/events/versions");
    expect(await indexesOfDeposit(rest, id)).toEqual({ java: index, descriptor: index, consume: index });
    expect([(await send("/subjects/events/versions")).id, (await send("/subjects/events")).id]).toEqual([id, id]);
  });

  test("keep `map<>` if none depends on it, and always for Go, whose own ids are at risk", async () => {
    const go = new Rest(rest.url, { headers: { "Confluent-Client-Version": "go/v2" } });
    await rest.register("flat", descriptorOf("message M { map<string, string> m = 1; }"), PROTOBUF);
    expect((await latest("flat")).schema).toContain("map<");
    const { schema } = await go.get(`/schemas/ids/${await rest.register("for-go", SPELLED_OUT, PROTOBUF)}`);
    expect(schema.match(/map<|message \w+/g)).toEqual([
      "message Event",
      "map<",
      "message Deposit",
      "message Withdrawal",
    ]);
    const id = await go.register("by-go", `${COLLAPSED} message Other {}`, PROTOBUF);
    expect([(await indexesOfDeposit(rest, id)).consume, await rest.get("/message-indexes")]).toEqual([1, [id]]);
  });

  test("that differ fail a lookup, which says why", async () => {
    await rest.register("by-hand", COLLAPSED, PROTOBUF);
    const { body } = await rest.call("POST", "/subjects/by-hand", { schema: SPELLED_OUT, ...PROTOBUF });
    expect(body).toEqual({ error_code: 40403, message: expect.stringContaining("other message indexes") });
  });
});

test("an Avro schema is found and served with its references inline", async () => {
  const holder = (type: unknown) =>
    JSON.stringify({ type: "record", name: "U", fields: [{ name: "h", type: ["null", type] }] });
  await rest.register("ad", avroRecord("Ad"));
  const id = await rest.register("user", holder("Ad"), { references: [{ name: "Ad", subject: "ad", version: 1 }] });
  const schema = holder(JSON.parse(avroRecord("Ad")));
  expect(await rest.register("user", schema)).toBe(id);
  const guid = expect.stringMatching(/^c69d6fd0-/);
  expect(await rest.ok("POST", "/subjects/user?format=resolved", { schema })).toMatchObject({ id, schema, guid });
  expect(await rest.code("POST", "/subjects/user", { schema: holder(JSON.parse(avroRecord("Ad", "x"))) })).toBe(40403);
  await rest.ok("DELETE", "/subjects/user");
  const referrers = (query: string) => rest.get(`/subjects/ad/versions/1/referencedby${query}`);
  expect([await referrers(""), await referrers("?deleted=true")]).toEqual([[], [id]]);
});

const OPTION =
  'import "google/protobuf/descriptor.proto"; extend google.protobuf.FileOptions { optional bool on = 5000; }';
const withDouble = (value: string) =>
  `{"type":"record","name":"R","fields":[{"name":"a","type":"double","default":${value}}]}`;

test.each([
  ["custom options", "PROTOBUF", OPTION, descriptorOf(`${OPTION} option (on) = true;`)],
  ["the order of an enum", "PROTOBUF", "enum E { A = 1; B = 2; }", "enum E { B = 2; A = 1; }"],
  ["an unknown option", "PROTOBUF", "option (z) = { a: 16, b: [1, 2] };", "option (z) = { b: 1 b: 2 a: 0x10 };"],
  ["a default", "AVRO", withDouble("1.0"), withDouble("1")],
  ["an exponent", "JSON", '{"minimum":1E-9}', '{"minimum":1e-9}'],
])("a schema is found after Confluent's registry has changed %s", async (subject, schemaType, stored, schema) => {
  const id = await rest.register(subject, stored, { schemaType });
  expect(await rest.ok("POST", `/subjects/${subject}?normalize=true`, { schema, schemaType })).toMatchObject({ id });
});

test("a GUID covers the contract, and resolves until its schema is deleted permanently", async () => {
  const metadata = { properties: { b: "2", a: "1" }, tags: { f: ["Y", "X"] }, sensitive: ["a"] };
  const rule = { name: "r", type: "CEL", expr: "true", disabled: true };
  const id = await rest.register("guid", '"int"', { metadata, ruleSet: { domainRules: [rule] } });
  const path = "/schemas/guids/c633e41a-cbf7-dc52-3f6f-d8411f9542b2";
  expect([(await rest.get(path)).schema, await rest.get(`${path}/ids`)]).toEqual(['"int"', [{ context: ".", id }]]);
  const ruleSet = { migrationRules: [], domainRules: [{ ...rule, kind: "TRANSFORM", doc: null }] };
  expect(await rest.register("guid", '"int"', { metadata: { ...metadata, tags: { f: ["X", "Y"] } }, ruleSet })).toBe(
    id,
  );
  expect(await rest.get("/schemas?ruleType=CEL")).toMatchObject([{ id }]);
  await rest.deletePermanently("/subjects/guid");
  expect(await rest.code("GET", path)).toBe(40403);
});

test("version -1 makes an earlier schema the latest, once", async () => {
  for (const schema of [avroRecord("B"), avroRecord("B", "mistake")]) await rest.register("back", schema);
  for (let count = 0; count < 2; count++) await rest.register("back", avroRecord("B"), { version: -1 });
  const metadata = { properties: { "confluent:version": "3" } };
  expect(await latest("back")).toMatchObject({ version: 3, schema: avroRecord("B"), metadata });
  await rest.ok("DELETE", "/subjects/back/versions/2");
  expect(await rest.get("/subjects/back/versions?deletedAsNegative=true")).toEqual([1, -2, 3]);
});

test("metadata can be set without the schema, searched, and cleared", async () => {
  await rest.register("owned", avroRecord("O"));
  await rest.ok("POST", "/subjects/owned/versions", { metadata: { properties: { owner: "billing" } } });
  for (let count = 0; count < 2; count++) await rest.register("owned", avroRecord("O"), { metadata: {} });
  const { metadata, version } = await latest("owned");
  expect({ metadata, version }).toEqual({ metadata: {}, version: 3 });
  expect(await rest.get("/subjects/owned/metadata?key=owner&value=billing")).toMatchObject({ version: 2 });
});

test("LENIENT lets an open model gain an optional property, until null removes the setting", async () => {
  const add = (...names: string[]) => {
    const schema = JSON.stringify({ properties: Object.fromEntries(names.map((name) => [name, { type: "string" }])) });
    return rest.code("POST", "/subjects/model/versions", { schema, schemaType: "JSON" });
  };
  await rest.ok("PUT", "/config/model", { compatibilityPolicy: "lenient" });
  expect([await add("a"), await add("a", "b")]).toEqual([200, 200]);
  await rest.ok("PUT", "/config/model", { compatibilityPolicy: null });
  expect(await add("a", "b", "c")).toBe(409);
});

test.each([
  ["AVRO", (name: string) => avroRecord(`a-b.${name}`), 1_000],
  ["PROTOBUF", (name: string) => `syntax = "proto3"; enum ${name} { A = 1; }`, 2_000],
  ["JSON", (title: string) => JSON.stringify({ title, required: true }), 3_000],
])("an invalid %s schema needs an import or validateNewSchemas=false", async (schemaType, make, id) => {
  const send = (name: string, more = {}) =>
    rest.code("POST", `/subjects/${schemaType}/versions`, { schema: make(name), schemaType, ...more });
  expect(await send("A")).toBe(42201);
  await rest.ok("PUT", `/mode/${schemaType}`, { mode: "IMPORT" });
  expect([await send("A", { id }), await send("A", { id })]).toEqual([200, 200]);
  await rest.ok("DELETE", "/mode?recursive=true");
  await rest.ok("PUT", `/config/${schemaType}`, { validateNewSchemas: false, compatibility: "NONE" });
  expect(await send("B")).toBe(200);
});

test.each([
  ["GET", "/schemas/ids/1?subject=:.other:events", undefined, 42208],
  ["GET", "/schemas/ids/1?findTags=PII", undefined, 422],
  ["GET", "/schemas/ids/1?format=ignore_extensions", undefined, 422],
  ["DELETE", "/subjects/events?permanent=1", undefined, 400],
  ["POST", "/subjects/tags/versions", { schema: '"int"', propagateSchemaTags: true }, 42201],
  ["PUT", "/config", { compatibilityPolicy: "LOOSE" }, 422],
] as const)("%s %s %j is refused, not ignored", async (method, path, body, code) => {
  expect(await rest.code(method, path, body)).toBe(code);
});
