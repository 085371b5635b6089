import { describe, expect, test } from "bun:test";
import { parseSchema } from "../../../engine/registry/formats/parse.ts";
import { avro, hex, problemTypes, sourceOf } from "../../support/registry/schemas.ts";

function record(fields: Record<string, unknown>[], name = "R"): object {
  return { type: "record", name, fields };
}

describe("the text of an Avro schema", () => {
  test("has Java's order and spelling, with exact longs and unknown attributes", () => {
    const text = `{ "x": 1e10, /* comment */ "name": "a.R", "type": "record", "fields": [
      {"default": 9223372036854775807, "name": "__proto__", "type": {"type": "long"}, "order": "ascending"}]}`;
    expect(avro(text).text).toBe(
      '{"type":"record","name":"R","namespace":"a","fields":[{"name":"__proto__","type":"long","default":9223372036854775807}],"x":1.0E10}',
    );
    expect(avro(text).decode(avro(text).encode("{}"))).toBe('{"__proto__":9223372036854775807}');
  });

  test("leaves referenced types as names, also through a diamond", () => {
    const id = sourceOf("AVRO", { type: "fixed", name: "a.Id", size: 1 });
    const side = (name: string) => sourceOf("AVRO", record([{ name: "id", type: "Id" }], name), { "a.Id": id });
    const union = avro(["a.Left", "a.Right"], { "a.Left": side("a.Left"), "a.Right": side("a.Right") });
    expect(union.text).toBe('["a.Left","a.Right"]');
    expect(union.decode(Uint8Array.of(2, 255))).toBe('{"a.Right":{"id":"/w=="}}');
  });

  test("is normalized by sorting attributes and aliases", () => {
    const one = avro({ ...record([]), b: 1, a: 2, aliases: ["Y", "X"] });
    const other = avro({ ...record([]), a: 2, b: 1, aliases: ["X", "Y"] });
    expect(one.text).not.toBe(other.text);
    expect(one.normalizedText()).toBe(other.normalizedText());
  });

  test.each([
    ["{", "invalid JSON at line 1, column 2"],
    [record([{ name: "a", type: "Missing" }]), "the type Missing is not defined"],
    [record([{ name: "a", type: "int", default: 2 ** 31 }]), "invalid default for field R.a"],
    [record([{ name: "a-b", type: "int" }]), "must start with a letter"],
    [["int", "int"], "the type int twice"],
    [record([{ name: "a", type: record([]) }]), "R is defined twice"],
  ])("%j is refused", (schema, message) => {
    expect(() => avro(schema)).toThrow(message);
  });

  test("may have an invalid default or name if it is already stored", () => {
    const source = sourceOf("AVRO", record([{ name: "a", type: "string", default: null }], "my-topic.Value"));
    expect(() => parseSchema(source)).toThrow("my-topic");
    expect(parseSchema({ ...source, isStored: true }).decode(Uint8Array.of(0))).toBe('{"a":""}');
  });
});

test.each([
  [record([{ name: "a", type: "int" }]), record([]), ["READER_FIELD_MISSING_DEFAULT_VALUE"]],
  [record([{ name: "b", type: "long", aliases: ["a"] }]), record([{ name: "a", type: "int" }]), []],
  ['"int"', '"long"', ["TYPE_MISMATCH"]],
  [["int"], ["int", "null"], ["MISSING_UNION_BRANCH"]],
  [record([], "A"), record([], "B"), ["NAME_MISMATCH"]],
  [{ type: "fixed", name: "F", size: 1 }, { type: "fixed", name: "F", size: 2 }, ["FIXED_SIZE_MISMATCH"]],
  [{ type: "enum", name: "E", symbols: ["A"] }, { type: "enum", name: "E", symbols: ["B"] }, ["MISSING_ENUM_SYMBOLS"]],
])("the Avro reader %j and the writer %j have the problems %j", (reader, writer, types) => {
  expect(problemTypes(avro(reader), avro(writer))).toEqual(types);
});

const decimal = (precision: number, scale: number) => ({ type: "bytes", logicalType: "decimal", precision, scale });
const fixedDecimal = (scale: number) => ({ ...decimal(9, scale), type: "fixed", name: "F", size: 8 });
const long = (logicalType: string) => ({ type: "long", logicalType });
const MILLIS = long("timestamp-millis");
const MICROS = long("timestamp-micros");

test.each<[string, unknown, unknown, string[]]>([
  ["another scale", decimal(9, 2), decimal(9, 4), ["TYPE_MISMATCH"]],
  ["another scale of a fixed", fixedDecimal(2), fixedDecimal(4), ["TYPE_MISMATCH"]],
  ["a lower precision", decimal(9, 2), decimal(5, 2), ["TYPE_MISMATCH"]],
  ["another unit", MILLIS, MICROS, ["TYPE_MISMATCH"]],
  ["another unit in a wider type", { type: "int", logicalType: "time-millis" }, long("time-micros"), ["TYPE_MISMATCH"]],
  ["another unit in a union", ["null", MILLIS], ["null", MICROS], ["TYPE_MISMATCH"]],
  ["another unit in the branch that Avro prefers", MILLIS, ["double", MICROS], ["TYPE_MISMATCH"]],
  ["a higher precision", decimal(5, 2), decimal(9, 2), []],
  ["the same unit in a union", MILLIS, ["null", MILLIS], []],
  ["a first logical type", '"long"', MILLIS, []],
  ["no logical type any more", MILLIS, '"long"', []],
  ["a logical type that Avro ignores", long("ours"), long("theirs"), []],
])("Avro logical types: %s", (_, writer, reader, types) => {
  expect(problemTypes(avro(reader), avro(writer))).toEqual(types);
});

describe("Avro data", () => {
  test.each([
    ['"long"', "-9223372036854775808", "ffffffffffffffffff01"],
    ['"float"', "0.1", "cdcccc3d"],
    ['"bytes"', '"AQI="', "0102"],
    [["null", "string"], '"a"', "020261"],
    [["int", "long"], '{"long":1}', "0202"],
    [["null", "double"], '{"double":"-Infinity"}', "02000000000000f0ff"],
    [["null", { type: "map", values: "null" }], '{"map":{"null":null}}', "0202086e756c6c00"],
    [{ type: "int", logicalType: "date" }, '"1969-12-31"', "01"],
    [{ type: "int", logicalType: "time-millis" }, '"00:00:00.001"', "02"],
    [{ type: "long", logicalType: "timestamp-micros" }, '"1969-12-31T23:59:59.999999Z"', "01"],
    [{ type: "long", logicalType: "timestamp-millis" }, "9223372036854775807", "feffffffffffffffff01"],
    [{ type: "fixed", name: "D", size: 2, logicalType: "decimal", precision: 4, scale: 2 }, '"-0.01"', "ffff"],
    [[{ type: "bytes", logicalType: "decimal", precision: 4, scale: 1 }], '"12.8"', "00040080"],
  ])("of %j is %s", (schema, json, bytes) => {
    expect(hex(avro(schema).encode(json))).toBe(bytes);
    expect(avro(schema).decode(Buffer.from(bytes, "hex"))).toBe(json);
  });

  test("takes wrapped and plain unions, offsets from UTC, and defaults in Avro's own form", () => {
    const schema = avro(
      record([
        { name: "a", type: ["null", "int", "long"] },
        { name: "b", type: ["null", "string"] },
        { name: "c", type: "bytes", default: "\u00ff" },
        { name: "d", type: { type: "long", logicalType: "timestamp-millis" } },
      ]),
    );
    const bytes = schema.encode('{"a":4294967296,"b":{"string":"x"},"d":"2024-01-01T01:00:00+01:00"}');
    expect(schema.decode(bytes)).toBe('{"a":{"long":4294967296},"b":"x","c":"/w==","d":"2024-01-01T00:00:00.000Z"}');
  });

  test("that does not match is refused with the field's name", () => {
    const schema = avro(record([{ name: "inner", type: ["null", record([{ name: "count", type: "int" }], "I")] }]));
    expect(() => schema.encode('{"inner":{"count":1.5}}')).toThrow("inner.count: expected an int, found 1.5");
    expect(() => schema.encode('{"inner":{"cuont":1}}')).toThrow(
      "inner.cuont: I has no such field; did you mean count?",
    );
    expect(() => schema.encode("{}")).toThrow("inner: the field is missing");
    expect(() => schema.decode(Uint8Array.of(2))).toThrow("inner.count: the message ends too early");
    expect(() => schema.decode(Uint8Array.of(0, 0))).toThrow("1 bytes follow the value");
  });
});
