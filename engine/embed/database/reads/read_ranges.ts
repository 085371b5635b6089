/** Reads ranges forwards or backwards. */
import { KeyPrefix } from "../../../database/keys/index_part.ts";
import type { SearchKey } from "../../../database/keys/index_part.ts";
import type { FetchedRecord } from "../../../database/records.ts";
import { Stopped, allOf } from "../../../io/async/wait.ts";
import { COMPANION_MARK } from "../../../storage/erasure/companions.ts";
import { isInternalRecord } from "../../../storage/erasure/erasure_record.ts";
import type { Chunk, Chunks, Range } from "../backend.ts";

/** The read buffers of all partitions of one read. */
const BUFFER_BYTES = 1 << 20;
export const BUFFER_BYTES_MIN = 16 << 10;
/** Allows for a record's objects in a backward read's buffer. */
const RECORD_OVERHEAD_BYTES = 200;
const FIRST_WINDOW = 16;

export function readRanges(ranges: readonly Range[], isReverse: boolean): Chunks {
  const bufferBytes = Math.max(BUFFER_BYTES_MIN, Math.floor(BUFFER_BYTES / ranges.length));
  const sources = ranges.map((range) => {
    const { key, target } = range;
    const scan = (rest = range): Chunks => {
      const all = isReverse ? readBackwards(rest, bufferBytes) : target.readForwards(rest, bufferBytes);
      return withoutErased(key === null ? all : matching(all, key, rest), rest);
    };
    return key === null || key instanceof KeyPrefix ? scan() : target.readKey(range, key, isReverse, scan);
  });
  return sources.length === 1 ? sources[0]! : mergeByTimestamp(sources, isReverse);
}

/** Also leaves out erasure records, and companions unless the range asks for one. */
async function* withoutErased(chunks: Chunks, { from, isLive, key, stop, target, to }: Range): Chunks {
  if (from >= to) return;
  const { erased: view } = target;
  const erased = view.current;
  const startMs = view.nowMs;
  const wantsCompanion = key?.binary.includes(COMPANION_MARK) === true && !(key instanceof KeyPrefix);
  const isHidden = (record: FetchedRecord): boolean =>
    (isInternalRecord(record) && !wantsCompanion) || erased.hides(record.key, record.offset);
  // Before the first read, or a purge in between would hide an erasure whose records that read has.
  if (isLive !== true) await view.catchUp();
  for await (const { partition, records: all } of chunks) {
    if (view.isStale(startMs)) await view.renew();
    const records = all.some(isHidden) ? all.filter((record) => !isHidden(record)) : all;
    if (records.length > 0) yield { partition, records, erased };
    else if (stop.aborted) throw new Stopped();
  }
}

async function* matching(chunks: Chunks, wanted: SearchKey, { stop }: Range): Chunks {
  const { bytes } = wanted;
  const isPrefix = wanted instanceof KeyPrefix;
  const text = Buffer.from(bytes).toString();
  const matches = ({ key }: FetchedRecord): boolean => {
    if (typeof key === "string") return isPrefix ? key.startsWith(text) : key === text;
    return key !== null && Buffer.compare(isPrefix ? key.subarray(0, bytes.length) : key, bytes) === 0;
  };
  for await (const { partition, records: all } of chunks) {
    const records = all.filter(matches);
    if (records.length > 0) yield { partition, records };
    else if (stop.aborted) throw new Stopped();
  }
}

/** A log can only be read forwards, so this reads windows from the end, and sizes them to fit the buffer. */
async function* readBackwards(range: Range, bufferBytes: number): Chunks {
  const { target } = range;
  for (let to = range.to, window = FIRST_WINDOW; ;) {
    const start = range.skipsDeleted ? Math.max(range.from, target.startOffset) : range.from;
    if (to <= start) return;
    const from = Math.max(start, to - window);
    const kept: { readonly records: readonly FetchedRecord[]; readonly bytes: number }[] = [];
    let keptBytes = 0;
    let isWhole = true;
    for await (const { records } of target.readForwards({ ...range, from, to }, bufferBytes)) {
      const bytes = records.reduce((sum, record) => sum + sizeOf(record), 0);
      kept.push({ records, bytes });
      for (keptBytes += bytes; kept.length > 1 && keptBytes > 4 * bufferBytes; isWhole = false) {
        keptBytes -= kept.shift()!.bytes;
      }
    }
    const next = isWhole ? from : kept[0]!.records[0]!.offset;
    window = isWhole && keptBytes < bufferBytes ? 2 * window : to - next;
    to = next;
    for (const { records } of kept.reverse()) yield { partition: target.index, records: records.toReversed() };
  }
}

function sizeOf({ headers, key, value }: FetchedRecord): number {
  const fieldBytes = (key?.length ?? 0) + (value?.length ?? 0) + RECORD_OVERHEAD_BYTES;
  return headers.reduce((sum, header) => sum + (header.value?.length ?? 0), fieldBytes);
}

interface Cursor {
  readonly source: Chunks;
  readonly chunk: Chunk;
  at: number;
}

/** Each partition keeps its own order, even where its timestamps do not rise. */
async function* mergeByTimestamp(sources: readonly Chunks[], isReverse: boolean): Chunks {
  const sign = isReverse ? -1 : 1;
  const isBefore = (one: Cursor, other: Cursor): boolean => {
    const difference = one.chunk.records[one.at]!.timestamp - other.chunk.records[other.at]!.timestamp;
    return sign * (difference || one.chunk.partition - other.chunk.partition) < 0;
  };
  /** The cursor whose record is next comes last. */
  const queue: Cursor[] = [];
  const enqueue = (cursor: Cursor): void => {
    let low = 0;
    let high = queue.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (isBefore(cursor, queue[middle]!)) low = middle + 1;
      else high = middle;
    }
    queue.splice(low, 0, cursor);
  };
  const refill = async (source: Chunks): Promise<void> => {
    const next = await source.next();
    if (next.done !== true) enqueue({ source, chunk: next.value, at: 0 });
  };
  try {
    await allOf(sources.map(refill));
    for (let cursor = queue.pop(); cursor !== undefined; cursor = queue.pop()) {
      const { records } = cursor.chunk;
      const start = cursor.at;
      const rival = queue.at(-1);
      do cursor.at++;
      while (cursor.at < records.length && (rival === undefined || isBefore(cursor, rival)));
      yield { ...cursor.chunk, records: records.slice(start, cursor.at) };
      if (cursor.at < records.length) enqueue(cursor);
      else await refill(cursor.source);
    }
  } finally {
    await Promise.all(sources.map((source) => source.return()));
  }
}
