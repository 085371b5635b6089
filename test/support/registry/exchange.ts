/** A history that one registry writes, and the view of it that another must share. */
import type { Rest } from "./rest.ts";
import { avroRecord } from "./rest.ts";

const PROTOBUF = { schemaType: "PROTOBUF" };
const JSON_SCHEMA = { schemaType: "JSON" };

/** The schemas that stay, as a client sends them. `prefix` keeps the histories of two registries apart. */
export function liveSchemas(prefix: string): readonly (readonly [subject: string, schema: string, more: object])[] {
  const money = { name: "money.proto", subject: `${prefix}-money`, version: 1 };
  const inner = { name: `${prefix}Inner`, subject: `${prefix}-inner`, version: 1 };
  return [
    [`${prefix}-avro`, avroRecord(prefix, "b"), {}],
    [`${prefix}-avro`, avroRecord(prefix, "b", "a"), {}],
    [inner.subject, avroRecord(inner.name), {}],
    [`${prefix}-outer`, JSON.stringify({ type: "array", items: inner.name }), { references: [inner] }],
    [`${prefix}-json`, JSON.stringify({ type: "object", title: prefix, properties: { z: {}, a: {} } }), JSON_SCHEMA],
    [money.subject, `syntax = "proto3"; package ${prefix}; message Money { int64 cents = 1; }`, PROTOBUF],
    [
      `${prefix}-order`,
      `syntax = "proto3"; package ${prefix}; import "money.proto"; message Order { Money total = 1; }`,
      { ...PROTOBUF, references: [money] },
    ],
  ];
}

/** Ends with a permanent delete of the highest id, to which it resolves. */
export async function writeHistory(rest: Rest, prefix: string): Promise<number> {
  for (const [subject, schema, more] of liveSchemas(prefix)) await rest.register(subject, schema, more);
  await rest.ok("PUT", `/config/${prefix}-avro`, { compatibility: "FULL" });
  await rest.register(`${prefix}-avro`, avroRecord(prefix, "c"));
  await rest.ok("DELETE", `/subjects/${prefix}-avro/versions/3`);
  await rest.register(`${prefix}-soft`, avroRecord(`${prefix}Soft`));
  await rest.ok("DELETE", `/subjects/${prefix}-soft`);
  const highest = await rest.register(`${prefix}-hard`, avroRecord(`${prefix}Hard`));
  await rest.deletePermanently(`/subjects/${prefix}-hard`);
  return highest;
}

/** Registries format schemas differently, so this looks each one up instead of comparing texts. */
export async function viewOf(rest: Rest, prefix: string): Promise<object> {
  const found = [];
  for (const [subject, schema, more] of liveSchemas(prefix)) {
    const { id, version } = await rest.ok("POST", `/subjects/${subject}`, { schema, ...more });
    const { references = [], schemaType = "AVRO" } = await rest.get(`/subjects/${subject}/versions/${version}`);
    found.push({ subject, version, id, schemaType, references });
  }
  const subjects = async (query: string) =>
    ((await rest.get(`/subjects${query}`)) as string[]).filter((name) => name.startsWith(prefix)).sort();
  return {
    found,
    live: await subjects(""),
    all: await subjects("?deleted=true"),
    versions: await rest.get(`/subjects/${prefix}-avro/versions`),
    config: await rest.get(`/config/${prefix}-avro`),
  };
}
