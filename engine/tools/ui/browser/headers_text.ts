import type { NewMessage } from "./api.ts";
import { jsonWords } from "./format.ts";

type Header = NewMessage["headers"][number];

/** An object, or pairs as `consume --json` prints them. `s` is a string, `v` any other scalar. */
const FLAT = /^(?:\{(?:s:[sv],?)*\}|\[(?:\[s,[sv]\],?)*\])$/;

const FORMS = 'name=value, {"name": "value"} or [["name", "value"]]';

/** Parses lines of `name: value` or `name=value`, or JSON. Throws an Error that describes the expected syntax. */
export function parseHeaders(typed: string): Header[] {
  const text = typed.trim();
  if (/^[{[]/.test(text)) return headersOfJson(text);
  // Accept object members that were pasted without their braces.
  if (/^"[^"\n]*"\s*:/.test(text)) return headersOfJson(`{${text.replace(/,$/, "")}}`);
  return text
    .split("\n")
    .filter((line) => line.trim() !== "")
    .map(headerOfLine);
}

/** Splits at the first separator, so a value may contain `:` and `=`. */
function headerOfLine(line: string): Header {
  const at = line.search(/[:=]/);
  if (at < 0) return { key: line.trim(), value: "" };
  const key = line.slice(0, at).trim();
  if (key === "") throw new Error(`The header "${line.trim()}" has no name: write name=value.`);
  return { key, value: line.slice(at + 1).trim() };
}

/** Works on tokens, so that a name may repeat and long numbers keep their digits. */
function headersOfJson(text: string): Header[] {
  const words = jsonWords(text);
  if (words === null) throw new Error(`The headers are not valid JSON: write ${FORMS}.`);
  const isPunctuation = (word: string): boolean => /^[{}[\],:]/.test(word);
  const kindOf = (word: string): string =>
    isPunctuation(word) ? word.replace(/\s/g, "") : word.startsWith('"') ? "s" : "v";
  if (!FLAT.test(words.map(kindOf).join(""))) {
    throw new Error(`A header holds text, with nothing nested: write ${FORMS}.`);
  }
  const scalars = words
    .filter((word) => !isPunctuation(word))
    .map((word) => (word.startsWith('"') || word === "null" ? (JSON.parse(word) as string | null) : word));
  return scalars.flatMap((key, at) => (at % 2 === 0 ? [{ key: key!, value: scalars[at + 1] }] : []));
}
