import { partitionPoint } from "../../core/base/partition_point.ts";
import type { Clock } from "../../io/clock.ts";
import type { Erasures } from "../../storage/erasure/erasures.ts";
import type { Log } from "../../storage/log/log.ts";
import { SearchKey, bytesOf, prefixEnd } from "../keys/index_part.ts";
import type { KeyRange } from "../keys/index_part.ts";
import type { IndexState } from "../keys/index_state.ts";
import { OWN_KEYS, erasedEndOf } from "../keys/own_entries.ts";
import { askIndex, storedPages } from "../keys/stored_pages.ts";
import { Turn } from "../../io/async/turn.ts";

/**
 * Where a log has something to purge: the offset range of each such local segment, and of each such record below
 * them, as its end by its start. Rejects with CorruptIndex and DiskFault.
 */
export async function findErased(
  state: IndexState,
  erasures: Erasures,
  log: Log,
  clock: Clock,
): Promise<Map<number, number>> {
  const found = new Map<number, number>();
  /** Returns where to look next. */
  const note = (offset: number): number => {
    const segments = log.readableSegments;
    const after = partitionPoint(segments.length, (at) => segments[at]!.baseOffset <= offset);
    const end = after === 0 ? offset + 1 : (segments[after]?.baseOffset ?? Infinity);
    if (offset >= log.logStartOffset) found.set(segments[after - 1]?.baseOffset ?? offset, end);
    return end;
  };
  const turn = new Turn(clock);
  for (const range of rangesOf(erasures)) {
    for await (const entries of storedPages(state, range, clock)) {
      for (const [binary] of entries) {
        const to = erasedEndOf(erasures, binary);
        for (let from: number = log.logStartOffset; from < to;) {
          const query = { key: new SearchKey(bytesOf(binary)), from, to, isReverse: false, count: 1 };
          const [location] = (await askIndex(() => state.storedHistory(query))).locations;
          from = location === undefined ? to : note(location.offset);
          if (turn.isOver) await turn.next();
        }
      }
    }
    if (turn.isOver) await turn.next();
  }
  for (const erasure of erasures.notes) if ("key" in erasure) note(erasure.offset);
  return found;
}

function* rangesOf({ hasHashes, notes }: Erasures): Generator<KeyRange, void, undefined> {
  if (hasHashes) {
    yield { from: "", to: OWN_KEYS, isReverse: false };
    return yield { from: prefixEnd(OWN_KEYS)!, to: null, isReverse: false };
  }
  for (const note of notes) {
    if (!("key" in note)) continue;
    // The keys of companions go on with a NUL.
    yield { from: note.key, to: note.isPrefix === true ? prefixEnd(note.key) : `${note.key}\x01`, isReverse: false };
  }
}
