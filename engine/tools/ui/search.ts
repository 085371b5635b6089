import { READ_TOPIC } from "../../server/security/needs.ts";
import { EARLIEST, LATEST } from "../client/offsets.ts";
import { Turn } from "../../io/async/turn.ts";
import type { TopicImage } from "../../cluster/metadata/image.ts";
import { CompressionError } from "../../core/model/compression.ts";
import { RecordsError } from "../../core/model/records.ts";
import type { StoredRecord } from "../../core/model/records.ts";
import type { Part } from "../client/registry/record_codec.ts";
import type { Excerpt, Found, MessageQuery, MessageRow, SearchRange } from "./browser/message_api.ts";
import { RecordFields, parsePath } from "./field_paths.ts";
import type { FieldPath } from "./field_paths.ts";
import { offsetsOf } from "./leaders.ts";
import { ROWS_MAX } from "./listing.ts";
import { MessageDecoder } from "./message_decoder.ts";
import type { DecodedRecord } from "./message_decoder.ts";
import { Needle, PIECE_BYTES } from "./needle.ts";
import { fetchBatches, hasKey, sizeOf } from "./records.ts";
import { placesOf } from "./topics.ts";
import { topicFor } from "./request_context.ts";
import type { RequestContext } from "./request_context.ts";

/** A call starts no new step after this time. The browser must request more, so an abandoned search stops. */
export const CALL_MS = 250;
const FETCH_BYTES = 256 * 1024;
/** Decompressed sizes. A backward step targets STEP_BYTES, and every step stops at STEP_BYTES_MAX. */
const STEP_BYTES = 1024 * 1024;
const STEP_BYTES_MAX = 4 * STEP_BYTES;
const FIRST_STEP = 16;
const STEP_GROWTH_MAX = 8;
/** The overhead charged per record. */
const RECORD_BYTES = 64;
const NOTES_MAX = 5;
const MORE_NOTES = "more was left out than these warnings name";

/** One partition's search state. `hits` are in read order, and `unread` follows them. */
interface PartitionCursor {
  unread: SearchRange;
  hits: MessageRow[];
}

/** One step forwards over offsets [from, to). */
interface Scan {
  from: number;
  to: number;
  bytes: number;
  firstTime: number | null;
  lastTime: number | null;
  readonly hits: StoredRecord[];
}

/** What a search has yet to read. */
interface Scope {
  readonly topic: TopicImage;
  readonly ranges: SearchRange[];
  readonly ends: Found["ends"];
  readonly skipped: number[];
  readonly notes: string[];
}

export async function findMessages(context: RequestContext, query: MessageQuery): Promise<Found> {
  const { ends, notes, ranges, skipped, topic } = await searchScope(context, query);
  const search = new Search(context, topic, query);
  for (const note of notes) search.note(note);
  return { ...(await search.run(ranges)), topicId: topic.id, ends, skipped };
}

/** Checks that the user may read the topic. */
export async function searchScope(context: RequestContext, query: MessageQuery): Promise<Scope> {
  const topic = topicFor(context, READ_TOPIC, query.topic, query.partition);
  const places = placesOf(topic).filter(({ partition }) => (query.partition ?? partition) === partition);
  const starts = await offsetsOf(context, places, EARLIEST);
  const latest = await offsetsOf(context, places, LATEST, query.committed);
  const isByTime = query.start === "time" && query.rest === null;
  const timed = isByTime ? await offsetsOf(context, places, query.at) : starts;
  const rest = query.rest === null ? null : new Map(query.rest.map((one) => [one.partition, one]));
  const notes: string[] = [];
  const skipped: number[] = [];
  const ends = topic.partitions.map((_, partition) => query.after?.[partition] ?? null);
  const ranges = places.flatMap(({ partition }, at): SearchRange[] => {
    if (rest?.has(partition) === false) return [];
    const start = starts[at];
    const end = latest[at];
    const found = timed[at];
    if (start === null || end === null || found === null) {
      skipped.push(partition);
      return [];
    }
    const from = ends[partition] ?? (query.start === "offset" ? query.at : found < 0 ? end : found);
    const isContinued = rest !== null || ends[partition] !== null;
    ends[partition] = end;
    const range = rest?.get(partition) ?? { partition, from, to: end, time: null, step: FIRST_STEP };
    const kept = Math.min(start, range.to);
    if (isContinued && range.from < kept) {
      notes.push(`partition ${partition}: offsets ${range.from} to ${kept - 1} were deleted before they were read`);
    }
    if (isContinued && Math.max(range.from, range.to) > end) {
      notes.push(`partition ${partition} was truncated: it now ends before offset ${end}`);
    }
    return [{ ...range, from: Math.max(range.from, start), to: Math.min(range.to, end) }];
  });
  return { topic, ranges, ends, skipped, notes };
}

/** Null if the query is for all keys. */
export function keyOfQuery({ key }: Pick<MessageQuery, "key">): Uint8Array | null {
  return typeof key === "string" ? Buffer.from(key, "base64") : null;
}

/**
 * Search: one call's part of a scan over partitions, merged by timestamp. The broker keeps no state between
 * calls: the browser sends back the remaining ranges.
 *
 * Invariants:
 *  S1  across all calls, each match is returned once, in read order within its partition
 *  S2  every call takes a step, which shrinks a range or its `step`, so the scan terminates
 */
class Search {
  readonly #context: RequestContext;
  readonly #topic: TopicImage;
  readonly #query: MessageQuery;
  readonly #isBackwards: boolean;
  readonly #key: Uint8Array | null;
  readonly #needle: Needle;
  readonly #columns: readonly FieldPath[];
  readonly #decoder: MessageDecoder;
  readonly #turn: Turn;
  readonly #notes = new Set<string>();

  constructor(context: RequestContext, topic: TopicImage, query: MessageQuery) {
    this.#context = context;
    this.#topic = topic;
    this.#query = query;
    this.#isBackwards = query.start === "newest";
    this.#key = keyOfQuery(query);
    this.#needle = new Needle(query.text);
    this.#columns = (query.columns ?? []).map(parsePath);
    this.#decoder = new MessageDecoder(context, query);
    this.#turn = new Turn(context.clock);
  }

  note(line: string): void {
    if (!this.#notes.has(line)) this.#notes.add(this.#notes.size < NOTES_MAX ? line : MORE_NOTES);
  }

  async run(stretches: readonly SearchRange[]): Promise<Pick<Found, "rows" | "rest" | "passed" | "notes">> {
    const cursors = stretches.map((unread): PartitionCursor => ({ unread, hits: [] }));
    const call = new Turn(this.#context.clock, CALL_MS);
    const rows: MessageRow[] = [];
    for (let steps = 0; rows.length < this.#query.rowsMax;) {
      if (this.#turn.isOver) await this.#turn.next();
      const cursor = this.#nextCursor(cursors);
      if (cursor === null) break;
      if (cursor.hits.length > 0) rows.push(cursor.hits.shift()!);
      else if (steps++ > 0 && call.isOver) break;
      else await (this.#isBackwards ? this.#stepBack(cursor) : this.#stepOn(cursor));
    }
    if (this.#decoder.failure !== null) this.note(`some messages are not decoded: ${this.#decoder.failure}`);
    const rest = cursors.map((cursor) => this.#restOf(cursor)).filter(({ from, to }) => from < to);
    return { rows, rest, passed: lengthOf(stretches) - lengthOf(rest), notes: [...this.#notes] };
  }

  /** Picks the partition whose next message sorts first. One with an unknown timestamp takes priority. */
  #nextCursor(cursors: readonly PartitionCursor[]): PartitionCursor | null {
    let best: PartitionCursor | null = null;
    let bestRank: number = Infinity;
    for (const cursor of cursors) {
      if (cursor.hits.length === 0 && cursor.unread.from >= cursor.unread.to) continue;
      const time = cursor.hits.at(0)?.time ?? cursor.unread.time;
      if (time === null) return cursor;
      const rank = this.#isBackwards ? -time : time;
      if (rank < bestRank) [best, bestRank] = [cursor, rank];
    }
    return best;
  }

  #restOf({ hits, unread }: PartitionCursor): SearchRange {
    if (hits.length === 0) return unread;
    const [{ offset, time }] = hits;
    return this.#isBackwards ? { ...unread, to: offset + 1, time } : { ...unread, from: offset, time };
  }

  async #stepOn(cursor: PartitionCursor): Promise<void> {
    const { unread } = cursor;
    const { hits, lastTime, to } = await this.#scan(unread, unread.from);
    await this.#keep(cursor, hits);
    cursor.unread = { ...unread, from: to, time: lastTime ?? unread.time };
  }

  /** Logs can only be read forwards, so this seeks back `step` offsets and reads to the end of the unread range. */
  async #stepBack(cursor: PartitionCursor): Promise<void> {
    const { unread } = cursor;
    const start = Math.max(unread.from, unread.to - unread.step);
    const { bytes, firstTime, from, hits, to } = await this.#scan(unread, start);
    const length = unread.to - start;
    if (to < unread.to) {
      cursor.unread = { ...unread, step: Math.ceil(length / STEP_GROWTH_MAX) };
      return;
    }
    await this.#keep(cursor, hits.reverse());
    const isFull = hits.length === ROWS_MAX;
    const growth = Math.min(isFull ? 1 : STEP_GROWTH_MAX, STEP_BYTES / bytes);
    const step = Math.min(Math.ceil(length * growth), unread.to);
    cursor.unread = isFull
      ? { ...unread, step, to: hits.at(-1)!.offset, time: hits.at(-1)!.timestamp }
      : { ...unread, step, to: from, time: firstTime ?? unread.time };
  }

  async #keep(cursor: PartitionCursor, hits: readonly StoredRecord[]): Promise<void> {
    const { partition } = cursor.unread;
    for (const hit of hits) {
      if (this.#turn.isOver) await this.#turn.next();
      const decoded = await this.#decoder.decode(hit);
      const key = this.#excerptOf(decoded, "key");
      const value = this.#excerptOf(decoded, "value");
      const fields = new RecordFields(decoded.readable);
      const cells = this.#columns.map((path) => this.#needle.excerptOf(fields.at(path)));
      const row = { partition, offset: hit.offset, time: hit.timestamp, key, value, bytes: sizeOf(hit) };
      cursor.hits.push(cells.length === 0 ? row : { ...row, cells });
    }
  }

  #excerptOf(decoded: DecodedRecord, part: Part): Excerpt | null {
    const excerpt = this.#needle.excerptOf(decoded.readable[part]);
    const decoding = decoded[part];
    return excerpt !== null && decoding !== null && "problem" in decoding ? { ...excerpt, ...decoding } : excerpt;
  }

  /** Also scans the first batch's in-range records before `start`, since the batch is decompressed anyway. */
  async #scan(stretch: SearchRange, start: number): Promise<Scan> {
    const scan: Scan = { from: start, to: start, bytes: 0, firstTime: null, lastTime: null, hits: [] };
    const { partition } = stretch;
    const only = this.#key && { key: this.#key, to: stretch.to };
    const reading = { topic: this.#topic, partition, only, bytesMax: FETCH_BYTES, committed: this.#query.committed };
    for (;;) {
      const offset = scan.to;
      const batches = (await fetchBatches(this.#context, { ...reading, offset })).filter(({ to }) => to > offset);
      if (batches.length === 0) return { ...scan, to: stretch.to };
      for (const batch of batches) {
        if (this.#turn.isOver) await this.#turn.next();
        scan.from = Math.min(scan.from, batch.from);
        scan.to = batch.to;
        scan.bytes += RECORD_BYTES;
        try {
          await this.#matchRecords(await batch.open(), stretch, scan);
        } catch (error) {
          if (!(error instanceof RecordsError || error instanceof CompressionError)) throw error;
          this.note(`partition ${partition}: the batch at ${batch.from} is left out: ${error.message}`);
          scan.bytes += STEP_BYTES_MAX;
        }
        if (scan.to >= stretch.to || scan.bytes >= STEP_BYTES_MAX || this.#hasEnough(scan)) return scan;
      }
      if (!this.#isBackwards) return scan;
    }
  }

  /** Keeps the first ROWS_MAX hits in result order. */
  async #matchRecords(records: Iterable<StoredRecord>, { from, to }: SearchRange, scan: Scan): Promise<void> {
    const needle = this.#needle;
    const turn = this.#turn;
    for (const record of records) {
      if (turn.isOver) await turn.next();
      if (record.offset < from) continue;
      if (record.offset >= to) return;
      const bytes = sizeOf(record) + RECORD_BYTES * (1 + record.headers.length);
      scan.bytes += bytes;
      scan.firstTime ??= record.timestamp;
      scan.lastTime = record.timestamp;
      if (!hasKey(record, this.#key)) continue;
      const isAll = this.#query.text === "";
      const shown = isAll || !this.#decoder.hasRegistry ? record : (await this.#decoder.decode(record)).readable;
      const isSmall = Math.max(bytes, shown === record ? 0 : sizeOf(shown)) <= PIECE_BYTES;
      const isHit = isAll || (isSmall ? needle.isIn(shown) : await needle.isInLarge(shown, turn));
      if (isHit && scan.hits.push(record) > ROWS_MAX) scan.hits.shift();
      if (!this.#hasEnough(scan)) continue;
      scan.to = record.offset + 1;
      return;
    }
  }

  #hasEnough({ hits }: Scan): boolean {
    return !this.#isBackwards && hits.length === ROWS_MAX;
  }
}

export function lengthOf(stretches: readonly SearchRange[]): number {
  return stretches.reduce((sum, { from, to }) => sum + Math.max(0, to - from), 0);
}
