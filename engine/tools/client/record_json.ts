/** A record as one line of JSON: what `consume --json` prints and `produce --from-json` reads. */
import { isJsonObject } from "../../core/base/json_object.ts";
import { didYouMean } from "../../core/base/spelling.ts";
import { UsageError } from "../../core/model/errors.ts";
import type { RecordHeader, RecordInput, StoredRecord } from "../../core/model/records.ts";
import { jsonMembers } from "./json_members.ts";
import type { Decodings, Part } from "./registry/record_codec.ts";
import type { SchemaId } from "./registry/registry_client.ts";

/** A key or value that has yet to be encoded by a schema. */
export interface JsonPart {
  readonly json: string;
  /** The line had a string, whose content is `json`. */
  readonly isText: boolean;
  /** The schema that the line names. */
  readonly schema: {
    readonly schemaId: SchemaId;
    readonly message: string | undefined;
    readonly hash: string | undefined;
  } | null;
}

export interface JsonRecord extends RecordInput {
  /** The partition that the record was read from. */
  readonly partition: number | null;
  /** Null for a part whose bytes are final. */
  readonly json?: Readonly<Record<Part, JsonPart | null>>;
}

const FIELDS = ["topic", "partition", "offset", "timestamp", "key", "value", "headers"];
const SCHEMA_FIELDS = ["keySchema", "valueSchema", "keyError", "valueError"];
const NO_TIMESTAMP = -1;

const utf8 = new TextEncoder();
const fromUtf8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** Encodes bytes that are not valid UTF-8 as `{"base64": "..."}`, so the output is lossless. */
export function recordJson(topic: string, partition: number, record: StoredRecord): string {
  const { headers, key, offset, timestamp, value } = record;
  return JSON.stringify({
    topic,
    partition,
    offset,
    timestamp,
    key: jsonBytes(key),
    value: jsonBytes(value),
    headers: headers.map((header) => [header.key, jsonBytes(header.value)]),
  });
}

/** Like `recordJson`, but a part whose `keySchema` or `valueSchema` is not null is the decoded JSON itself. */
export function decodedRecordJson(
  topic: string,
  partition: number,
  record: StoredRecord,
  decodings: Decodings,
): string {
  const { headers, offset, timestamp } = record;
  const about: Record<string, unknown> = { headers: headers.map(({ key, value }) => [key, jsonBytes(value)]) };
  const member = (part: Part): string => {
    const decoding = decodings[part];
    const isDecoded = decoding !== null && "json" in decoding;
    about[`${part}Schema`] = isDecoded ? decoding.schema : null;
    if (decoding !== null && !isDecoded) about[`${part}Error`] = decoding.problem;
    return `"${part}":${isDecoded ? decoding.json : JSON.stringify(jsonBytes(record[part]))}`;
  };
  const head = JSON.stringify({ topic, partition, offset, timestamp }).slice(0, -1);
  return `${head},${member("key")},${member("value")},${JSON.stringify(about).slice(1)}`;
}

export function jsonBytes(bytes: Uint8Array | null): string | { base64: string } | null {
  if (bytes === null) return null;
  try {
    return fromUtf8.decode(bytes);
  } catch {
    return { base64: Buffer.from(bytes).toString("base64") };
  }
}

/** Whether a line starts as those of `recordJson` do. */
export function looksLikeRecordJson(line: Uint8Array): boolean {
  const start = new TextDecoder().decode(line.subarray(0, 512));
  return /^\{"topic":"[^"]*","partition":\d+,"offset":\d+,"timestamp":-?\d+,"key":/.test(start);
}

/** Only `value` is required; `topic` and `offset` are not used. Throws UsageError. */
export function parseRecordJson(text: string, hasRegistry = false): JsonRecord {
  const fields = objectOf(text);
  const unknown = Object.keys(fields).find((name) => !FIELDS.includes(name) && !SCHEMA_FIELDS.includes(name));
  if (unknown !== undefined) {
    const known = `the fields are ${FIELDS.join(", ")}${didYouMean(unknown, FIELDS)}`;
    throw new UsageError(`unknown field ${JSON.stringify(unknown.slice(0, 100))}: ${known}`);
  }
  if (!("value" in fields)) throw new UsageError('"value" is missing: for a tombstone, write "value":null');
  const timestamp = wholeOf("timestamp", fields["timestamp"], NO_TIMESTAMP);
  const json = { key: jsonPartOf(text, fields, "key"), value: jsonPartOf(text, fields, "value") };
  if (!hasRegistry && (json.key?.schema ?? json.value?.schema ?? null) !== null) {
    throw new UsageError("the record was decoded by a schema: give --registry URL to encode it again");
  }
  const isEncodedLater = (part: Part): boolean => hasRegistry && json[part]?.isText === false;
  return {
    ...(hasRegistry && { json }),
    partition: wholeOf("partition", fields["partition"], 0),
    key: isEncodedLater("key") ? null : bytesOf('"key"', fields["key"] ?? null),
    value: isEncodedLater("value") ? null : bytesOf('"value"', fields["value"]),
    headers: headersOf(fields["headers"] ?? []),
    ...(timestamp !== null && { timestamp }),
  };
}

function jsonPartOf(line: string, fields: Record<string, unknown>, part: Part): JsonPart | null {
  const given = fields[part];
  const named = fields[`${part}Schema`];
  if (given === undefined || named === null) return null;
  if (named === undefined) {
    if (typeof given === "string") return { json: given, isText: true, schema: null };
    if (given === null || base64Of(given) !== null) return null;
  }
  const schema = named === undefined ? null : schemaOf(`${part}Schema`, named);
  return { json: jsonMembers(line).get(part)!, isText: false, schema };
}

function schemaOf(field: string, json: unknown): JsonPart["schema"] {
  const { guid, hash, id, message, unknownFields } = isJsonObject(json) ? json : ({} as Record<string, unknown>);
  if (unknownFields !== undefined) {
    const advice = "copy the record without decoding it, or remove that list to drop them";
    throw new UsageError(`the JSON lacks the fields that "${field}" lists in "unknownFields": ${advice}`);
  }
  if ((message === undefined || typeof message === "string") && (hash === undefined || typeof hash === "string")) {
    if (typeof id === "number" && id >= 0 && (id | 0) === id) return { schemaId: { id }, message, hash };
    const isGuid = typeof guid === "string" && /^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/i.test(guid);
    if (isGuid) return { schemaId: { guid }, message, hash };
  }
  throw new UsageError(`"${field}" must be null or name a schema, such as {"id":1}`);
}

function base64Of(json: unknown): string | null {
  const base64 = isJsonObject(json) && Object.keys(json).length === 1 ? json["base64"] : null;
  return typeof base64 === "string" ? base64 : null;
}

function objectOf(text: string): Record<string, unknown> {
  const advice = "write one object a line, as `consume --json` and `jq -c` do";
  let json: unknown;
  try {
    json = JSON.parse(text);
  } catch (error) {
    throw new UsageError(`it is not JSON: ${advice}`, { cause: error });
  }
  if (!isJsonObject(json)) throw new UsageError(`it is not a JSON object: ${advice}`);
  return json;
}

function wholeOf(name: string, json: unknown, min: number): number | null {
  if (json === undefined || json === null) return null;
  if (typeof json === "number" && Number.isSafeInteger(json) && json >= min) return json;
  throw new UsageError(`"${name}" must be a whole number from ${min} to ${Number.MAX_SAFE_INTEGER}`);
}

function bytesOf(what: string, json: unknown): Uint8Array | null {
  if (json === null) return null;
  if (typeof json === "string") return utf8.encode(wellFormed(what, json));
  const base64 = base64Of(json);
  if (base64 === null) {
    throw new UsageError(`${what} must be a string, null or {"base64":"..."}: put JSON into a string`);
  }
  try {
    return Uint8Array.fromBase64(base64);
  } catch (error) {
    throw new UsageError(`${what} is not valid base64`, { cause: error });
  }
}

/** Encoding would silently replace half of a surrogate pair. */
function wellFormed(what: string, text: string): string {
  if (text.isWellFormed()) return text;
  throw new UsageError(`${what} has an unpaired surrogate, which UTF-8 cannot hold: use {"base64":"..."}`);
}

function headersOf(json: unknown): RecordHeader[] {
  const isPair = (item: unknown): item is [string, unknown] =>
    Array.isArray(item) && item.length === 2 && typeof item[0] === "string";
  const pairs: unknown = isJsonObject(json) ? Object.entries(json) : json;
  if (!Array.isArray(pairs) || !pairs.every(isPair)) {
    throw new UsageError('"headers" must be a list of pairs, such as [["name","value"]]');
  }
  return pairs.map(([key, value]) => ({
    key: wellFormed("a header's name", key),
    value: bytesOf("a header's value", value),
  }));
}
