/** Converts between an application's records and stored ones. No I/O. */
import { isBytes } from "../../core/base/is_bytes.ts";
import { UsageError } from "../../core/model/errors.ts";
import type { RecordHeader, RecordInput } from "../../core/model/records.ts";
import type { FetchedRecord } from "../../database/records.ts";
import { utf8Of } from "../../io/text_bytes.ts";
import { COMPANION_HEADER, COMPANION_MARK } from "../../storage/erasure/companions.ts";
import { ERASURE_HEADER } from "../../storage/erasure/erasure_record.ts";
import type { NewRecord, TopicRecord, ValueCodec } from "./api.ts";
import { encodeJson } from "./json_codec.ts";

export interface AnyCodec extends ValueCodec<unknown> {
  /** Decodes a value that has been read as text. */
  readonly parse?: (text: string) => unknown;
}

const NO_HEADERS: TopicRecord<unknown>["headers"] = Object.freeze({});
const FIELDS: ReadonlySet<string> = new Set(["key", "value", "headers", "timestamp"]);
/** A record that was read has these too, and may be appended again. */
const ADDRESS_FIELDS: ReadonlySet<string> = new Set(["topic", "partition", "offset"]);
/** A BOM is part of the text, and invalid UTF-8 must not be replaced silently. */
const strictUtf8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
const lenientUtf8 = new TextDecoder("utf-8", { ignoreBOM: true });

const CODECS: Readonly<Record<string, AnyCodec>> = {
  json: { encode: encodeJson, decode: (bytes) => JSON.parse(decodeText(bytes)), parse: (text) => JSON.parse(text) },
  text: { encode: (value) => encodeText("the value", value), decode: decodeText, parse: (text) => text },
  bytes: { encode: (value) => value as Uint8Array, decode: (bytes) => bytes },
};

export function codecOf(values: string | AnyCodec = "json"): AnyCodec {
  if (typeof values === "string" && Object.hasOwn(CODECS, values)) return CODECS[values]!;
  const codec = values as Partial<AnyCodec> | null;
  if (typeof codec?.encode === "function" && typeof codec.decode === "function") return copying(codec as AnyCodec);
  throw new UsageError('values: give "json", "text", "bytes", or an object with encode and decode');
}

const COPIED_BYTES = copying(CODECS["bytes"]!);

/** Only "bytes" passes on the caller's own arrays. */
export function withOwnBytes(codec: AnyCodec): AnyCodec {
  return codec === CODECS["bytes"] ? COPIED_BYTES : codec;
}

/** Many serializers return a view of one buffer, which their next call overwrites. */
function copying(codec: AnyCodec): AnyCodec {
  return {
    encode(value) {
      const bytes = codec.encode(value);
      return isBytes(bytes) ? Buffer.from(bytes) : bytes;
    },
    decode: (bytes) => codec.decode(bytes),
  };
}

export function encodeText(what: string, text: unknown): Uint8Array {
  if (typeof text !== "string") throw new UsageError(`${what} must be a string, not ${kindOf(text)}`);
  if (!text.isWellFormed()) throw new UsageError(`${what} has a lone surrogate, which UTF-8 cannot store`);
  return utf8Of(text);
}

/** For a key that is written. Its text may come from a program's users, who must not reach another key's companions. */
export function encodeKey(what: string, key: unknown): Uint8Array {
  const bytes = encodeText(what, key);
  if (!(key as string).includes(COMPANION_MARK)) return bytes;
  throw new UsageError(`${what} contains a NUL followed by "millrace.", which is reserved: choose another`);
}

/** Throws TypeError. */
export function decodeText(bytes: Uint8Array): string {
  return strictUtf8.decode(bytes);
}

export function encodeRecord(record: NewRecord<unknown>, codec: AnyCodec): RecordInput {
  if (typeof record !== "object" || record === null) {
    throw new UsageError(`a record is an object with a value, such as { key, value }, not ${kindOf(record)}`);
  }
  for (const name in record) {
    if (FIELDS.has(name) || (ADDRESS_FIELDS.has(name) && "offset" in record)) continue;
    const advice = name === "partition" ? "pass it as an option" : "a record has key, value, headers and timestamp";
    throw new UsageError(`${name}: no such field: ${advice}`);
  }
  const { headers, key, timestamp, value } = record;
  const input = { key: key == null ? null : encodeKey("the key", key), value: encodeValue(value, codec) };
  if (headers === undefined && timestamp === undefined) return input;
  if (timestamp !== undefined && (!Number.isSafeInteger(timestamp) || timestamp < 0)) {
    throw new UsageError(`timestamp ${String(timestamp)}: give whole milliseconds since 1970`);
  }
  return { ...input, headers: encodeHeaders(headers ?? NO_HEADERS), ...(timestamp !== undefined && { timestamp }) };
}

function encodeValue(value: unknown, codec: AnyCodec): Uint8Array | null {
  if (value === null) return null;
  if (value === undefined) throw new UsageError("a record needs a value: give null to mark its key as deleted");
  if (isPromise(value)) throw new UsageError("the value is a Promise: await it first");
  let bytes: unknown;
  try {
    bytes = codec.encode(value);
  } catch (error) {
    throw new UsageError(`the value cannot be encoded: ${messageOf(error)}`, { cause: error });
  }
  if (isBytes(bytes)) return bytes;
  throw new UsageError(`the value must be encoded as a Uint8Array, not ${kindOf(bytes)}`);
}

function encodeHeaders(headers: TopicRecord<unknown>["headers"]): RecordHeader[] {
  if (typeof headers !== "object" || Symbol.iterator in headers || isPromise(headers)) {
    throw new UsageError('headers: give a plain object, such as { source: "web" }');
  }
  return Object.entries(headers).map(([key, value]) => {
    if (key === ERASURE_HEADER || key === COMPANION_HEADER) {
      throw new UsageError(`the header ${key} is reserved: choose another name`);
    }
    if (!key.isWellFormed())
      throw new UsageError("the name of a header has a lone surrogate, which UTF-8 cannot store");
    return { key, value: value === null ? null : encodeText(`the header ${key}`, value) };
  });
}

function isPromise(value: unknown): boolean {
  return typeof value === "object" && typeof (value as { then?: unknown }).then === "function";
}

export function decodeRecord(
  topic: string,
  partition: number,
  { headers, key, offset, timestamp, value }: FetchedRecord,
  codec: AnyCodec,
  knownKey?: string,
): TopicRecord<unknown> {
  let advice = "its key is not UTF-8 text: read it with openLog";
  try {
    const keyText = knownKey ?? textOf(key, strictUtf8);
    advice = "open the topic with the `values` that it was written with";
    const decoded = value === null ? null : typeof value === "string" ? codec.parse!(value) : codec.decode(value);
    return { topic, partition, offset, timestamp, key: keyText, value: decoded, headers: decodeHeaders(headers) };
  } catch (error) {
    const what = `the record at offset ${offset} of ${topic}-${partition} cannot be decoded`;
    throw new UsageError(`${what} (${messageOf(error)}): ${advice}`, { cause: error });
  }
}

function textOf(field: FetchedRecord["value"], decoder: typeof strictUtf8): string | null {
  return field === null || typeof field === "string" ? field : decoder.decode(field);
}

function decodeHeaders(headers: FetchedRecord["headers"]): TopicRecord<unknown>["headers"] {
  if (headers.length === 0) return NO_HEADERS;
  return Object.fromEntries(headers.map(({ key, value }) => [key, textOf(value, lenientUtf8)]));
}

function kindOf(value: unknown): string {
  return value === null ? "null" : typeof value;
}

function messageOf(error: unknown): string {
  return Error.isError(error) ? error.message : String(error);
}
