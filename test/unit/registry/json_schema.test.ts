import { describe, expect, test } from "bun:test";
import { DataError } from "../../../engine/registry/formats/schema.ts";
import { jsonSchema, problemTypes, sourceOf } from "../../support/registry/schemas.ts";

const STRING = { type: "string" };
const NUMBER = { type: "number" };
const DRAFT_4 = { $schema: "http://json-schema.org/draft-04/schema#" };
const DRAFT_2020 = { $schema: "https://json-schema.org/draft/2020-12/schema" };

describe("the text of a JSON Schema", () => {
  test("is compact, keeps order and digits, and is normalized by sorting keys", () => {
    const schema = jsonSchema('{ "title": "T", "2": 1, "1": 2, "maximum": 9223372036854775807 }');
    expect(schema.text).toBe('{"title":"T","2":1,"1":2,"maximum":9223372036854775807}');
    expect(schema.normalizedText()).toBe('{"1":2,"2":1,"maximum":9223372036854775807,"title":"T"}');
    expect(schema.recordNames()).toEqual(["T"]);
  });

  test.each([
    [{ type: "text" }, "#/type: expected one of"],
    [{ properties: { a: 1 } }, "#/properties/a: expected a schema"],
    [{ $ref: "#/definitions/none" }, "was not found"],
    [{ $ref: "https://example.invalid/a.json" }, "schemas are never fetched"],
  ])("%j is refused", (schema, message) => {
    expect(() => jsonSchema(schema)).toThrow(message);
  });

  test.each([
    [{ $ref: "a.json#/$defs/s" }, "a.json"],
    [{ $id: "https://example.invalid/x/root.json", $ref: "a.json#s" }, "a.json"],
    [{ $id: "https://example.invalid/x/root.json", $ref: "../a.json#/$defs/s" }, "https://example.invalid/a.json"],
    [{ $ref: "urn:a#/$defs/s" }, "other name"],
  ])("%j finds the reference %s", (root, name) => {
    const schema = jsonSchema(root, {
      [name]: sourceOf("JSON", { $id: "urn:a", $defs: { s: { $anchor: "s", ...STRING } } }),
    });
    expect(() => schema.encode("1")).toThrow("expected string, found 1");
  });
});

const closed = (properties: object, rest: object = {}): object => ({
  properties,
  additionalProperties: false,
  ...rest,
});
const tree = (value: object): object => closed({ children: { type: "array", items: { $ref: "#" } }, value });

test.each([
  [{ properties: { a: STRING } }, { properties: {} }, "PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL"],
  [closed({ a: STRING }), closed({}), undefined],
  [closed({}), closed({ a: STRING }), "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL"],
  [closed({ a: STRING }, { required: ["a"] }), closed({}), "REQUIRED_PROPERTY_ADDED_TO_UNOPEN_CONTENT_MODEL"],
  [closed({ a: STRING }, { required: ["a"] }), closed({ a: STRING }), "REQUIRED_ATTRIBUTE_ADDED"],
  [
    { properties: { a: NUMBER } },
    { additionalProperties: STRING },
    "PROPERTY_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL",
  ],
  [closed({}, { patternProperties: { "^a": STRING } }), closed({ ab: STRING }), undefined],
  [closed({}), { type: "object" }, "ADDITIONAL_PROPERTIES_REMOVED"],
  [{ type: "integer" }, NUMBER, "TYPE_NARROWED"],
  [STRING, { type: ["string", "null"] }, "SUM_TYPE_NARROWED"],
  [{ oneOf: [NUMBER, STRING] }, STRING, undefined],
  [{ enum: [1] }, { enum: [1, 2] }, "ENUM_ARRAY_NARROWED"],
  [{ maxLength: 1 }, { maxLength: 2 }, "MAX_LENGTH_DECREASED"],
  [{ multipleOf: 0.1 }, { multipleOf: 0.3 }, undefined],
  [{ prefixItems: [STRING] }, { type: "array" }, "ITEM_ADDED_TO_OPEN_CONTENT_MODEL"],
  [tree(NUMBER), tree({ type: "integer" }), undefined],
  [tree(NUMBER), tree(STRING), "TYPE_CHANGED"],
])("the JSON Schema reader %j and the writer %j have the problem %s", (reader, writer, type) => {
  expect<unknown>(problemTypes(jsonSchema(reader), jsonSchema(writer))[0]).toBe(type);
});

test.each([
  [{ type: "integer" }, "1.0", "1.5"],
  ['{"maximum":9007199254740992}', "9007199254740992", "9007199254740993"],
  [{ multipleOf: 0.01 }, "19.99", "19.999"],
  [{ ...DRAFT_4, minimum: 1, exclusiveMinimum: true }, "2", "1"],
  [{ enum: [{ a: 10, b: 2 }] }, '{"b":2,"a":1e1}', '{"a":10}'],
  [{ maxLength: 1 }, '"😀"', '"ab"'],
  [{ pattern: "\\u0041\\d" }, '"xA1"', '"A"'],
  [{ required: ["__proto__"] }, '{"__proto__":1}', "{}"],
  [{ items: [STRING], additionalItems: false }, '["a"]', '["a",1]'],
  [{ uniqueItems: true }, "[1,2]", "[1,1.0]"],
  [{ contains: STRING, maxContains: 1 }, '[1,"a"]', '["a","b"]'],
  [{ oneOf: [NUMBER, { type: "integer" }] }, "1.5", "1"],
  [{ if: STRING, then: { minLength: 1 }, else: NUMBER }, "1", "null"],
  [{ dependencies: { a: ["b"] }, propertyNames: { maxLength: 1 } }, '{"a":1,"b":1}', '{"a":1}'],
  [{ allOf: [{ properties: { a: true } }], unevaluatedProperties: false }, '{"a":1}', '{"b":1}'],
  [{ $defs: { s: STRING }, $ref: "#/$defs/s", maxLength: 0 }, '"a"', "1"],
  [{ ...DRAFT_2020, $defs: { s: STRING }, $ref: "#/$defs/s", maxLength: 0 }, '""', '"a"'],
])("the JSON Schema %j encodes %s, and refuses %s", (text, valid, invalid) => {
  const schema = jsonSchema(text);
  expect(schema.decode(schema.encode(valid))).toBe(valid);
  expect(() => schema.encode(invalid)).toThrow(DataError);
});

test("a violation of a JSON Schema names the property", () => {
  expect(() => jsonSchema(tree(NUMBER)).encode('{"children":[{"value":"x"}]}')).toThrow(
    'children.0.value: expected number, found "x"',
  );
  expect(() => jsonSchema({ pattern: "(?=a)" }).encode('"a"')).toThrow("lookaround");
});
