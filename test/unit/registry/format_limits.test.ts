/** Inputs that would take unbounded time, memory or stack end with an error that names a limit. */
import { expect, test } from "bun:test";
import { DataError, SchemaError, type SchemaSource } from "../../../engine/registry/formats/schema.ts";
import { avro, jsonSchema, protobuf, sourceOf } from "../../support/registry/schemas.ts";

function times<Item>(count: number, make: (index: number) => Item): Item[] {
  return Array.from({ length: count }, (_, index) => make(index));
}

/** Each record holds the one before it twice. */
function doublingRecords(count: number): unknown {
  let type: unknown = { type: "record", name: "R0", fields: [] };
  for (let level = 1; level <= count; level++) {
    const fields = [type, `R${level - 1}`].map((each, index) => ({ name: `f${index}`, type: each }));
    type = { type: "record", name: `R${level}`, fields };
  }
  return type;
}

function chainOfDefinitions(count: number, link: (next: object) => object): object {
  const $defs = [...times(count, (index) => link({ $ref: `#/$defs/${index + 1}` })), { type: "string" }];
  return { $defs: { ...$defs }, $ref: "#/$defs/0" };
}

const selfComparison = (schema: object): unknown => jsonSchema(schema).problemsReading(jsonSchema(schema));
const wideMessage = `message M { repeated M m = 1; ${times(5000, (index) => `optional int32 f${index} = ${index + 2};`).join("")} }`;
const leaf = (index: number): [string, SchemaSource] => [`r${index}`, sourceOf("JSON", {})];

test.each<[string, () => unknown, string]>([
  ["a long text", () => avro({ type: "int", doc: "x".repeat(2 ** 20) }), "1048576 characters"],
  ["deep JSON", () => avro("[".repeat(100_000)), "levels"],
  ["deep messages", () => protobuf("message M {".repeat(50_000)), "levels"],
  ["deep options", () => protobuf(`option (a) = ${"{a".repeat(50_000)}`), "levels"],
  ["a long name", () => avro({ type: "fixed", size: 1, name: "x".repeat(2000) }), "1024 characters"],
  ["many references", () => jsonSchema({}, Object.fromEntries(times(501, leaf))), "500 references"],
  ["many messages", () => protobuf(times(50_000, (index) => `message M${index}{}`).join("")), "steps"],
  [
    "a default that contains itself",
    () => avro({ type: "record", name: "R", fields: [{ name: "a", type: "R", default: {} }] }),
    "levels",
  ],
  [
    "a comparison of long chains",
    () => selfComparison(chainOfDefinitions(2000, (next) => ({ items: next }))),
    "levels",
  ],
  [
    "a comparison of wide unions without a discriminator",
    () => selfComparison({ oneOf: times(5000, (index) => ({ maxLength: index })) }),
    "steps",
  ],
  ["a comparison of a cycle of $ref", () => selfComparison({ $ref: "#" }), "levels"],
])("%s exceeds a limit on schemas", (_, action, limit) => {
  expect(action).toThrow(SchemaError);
  expect(action).toThrow(new RegExp(`limit of .*${limit}`));
});

test.each<[string, () => unknown, string]>([
  [
    "a block of 2^60 nulls",
    () => avro({ type: "array", items: "null" }).decode(Buffer.from("808080808080808020", "hex")),
    "steps",
  ],
  ["2^50 empty records", () => avro(doublingRecords(50)).decode(new Uint8Array()), "steps"],
  [
    "a record that contains itself",
    () => avro({ type: "record", name: "R", fields: [{ name: "a", type: "R" }] }).decode(new Uint8Array()),
    "levels",
  ],
  [
    "unions that backtrack",
    () => {
      const holder = (name: string, type: unknown): object => ({ type: "record", name, fields: [{ name: "a", type }] });
      return avro(holder("A", ["A", holder("B", ["A", "B"])])).encode(`${'{"a":'.repeat(60)}1${"}".repeat(60)}`);
    },
    "steps",
  ],
  [
    "many wide messages",
    () => protobuf(wideMessage).decode(Buffer.from(`00${"0a00".repeat(100_000)}`, "hex")),
    "steps",
  ],
  ["many wide objects", () => protobuf(wideMessage).encode(JSON.stringify({ m: times(10_000, () => ({})) })), "steps"],
  [
    "2^60 paths through allOf",
    () => jsonSchema(chainOfDefinitions(60, (next) => ({ allOf: [next, next] }))).encode('""'),
    "steps",
  ],
  ["a cycle of $ref", () => jsonSchema({ $ref: "#" }).encode("1"), "levels"],
  [
    "a pattern with many repetitions",
    () => jsonSchema({ pattern: "a{1000}".repeat(100) }).encode('"a"'),
    "10000 characters",
  ],
  [
    "a large pattern on a long text",
    () => jsonSchema({ pattern: "[ab]{900}c" }).encode(`"${"a".repeat(100_000)}"`),
    "steps",
  ],
])("%s exceeds a limit on data", (_, action, limit) => {
  expect(action).toThrow(DataError);
  expect(action).toThrow(new RegExp(`limit of .*${limit}`));
});

test("schemas with exponentially many paths are compared, and a backtracking pattern is checked", () => {
  expect(avro(doublingRecords(50)).problemsReading(avro(doublingRecords(50)))).toEqual([]);
  expect(selfComparison(chainOfDefinitions(60, (next) => ({ properties: { a: next, b: next } })))).toEqual([]);
  expect(() => jsonSchema({ pattern: "^(a+)+$" }).encode(`"${"a".repeat(200)}b"`)).toThrow("expected a match");
});
