/**
 * The record that erases a key's earlier records in its partition. It has no value, so that Kafka's clients take it
 * for a tombstone. Nothing but the erasure of a whole key may look like that key's tombstone.
 *
 *                    record's key       millrace.erase                     millrace.erase.key
 *   a whole key      the key            {id}
 *   anything else    \0millrace.erase   {id, isPrefix, before}             the key or the prefix
 *   once purged      none               {id, before, hash, prefixBytes}
 *
 * The purged form stays, because a replica that was away, or a repair, may still bring the records.
 */
import type { RecordHeader, RecordInput } from "../../core/model/records.ts";
import { sha256 } from "../../io/crypto/sha256.ts";
import { latin1Of, utf8Of } from "../../io/text_bytes.ts";
import { COMPANION_HEADER, COMPANION_MARK, isCount, objectOf } from "./companions.ts";

export const ERASURE_HEADER = "millrace.erase";
export const KEY_HEADER = "millrace.erase.key";
export const PARTIAL_ERASURE_KEY = `${COMPANION_MARK}erase`;
const HASH_DIGITS = 32;

interface Scope {
  /**
   * The topic's erasure ID. It exists only from the first erasure on, so that neither a record that somebody has
   * planted earlier nor one that was mirrored from another topic erases anything.
   */
  readonly id: string;
  /** Only the records below this offset, and no companions. */
  readonly before?: number;
}

export interface PlainErasure extends Scope {
  /** Its bytes as Latin-1 characters. */
  readonly key: string;
  readonly isPrefix?: boolean;
}

export interface HashedErasure extends Scope {
  readonly hash: string;
  readonly prefixBytes?: number;
}

/** What an erasure record says, and its offset. */
export type ErasureNote = (PlainErasure | HashedErasure) & { readonly offset: number };

interface AnyRecord {
  readonly value: unknown;
  readonly headers: readonly { readonly key: string }[];
}

/** Readers of the database API skip erasure records and companions. */
export function isInternalRecord({ headers }: AnyRecord): boolean {
  return headers.length > 0 && (headers[0]!.key === ERASURE_HEADER || headers[0]!.key === COMPANION_HEADER);
}

export function isErasureRecord({ headers, value }: AnyRecord): boolean {
  return value === null && (headers.length === 1 || headers.length === 2) && headers[0]!.key === ERASURE_HEADER;
}

export function erasureRecord({ key, ...fields }: PlainErasure): RecordInput {
  const bytes = Buffer.from(key, "latin1");
  const header = headerOf(fields);
  if (fields.before === undefined && fields.isPrefix !== true) return { key: bytes, value: null, headers: [header] };
  return { key: utf8Of(PARTIAL_ERASURE_KEY), value: null, headers: [header, { key: KEY_HEADER, value: bytes }] };
}

export function purgedRecord({ before, id, isPrefix, key }: PlainErasure): RecordInput {
  const fields = { id, before, hash: hashOf(id, key), prefixBytes: isPrefix === true ? key.length : undefined };
  return { key: null, value: null, headers: [headerOf(fields)] };
}

export function hashOf(id: string, key: string): string {
  return sha256(Buffer.from(id + key, "latin1")).slice(0, HASH_DIGITS);
}

/** For a record that `isErasureRecord`. Null if it is malformed. */
export function noteOf(record: Pick<Required<RecordInput>, "key" | "headers">, offset: number): ErasureNote | null {
  const [first, second] = record.headers;
  const { before, hash, id, isPrefix, prefixBytes } = objectOf(first!.value);
  if (typeof id !== "string" || (before !== undefined && !isCount(before))) return null;
  const scope = { offset, id, ...(before !== undefined && { before }) };
  const bytes = second?.key === KEY_HEADER ? second.value : record.key;
  if (bytes !== null) return { ...scope, key: latin1Of(bytes, 0, bytes.length), isPrefix: isPrefix === true };
  if (typeof hash !== "string" || (prefixBytes !== undefined && !isCount(prefixBytes))) return null;
  return { ...scope, hash, ...(prefixBytes !== undefined && { prefixBytes }) };
}

function headerOf(fields: object): RecordHeader {
  return { key: ERASURE_HEADER, value: utf8Of(JSON.stringify(fields)) };
}
