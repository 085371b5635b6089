/** The REST API on every broker of a cluster. The conformance run covers Confluent's behaviour in detail. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { testBroker } from "../../../engine/embed/testing/index.ts";
import type { TestBroker } from "../../../engine/embed/testing/index.ts";
import { Rest, avroRecord, byId } from "../../support/registry/rest.ts";

let cluster: TestBroker;
let nodes: Rest[];
let rest: Rest;

beforeAll(async () => {
  cluster = await testBroker({ brokers: 3, registry: true });
  nodes = cluster.registryUrls.map((url) => new Rest(url));
  rest = nodes[cluster.leaderOf("_schemas") % 3]!; // not the leader
});
afterAll(() => cluster.close());

const required = (name: string) => JSON.stringify({ type: "record", name, fields: [{ name: "must", type: "int" }] });

describe("registration", () => {
  test("concurrent requests to all nodes give each schema one id of its own", async () => {
    const names = Array.from({ length: 30 }, (_, at) => `Concurrent${at}`);
    const ids = await Promise.all(
      names.map((name) => Promise.all(nodes.map((node) => node.register(name, avroRecord(name))))),
    );
    expect(ids.map((each) => new Set(each).size)).toEqual(names.map(() => 1));
    expect(new Set(ids.flat()).size).toBe(names.length);
    for (const node of nodes)
      expect(await node.get(`/schemas/ids/${ids[7]![0]}`)).toEqual(byId(names[7]!, avroRecord(names[7]!)));
  });

  test("one schema has one id in all subjects, however it is spelled", async () => {
    const id = await rest.register("spelling-a", '"string"');
    expect(await rest.register("spelling/ü b", ' { "type": "string" } ')).toBe(id);
    expect(await rest.get(`/schemas/ids/${id}/subjects`)).toEqual(["spelling-a", "spelling/ü b"]);
  });

  test("the level decides, and a transitive one looks at every live version", async () => {
    await rest.register("levels", avroRecord("L"));
    await rest.register("levels", avroRecord("L", "must"));
    await rest.ok("PUT", "/config/levels", { compatibility: "BACKWARD_TRANSITIVE" });
    const refused = await rest.call("POST", "/subjects/levels/versions", { schema: required("L") });
    expect([refused.status, refused.body.message]).toEqual([409, expect.stringContaining("oldSchemaVersion: 1")]);
    await rest.ok("DELETE", "/subjects/levels/versions/1");
    expect(await rest.ok("POST", "/subjects/levels/versions", { schema: required("L") })).toMatchObject({ version: 3 });
  });

  test("a schema keeps what it references, as long as its id resolves", async () => {
    await rest.register("inner", avroRecord("Inner"));
    const schema = JSON.stringify({ type: "array", items: "Inner" });
    const id = await rest.register("outer", schema, { references: [{ name: "Inner", subject: "inner", version: -1 }] });
    expect((await rest.get(`/schemas/ids/${id}`)).references).toEqual([
      { name: "Inner", subject: "inner", version: 1 },
    ]);
    expect(await rest.code("DELETE", "/subjects/inner")).toBe(42206);
    await rest.ok("DELETE", "/subjects/outer");
    await rest.ok("DELETE", "/subjects/inner");
    expect(await rest.code("DELETE", "/subjects/inner?permanent=true")).toBe(42206);
    expect(await rest.code("GET", `/schemas/ids/${id}`)).toBe(200);
  });

  test("a later version inherits the rules that its client does not know", async () => {
    const ruleSet = { domainRules: [{ name: "encrypt", kind: "TRANSFORM", type: "ENCRYPT" }] };
    await rest.register("rules", avroRecord("R"), { ruleSet });
    expect(await rest.get(`/schemas/ids/${await rest.register("rules", avroRecord("R", "a"))}`)).toMatchObject({
      ruleSet,
    });
  });

  test("an import keeps its ids, and overwrites neither an id nor a version", async () => {
    await rest.ok("PUT", "/mode/imported", { mode: "IMPORT" });
    const path = "/subjects/imported/versions";
    expect(await rest.register("imported", '"long"', { id: 5_000, version: 4 })).toBe(5_000);
    expect(await rest.code("POST", path, { schema: '"float"', id: 5_000, version: 5 })).toBe(42205);
    expect(await rest.code("POST", path, { schema: '"float"', id: 5_001, version: 4 })).toBe(42205);
    expect(await rest.code("POST", path, { schema: '"float"' })).toBe(42205);
    expect(await rest.register("after-import", '"float"')).toBe(5_001);
  });
});

test.each([
  ["POST", "/subjects/bad/versions", { schema: { type: "int" } }, 42201],
  ["POST", "/subjects/bad/versions", { schema: '"int"', schemaType: "XML" }, 42201],
  ["POST", "/subjects/bad/versions", { schema: '"X"', references: [{ name: "X", subject: "no", version: 1 }] }, 42201],
  ["POST", "/subjects/:.context:bad/versions", { schema: '"int"' }, 42208],
  ["POST", "/subjects/_millrace_reserved_id/versions", { schema: '"int"' }, 42208],
  ["PUT", "/config", { compatibility: "SIDEWAYS" }, 42203],
  ["PUT", "/config", { compatibility: "NONE", compatibilityGroup: "major" }, 422],
  ["PUT", "/config", { compatibilityLevel: "NONE" }, 422],
  ["GET", "/subjects/%ff/versions", undefined, 400],
  ["GET", "/associations/resources/a/b", undefined, 404],
  ["PUT", "/subjects", {}, 405],
] as const)("%s %s %j is refused", async (method, path, body, code) => {
  expect(await rest.code(method, path, body)).toBe(code);
});

test("a script with an unset variable changes nothing", async () => {
  await rest.register("unset", '"int"');
  for (const path of ["/subjects/unset/versions/", "/subjects//versions/1"]) {
    expect(await rest.code("DELETE", path)).not.toBe(200);
  }
  expect(await rest.get("/subjects/unset/versions")).toEqual([1]);
});

test("requests continue while the leader stops, and after a reset the registry is empty", async () => {
  const before = await rest.register("failover", avroRecord("F"));
  const stopped = cluster.stopBroker(cluster.leaderOf("_schemas"));
  const ids: number[] = [];
  for (let at = 0; at < 50; at++) ids.push(await rest.register(`failover${at}`, avroRecord(`F${at}`)));
  await stopped;
  expect(ids).toEqual(ids.map((_, at) => before + 1 + at));
  await cluster.reset();
  expect(cluster.registryUrls).toEqual(nodes.map(({ url }) => url));
  expect(await rest.register("first", '"int"')).toBe(1);
});
