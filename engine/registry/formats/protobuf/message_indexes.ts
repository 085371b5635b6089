/**
 * A record names its message by position, and clients disagree on whether a map's entry message takes one. Descriptors
 * list every entry, while Java counts the `message` declarations of the text.
 */
import type { IndexLayout, MapEntries } from "../schema.ts";
import { symbolsOf } from "./symbols.ts";
import type { Message, ProtoFile } from "./syntax_tree.ts";

/** The nested messages in the order of their indexes. */
export function indexedMessages({ messages }: Message, mapEntries: MapEntries): readonly Message[] {
  if (mapEntries === "declared") return messages;
  return [...messages.filter(({ isImplied }) => !isImplied), ...messages.filter(({ isImplied }) => isImplied)];
}

export function layoutOf(file: ProtoFile, mapEntries: MapEntries): Pick<IndexLayout, "shifts" | "isAmbiguous"> {
  const shifts = { declared: shiftsOf(file, "declared"), last: shiftsOf(file, "last") };
  return { shifts: shifts[mapEntries], isAmbiguous: shifts.declared !== shifts.last };
}

function shiftsOf(file: ProtoFile, mapEntries: MapEntries): string {
  const parents = symbolsOf(file).flatMap((symbol) =>
    symbol.kind === "message" && !symbol.message.isMapEntry ? [symbol.message] : [],
  );
  let shifts = "";
  for (const [place, parent] of parents.entries()) {
    let entries = 0;
    for (const { isMapEntry, name } of indexedMessages(parent, mapEntries)) {
      if (isMapEntry) entries++;
      else if (entries > 0) shifts += `${place}.${name}+${entries} `;
    }
  }
  return shifts;
}
