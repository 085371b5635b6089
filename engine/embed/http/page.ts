import type { FetchedRecord } from "../../database/records.ts";
import { utf8Of } from "../../io/text_bytes.ts";
import type { Range } from "../database/backend.ts";
import { readRanges } from "../database/reads/read_ranges.ts";
import { JSON_TYPE, contentOf, dataLinesOf } from "./messages.ts";
import { deletedStream, formatOffset } from "./offsets.ts";
import { HttpRefusal } from "./reply.ts";
import type { StoredStream } from "./stored_stream.ts";

const PAGE_BYTES = 1 << 20;
const RECORD_OVERHEAD_BYTES = 32;
const NO_STOP = { aborted: false };
/** Marks the ID of a stream's last event, so that the reconnect of an EventSource can be told to stop. */
export const CLOSED_MARK = "_closed";
/** Browsers wait three seconds by default. */
const RETRY_LINE = "retry:250\n";

/** What one read has found. All followers at the same offset share a page, and so its encoded events. */
export class Page {
  readonly stream: StoredStream;
  /** The offset at which the reader continues. */
  readonly next: number;
  readonly isUpToDate: boolean;
  /** Null if it has no records. */
  readonly content: Uint8Array | null;
  #place: Page | null = null;
  #id: string | null = null;
  #dataEvent: string | null = null;
  #events: { readonly cursor: number; readonly bytes: Uint8Array } | null = null;

  constructor(stream: StoredStream, next: number, isUpToDate: boolean, records: readonly FetchedRecord[]) {
    this.stream = stream;
    this.next = next;
    this.isUpToDate = isUpToDate;
    this.content = records.length === 0 ? null : contentOf(records, stream.mediaType, stream.key === null);
  }

  /** Reads from `from`, or from the oldest record, and starts the search at `seenTo`. Rejects with HttpRefusal. */
  static async read(stream: StoredStream, from: number | null, seenTo = 0): Promise<Page> {
    const { end, key, origin, target } = stream;
    const wanted = Math.max(from ?? origin, seenTo);
    if (from !== null && wanted < target.startOffset && !(await target.hasMissedNothing(wanted, key))) {
      throw new HttpRefusal(410, "retention has removed records after this offset: read the rest from offset=-1");
    }
    const start = Math.max(wanted, target.startOffset);
    const to = stream.tail;
    const wantsText = stream.mediaType === JSON_TYPE;
    const range = {
      target,
      key,
      from: start,
      to,
      end: Math.max(to, end),
      skipsDeleted: from === null,
      wantsText,
      stop: NO_STOP,
    };
    const records: FetchedRecord[] = [];
    const isUpToDate = start >= to || (await readInto(records, range));
    // After an erasure, what was read must not pass for the whole stream, nor come from its successor.
    if ((stream.isClosed || to > end) && !(await stream.isUnchanged())) throw deletedStream();
    const afterLast = records.length > 0 ? records.at(-1)!.offset + 1 : (from ?? to);
    return new Page(stream, key === null && isUpToDate ? end : afterLast, isUpToDate, records);
  }

  /** All that a follower needs to go on, without the memory of the content. */
  get place(): Page {
    return this.content === null ? this : (this.#place ??= new Page(this.stream, this.next, this.isUpToDate, []));
  }

  /** The same for all pages after which the same records follow. */
  get id(): string {
    const { name, target, topic } = this.stream;
    return (this.#id ??= `${topic.stored.id} ${target.index} ${this.next} ${name.key ?? ""}`);
  }

  get isClosed(): boolean {
    return this.isUpToDate && this.stream.isClosed;
  }

  get nextOffset(): string {
    return formatOffset(this.stream, this.next);
  }

  /** The data event has the ID too, because a connection can break before the control event. */
  events(cursor: number): Uint8Array {
    if (this.#events?.cursor === cursor) return this.#events.bytes;
    const { content, isClosed, nextOffset } = this;
    this.#dataEvent ??= content
      ? `event: data\n${dataLinesOf(content, this.stream.mediaType)}id:${nextOffset}\n\n`
      : "";
    const control = JSON.stringify({
      streamNextOffset: nextOffset,
      ...(isClosed ? { streamClosed: true } : { streamCursor: String(cursor) }),
      ...(this.isUpToDate && { upToDate: true }),
    });
    const id = isClosed ? nextOffset + CLOSED_MARK : nextOffset;
    const bytes = utf8Of(`${this.#dataEvent}event: control\ndata:${control}\nid:${id}\n${RETRY_LINE}\n`);
    this.#events = { cursor, bytes };
    return bytes;
  }
}

/** Resolves to false if the page is full before the range ends. */
async function readInto(records: FetchedRecord[], range: Range): Promise<boolean> {
  let bytes = 0;
  for await (const chunk of readRanges([range], false)) {
    for (const record of chunk.records) {
      if (bytes >= PAGE_BYTES) return false;
      bytes += (record.value?.length ?? 0) + (record.key?.length ?? 0) + RECORD_OVERHEAD_BYTES;
      records.push(record);
    }
  }
  return true;
}
