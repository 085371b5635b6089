import { describe, expect, test } from "bun:test";
import { toBinary } from "@bufbuild/protobuf";
import { FileDescriptorProtoSchema, TypeSchema } from "@bufbuild/protobuf/wkt";
import { GOOGLE_FILES, WELL_KNOWN_TEXTS } from "../../../engine/registry/formats/protobuf/well_known.ts";
import type { Schema } from "../../../engine/registry/formats/schema.ts";
import { hex, problemTypes, PROTO2_SAMPLE, PROTO3_SAMPLE, protobuf, sourceOf } from "../../support/registry/schemas.ts";

const EDITION_SAMPLE = `edition = "2023"; option features.field_presence = IMPLICIT;
  message M { int32 a = 1 [features.field_presence = EXPLICIT]; reserved b; }`;

function proto3(body: string): Schema {
  return protobuf(`syntax = "proto3"; ${body}`);
}

describe("the text of a Protobuf schema", () => {
  test("has Confluent's layout", () => {
    expect(proto3("package p; /* c */ message M{string a=1;map<int32,M> b=2;enum E{Z=0;}} message N{}").text).toBe(
      'syntax = "proto3";\npackage p;\n\nmessage M {\n  string a = 1;\n  map<int32, M> b = 2;\n\n  enum E {\n    Z = 0;\n  }\n}\nmessage N {}\n',
    );
  });

  test.each([PROTO3_SAMPLE, PROTO2_SAMPLE, EDITION_SAMPLE])(
    "and its descriptor have one normalized text (%#)",
    (text) => {
      const schema = protobuf(text);
      expect(protobuf(schema.serializedText()).normalizedText()).toBe(schema.normalizedText());
      expect(protobuf(schema.text).text).toBe(schema.text);
      expect(protobuf(schema.normalizedText()).normalizedText()).toBe(schema.normalizedText());
    },
  );

  test("keeps custom options through a descriptor", () => {
    const [fromProto3, fromProto2] = [PROTO3_SAMPLE, PROTO2_SAMPLE].map(
      (text) => protobuf(protobuf(text).serializedText()).text,
    );
    expect(fromProto3).toContain('(confluent.field_meta) = { doc: "é", tags: "PII" }');
    expect(fromProto2).toContain("option (rule) = { level: HIGH, limits: 1, limits: -2, weight: 1.5 };");
  });

  test("comes from a descriptor that protoc wrote", () => {
    const schema = protobuf(Buffer.from(toBinary(FileDescriptorProtoSchema, TypeSchema.file.proto)).toString("base64"));
    expect(schema.text).toContain("  repeated .google.protobuf.Field fields = 2;\n");
    expect(schema.recordNames()).toContain("google.protobuf.EnumValue");
  });

  test.each([...GOOGLE_FILES.keys(), ...WELL_KNOWN_TEXTS.keys()])("imports %s without a reference", (path) => {
    expect(proto3(`import "${path}"; message M { bool a = 1; }`).decode(Uint8Array.of(0, 8, 1))).toBe('{"a":true}');
  });

  test("uses references, as text or as descriptors", () => {
    const base = proto3("package b; message B { int32 x = 1; }");
    for (const text of [base.text, base.serializedText()]) {
      const schema = protobuf('import "b.proto"; message M { optional b.B b = 1; }', {
        "b.proto": sourceOf("PROTOBUF", text),
      });
      expect(hex(schema.encode('{"b":{"x":1}}'))).toBe("000a020801");
    }
  });

  test.each([
    ["message M {\n int32 a = 1 }", "line 2, column 14: expected ';', found '}'"],
    ["message M { Missing a = 1; }", "the type Missing of M.a is not defined"],
    ['import "other.proto"; message M { Other a = 1; }', "add a reference"],
    ["message M { int32 a = 1; int32 b = 1; }", "the field number 1 twice"],
    ["message M { reserved 1; int32 a = 1; }", "reserved"],
    ["message M { required int32 a = 1; }", "cannot be required"],
    ["message M { map<float, M> a = 1; }", "the key of M.AEntry"],
    ["enum E { A = 1; }", "must be 0"],
  ])("%s is refused", (body, message) => {
    expect(() => proto3(body)).toThrow(message);
  });
});

test.each([
  ["int64 a = 1; string c = 3;", "bool a = 1; string b = 2;", []],
  ["sint32 a = 1;", "int32 a = 1;", ["FIELD_SCALAR_KIND_CHANGED"]],
  ["M a = 1;", "bytes a = 1;", ["FIELD_KIND_CHANGED"]],
  ["N a = 1; message N {}", "M a = 1;", ["FIELD_NAMED_TYPE_CHANGED"]],
  ["", "message N {}", ["MESSAGE_REMOVED"]],
  ["repeated int32 a = 1;", "optional int32 a = 1;", ["FIELD_NUMERIC_LABEL_CHANGED"]],
  ["required int32 a = 1;", "required int32 b = 2;", ["REQUIRED_FIELD_REMOVED", "REQUIRED_FIELD_ADDED"]],
  ["oneof o { M a = 1; }", "oneof o { M a = 1; M b = 2; }", ["ONEOF_FIELD_REMOVED"]],
  ["oneof o { M a = 1; M b = 2; }", "M a = 1; M b = 2;", ["MULTIPLE_FIELDS_MOVED_TO_ONEOF"]],
  ["oneof o { M a = 1; M b = 2; }", "oneof o { M a = 1; } M b = 2;", ["FIELD_MOVED_TO_EXISTING_ONEOF"]],
])("the Protobuf reader { %s } and the writer { %s } have the problems %j", (reader, writer, types) => {
  expect(problemTypes(protobuf(`message M { ${reader} }`), protobuf(`message M { ${writer} }`))).toEqual(types);
});

describe("Protobuf data", () => {
  const schema = protobuf(PROTO3_SAMPLE);

  test("starts with message indexes, which the stored text preserves", () => {
    for (const each of [schema, protobuf(schema.text), protobuf(schema.normalizedText())]) {
      expect(hex(each.encode("{}"))).toBe("00");
      expect(hex(each.encode("{}", "shop.v1.Empty"))).toBe("0202");
      expect(hex(each.encode('{"count":-1}', "Order.Line"))).toBe("0400000801");
    }
    expect(() => schema.decode(Uint8Array.of(2, 8))).toThrow("no message with index 4");
    expect(() => schema.encode("{}", "Ordr")).toThrow("did you mean Order?");
  });

  test("has exact 64-bit integers, also from JSON numbers", () => {
    expect(schema.decode(schema.encode('{"count":9223372036854775807}', "Order.Line"))).toBe(
      '{"count":"9223372036854775807"}',
    );
  });

  test.each([
    { "@type": "type.googleapis.com/shop.v1.Order.Line", count: "1" },
    { type_url: "example.com/Unknown", value: "CAE=" },
  ])("shows the Any %j", (extra) => {
    expect(JSON.parse(schema.decode(schema.encode(JSON.stringify({ extra }))))).toMatchObject({ extra });
  });

  test("has proto2's groups and extensions", () => {
    const old = protobuf(PROTO2_SAMPLE);
    const value = { id: "1", item: [{ on: true }], "[note]": "n" };
    expect(JSON.parse(old.decode(old.encode(JSON.stringify(value), "Old")))).toEqual(value);
  });

  test("that does not match is refused with the field's name", () => {
    expect(() => schema.encode('{"nope":1}')).toThrow('"nope" is unknown');
    expect(() => schema.encode('{"rank":"x"}')).toThrow("shop.v1.Order.rank");
    expect(() => schema.decode(Uint8Array.of(0, 0x12, 0))).toThrow("rank: the data has wire type 2");
    expect(() => schema.decode(Uint8Array.of(0, 0x14, 0))).toThrow("ends the group 2, which is not open");
  });
});
