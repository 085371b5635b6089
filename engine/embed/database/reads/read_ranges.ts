/** Reads ranges forwards or backwards. */
import type { FetchedRecord } from "../record_format.ts";
import type { Chunk, Chunks, Range } from "./range.ts";
import { readKey } from "./read_key.ts";

/** The read buffers of all partitions of one read. */
const BUFFER_BYTES = 1 << 20;
const BUFFER_BYTES_MIN = 16 << 10;
/** Allows for a record's objects in a backward read's buffer. */
const RECORD_OVERHEAD_BYTES = 200;
const FIRST_WINDOW = 16;

export function readRanges(ranges: readonly Range[], isReverse: boolean): Chunks {
  const bufferBytes = Math.max(BUFFER_BYTES_MIN, Math.floor(BUFFER_BYTES / ranges.length));
  const sources = ranges.map((range) => {
    if (range.key !== null) return readKey(range, range.key, isReverse);
    return isReverse ? readBackwards(range, bufferBytes) : readForwards(range, bufferBytes);
  });
  return sources.length === 1 ? sources[0]! : mergeByTimestamp(sources, isReverse);
}

async function* readForwards(range: Range, bufferBytes: number): Chunks {
  const { from, reader, skipsDeleted, target, to, wantsText = false } = range;
  if (from >= to) return;
  const maxBytes = Math.min(bufferBytes, Math.max(BUFFER_BYTES_MIN, (to - from) * 1_024));
  const onOutOfRange = skipsDeleted ? "earliest" : "error";
  const options = { from, maxBytes, onOutOfRange, isolation: "committed" } as const;
  for await (const all of wantsText ? reader.textsTogether(options) : reader.recordsTogether(options, false)) {
    const lastOffset = all.at(-1)!.offset;
    const records = lastOffset < to ? all : all.filter(({ offset }) => offset < to);
    if (records.length > 0) yield { partition: target.partition.index, records };
    if (lastOffset >= to - 1) return;
  }
}

/** A log can only be read forwards, so this reads windows from the end, and sizes them to fit the buffer. */
async function* readBackwards(range: Range, bufferBytes: number): Chunks {
  const { partition } = range.target;
  for (let to = range.to, window = FIRST_WINDOW; ;) {
    const start = range.skipsDeleted ? Math.max(range.from, partition.log.logStartOffset) : range.from;
    if (to <= start) return;
    const from = Math.max(start, to - window);
    const kept: { readonly records: readonly FetchedRecord[]; readonly bytes: number }[] = [];
    let [keptBytes, isWhole] = [0, true];
    for await (const { records } of readForwards({ ...range, from, to }, bufferBytes)) {
      const bytes = records.reduce((sum, record) => sum + sizeOf(record), 0);
      kept.push({ records, bytes });
      for (keptBytes += bytes; kept.length > 1 && keptBytes > 4 * bufferBytes; isWhole = false) {
        keptBytes -= kept.shift()!.bytes;
      }
    }
    const next = isWhole ? from : kept[0]!.records[0]!.offset;
    window = isWhole && keptBytes < bufferBytes ? 2 * window : to - next;
    to = next;
    for (const { records } of kept.reverse()) yield { partition: partition.index, records: records.toReversed() };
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
    let [low, high] = [0, queue.length];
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
    for (const source of sources) await refill(source);
    for (let cursor = queue.pop(); cursor !== undefined; cursor = queue.pop()) {
      const { partition, records } = cursor.chunk;
      const [start, rival] = [cursor.at, queue.at(-1)];
      do cursor.at++;
      while (cursor.at < records.length && (rival === undefined || isBefore(cursor, rival)));
      yield { partition, records: records.slice(start, cursor.at) };
      if (cursor.at < records.length) enqueue(cursor);
      else await refill(cursor.source);
    }
  } finally {
    await Promise.all(sources.map((source) => source.return()));
  }
}
