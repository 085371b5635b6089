import type { Budget } from "../limits.ts";
import { floatOf, floatWord, integerOfType } from "./literals.ts";
import type { Symbols } from "./symbols.ts";
import { type Constant, type Field, optionNamed, word } from "./syntax_tree.ts";

/** The field's default in its canonical spelling. Undefined if it has none, or one that does not fit its type. */
export function defaultOf(field: Field, symbols: Symbols, budget: Budget): Constant | undefined {
  const value = optionNamed(field, "default");
  if (value === undefined || field.label === "repeated") return undefined;
  if (field.type === "string" || field.type === "bytes") return value.kind === "string" ? value : undefined;
  const type = symbols.typeOf(field);
  if (value.kind !== "word" || type?.kind === "message") return undefined;
  if (type !== undefined) {
    budget.spend(type.enum.values.length / 8);
    return type.enum.values.some(({ name }) => name === value.text) ? value : undefined;
  }
  if (field.type === "bool") return value.text === "true" || value.text === "false" ? value : undefined;
  const isFloat = field.type === "float" || field.type === "double";
  const number = isFloat ? floatOf(value.text) : integerOfType(value.text, field.type);
  if (number === null) return undefined;
  return word(typeof number === "number" ? floatWord(number) : String(number));
}
