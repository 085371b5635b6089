/** `_schemas` is taken over from another registry, protected while it is ours, and handed back. */
import { afterEach, beforeEach, expect, test } from "bun:test";
import { mkdtempSync, renameSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { openLog, startBroker } from "../../../engine/embed/index.ts";
import type { EmbeddedBroker } from "../../../engine/embed/index.ts";
import { millrace, printed } from "../../support/cli/harness.ts";
import { until } from "../../support/programs/until.ts";
import { Rest, avroRecord, byId } from "../../support/registry/rest.ts";
import { adminAt } from "../../support/testing/clients.ts";
import { COLLAPSED, PROTOBUF, SPELLED_OUT, indexesOfDeposit } from "../../support/registry/nested_messages.ts";

type Pair = readonly [key: string, value: string | null];

let dir: string;
let warnings: string[];

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), "millrace-registry-"));
  warnings = [];
});
afterEach(() => rmSync(dir, { recursive: true }));

function start(): Promise<EmbeddedBroker> {
  const warn = (text: string) => void warnings.push(text);
  return startBroker({ dir, port: 0, registryPort: 0, logger: { debug() {}, info() {}, warn, error: warn } });
}

const at = ({ port }: EmbeddedBroker) => ["--bootstrap-server", `127.0.0.1:${port}`];
const keyOf = (subject: string, version: number) => JSON.stringify({ keytype: "SCHEMA", subject, version, magic: 1 });
const stored = (subject: string, version: number, id: number, schema: string, more = {}): Pair => [
  keyOf(subject, version),
  JSON.stringify({ subject, version, id, schema, deleted: false, ...more }),
];

const LEVEL: Pair = ['{"keytype":"CONFIG","subject":null,"magic":0}', '{"compatibilityLevel":"FULL"}'];

async function append(records: readonly Pair[], policy = "compact"): Promise<void> {
  await using log = await openLog({ dir, topic: "_schemas", config: { "cleanup.policy": policy } });
  await log.append(records.map(([key, value]) => ({ key, value })));
}

/** Starts over with only what compaction and the removal of tombstones leave. */
async function compact(): Promise<void> {
  const latest = new Map<string, string | null>();
  {
    await using log = await openLog({ dir, topic: "_schemas" });
    for await (const { key, value } of log.read({ from: 0 })) {
      latest.delete(Buffer.from(key!).toString());
      latest.set(Buffer.from(key!).toString(), value && Buffer.from(value).toString());
    }
  }
  rmSync(dir, { recursive: true });
  await append([...latest].filter(([, value]) => value !== null));
}

test("a schema that another registry formatted is found, and gets no second version", async () => {
  const sorted = '{"fields": [{"default": 0, "name": "a", "type": "int"}], "name": "R", "type": "record"}';
  await append([
    ['{"keytype":"NOOP","magic":0}', null],
    stored("s", 1, 7, sorted),
    stored("gone", 1, 8, '"int"', { deleted: true }),
    LEVEL,
  ]);
  await using broker = await start();
  const rest = new Rest(broker.registryUrl!);
  expect(await rest.ok("POST", "/subjects/s", { schema: avroRecord("R", "a") })).toMatchObject({
    id: 7,
    schema: sorted,
  });
  expect(await rest.register("s", avroRecord("R", "a"))).toBe(7);
  expect(await rest.get("/schemas/ids/8")).toEqual(byId("gone", '"int"', true));
  expect([await rest.get("/subjects"), await rest.get("/config")]).toEqual([["s"], { compatibilityLevel: "FULL" }]);
  expect(warnings).toEqual([]);
});

test("a stored schema with an invalid default stays usable, but no new one is accepted", async () => {
  const withDefault = (name: string) =>
    JSON.stringify({ type: "record", name, fields: [{ name: "a", type: "int", default: null }] });
  await append([stored("s", 1, 7, withDefault("R"))]);
  await using broker = await start();
  const rest = new Rest(broker.registryUrl!);
  expect(await rest.register("s", withDefault("R"))).toBe(7);
  const decoding = [...at(broker), "--topic", "t", "--registry", rest.url];
  await printed(["produce", ...decoding, "--value-subject", "s"], '{"a": 1}\n');
  expect(await printed(["consume", ...decoding, "--from-beginning", "--exit-at-end"])).toBe('{"a":1}\n');
  expect(await rest.register("s", avroRecord("R", "a"))).toBe(8);
  expect((await rest.call("POST", "/subjects/t/versions", { schema: withDefault("T") })).body.error_code).toBe(42201);
});

const TO_MISSING = { references: [{ name: "A", subject: "missing", version: 1 }] };
const holderOf = (type: unknown) => JSON.stringify({ type: "record", name: "B", fields: [{ name: "a", type }] });

test("a stored schema whose reference is missing is found by its text, but no new one is accepted", async () => {
  await append([stored("s", 1, 7, holderOf("A"), TO_MISSING), LEVEL]);
  await using broker = await start();
  const rest = new Rest(broker.registryUrl!);
  const body = { schema: holderOf("A"), ...TO_MISSING };
  expect(await rest.ok("POST", "/subjects/s", body)).toMatchObject({ id: 7 });
  expect(await rest.register("s", body.schema, TO_MISSING)).toBe(7);
  const refusal = { error_code: 42201, message: expect.stringContaining("register it first") };
  expect((await rest.call("POST", "/subjects/new/versions", body)).body).toEqual(refusal);
  await rest.ok("PUT", "/mode/new", { mode: "IMPORT" });
  expect((await rest.call("POST", "/subjects/new/versions", { ...body, id: 9 })).body).toEqual(refusal);
});

test("once its missing reference is registered, a stored schema is found in other spellings", async () => {
  await append([stored("s", 1, 7, holderOf("A"), TO_MISSING), LEVEL]);
  await using broker = await start();
  const rest = new Rest(broker.registryUrl!);
  const inlined = holderOf(JSON.parse(avroRecord("A")));
  expect(await rest.code("POST", "/subjects/s", { schema: inlined })).toBe(40403);
  await rest.register("missing", avroRecord("A"));
  expect(await rest.register("s", inlined)).toBe(7);
});

test("once its missing reference is registered, an id with a collapsed map entry is listed as at risk", async () => {
  await append([stored("s", 1, 7, COLLAPSED, { ...PROTOBUF, ...TO_MISSING }), LEVEL]);
  await using broker = await start();
  const rest = new Rest(broker.registryUrl!);
  expect(await rest.get("/message-indexes")).toEqual([]);
  await rest.register("missing", 'syntax = "proto3"; message A {}', PROTOBUF);
  expect(await rest.get("/message-indexes")).toEqual([7]);
});

test("clients of schemas that Karapace has reordered or spelled out keep their ids", async () => {
  const proto = (body: string) => `syntax = "proto3";\npackage p;\n\nmessage M {\n  ${body}\n}\n`;
  const json = { schemaType: "JSON" };
  const protobuf = { schemaType: "PROTOBUF" };
  await append([
    stored("json", 1, 1, '{"properties":{"a":{"type":"string"},"b":{}},"type":"object"}', json),
    stored("json", 2, 2, '{"properties":{"b":{}},"type":"object"}', json),
    stored(
      "map",
      1,
      3,
      proto("repeated .p.M.TagsEntry tags = 1; message TagsEntry { string key = 1; int64 value = 2; }"),
      protobuf,
    ),
  ]);
  await using broker = await start();
  const rest = new Rest(broker.registryUrl!);
  expect(await rest.register("json", '{"type":"object","properties":{"b":{},"a":{"type":"string"}}}', json)).toBe(1);
  expect(await rest.register("map", proto("map<string, int64> tags = 1;"), protobuf)).toBe(3);
  expect(await rest.register("map", proto("map<string, int64> tags = 1; bool more = 2;"), protobuf)).toBe(4);
  expect(
    await rest.code("POST", "/subjects/map/versions", { schema: proto("map<string, bytes> tags = 1;"), ...protobuf }),
  ).toBe(409);
});

test("after its directory was removed, the registry assigns no id until it is back", async () => {
  {
    await using broker = await start();
    await new Rest(broker.registryUrl!).register("s", '"int"');
  }
  const folder = join(dir, "_schemas-0");
  const aside = `${dir}-aside`;
  renameSync(folder, aside);
  for (let round = 0; round < 2; round++) {
    await using broker = await start();
    const { body } = await new Rest(broker.registryUrl!).call("POST", "/subjects/t/versions", { schema: '"long"' });
    expect(body.message).toContain("_schemas-0 was removed");
  }
  rmSync(folder, { recursive: true, force: true });
  renameSync(aside, folder);
  await using broker = await start();
  expect(await new Rest(broker.registryUrl!).register("t", '"long"')).toBe(2);
}, 60_000);

test("AlterConfigs, which replaces all configs of a topic, leaves those that protect it", async () => {
  await using broker = await start();
  await using admin = await adminAt([`127.0.0.1:${broker.port}`]);
  const resources = [{ type: 2, name: "_schemas", configEntries: [{ name: "retention.ms", value: "1" }] }];
  await admin.alterConfigs({ resources, validateOnly: false });
  expect(await printed(["topics", ...at(broker), "--describe", "--topic", "_schemas"])).toContain(
    "cleanup.policy=compact,flush.mode=commit,retention.ms=1,schema.registry.managed=true,unclean.leader.election.enable=false",
  );
});

test("a permanent delete removes every spelling of a key, and its id is not used again", async () => {
  const [, value] = stored("s", 1, 3, '"int"');
  await append([
    ['{"subject":"s","version":1,"magic":1,"keytype":"SCHEMA"}', value],
    ['{"keytype":"SCHEMA","subject":"s","version":1,"magic":1,"seq":1,"node":0}', value],
  ]);
  {
    await using broker = await start();
    await new Rest(broker.registryUrl!).deletePermanently("/subjects/s/versions/1");
  }
  await compact();
  await using broker = await start();
  const rest = new Rest(broker.registryUrl!);
  expect([await rest.get("/subjects?deleted=true"), await rest.code("GET", "/schemas/ids/4")]).toEqual([[], 40403]);
  expect(await rest.register("s", '"long"')).toBe(5);
});

test("an id that the other registry deleted is protected before anything is registered", async () => {
  await append([stored("s", 1, 1, '"int"'), stored("s", 2, 2, '"long"'), [keyOf("s", 2), null]]);
  {
    await using broker = await start();
    await new Rest(broker.registryUrl!).get("/subjects");
  }
  await compact();
  await using broker = await start();
  expect(await new Rest(broker.registryUrl!).register("t", '"float"')).toBeGreaterThan(2);
});

test("what cannot be honoured is reported, and its ids are not used", async () => {
  await append([
    stored("a", 1, 1, '"int"'),
    stored("b", 1, 1, '"long"'),
    stored(":.other:a", 1, 20, '"float"'),
    stored("thrift", 1, 30, "struct", { schemaType: "THRIFT" }),
    ["not json", "x"],
    ['{"keytype":"CONFIG","subject":"a","magic":0}', '{"compatibilityGroup":"major"}'],
  ]);
  await using broker = await start();
  const rest = new Rest(broker.registryUrl!);
  expect(await rest.get("/schemas/ids/1?subject=b")).toEqual(byId("b", '"long"'));
  expect(await rest.register("c", '"long"')).toBe(32); // 31 is reserved in place of 30
  await until("the warnings", () => warnings.length === 5);
  expect(warnings.map((text) => text.split(": ").at(-1))).toEqual([
    "3, 4",
    ".other",
    "compatibilityGroup",
    "1",
    "schema.compatibility.level",
  ]);
});

test("a topic with retention is not taken over until the operator has made it compacted", async () => {
  await append([stored("s", 1, 1, '"int"')], "delete");
  await using broker = await start();
  expect(warnings).toEqual([expect.stringContaining("--add-config cleanup.policy=compact")]);
  await printed(["configs", ...at(broker), "--alter", "--topic", "_schemas", "--add-config", "cleanup.policy=compact"]);
  expect(await new Rest(broker.registryUrl!).get("/subjects")).toEqual(["s"]);
});

test("while the topic is the registry's, nobody else can write to it, delete it or let it expire", async () => {
  await using broker = await start();
  const topic = ["--topic", "_schemas"];
  const outcomes = await Promise.all([
    millrace(["topics", ...at(broker), "--delete", ...topic]),
    millrace(["topics", ...at(broker), "--alter", ...topic, "--partitions", "2"]),
    ...["cleanup.policy=delete", "flush.mode=os", "unclean.leader.election.enable=true"].map((config) =>
      millrace(["configs", ...at(broker), "--alter", ...topic, "--add-config", config]),
    ),
    millrace(["topics", ...at(broker), "--create", "--topic", "t", "--config", "schema.registry.managed=true"]),
  ]);
  expect(outcomes.map(({ code, error }) => code !== 0 && /schema.registry/.test(error))).toEqual(
    outcomes.map(() => true),
  );
  await expect(append([stored("s", 1, 1, '"int"')])).rejects.toThrow("Only the built-in schema registry");
});

test("what another registry wrote while the topic was released is read before the next id is assigned", async () => {
  await using broker = await start();
  const rest = new Rest(broker.registryUrl!);
  const alter = ["configs", ...at(broker), "--alter", "--topic", "_schemas"];
  expect(await rest.register("ours", '"int"')).toBe(1);
  await printed([...alter, "--delete-config", "schema.registry.managed"]);
  expect((await rest.call("GET", "/subjects")).body.message).toContain("released");
  await append([stored("theirs", 1, 2, '"long"')]);
  await printed([...alter, "--add-config", "schema.registry.managed=true"]);
  expect(await rest.register("ours-again", '"float"')).toBe(3);
  expect(await rest.get("/schemas/ids/2")).toEqual(byId("theirs", '"long"'));
});

/** Starts a registry on the named directory, and resolves to the ids that it gives to these Avro types. */
async function registerIn(name: string, ...types: string[]): Promise<number[]> {
  await using broker = await startBroker({ dir: join(dir, name), port: 0, registryPort: 0 });
  const rest = new Rest(broker.registryUrl!);
  return await Array.fromAsync(types, (type) => rest.register(type, `"${type}"`));
}

test.each([0, 1])("no restore of a backup with %d schemas assigns an id again", async (count) => {
  const backups = join(dir, "backups");
  const saved = ["int"].slice(0, count);
  const used = await registerIn("original", ...saved);
  await printed(["backup", join(dir, "original"), backups]);
  used.push(...(await registerIn("original", "long")));
  expect(used).toEqual([1, 2].slice(0, count + 1));
  for (const name of ["restored", "again"]) {
    await printed(["restore", backups, join(dir, name)]);
    const ids = await registerIn(name, "float", "double", ...saved);
    expect(used).not.toContain(ids[0]);
    expect(used).not.toContain(ids[1]);
    expect(ids.slice(1)).toEqual([ids[0]! + 1, ...used.slice(0, count)]);
    expect(await registerIn(name, "bytes")).toEqual([ids[0]! + 2]);
    used.push(ids[0]!, ids[0]! + 1, ids[0]! + 2);
  }
});

test("a restore to a time before the registry's topic existed is refused", async () => {
  await (await startBroker({ dir: join(dir, "original"), port: 0 })).close();
  const time = Date.now();
  await until("a later time", () => Date.now() > time);
  await registerIn("original", "int");
  await printed(["backup", join(dir, "original"), join(dir, "backups")]);
  const { code, out } = await millrace(["restore", join(dir, "backups"), join(dir, "past"), "--to-time", `${time}`]);
  expect([code, out]).toEqual([1, expect.stringContaining("would assign the same ids again")]);
});

test("a map in another registry's text counts last, also after a restart", async () => {
  await append([LEVEL, stored("s", 1, 1, COLLAPSED, PROTOBUF)]);
  for (let round = 0; round < 2; round++) {
    await using broker = await start();
    const rest = new Rest(broker.registryUrl!);
    expect(await indexesOfDeposit(rest, 1)).toEqual({ java: 0, descriptor: 0, consume: 0 });
    expect([await rest.get("/message-indexes"), warnings]).toEqual([[], []]);
  }
});

test("an id whose map entry was collapsed keeps its indexes, is reported, and its producers move on", async () => {
  await using broker = await start();
  const rest = new Rest(broker.registryUrl!);
  const alter = ["configs", ...at(broker), "--alter", "--topic", "_schemas"];
  await printed([...alter, "--delete-config", "schema.registry.managed"]);
  await append([stored("s", 1, 1, COLLAPSED, PROTOBUF)]);
  await printed([...alter, "--add-config", "schema.registry.managed=true"]);
  expect(await indexesOfDeposit(rest, 1)).toEqual({ java: 0, descriptor: 1, consume: 1 });
  await until("the warning", () => warnings.some((text) => text.endsWith("#ids-at-risk): 1")));
  expect(await rest.ok("POST", "/subjects/s", { schema: SPELLED_OUT, ...PROTOBUF })).toMatchObject({ id: 1 });
  expect([await rest.register("s", SPELLED_OUT, PROTOBUF), await rest.get("/message-indexes")]).toEqual([2, [1]]);
  await rest.ok("PUT", "/message-indexes", { ids: [1], mapEntries: "last" });
  expect(await indexesOfDeposit(rest, 1)).toEqual({ java: 0, descriptor: 0, consume: 0 });
  expect([(await rest.get("/schemas/ids/1")).schema, await rest.get("/message-indexes")]).toEqual([COLLAPSED, []]);
});

test("check-schemas and the takeover report an unstored level and a schema that does not parse", async () => {
  const broken = "message M { optional Missing a = 1; }";
  await append([stored("s", 1, 7, broken, PROTOBUF)]);
  {
    await using broker = await startBroker({ dir, port: 0 });
    const file = join(dir, "registry.properties");
    await Bun.write(file, "kafkastore.topic=_schemas\nschema.compatibility.level=full\nschema.validate.fields=true\n");
    const { code, out } = await millrace(["check-schemas", ...at(broker), "--registry-config", file, "--json"]);
    expect([code, ...JSON.parse(out).findings.flatMap(({ items }: { items: unknown }) => items)]).toEqual([
      1,
      '{"compatibility":"FULL"}',
      "schema.validate.fields",
      expect.stringContaining("7 (the type Missing"),
    ]);
    rmSync(file);
  }
  await using broker = await start();
  await until("the warnings", () => warnings.length === 2);
  expect(warnings).toEqual([
    expect.stringContaining("no global compatibility"),
    expect.stringContaining("do not parse"),
  ]);
  expect(await new Rest(broker.registryUrl!).register("s", broken, PROTOBUF)).toBe(7);
});
