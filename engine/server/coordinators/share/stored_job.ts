/** How jobs are stored: as records of the jobs topic, and as values of the state topic. No I/O. */
import type { RecordHeader, RecordInput } from "../../../core/model/records.ts";
import { decodeExactly, encode } from "../../../core/wire/codec.ts";
import {
  NO_API_KEY,
  array,
  bytes,
  int64,
  message,
  nullableBytes,
  nullableString,
  nullableStruct,
  string,
} from "../../../core/wire/schema.ts";
import { utf8Of } from "../../../io/text_bytes.ts";

/** The headers with this prefix are the queue's, and handlers do not see them. */
export const OWN_HEADERS = "millrace.job.";
export const ID_HEADER = `${OWN_HEADERS}id`;
/** Absent on the first. */
export const ATTEMPT_HEADER = `${OWN_HEADERS}attempt`;

/** The keys of the state topic begin with one of these. */
export const Prefix = {
  /** + time + "/" + a unique name: a StoredJob that waits for that time. */
  DUE: "due/",
  /** + the ID, percent-encoded + "/" + a unique name: a StoredJob with an error. */
  DEAD: "dead/",
  /** + the ID: it has been added. */
  ID: "id/",
  /** + time + "/" + the ID: when the job with that ID was due. */
  ADDED: "added/",
  /** + name: the next StoredJob of a repeating job, which is also under DUE. */
  REPEAT: "repeat/",
  /** See outcomes.ts. */
  OUTCOME: "outcome/",
  FLOOR: "floor/",
} as const;

export interface Schedule {
  readonly name: string;
  /** One of these two is null or 0. */
  readonly cron: string | null;
  readonly everyMs: number;
  readonly timezone: string | null;
}

export interface StoredJob extends RecordInput {
  /** When it is due, or when it died. */
  readonly atMs: number;
  readonly error?: string | null;
  readonly schedule?: Schedule | null;
}

/** The value follows one byte with this number. */
const VERSION = 0;
const DIGITS = String(Number.MAX_SAFE_INTEGER).length;

const storedJob = message({
  name: "StoredJob",
  apiKey: NO_API_KEY,
  type: "data",
  versions: "0",
  flexible: "0+",
  fields: () => ({
    atMs: int64(),
    key: nullableBytes({ default: null }),
    value: nullableBytes(),
    headers: array({ key: bytes(), value: nullableBytes() }),
    error: nullableString({ default: null }),
    schedule: nullableStruct(
      { name: string(), cron: nullableString(), everyMs: int64(), timezone: nullableString() },
      { default: null },
    ),
  }),
});

export function encodeJob({ atMs, error = null, headers = [], key = null, schedule = null, value }: StoredJob) {
  // A string of the protocol is shorter than a header's name may be.
  const pairs = headers.map((header) => ({ ...header, key: utf8Of(header.key) }));
  const body = encode(storedJob, VERSION, { atMs, key, value, headers: pairs, error, schedule });
  return Buffer.concat([Uint8Array.of(VERSION), body]) as Uint8Array;
}

export function decodeJob(stored: Uint8Array): StoredJob {
  const job = decodeExactly(storedJob, stored[0]!, stored, 1);
  return { ...job, headers: job.headers.map((header) => ({ ...header, key: Buffer.from(header.key).toString() })) };
}

/** Sorts like the number. */
export function padded(number: number): string {
  return String(number).padStart(DIGITS, "0");
}

export function timedKey(prefix: string, atMs: number, name: string): string {
  return `${prefix}${padded(atMs)}/${name}`;
}

export function parseTimedKey(key: string): { readonly atMs: number; readonly name: string } {
  const start = key.indexOf("/") + 1;
  return { atMs: Number(key.slice(start, start + DIGITS)), name: key.slice(start + DIGITS + 1) };
}

export function deadPrefixOf(id: string): string {
  return `${Prefix.DEAD}${encodeURIComponent(id)}/`;
}

/** The ID of a job that has none in its headers. */
export function idOfAddress({ offset, partition }: { readonly offset: number; readonly partition: number }): string {
  return `${partition}-${offset}`;
}

/** For the state topic. The job must have its own headers, and `name` tells it from others with its ID. */
export function deadRecord(job: RecordInput, name: string, error: string, atMs: number): RecordInput {
  return { key: utf8Of(deadPrefixOf(ownHeader(job, ID_HEADER)!) + name), value: encodeJob({ ...job, atMs, error }) };
}

/** Replaces any that it has. */
export function withOwnHeaders({ headers = [], key = null, value }: RecordInput, id: string, attempt = 1): RecordInput {
  const own: RecordHeader[] = [{ key: ID_HEADER, value: utf8Of(id) }];
  if (attempt > 1) own.push({ key: ATTEMPT_HEADER, value: utf8Of(String(attempt)) });
  return { key, value, headers: [...headers.filter((header) => !header.key.startsWith(OWN_HEADERS)), ...own] };
}

/** Null if it has none, or an empty one. */
export function ownHeader({ headers = [] }: RecordInput, name: string): string | null {
  const value = headers.findLast(({ key }) => key === name)?.value;
  return value == null || value.length === 0 ? null : Buffer.from(value).toString();
}

export function attemptOf(record: RecordInput): number {
  const attempt = Number(ownHeader(record, ATTEMPT_HEADER));
  return Number.isSafeInteger(attempt) && attempt > 1 ? attempt : 1;
}

/** At least what the record takes in a batch. */
export function sizeOf({ headers = [], key, value }: RecordInput): number {
  const ofHeaders = headers.reduce((sum, header) => sum + 10 + 3 * header.key.length + (header.value?.length ?? 0), 0);
  return (key?.length ?? 0) + (value?.length ?? 0) + ofHeaders;
}
