import { ErrorCode } from "../../../core/model/error_code.ts";
import { KafkaError } from "../../../core/model/errors.ts";
import { Turn } from "../../../io/async/turn.ts";
import type { SearchKey } from "../keys/index_part.ts";
import type { FetchWish } from "../keys/record_fetcher.ts";
import type { Chunks, Range } from "./range.ts";

const FIRST_PAGE_RECORDS = 16;
const PAGE_RECORDS_MAX = 1_024;

/** Reads the records of one key through the index, a page at a time. */
export async function* readKey(range: Range, key: SearchKey, isReverse: boolean): Chunks {
  const { skipsDeleted, target } = range;
  const { index: partition, log } = target.partition;
  const wish: FetchWish = { wantsText: range.wantsText === true, upcoming: [] };
  const turn = new Turn(target.machine.clock);
  const missed = (offset: number): void => {
    if (isReverse || skipsDeleted) return;
    throw new KafkaError(
      ErrorCode.OFFSET_OUT_OF_RANGE,
      `offset ${offset} of ${target.name} was deleted during the read`,
    );
  };
  for (let { from, to } = range, count = FIRST_PAGE_RECORDS; from < to; count = Math.min(PAGE_RECORDS_MAX, 4 * count)) {
    const query = { key, from, to, isReverse, count };
    const { forgottenBelow, locations } = await target.withIndex((index) => index.history(query));
    if (from < forgottenBelow) missed(from);
    for (const location of locations) {
      const fetched = target.withIndex((index) => index.fetch(location, wish));
      const record = fetched instanceof Promise ? await fetched : fetched;
      if (record !== null) yield { partition, records: [record] };
      else if (location.offset < log.logStartOffset) missed(location.offset);
      if (turn.isOver) await turn.next();
    }
    if (locations.length < count) return;
    if (isReverse) to = locations.at(-1)!.offset;
    else from = locations.at(-1)!.offset + 1;
  }
}
