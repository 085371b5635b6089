import { parseSchema } from "../../../engine/registry/formats/parse.ts";
import type { Schema, SchemaSource, SchemaType } from "../../../engine/registry/formats/schema.ts";

/** A string is the text itself, and anything else is written as JSON. */
export function sourceOf(
  type: SchemaType,
  schema: unknown,
  references: Record<string, SchemaSource> = {},
): SchemaSource {
  const text = typeof schema === "string" ? schema : JSON.stringify(schema);
  return { type, text, references: Object.entries(references).map(([name, source]) => ({ name, source })) };
}

export function avro(schema: unknown, references?: Record<string, SchemaSource>): Schema {
  return parseSchema(sourceOf("AVRO", schema, references));
}

export function protobuf(text: string, references?: Record<string, SchemaSource>): Schema {
  return parseSchema(sourceOf("PROTOBUF", text, references));
}

export function jsonSchema(schema: unknown, references?: Record<string, SchemaSource>): Schema {
  return parseSchema(sourceOf("JSON", schema, references));
}

export function problemTypes(reader: Schema, writer: Schema): string[] {
  return reader.problemsReading(writer).map((problem) => problem.split(" ")[0]!);
}

export function hex(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString("hex");
}

export const PROTO3_SAMPLE = `syntax = "proto3"; // A comment.
package shop.v1;
import "google/protobuf/timestamp.proto"; import "google/protobuf/any.proto"; import "google/protobuf/struct.proto";
import "confluent/meta.proto"; import "google/type/money.proto";
option java_package = "com.shop"; option optimize_for = SPEED;
message Order {
  /* Declared before the map, so its index is 0. */ message Line { sint64 count = 1; Order parent = 2; }
  map<string, Line> lines = 3;
  optional int32 rank = 2 [(confluent.field_meta).tags = "PII", (confluent.field_meta).doc = "é", json_name = "r"];
  oneof kind { google.protobuf.Timestamp at = 1; State state = 7; }
  google.protobuf.Any extra = 9; repeated fixed32 codes = 10 [packed = false]; google.type.Money price = 11;
  google.protobuf.Struct free = 12; repeated double weights = 13; bytes blob = 14;
  reserved 20 to max, 17; reserved "old";
  enum State { option allow_alias = true; NEW = 0; DONE = 2; OVER = 2 [deprecated = true]; }
}
message Empty {}
service Shop { rpc Watch (Empty) returns (stream Order.Line) { option deprecated = true; } }`;

export const PROTO2_SAMPLE = `import "google/protobuf/descriptor.proto";
message Rule { repeated sint32 limits = 1; optional float weight = 2; optional Level level = 3; }
enum Level { LOW = 5; HIGH = -1; }
extend google.protobuf.MessageOptions { optional Rule rule = 50000; }
message Old {
  option (rule) = { weight: 1.5 limits: [1, -2] level: HIGH };
  required uint64 id = 1 [default = 0x10];
  optional bytes blob = 2 [default = "\\377a\\0"]; optional double ratio = 3 [default = -inf];
  optional Level level = 4 [default = HIGH]; optional string name = 6 [default = 'a"' "b"];
  repeated group Item = 5 { optional bool on = 1; }
  extensions 100 to 199;
}
extend Old { optional string note = 100; }`;
