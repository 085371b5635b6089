/** Validates the path and the headers of a request. Each function throws HttpRefusal. */
import { queueOwning } from "../../core/model/queue_names.ts";
import {
  INTERNAL_TOPICS,
  METADATA_TOPIC_NAME,
  REMOTE_METADATA_TOPIC,
  SCHEMAS_TOPIC,
} from "../../core/model/topic_name.ts";
import { HttpRefusal } from "./reply.ts";

/** A stream, or without a key a whole partition. */
export interface StreamName {
  readonly topic: string;
  readonly key: string | null;
  readonly partition: number | undefined;
}

/** When a stream expires: after a time without use, or at a time. */
export type Expiry = { readonly afterMs: number } | { readonly atMs: number };

export interface Producer {
  readonly id: string;
  readonly epoch: number;
  readonly seq: number;
}

const RESERVED_TOPICS = new Set([...INTERNAL_TOPICS, METADATA_TOPIC_NAME, REMOTE_METADATA_TOPIC, SCHEMAS_TOPIC]);
const KEY_LENGTH_MAX = 1_024;
const HEADER_LENGTH_MAX = 256;
const TOPIC = /^[\w.-]{1,249}$/;
const COUNT = /^(?:0|[1-9]\d*)$/;
const RFC_3339 = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(?:\.\d+)?(?:Z|[+-]\d\d:\d\d)$/i;

/** `path` is `TOPIC` or `TOPIC/KEY`, where the key can have further slashes. */
export function nameOf(path: string, query: URLSearchParams | null): StreamName {
  const slash = path.indexOf("/");
  const topic = slash < 0 ? path : path.slice(0, slash);
  const key = slash < 0 ? null : keyOf(path.slice(slash + 1));
  if (topic === "__ds" || key?.startsWith("__ds/") === true) {
    throw new HttpRefusal(501, "subscriptions are not supported: read with live=sse, or use a consumer group");
  }
  if (!TOPIC.test(topic)) throw new HttpRefusal(400, 'write the topic with letters, digits, ".", "_" and "-"');
  if (RESERVED_TOPICS.has(topic) || queueOwning(topic) !== null) {
    throw new HttpRefusal(403, `${topic} is an internal topic: choose another name`);
  }
  const partition = query?.get("partition") ?? null;
  return { topic, key, partition: partition === null ? undefined : countOf("partition", partition) };
}

function keyOf(encoded: string): string {
  let key = "";
  try {
    key = encoded.includes("%") ? decodeURIComponent(encoded) : encoded;
  } catch {
    // The message below covers it.
  }
  // The keys of a stream's metadata have a NUL.
  if (key !== "" && key.length <= KEY_LENGTH_MAX && !key.includes("\0")) return key;
  throw new HttpRefusal(400, `give a key of 1 to ${KEY_LENGTH_MAX} characters without NUL, as percent-encoded UTF-8`);
}

export function isClosing(headers: Headers): boolean {
  return headers.get("stream-closed")?.toLowerCase() === "true";
}

/** For a header that is stored. */
export function shortHeader(headers: Headers, name: string): string | null {
  const text = headers.get(name);
  if (text === null || text.length <= HEADER_LENGTH_MAX) return text;
  throw new HttpRefusal(400, `${name}: give at most ${HEADER_LENGTH_MAX} characters`);
}

export function expiryOf(headers: Headers): Expiry | null {
  const ttl = headers.get("stream-ttl");
  const at = headers.get("stream-expires-at");
  if (ttl !== null && at !== null) throw new HttpRefusal(400, "give Stream-TTL or Stream-Expires-At, not both");
  if (ttl !== null) return { afterMs: 1_000 * countOf("Stream-TTL", ttl, 2 ** 32) };
  if (at === null) return null;
  const atMs = RFC_3339.test(at) ? Date.parse(at) : NaN;
  if (atMs >= 0) return { atMs };
  throw new HttpRefusal(400, "Stream-Expires-At: give a time as in 2030-01-31T12:00:00Z");
}

export function producerOf(headers: Headers): Producer | null {
  const id = shortHeader(headers, "producer-id");
  const epoch = headers.get("producer-epoch");
  const seq = headers.get("producer-seq");
  if (id === null && epoch === null && seq === null) return null;
  if (!id || epoch === null || seq === null) {
    throw new HttpRefusal(400, "give Producer-Id, Producer-Epoch and Producer-Seq together");
  }
  return { id, epoch: countOf("Producer-Epoch", epoch), seq: countOf("Producer-Seq", seq) };
}

function countOf(name: string, text: string, max = Number.MAX_SAFE_INTEGER): number {
  if (COUNT.test(text) && Number(text) <= max) return Number(text);
  throw new HttpRefusal(400, `${name}: give a whole number from 0 to ${max}, without a sign or leading zeros`);
}
