import { Turn } from "../../io/async/turn.ts";
import type { Clock } from "../../io/clock.ts";
import type { Soon } from "../../io/disk.ts";
import { whenLoaded } from "../../storage/segment/pending_read.ts";
import type { KeyRange, LatestOfKey } from "./index_part.ts";
import type { IndexState } from "./index_state.ts";

/** It is large enough to stay out of the block cache. */
const PAGE_KEYS = 256;

export function askIndex<Result>(ask: () => Result): Soon<Result> {
  return whenLoaded("a key index", ask);
}

/** For background work: all entries of a range, in turns. Rejects with CorruptIndex and DiskFault. */
export async function* storedPages(
  state: IndexState,
  range: KeyRange,
  clock: Clock,
): AsyncGenerator<LatestOfKey[], void, undefined> {
  const turn = new Turn(clock);
  for (let left: KeyRange | null = range; left !== null;) {
    const from: KeyRange = left;
    const { entries, rest } = await askIndex(() => state.storedKeys(from, PAGE_KEYS));
    yield entries;
    left = rest;
    if (turn.isOver) await turn.next();
  }
}
