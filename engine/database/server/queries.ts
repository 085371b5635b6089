/** Answers the queries of a KeyLookup from an index that covers them. */
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import type { RecordHeader } from "../../core/model/records.ts";
import { NO_RECORD, QUERY_COUNT_MAX, QueryKind } from "../../core/wire/api/1004_key_lookup.ts";
import type { FoundRecord, Query, QueryResult } from "../../core/wire/api/1004_key_lookup.ts";
import type { Lifetime } from "../../io/async/lifetime.ts";
import type { Soon } from "../../io/disk.ts";
import { andThen } from "../../io/file_steps.ts";
import { utf8Of } from "../../io/text_bytes.ts";
import { hasDeletedTraces } from "../erasure/deleted_traces.ts";
import { appendSteps } from "../erasure/append_steps.ts";
import { partOf, planErasure } from "../erasure/stream_parts.ts";
import type { KeyVersion } from "../key_lookup.ts";
import { KeyPrefix, SearchKey, binaryOf, bytesOf } from "../keys/index_part.ts";
import { latestRecordOf } from "../keys/latest_record.ts";
import { readKey } from "../keys/read_key.ts";
import type { OwnedPartition } from "../owned_partition.ts";
import type { FetchedRecord } from "../records.ts";
import type { SharedEngine } from "../shared_engine.ts";

/** A response is full at this size. Reads that have begun still go into it. */
const RESPONSE_BYTES = 4 << 20;
const RECORD_OVERHEAD_BYTES = 24;
/** Later responses on the connection wait as long. */
const DELETED_KEYS_WAIT_MS = 20;
const EMPTY = new Uint8Array(0);
const NO_HEADERS: FoundRecord["headers"] = [];
const ALONE = { wantsText: false, upcoming: [] };

export const NOTHING_FOUND: FoundRecord = { offset: NO_RECORD, timestamp: 0, key: null, value: null, headers: [] };

type Result = Partial<QueryResult> & Pick<QueryResult, "records">;

/** The queries of one request, which share the size of its response. */
export class Queries {
  byteCount = 0;
  readonly #engine: SharedEngine;
  readonly #lifetime: Lifetime;

  constructor(engine: SharedEngine, lifetime: Lifetime) {
    this.#lifetime = lifetime;
    this.#engine = engine;
  }

  get isFull(): boolean {
    return this.byteCount >= RESPONSE_BYTES;
  }

  latest(target: OwnedPartition, key: SearchKey, withRecord: boolean): Soon<FoundRecord> {
    return andThen(
      target.withIndex((index) => index.locate(key)),
      (location) => {
        if (location === null) return NOTHING_FOUND;
        if (!withRecord || location.isTombstone) return this.#located(location, null);
        const record = latestRecordOf(target, [key.binary, location], ALONE);
        return andThen(record, (read) => (read === null ? NOTHING_FOUND : this.#found(read, null)));
      },
    );
  }

  /** Rejects with KafkaError. */
  async run(target: OwnedPartition, query: Query, key: SearchKey | null): Promise<Result> {
    if (query.count < 1 || query.count > QUERY_COUNT_MAX) throw invalid(`count is not from 1 to ${QUERY_COUNT_MAX}`);
    if (query.kind === QueryKind.MISSED_NOTHING) {
      const wanted = key !== null && query.isPrefix ? new KeyPrefix(key.bytes) : key;
      const isComplete = await this.#engine.hasMissedNothing(target, query.from, wanted, DELETED_KEYS_WAIT_MS);
      return { records: [], isComplete };
    }
    if (query.kind === QueryKind.ERASURES) return this.#erasures(target, query);
    if (key === null) throw invalid("the query needs a key");
    if (query.kind === QueryKind.DELETED_TRACES) {
      return { records: [], isComplete: await hasDeletedTraces(this.#engine.store, target, key) };
    }
    if (query.kind === QueryKind.LATEST) return { records: [await this.latest(target, key, query.withRecords)] };
    if (query.kind === QueryKind.HISTORY) return this.#history(target, query, key);
    if (query.kind === QueryKind.KEYS) return this.#keys(target, query, key);
    if (query.kind === QueryKind.STREAM_PART) {
      const part = await partOf(target, await target.whenIndex(), key);
      return { records: part.map((version) => (version === null ? NOTHING_FOUND : this.#located(version, null))) };
    }
    if (query.kind === QueryKind.EXPIRE_PART) {
      const step = await planErasure(target, await target.whenIndex(), key, query.from);
      await appendSteps({ store: this.#engine.store, lifetime: this.#lifetime }, target, [step]);
      return { records: [] };
    }
    throw invalid(`there is no query of kind ${query.kind}`);
  }

  async #erasures(target: OwnedPartition, { count, from, to }: Query): Promise<Result> {
    const { isComplete, notes, purgedBelow } = await target.withIndex((index) => index.erasures(from, count, to));
    const records: FoundRecord[] = [];
    for (const note of notes) {
      const value = utf8Of(JSON.stringify(note));
      this.byteCount += RECORD_OVERHEAD_BYTES + value.length;
      records.push({ ...NOTHING_FOUND, offset: note.offset, value });
      if (this.isFull) break;
    }
    return { records, purgedBelow, isComplete: isComplete && records.length === notes.length };
  }

  async #history(target: OwnedPartition, query: Query, key: SearchKey): Promise<Result> {
    const records: FoundRecord[] = [];
    for await (const chunk of readKey(target, { ...query, key, wantsText: false })) {
      for (const record of chunk) {
        if (records.push(this.#found(record, null)) === query.count || this.isFull) return { records };
      }
    }
    return { records, isComplete: true };
  }

  async #keys(target: OwnedPartition, query: Query, from: SearchKey): Promise<Result> {
    const { count, isReverse, toKey } = query;
    const range = { from: from.binary, to: toKey && binaryOf(toKey), isReverse };
    const { entries, rest } = await target.withIndex((index) => index.keys(range, count, query.to));
    const records = [] as FoundRecord[];
    const upcoming = entries.reverse();
    for (let entry = upcoming.pop(); entry !== undefined; entry = upcoming.pop()) {
      const key = bytesOf(entry[0]);
      if (query.withRecords) {
        const fetched = latestRecordOf(target, entry, { wantsText: false, upcoming });
        const record = fetched instanceof Promise ? await fetched : fetched;
        if (record !== null) records.push(this.#found(record, key));
      } else records.push(this.#located(entry[1], key));
      if (this.isFull) return { records, nextKey: isReverse ? key : bytesOf(`${entry[0]}\0`) };
    }
    if (rest === null) return { records, isComplete: true };
    return { records, nextKey: bytesOf(isReverse ? rest.to! : rest.from) };
  }

  #located({ isTombstone, offset, timestamp }: KeyVersion, key: Uint8Array | null): FoundRecord {
    this.byteCount += RECORD_OVERHEAD_BYTES + (key?.length ?? 0);
    return { offset, timestamp, key, value: isTombstone ? null : EMPTY, headers: NO_HEADERS };
  }

  #found(record: FetchedRecord, key: Uint8Array | null): FoundRecord {
    const { offset, timestamp } = record;
    const value = record.value as Uint8Array | null;
    const headers = record.headers.length === 0 ? NO_HEADERS : (record.headers as RecordHeader[]).map(this.#header);
    this.byteCount += RECORD_OVERHEAD_BYTES + (key?.length ?? 0) + (value?.length ?? 0);
    return { offset, timestamp, key, value, headers };
  }

  /** A string of the protocol is too short for the name of a header. */
  readonly #header = ({ key, value }: RecordHeader): FoundRecord["headers"][number] => {
    this.byteCount += key.length + (value?.length ?? 0);
    return { key: utf8Of(key), value };
  };
}

export function invalid(reason: string): KafkaError {
  return new KafkaError(ErrorCode.INVALID_REQUEST, reason);
}
