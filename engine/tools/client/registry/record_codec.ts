/** Converts the keys and values of records between their wire format and JSON. */
import { UsageError } from "../../../core/model/errors.ts";
import type { RecordInput } from "../../../core/model/records.ts";
import { sha256 } from "../../../io/crypto/sha256.ts";
import {
  FRAME_BYTES,
  GUID_FRAME_BYTES,
  GUID_MAGIC,
  type Part,
  framed,
  headerName,
  nameInHeader,
  schemaHeaderOf,
  schemaIdOf,
} from "../../../registry/formats/framing.ts";
import { DataError, SchemaError } from "../../../registry/formats/schema.ts";
import type { Schema, SchemaType } from "../../../registry/formats/schema.ts";
import { jsonOnOneLine } from "../json_members.ts";
import { messageIndexes, messageNameOf } from "./protobuf_indexes.ts";
import type { RegisteredSchema, SchemaId } from "./registry_client.ts";
import { RegistryClientError } from "./transport.ts";

export { PARTS } from "../../../registry/formats/framing.ts";
export type { Part };

/** What it takes to encode the JSON again. */
export type SchemaUsed = SchemaId & {
  readonly type: SchemaType;
  /** The name of a Protobuf message. */
  readonly message?: string;
  readonly hash: string;
  /** Protobuf fields that the schema lacks, and so does the JSON. */
  readonly unknownFields?: readonly string[];
};

/** Null if the part names no schema. */
export type Decoding = { readonly json: string; readonly schema: SchemaUsed } | { readonly problem: string } | null;
export type Decodings = Readonly<Record<Part, Decoding>>;

export interface Writer extends RegisteredSchema {
  readonly message: string | undefined;
}

const UNKNOWN_FIELDS_NAMED = 10;

const hashes = new WeakMap<Schema, string>();

/** Identifies a schema in any registry, which its id does not. */
export function hashOf(schema: Schema): string {
  if (!hashes.has(schema)) hashes.set(schema, sha256(orderFreeText(schema)).slice(0, 16));
  return hashes.get(schema)!;
}

/** A schema may be too large to normalize, and still decode. */
function orderFreeText(schema: Schema): string {
  try {
    return schema.normalizedText();
  } catch (error) {
    if (error instanceof SchemaError) return schema.text;
    throw error;
  }
}

function idInHeader(header: Uint8Array): SchemaId | null {
  const name = nameInHeader(header);
  return name === null ? null : typeof name === "number" ? { id: name } : { guid: name };
}

/** A header takes precedence over the prefix, as in Confluent's deserializers. */
export function framingOf(record: RecordInput, part: Part): { schemaId: SchemaId; payload: Uint8Array } | null {
  const bytes = record[part] ?? null;
  if (bytes === null) return null;
  const header = schemaHeaderOf(record, part)?.value ?? null;
  if (header === null) {
    const id = schemaIdOf(bytes);
    return id === null ? null : { schemaId: { id }, payload: bytes.subarray(FRAME_BYTES) };
  }
  const schemaId = idInHeader(header);
  if (schemaId === null) return null;
  // In a header, the id is followed by Protobuf's message indexes.
  const indexes = header.subarray("id" in schemaId ? FRAME_BYTES : GUID_FRAME_BYTES);
  return { schemaId, payload: Buffer.concat([indexes, bytes]) };
}

/** A 64-bit integer also starts like a schema id, so such a key is decoded only on other evidence. */
export function isKeyAmbiguous(record: RecordInput): boolean {
  return (schemaHeaderOf(record, "key")?.value ?? null) === null && framingOf(record, "key") !== null;
}

/** Rejects with RegistryClientError if the registry is unavailable or denies access: the part itself may be fine. */
export async function decodePart(
  record: RecordInput,
  part: Part,
  lookUp: (schemaId: SchemaId) => Promise<RegisteredSchema>,
): Promise<Decoding> {
  const framing = framingOf(record, part);
  if (framing === null) return null;
  const { payload, schemaId } = framing;
  const name = "id" in schemaId ? schemaId.id : schemaId.guid;
  try {
    const { schema } = await lookUp(schemaId);
    const unknown = new Set<string>();
    const note = (field: string): void => void (unknown.size < UNKNOWN_FIELDS_NAMED && unknown.add(field));
    const json = jsonOnOneLine(schema.decode(payload, note));
    const message = messageNameOf(schema, payload, json);
    return {
      json,
      schema: {
        ...schemaId,
        type: schema.type,
        ...(message !== null && { message }),
        hash: hashOf(schema),
        ...(unknown.size > 0 && { unknownFields: [...unknown] }),
      },
    };
  } catch (error) {
    if (error instanceof DataError || error instanceof SchemaError) {
      return { problem: `it does not match schema ${name}: ${error.message}` };
    }
    if (!(error instanceof RegistryClientError)) throw error;
    // Small 64-bit integers start like id 0, which registries do not assign.
    if (name === 0 && error.fault !== "unavailable") return null;
    if (error.fault === "missing" || error.fault === "invalid") return { problem: error.message };
    throw error;
  }
}

/** Says what the JSON leaves out, if anything. */
export function lossOf(decoding: Decoding): string | null {
  const fields = decoding !== null && "json" in decoding ? decoding.schema.unknownFields : undefined;
  return fields === undefined ? null : `fields that are not in the schema are left out (${fields.join(", ")})`;
}

/** The record with JSON text in place of each part that was decoded. */
export function withJson<Kind extends RecordInput>(record: Kind, decodings: Decodings): Kind {
  const bytesOf = (part: Part): Uint8Array | null => {
    const decoding = decodings[part];
    return decoding !== null && "json" in decoding ? Buffer.from(decoding.json) : (record[part] ?? null);
  };
  return { ...record, key: bytesOf("key"), value: bytesOf("value") };
}

/** Throws UsageError if the schema has no such message. */
export function writerOf(registered: RegisteredSchema, message: string | undefined): Writer {
  if (message === undefined) return { ...registered, message };
  if (registered.schema.type !== "PROTOBUF") throw new UsageError("only a Protobuf schema has messages to choose from");
  const names = registered.schema.recordNames();
  const matches = names.includes(message) ? [message] : names.filter((name) => name.endsWith(`.${message}`));
  if (matches.length === 1) return { ...registered, message: matches[0] };
  throw new UsageError(`${message} does not name one message of the schema: it has ${names.slice(0, 20).join(", ")}`);
}

/** Replaces the part. An id that the record has in a header stays there. Throws UsageError, which names the field. */
export function withEncoded<Kind extends RecordInput>(record: Kind, part: Part, json: string, writer: Writer): Kind {
  const { schema, schemaId } = writer;
  const payload = encoded(part, json, writer);
  const former = schemaHeaderOf(record, part);
  if ("id" in schemaId && idInHeader(former?.value ?? new Uint8Array()) === null) {
    return { ...record, [part]: framed(schemaId.id, payload), headers: withoutSchemaHeader(record, part).headers };
  }
  const indexes = payload.subarray(0, schema.type === "PROTOBUF" ? messageIndexes(payload).bytes : 0);
  const value =
    "id" in schemaId
      ? framed(schemaId.id, indexes)
      : Buffer.concat([Uint8Array.of(GUID_MAGIC), Buffer.from(schemaId.guid.replaceAll("-", ""), "hex"), indexes]);
  const header = { key: headerName(part), value };
  const old = record.headers ?? [];
  const headers = former === undefined ? [...old, header] : old.map((each) => (each === former ? header : each));
  return { ...record, [part]: payload.subarray(indexes.length), headers };
}

export function withoutSchemaHeader(record: RecordInput, part: Part): RecordInput {
  return { ...record, headers: (record.headers ?? []).filter(({ key }) => key !== headerName(part)) };
}

function encoded(part: Part, json: string, { message, schema }: Writer): Uint8Array {
  try {
    return schema.encode(json, message);
  } catch (error) {
    if (!(error instanceof DataError || error instanceof SchemaError)) throw error;
    throw new UsageError(`the ${part} does not match its schema: ${error.message}`, { cause: error });
  }
}
