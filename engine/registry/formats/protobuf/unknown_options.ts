/** Options that no import defines cannot be normalized through their binary form. */
import type { Budget } from "../limits.ts";
import { floatOf, integerOfType } from "./literals.ts";
import { type Option, word } from "./syntax_tree.ts";

/** Spells an option as one assignment for each scalar in it. */
export function flattenedOption({ path, value }: Option, budget: Budget): Option[] {
  for (const name of path) budget.spendOnText(name.length);
  switch (value.kind) {
    case "message":
      if (value.entries.length === 0) return [{ path, value }];
      return value.entries.flatMap(([name, inner]) => flattenedOption({ path: [...path, name], value: inner }, budget));
    case "list":
      return value.items.flatMap((item) => flattenedOption({ path, value: item }, budget));
    case "word":
      return [
        {
          path,
          value: word(
            String(
              integerOfType(value.text, "uint64") ??
                integerOfType(value.text, "int64") ??
                floatOf(value.text) ??
                value.text,
            ),
          ),
        },
      ];
    case "string":
      return [{ path, value }];
  }
}
