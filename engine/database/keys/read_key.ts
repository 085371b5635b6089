import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import { Turn } from "../../io/async/turn.ts";
import type { OpenPartition } from "../open_partition.ts";
import type { FetchedRecord } from "../records.ts";
import type { HistoryQuery, LatestOfKey } from "./index_part.ts";

const FIRST_PAGE_RECORDS = 16;
const PAGE_RECORDS_MAX = 1_024;
const CHUNK_RECORDS_MAX = 256;
const CHUNK_BYTES = 256 << 10;

export interface KeyRead extends Omit<HistoryQuery, "count"> {
  /** Whether the read skips records that are deleted before it reaches them, instead of failing. */
  readonly skipsDeleted: boolean;
  readonly wantsText: boolean;
}

/** Reads the records of one key through the index. Its arrays grow, so that a reader who wants one pays for one. */
export async function* readKey(target: OpenPartition, read: KeyRead): AsyncGenerator<FetchedRecord[], void, undefined> {
  const { isReverse, key, skipsDeleted, wantsText } = read;
  const { log } = target.partition;
  const turn = new Turn(target.machine.clock);
  let chunkRecords = 1;
  const missed = (offset: number): void => {
    if (isReverse || skipsDeleted) return;
    throw new KafkaError(
      ErrorCode.OFFSET_OUT_OF_RANGE,
      `offset ${offset} of ${target.name} was deleted during the read`,
    );
  };
  for (let { from, to } = read, count = FIRST_PAGE_RECORDS; from < to; count = Math.min(PAGE_RECORDS_MAX, 4 * count)) {
    const query = { key, from, to, isReverse, count };
    const { forgottenBelow, locations } = await target.withIndex((index) => index.history(query));
    if (from < forgottenBelow) missed(from);
    const upcoming = locations.map((location): LatestOfKey => [key.binary, location]).reverse();
    for (; upcoming.length > 0; chunkRecords = Math.min(CHUNK_RECORDS_MAX, 2 * chunkRecords)) {
      // An erasure may have come since the page.
      const erasedEnd = target.indexInUse?.state?.erasedEndOf(key.binary) ?? 0;
      const records = [] as FetchedRecord[];
      const wish = { wantsText, upcoming };
      try {
        for (let bytes = 0; upcoming.length > 0 && records.length < chunkRecords && bytes < CHUNK_BYTES;) {
          const location = upcoming.pop()![1];
          if (location.offset < erasedEnd) continue;
          const fetched = target.withIndex((index) => index.fetch(location, wish));
          const record = fetched instanceof Promise ? await fetched : fetched;
          if (record !== null) records.push(record);
          else if (location.offset < log.logStartOffset) missed(location.offset);
          bytes += location.length || (record?.value?.length ?? 0);
          if (location.length === 0 && turn.isOver) break;
        }
      } finally {
        // The records before a failure are delivered first.
        if (records.length > 0) yield records;
      }
      if (turn.isOver) await turn.next();
    }
    if (locations.length < count) return;
    if (isReverse) to = locations.at(-1)!.offset;
    else from = locations.at(-1)!.offset + 1;
  }
}
