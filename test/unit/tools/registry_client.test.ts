/** The client of a schema registry, against scripted responses. */
import { expect, onTestFinished, test } from "bun:test";
import { SystemClock } from "../../../engine/io/clock.ts";
import { BoundedCache } from "../../../engine/core/base/bounded_cache.ts";
import { httpTransport } from "../../../engine/tools/client/registry/http_transport.ts";
import { decodePart, withEncoded, writerOf } from "../../../engine/tools/client/registry/record_codec.ts";
import { RegistryClient } from "../../../engine/tools/client/registry/registry_client.ts";
import { registrySettings } from "../../../engine/tools/client/registry/registry_settings.ts";
import { ORDER_BYTES, ORDER_JSON, ORDER_V1, withId } from "../../support/ui/schemas.ts";

const clock = new SystemClock();
const settingsOf = (url: string | undefined, properties: Record<string, string> = {}) =>
  registrySettings(url, new Map(Object.entries(properties)), () => "");

function scripted(respond: (path: string) => object | undefined): { client: RegistryClient; paths: string[] } {
  const paths: string[] = [];
  const transport = async (path: string) => {
    paths.push(path);
    const body = respond(path);
    return { status: body === undefined ? 404 : 200, body: JSON.stringify(body ?? { error_code: 40403 }) };
  };
  return { client: new RegistryClient(transport, clock), paths };
}

function served(fetch: (request: Request) => Response): string {
  const server = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch });
  onTestFinished(() => server.stop(true));
  return server.url.origin;
}

test("concurrent and repeated lookups share one request", async () => {
  const { client, paths } = scripted(() => ({ schema: '"string"' }));
  await Promise.all([client.schemaById({ id: 1 }), client.schemaById({ id: 1 })]);
  await client.schemaById({ id: 1 });
  expect(paths).toEqual(["/schemas/ids/1"]);
});

test("an expired schema is fetched again, and is kept only while the registry is unavailable", async () => {
  let nowMs = 0;
  let response = { status: 200, body: JSON.stringify({ schema: '"int"' }) };
  const stepped = Object.assign(new SystemClock(), { monotonicMs: () => nowMs });
  const client = new RegistryClient(async () => response, stepped);
  const found = await client.schemaById({ id: 1 });
  [nowMs, response] = [100_000, { status: 503, body: "" }];
  expect((await client.schemaById({ id: 1 })).schema).toBe(found.schema);
  [nowMs, response] = [200_000, { status: 403, body: "" }];
  await expect(client.schemaById({ id: 1 })).rejects.toThrow("denies access");
});

test("references that form a cycle or never end are refused", async () => {
  const referring = (version: number) => ({
    id: 1,
    version,
    schema: '"int"',
    references: [{ name: "a", subject: "a", version }],
  });
  await expect(scripted(() => referring(1)).client.schemaById({ id: 1 })).rejects.toThrow("refers to itself");
  let version = 0;
  await expect(scripted(() => referring(++version)).client.schemaById({ id: 1 })).rejects.toThrow("references exceed");
});

test("a GUID in a header is read, and written back", async () => {
  const guid = "00010203-0405-0607-0809-0a0b0c0d0e0f";
  const { client } = scripted((path) =>
    path === `/schemas/guids/${guid}` ? { schema: JSON.stringify(ORDER_V1) } : undefined,
  );
  const header = Buffer.from(`01${guid.replaceAll("-", "")}`, "hex");
  const record = { value: Uint8Array.from(ORDER_BYTES), headers: [{ key: "__value_schema_id", value: header }] };
  expect(await decodePart(record, "value", (id) => client.schemaById(id))).toEqual({
    json: ORDER_JSON,
    schema: { guid, type: "AVRO", hash: expect.stringMatching(/^[\da-f]{16}$/) },
  });
  expect(withEncoded(record, "value", ORDER_JSON, writerOf(await client.schemaById({ guid }), undefined))).toEqual(
    record,
  );
});

test.each<[string, number[], string[] | undefined]>([
  ["known fields", [0x08, 1, 0x12, 2, 0, 1], undefined],
  ["a nested unknown field", [0x1a, 2, 0x48, 1], ["M.9"]],
  ["an unknown value of a closed enum", [0x08, 7], ["M.1"]],
])("Protobuf with %s says what its JSON leaves out", async (_, bytes, lost) => {
  const fields = "optional E one = 1; repeated E many = 2 [packed = true]; optional M inner = 3;";
  const schema = `syntax = "proto2"; message M { ${fields} } enum E { A = 0; B = 1; }`;
  const { client } = scripted(() => ({ schema, schemaType: "PROTOBUF" }));
  const decoding = await decodePart({ value: withId(1, [0, ...bytes]) }, "value", (id) => client.schemaById(id));
  expect(decoding !== null && "json" in decoding ? decoding.schema.unknownFields : decoding).toEqual(lost);
});

test("an unknown id is a problem of the record, but a small 64-bit key is not", async () => {
  const { client } = scripted(() => undefined);
  const decode = (key: Buffer) => decodePart({ key, value: null }, "key", (id) => client.schemaById(id));
  expect(await decode(withId(9, [1]))).toEqual({ problem: "the schema registry has no schema 9" });
  expect(await decode(withId(0, [0, 0, 42]))).toBeNull();
});

test.each<[string, () => Response, string]>([
  ["another server's 404", () => new Response("no", { status: 404 }), "check its URL"],
  ["a web page", () => new Response("<html>"), "not that of a schema registry"],
  ["a redirect", () => Response.redirect("/elsewhere"), "status 302"],
  ["an endless body", () => new Response(new Uint8Array(17 * 1024 * 1024)), "longer than"],
])("%s says nothing about a schema", async (_, respond, reason) => {
  const client = new RegistryClient(httpTransport(settingsOf(served(respond)), clock), clock);
  await expect(client.schemaById({ id: 1 })).rejects.toMatchObject({
    fault: "unavailable",
    message: expect.stringContaining(reason),
  });
});

test("a dropped connection is reported without advice for programmers", async () => {
  const server = Bun.listen({ hostname: "127.0.0.1", port: 0, socket: { data: (socket) => void socket.end() } });
  onTestFinished(() => server.stop(true));
  const client = new RegistryClient(httpTransport(settingsOf(`http://127.0.0.1:${server.port}`), clock), clock);
  await expect(client.subjects()).rejects.toThrow(/^the schema registry is unavailable (?!.*verbose)/);
});

test("the next URL is tried, with its path and the login", async () => {
  const stopped = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: () => new Response() });
  const gone = stopped.url.host;
  const echo = served(({ headers, url }) => Response.json([new URL(url).pathname, headers.get("authorization")]));
  await stopped.stop(true);
  const client = new RegistryClient(httpTransport(settingsOf(`http://a:b%40@${gone},${echo}/api/`), clock), clock);
  expect(await client.subjects()).toEqual(["/api/subjects", `Basic ${btoa("a:b@")}`]);
  await expect(client.versions("..")).rejects.toThrow("cannot be the name");
});

test("logins come from Confluent's properties, and errors quote none", () => {
  const of = (properties: Record<string, string>) =>
    settingsOf(undefined, { "schema.registry.url": "http://r", ...properties }).authorization;
  expect(of({ "sasl.username": "a", "sasl.password": "b" })).toBeNull();
  expect(of({ "basic.auth.credentials.source": "SASL_INHERIT", "sasl.username": "a", "sasl.password": "b" })).toBe(
    `Basic ${btoa("a:b")}`,
  );
  expect(of({ "schema.registry.basic.auth.user.info": "a:b" })).toBe(`Basic ${btoa("a:b")}`);
  expect(() => of({ "basic.auth.user.info": "secret" })).toThrow(/^write basic.auth.user.info=USER:PASSWORD$/);
  expect(() => settingsOf("http://a:se#cret@r")).toThrow(/^give a URL such as [^#]*$/);
});

test("a cache drops its oldest entries", () => {
  const cache = new BoundedCache<number>(10);
  for (const [at, key] of [..."abac"].entries()) cache.set(key, at, 4);
  expect([..."abc"].map((key) => cache.get(key))).toEqual([2, undefined, 3]);
});
