import type { NewHeader as Header } from "./message_api.ts";
import { jsonWords } from "./format.ts";

/** An object, or pairs as `consume --json` prints them. `s` is a string, `v` any other value. */
const FLAT = /^(?:\{(?:s:[sv],?)*\}|\[(?:\[s,[sv]\],?)*\])$/;

const BINARY = "base64";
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
  const tokens = jsonWords(text);
  if (tokens === null) throw new Error(`The headers are not valid JSON: write ${FORMS}.`);
  const words = withBinaryWords(tokens);
  const isPunctuation = (word: string): boolean => /^[{}[\],:]/.test(word);
  const kindOf = (word: string): string =>
    isPunctuation(word) ? word.replace(/\s/g, "") : word.startsWith('"') ? "s" : "v";
  if (!FLAT.test(words.map(kindOf).join(""))) {
    throw new Error(`A header holds text, with nothing nested: write ${FORMS}.`);
  }
  const scalars = words.filter((word) => !isPunctuation(word));
  return scalars.flatMap((key, at) =>
    at % 2 === 0 ? [{ key: JSON.parse(key) as string, ...valueOf(scalars[at + 1]) }] : [],
  );
}

/** Replaces the five tokens of each nested `{"base64": "..."}` with one word. */
function withBinaryWords(tokens: readonly string[]): string[] {
  const words = [tokens[0]];
  for (let at = 1; at < tokens.length; at++) {
    const isBinary =
      tokens.slice(at, at + 3).join("") === '{"base64":' && tokens[at + 3].startsWith('"') && tokens[at + 4] === "}";
    words.push(isBinary ? BINARY + tokens[at + 3] : tokens[at]);
    if (isBinary) at += 4;
  }
  return words;
}

function valueOf(word: string): Omit<Header, "key"> {
  if (word.startsWith(BINARY)) return { value: JSON.parse(word.slice(BINARY.length)) as string, isBase64: true };
  return { value: word.startsWith('"') || word === "null" ? (JSON.parse(word) as string | null) : word };
}
