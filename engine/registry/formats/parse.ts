/** Each format is loaded on first use, so a registry that holds only Avro never loads the Protobuf package. */
import type * as Avro from "./avro/avro_schema.ts";
import type * as Json from "./json/json_schema.ts";
import type * as Protobuf from "./protobuf/protobuf_schema.ts";
import type { Schema, SchemaSource } from "./schema.ts";

let avro: typeof Avro | undefined;
let json: typeof Json | undefined;
let protobuf: typeof Protobuf | undefined;

/** Throws SchemaError. */
export function parseSchema(source: SchemaSource): Schema {
  switch (source.type) {
    case "AVRO":
      avro ??= require("./avro/avro_schema.ts") as typeof Avro;
      return new avro.AvroSchema(source);
    case "PROTOBUF":
      protobuf ??= require("./protobuf/protobuf_schema.ts") as typeof Protobuf;
      return new protobuf.ProtobufSchema(source);
    case "JSON":
      json ??= require("./json/json_schema.ts") as typeof Json;
      return new json.JsonSchema(source);
  }
}
