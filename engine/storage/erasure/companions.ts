/**
 * A companion is a record about a stream, such as its expiry. It lies in the stream's partition, so that one batch can
 * have both, and is erased with the stream. Its key keeps it out of the stream's history and of compaction's way.
 *
 *   key      STREAM \0millrace.NAME
 *   value    JSON
 *   header   millrace.companion, without a value
 */
import type { RecordInput } from "../../core/model/records.ts";
import { utf8Of } from "../../io/text_bytes.ts";

export const COMPANION_MARK = "\0millrace.";
export const COMPANION_HEADER = "millrace.companion";

/** Its records are merged, oldest first. `closed: true` is final. */
export const STATE = "stream";
/** Its latest record is an Expiry. */
export const EXPIRY = "expiry";
/** Counts as a write for `after`. It only postpones an erasure, so unlike an Expiry it needs no Delete ACL. */
export const RENEWAL = "renewal";

/** A renewal lasts this share longer, so that the next reads over HTTP need no write. */
const RENEWAL_SHARE = 0.05;

export function renewalMsOf(afterMs: number): number {
  return Math.ceil((1 + RENEWAL_SHARE) * afterMs);
}

export interface Expiry {
  /** See ErasureNote. */
  readonly id: string;
  /** When the stream is erased, by the leader's clock. Absent: never. */
  readonly at?: number;
  /** If it is set, each write moves `at` to so many milliseconds after itself. */
  readonly after?: number;
  /** How many the topic had. Absent if the caller has named the partition, and then the others do not count. */
  readonly partitions?: number;
  /** The timestamp of its first record, if a leader has appended it again. */
  readonly setAt?: number;
  /** By partition: `at` takes the stream's records below this offset into account. */
  readonly ends?: Readonly<Record<number, number>>;
  /** The stream has expired, and is being erased up to `ends`. */
  readonly isOver?: boolean;
}

const HEADERS = [{ key: COMPANION_HEADER, value: null }];

/** The same for text and for binary keys. */
export function companionKey(stream: string, name: string): string {
  return stream + COMPANION_MARK + name;
}

/** The stream of a companion's key. Any other key is its own. */
export function streamOf(key: string): string {
  const at = key.indexOf(COMPANION_MARK);
  return at < 0 ? key : key.slice(0, at);
}

export function companionRecord(stream: Uint8Array, name: string, value: object): RecordInput {
  const key = Buffer.concat([stream, utf8Of(COMPANION_MARK + name)]);
  return { key, value: utf8Of(JSON.stringify(value)), headers: HEADERS };
}

/** Any producer can write these fields, so what is not a JSON object counts as an empty one. */
export function objectOf(json: Uint8Array | string | null): Record<string, unknown> {
  try {
    const parsed: unknown = JSON.parse(typeof json === "string" ? json : Buffer.from(json ?? []).toString());
    return typeof parsed === "object" && parsed !== null ? (parsed as Record<string, unknown>) : {};
  } catch {
    return {};
  }
}

/** Null unless the value sets a time. */
export function expiryOf(value: Uint8Array | string | null): (Expiry & { readonly at: number }) | null {
  const { after, at, ends, id, isOver, partitions, setAt } = objectOf(value);
  if (typeof id !== "string" || !isCount(at)) return null;
  if (after !== undefined && !isCount(after)) return null;
  const hasEnds = typeof ends === "object" && ends !== null && Object.values(ends).every(isCount);
  return {
    id,
    at,
    ...(after !== undefined && { after }),
    ...(isCount(partitions) && { partitions }),
    ...(isCount(setAt) && { setAt }),
    ...(hasEnds && { ends: ends as Record<number, number> }),
    ...(isOver === true && { isOver }),
  };
}

export function isCount(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0;
}
