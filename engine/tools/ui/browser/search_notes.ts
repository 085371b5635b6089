/** What a search or an export has left out. */
import type { SearchRange } from "./message_api.ts";
import { count, counted } from "./format.ts";
import { notice } from "./parts.ts";
import type { Child } from "./dom.ts";

const NOTES_SHOWN = 5;

export function offsetsIn(ranges: readonly SearchRange[]): number {
  return ranges.reduce((sum, { from, to }) => sum + to - from, 0);
}

/** `asked` is the `rest` of the request. */
export function skipNotes(skipped: readonly number[], asked: readonly SearchRange[] | null): string[] {
  const ranges = new Map(asked?.map((range) => [range.partition, range]));
  return skipped.map((partition) => {
    const range = ranges.get(partition);
    const part = range === undefined ? "" : ` from offset ${range.from} to ${range.to - 1}`;
    return `partition ${partition} is skipped${part}: no leader responds`;
  });
}

export function warnings(notes: Iterable<string>): Child {
  const all = [...notes];
  const more = all.length - NOTES_SHOWN;
  return [
    all.slice(0, NOTES_SHOWN).map((note) => notice("warn", note)),
    more > 0 && notice("warn", `Showing ${count(NOTES_SHOWN)} of ${counted(all.length, "warning")}.`),
  ];
}
