import { isBytes } from "../core/base/is_bytes.ts";
import { UsageError } from "../core/model/errors.ts";
import type { RecordHeader, RecordInput } from "../core/model/records.ts";

/** A record to append. Strings are stored as UTF-8. */
export interface EmbeddedRecord {
  readonly key?: Uint8Array | string | null;
  /** Null marks a key as deleted, in a compacted topic. */
  readonly value: Uint8Array | string | null;
  readonly headers?: readonly EmbeddedHeader[];
  /** Milliseconds since 1970 (default: the time of the append). */
  readonly timestamp?: number;
}

export interface EmbeddedHeader {
  readonly key: string;
  readonly value: Uint8Array | string | null;
}

const utf8 = new TextEncoder();

/**
 * The record with bytes in place of strings; itself where there are none. Throws UsageError for what is
 * no record: a mistake of the program, told where it was made and not by a damaged batch.
 */
export function toRecordInput(record: EmbeddedRecord): RecordInput {
  if (typeof record !== "object" || record === null) {
    const kind = record === null ? "null" : typeof record; // not the text itself, which may be long
    throw new UsageError(`a record is an object, such as { value: "text" }, not ${kind}`);
  }
  requireKnownFields(record);
  const { headers, key, timestamp, value } = record;
  const isPlain = (key == null || key instanceof Uint8Array) &&
    (value === null || value instanceof Uint8Array) &&
    headers === undefined && timestamp === undefined;
  if (isPlain) return record as RecordInput;
  if (timestamp !== undefined && (!Number.isSafeInteger(timestamp) || timestamp < 0)) {
    throw new UsageError(`timestamp ${String(timestamp)}: give whole milliseconds since 1970`);
  }
  if (headers !== undefined && !Array.isArray(headers)) {
    throw new UsageError("headers of a record: give an array of { key, value }");
  }
  return {
    key: toBytes("key", key ?? null),
    value: toBytes("value", value),
    ...(headers === undefined ? {} : { headers: headers.map(toHeader) }),
    ...(timestamp === undefined ? {} : { timestamp }),
  };
}

function toHeader(header: EmbeddedHeader): RecordHeader {
  if (typeof header?.key !== "string") throw new UsageError("a header needs a key that is a string");
  return { key: header.key, value: toBytes(`header ${header.key}`, header.value) };
}

function toBytes(what: string, field: Uint8Array | string | null): Uint8Array | null {
  if (field === null || isBytes(field)) return field;
  if (typeof field === "string") return utf8.encode(field);
  throw new UsageError(`${what} of a record: give a Uint8Array, a string or null, not ${typeof field}`);
}

/** `offset` is known so that a record that was read can be appended again. */
const FIELDS: ReadonlySet<string> = new Set(["key", "value", "headers", "timestamp", "offset"]);

/** A field that is not stored, such as a misspelled `Key`, would be lost. */
function requireKnownFields(record: EmbeddedRecord): void {
  for (const name in record) {
    if (name === "value" || name === "key" || FIELDS.has(name)) continue;
    throw new UsageError(`${name}: no such field: a record has key, value, headers and timestamp`);
  }
}
