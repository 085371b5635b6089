import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import { Turn } from "../../io/async/turn.ts";
import type { OpenPartition } from "../open_partition.ts";
import type { FetchedRecord } from "../records.ts";
import type { HistoryQuery } from "./index_part.ts";
import type { FetchWish } from "./record_fetcher.ts";

const FIRST_PAGE_RECORDS = 16;
const PAGE_RECORDS_MAX = 1_024;

export interface KeyRead extends Omit<HistoryQuery, "count"> {
  /** Whether the read skips records that are deleted before it reaches them, instead of failing. */
  readonly skipsDeleted: boolean;
  readonly wantsText: boolean;
}

/** Reads the records of one key through the index, a page at a time. */
export async function* readKey(target: OpenPartition, read: KeyRead): AsyncGenerator<FetchedRecord, void, undefined> {
  const { isReverse, key, skipsDeleted, wantsText } = read;
  const { log } = target.partition;
  const wish: FetchWish = { wantsText, upcoming: [] };
  const turn = new Turn(target.machine.clock);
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
    for (const location of locations) {
      // An erasure may have come since the page.
      if (location.offset < (target.indexInUse?.state?.erasedEndOf(key.binary) ?? 0)) continue;
      const fetched = target.withIndex((index) => index.fetch(location, wish));
      const record = fetched instanceof Promise ? await fetched : fetched;
      if (record !== null) yield record;
      else if (location.offset < log.logStartOffset) missed(location.offset);
      if (turn.isOver) await turn.next();
    }
    if (locations.length < count) return;
    if (isReverse) to = locations.at(-1)!.offset;
    else from = locations.at(-1)!.offset + 1;
  }
}
