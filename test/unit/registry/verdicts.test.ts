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

const DATE = { ...TEXT, format: "date" };
const NULL = { type: "null" };
const SHORT = { ...TEXT, maxLength: 3 };
const needing = (name: string) => ({ type: "object", properties: { [name]: TEXT }, required: [name] });
const only = (name: string, more = {}) => closed({ [name]: TEXT, ...more }, { required: [name] });
const pet = (kind: string) => ({ type: "object", properties: { kind: { ...TEXT, const: kind, default: kind } } });
const OVERLAPPING = { oneOf: [needing("a"), needing("b")] };

test.each<[string, object, object, boolean]>([
  ["a new format", TEXT!, DATE, false],
  ["another format", DATE, { ...TEXT, format: "uuid" }, false],
  ["another format without a type", { format: "date" }, { format: "uuid" }, false],
  ["the same format without a type", { format: "date" }, { format: "date" }, true],
  ["a format less", DATE, TEXT!, true],
  ["a format that becomes nullable", DATE, { ...DATE, type: ["string", "null"] }, true],
  ["a format of a number", INTEGER!, { ...INTEGER, format: "int64" }, true],
  ["a new contains", { type: "array" }, { type: "array", contains: TEXT }, false],
  ["a narrower contains", { contains: NUMBER }, { contains: INTEGER }, false],
  ["a wider contains", { contains: INTEGER }, { contains: NUMBER }, true],
  ["a higher minContains", { contains: TEXT }, { contains: TEXT, minContains: 2 }, false],
  ["more to count for maxContains", { contains: INTEGER, maxContains: 1 }, { contains: NUMBER, maxContains: 1 }, false],
  ["a higher maxContains", { contains: TEXT, maxContains: 1 }, { contains: TEXT, maxContains: 2 }, true],
  ["new propertyNames", { type: "object" }, { type: "object", propertyNames: SHORT }, false],
  ["propertyNames that allow every name", { type: "object" }, { type: "object", propertyNames: TEXT }, true],
  ["wider propertyNames", { propertyNames: SHORT }, { propertyNames: { maxLength: 4 } }, true],
  ["another if", { if: SHORT, then: DATE }, { if: TEXT, then: DATE }, false],
  ["a narrower then", { if: TEXT, then: TEXT }, { if: TEXT, then: SHORT }, false],
  ["a new else", { if: TEXT, then: SHORT }, { if: TEXT, then: SHORT, else: NUMBER }, false],
  ["a wider then", { if: TEXT, then: SHORT }, { if: { ...TEXT, title: "T" }, then: TEXT }, true],
  ["a required property that is not declared", { required: ["a"] }, { required: ["a", "b"] }, false],
  ["a oneOf branch that overlaps", { oneOf: [TEXT, INTEGER] }, { oneOf: [TEXT, INTEGER, NUMBER] }, false],
  ["a oneOf around a type that overlaps", INTEGER!, { oneOf: [INTEGER, NUMBER] }, false],
  ["a oneOf branch that widens into another", { oneOf: [SHORT, DATE] }, { oneOf: [TEXT, DATE] }, false],
  ["an open object more in a oneOf", OVERLAPPING, { oneOf: [...OVERLAPPING.oneOf, needing("c")] }, false],
  ["another type beside branches that overlap", OVERLAPPING, { oneOf: [NULL, ...OVERLAPPING.oneOf] }, true],
  ["branches that overlap and become nullable", OVERLAPPING, { anyOf: [OVERLAPPING, NULL] }, true],
  ["unchanged nullable branches that overlap", { oneOf: [NULL, OVERLAPPING] }, { oneOf: [NULL, OVERLAPPING] }, true],
  ["a closed object more", { oneOf: [only("a"), only("b")] }, { oneOf: [only("a"), only("b"), only("c")] }, true],
  ["a branch that grows", { oneOf: [only("a"), only("b")] }, { oneOf: [only("a", { c: TEXT }), only("b")] }, true],
  ["a discriminator with a default", { oneOf: ["a", "b"].map(pet) }, { oneOf: ["a", "b", "c"].map(pet) }, true],
  ["a constant more", { oneOf: [NULL, { const: "a" }] }, { oneOf: [NULL, { const: "a" }, { const: "b" }] }, true],
])("JSON Schema: %s", (_, writer, reader, isCompatible) => {
  expect(jsonSchema(reader).problemsReading(jsonSchema(writer)).length === 0).toBe(isCompatible);
});

test("LENIENT lets a oneOf gain an open object, but no type that overlaps", () => {
  const problems = (branches: unknown[], added: unknown) =>
    jsonSchema({ oneOf: [...branches, added] }).problemsReading(jsonSchema({ oneOf: branches }), "LENIENT");
  expect(problems(OVERLAPPING.oneOf, needing("c"))).toEqual([]);
  expect(problems([TEXT, INTEGER], NUMBER)).toHaveLength(1);
});

test.each([
  [{ $dynamicAnchor: "node" }, { $dynamicRef: "#node" }],
  [{ $recursiveAnchor: true }, { $recursiveRef: "#" }],
])("the outermost %j is the target of %j", (anchor, ref) => {
  const draft = { $schema: "https://json-schema.org/draft/2020-12/schema" };
  const references = { tree: sourceOf("JSON", { ...draft, ...anchor, properties: { child: ref } }) };
  const named = { ...draft, ...anchor, $ref: "tree", required: ["name"] };
  const schema = jsonSchema(named, references);
  expect(schema.decode(schema.encode('{"name":1,"child":{"name":2}}'))).toBe('{"name":1,"child":{"name":2}}');
  expect(() => schema.encode('{"name":1,"child":{}}')).toThrow("child.name: the property is required");
  expect(schema.problemsReading(jsonSchema(named, references))).toEqual([]);
  const indirect = jsonSchema({ $ref: "named" }, { named: sourceOf("JSON", named, references) });
  expect(() => indirect.encode('{"name":1,"child":{}}')).toThrow("declare its anchor");
  expect(() => indirect.problemsReading(indirect)).toThrow("declare its anchor");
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
