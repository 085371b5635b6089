import { expect, test } from "bun:test";
import { avro, jsonSchema, problemTypes, protobuf, sourceOf } from "../../support/registry/schemas.ts";

const [TEXT, INTEGER, NUMBER] = ["string", "integer", "number"].map((type) => ({ type }));
const closed = (properties: object, more = {}) => ({
  type: "object",
  properties,
  additionalProperties: false,
  ...more,
});
const events = (count: number) =>
  Array.from({ length: count }, (_, at) => {
    const fields = Object.fromEntries(Array.from({ length: 10 }, (_, field) => [`f${field}`, TEXT]));
    return closed({ ...fields, type: { ...TEXT, const: `e${at}` } }, { required: ["type"] });
  });
const beside = (pattern: string, properties: object) => closed(properties, { patternProperties: { [pattern]: TEXT } });
const sealed = (properties: object) => ({
  $schema: "https://json-schema.org/draft/2020-12/schema",
  properties,
  unevaluatedProperties: false,
});
const NESTED = { anyOf: [INTEGER, NUMBER], oneOf: [{ type: ["string", "null"], enum: ["a"] }, INTEGER, NUMBER] };

test.each<[string, object, object, boolean]>([
  ["overlapping anyOf to oneOf", { anyOf: [INTEGER, NUMBER] }, { oneOf: [INTEGER, NUMBER] }, false],
  ["the same beside a type", { ...NUMBER, anyOf: [INTEGER, NUMBER] }, { ...NUMBER, oneOf: [INTEGER, NUMBER] }, false],
  ["anyOf of two types to oneOf", { anyOf: [TEXT, NUMBER] }, { oneOf: [TEXT, NUMBER] }, true],
  ["discriminated anyOf to oneOf", { anyOf: events(3) }, { oneOf: events(3) }, true],
  ["unchanged nested unions", NESTED, NESTED, true],
  ["a 1,001st event type, in another order", { oneOf: events(1_000) }, { oneOf: events(1_001).reverse() }, true],
  ["the same beside a type", { type: "object", oneOf: events(1_000) }, { type: "object", oneOf: events(1_001) }, true],
  ["one of 1,000 event types less", { oneOf: events(1_000) }, { oneOf: events(999) }, false],
  ["a property that a lookahead excludes", beside("^(?!x-)", {}), beside("^(?!x-)", { "x-a": NUMBER }), true],
  ["a property that a lookahead covers", beside("^(?!x-)", {}), beside("^(?!x-)", { a: NUMBER }), false],
  ["a property that fits whether or not a pattern matches", beside("(.)\\1", {}), beside("(.)\\1", { a: TEXT }), true],
  ["a property that may not fit", beside("(.)\\1", {}), beside("(.)\\1", { aa: NUMBER }), false],
  ["a property more under unevaluatedProperties", sealed({}), sealed({ a: TEXT }), true],
  ["a property less under unevaluatedProperties", sealed({ a: TEXT }), sealed({}), false],
])("JSON Schema: %s", (_, writer, reader, isCompatible) => {
  expect(jsonSchema(reader).problemsReading(jsonSchema(writer)).length === 0).toBe(isCompatible);
});

test("LENIENT still refuses another type and a new required property", () => {
  const passes = (reader: object) =>
    jsonSchema(reader).problemsReading(jsonSchema({ properties: { a: TEXT } }), "LENIENT").length === 0;
  expect([closed({ b: TEXT }), closed({ a: NUMBER }), closed({ b: TEXT }, { required: ["b"] })].map(passes)).toEqual([
    true,
    false,
    false,
  ]);
});

test.each(["int32", "string", "M"])("an optional %s cannot become required", (type) => {
  const [optional, required] = ["optional", "required"].map((label) =>
    protobuf(`message M { ${label} ${type} a = 1; }`),
  );
  expect([problemTypes(required!, optional!), problemTypes(optional!, required!)]).toEqual([
    ["REQUIRED_FIELD_ADDED"],
    [],
  ]);
});

test("an import that is only for options needs no reference, and is left out of the descriptor", () => {
  const schema = protobuf(
    'import "rules.proto"; message M { optional bool a = 1 [(rules) = { In.ner: 1 }]; oneof none {} }',
  );
  expect(protobuf(schema.serializedText()).text).toBe(protobuf("message M { optional bool a = 1; }").text);
});

test("a file with only a public import has the messages of the imported one", () => {
  const schema = protobuf('import public "m";', { m: sourceOf("PROTOBUF", "message M { optional bool a = 1; }") });
  expect(schema.decode(Uint8Array.of(0, 8, 1))).toBe('{"a":true}');
});

const UUID = "123e4567-e89b-12d3-a456-426614174000";

test.each([
  [avro({ type: "bytes", logicalType: "decimal", precision: 4, scale: 2 }), "-99.99", "100.00"],
  [avro({ type: "string", logicalType: "uuid" }), UUID, "none"],
  [avro({ type: "int", logicalType: "time-millis" }), "23:59:59.999", 86_400_000],
  [avro({ type: "long", logicalType: "time-micros" }), "00:00:00.000000", -1],
  [avro({ type: "map", values: "int" }), { "😀": 1 }, { "\ud83d": 1 }],
  [jsonSchema({ format: "date-time" }), "2024-02-29T12:00:00+01:00", "2023-02-29T12:00:00Z"],
  [jsonSchema({ format: "email" }), "a@example.invalid", "a"],
  [jsonSchema({ format: "ipv4" }), "10.0.0.255", "10.0.0.256"],
  [jsonSchema({ format: "ipv6" }), "::1", ":::1"],
  [jsonSchema({ pattern: "^(?=.*\\d)(?!.*[)])\\w" }), "a1", "a1)"],
])("only values that the schema allows are encoded (%#)", (schema, valid, invalid) => {
  expect(JSON.parse(schema.decode(schema.encode(JSON.stringify(valid))))).toEqual(valid);
  expect(() => schema.encode(JSON.stringify(invalid))).toThrow("expected");
});
