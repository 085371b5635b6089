/** A record as one line of JSON: what `consume --json` prints and `produce --from-json` reads. */
import { didYouMean } from "../../../core/base/spelling.ts";
import { UsageError } from "../../../core/model/errors.ts";
import type { RecordHeader, RecordInput, StoredRecord } from "../../../core/model/records.ts";

export interface JsonRecord extends RecordInput {
  /** The partition that the record was read from. */
  readonly partition: number | null;
}

const FIELDS = ["topic", "partition", "offset", "timestamp", "key", "value", "headers"];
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

function jsonBytes(bytes: Uint8Array | null): string | { base64: string } | null {
  if (bytes === null) return null;
  try {
    return fromUtf8.decode(bytes);
  } catch {
    return { base64: bytes.toBase64() };
  }
}

/** Whether a line starts as those of `recordJson` do. */
export function looksLikeRecordJson(line: Uint8Array): boolean {
  const start = new TextDecoder().decode(line.subarray(0, 512));
  return /^\{"topic":"[^"]*","partition":\d+,"offset":\d+,"timestamp":-?\d+,"key":/.test(start);
}

/** Only `value` is required; `topic` and `offset` are not used. Throws UsageError. */
export function parseRecordJson(text: string): JsonRecord {
  const fields = objectOf(text);
  const unknown = Object.keys(fields).find((name) => !FIELDS.includes(name));
  if (unknown !== undefined) {
    const known = `the fields are ${FIELDS.join(", ")}${didYouMean(unknown, FIELDS)}`;
    throw new UsageError(`unknown field ${JSON.stringify(unknown.slice(0, 100))}: ${known}`);
  }
  if (!("value" in fields)) throw new UsageError('"value" is missing: for a tombstone, write "value":null');
  const timestamp = wholeOf("timestamp", fields["timestamp"], NO_TIMESTAMP);
  return {
    partition: wholeOf("partition", fields["partition"], 0),
    key: bytesOf('"key"', fields["key"] ?? null),
    value: bytesOf('"value"', fields["value"]),
    headers: headersOf(fields["headers"] ?? []),
    ...(timestamp !== null && { timestamp }),
  };
}

function objectOf(text: string): Record<string, unknown> {
  const advice = "write one object a line, as `consume --json` and `jq -c` do";
  let json: unknown;
  try {
    json = JSON.parse(text);
  } catch (error) {
    throw new UsageError(`it is not JSON: ${advice}`, { cause: error });
  }
  if (!isObject(json)) throw new UsageError(`it is not a JSON object: ${advice}`);
  return json;
}

function isObject(json: unknown): json is Record<string, unknown> {
  return typeof json === "object" && json !== null && !Array.isArray(json);
}

function wholeOf(name: string, json: unknown, min: number): number | null {
  if (json === undefined || json === null) return null;
  if (typeof json === "number" && Number.isSafeInteger(json) && json >= min) return json;
  throw new UsageError(`"${name}" must be a whole number from ${min} to ${Number.MAX_SAFE_INTEGER}`);
}

function bytesOf(what: string, json: unknown): Uint8Array | null {
  if (json === null) return null;
  if (typeof json === "string") return utf8.encode(wellFormed(what, json));
  const base64 = isObject(json) && Object.keys(json).length === 1 ? json["base64"] : null;
  if (typeof base64 !== "string") {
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
  const pairs: unknown = isObject(json) ? Object.entries(json) : json;
  if (!Array.isArray(pairs) || !pairs.every(isPair)) {
    throw new UsageError('"headers" must be a list of pairs, such as [["name","value"]]');
  }
  return pairs.map(([key, value]) => ({
    key: wellFormed("a header's name", key),
    value: bytesOf("a header's value", value),
  }));
}
