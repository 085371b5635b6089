/** Karapace stores a descriptor's map as a repeated field of a nested entry message without the option `map_entry`. */
import type { LinkedProto } from "./linker.ts";
import { symbolsOf } from "./symbols.ts";
import { type Message, mapEntryName } from "./syntax_tree.ts";

/** The messages that are map entries in all but that option. Their data is the same as that of a map. */
export function unmarkedMapEntries({ root, symbols }: LinkedProto): Message[] {
  const fields = symbolsOf(root).flatMap((symbol) =>
    symbol.kind === "message" ? symbol.message.fields.map((field) => ({ field, outer: symbol.fullName })) : [],
  );
  const uses = Map.groupBy(fields, ({ field }) => symbols.typeOf(field));
  return [...uses].flatMap(([type, [use, ...others]]) => {
    if (type?.kind !== "message" || type.message.isMapEntry || others.length > 0) return [];
    const { field, outer } = use!;
    const isNamedSo =
      field.label === "repeated" && !field.isGroup && type.fullName === `${outer}.${mapEntryName(field.name)}`;
    return isNamedSo && hasEntryShape(type.message) ? [type.message] : [];
  });
}

function hasEntryShape({ enums, fields, messages, oneofs }: Message): boolean {
  const shape = fields.map(({ label = "optional", name, number }) => `${label} ${name} ${number}`).join();
  return shape === "optional key 1,optional value 2" && enums.length + messages.length + oneofs.length === 0;
}
