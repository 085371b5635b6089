import { writtenOutLength } from "../core/base/regex_length.ts";
import { re2js } from "./late_packages.ts";

/** Tells whether the whole of a text is what a regular expression describes, in time linear in the text. */
export type LinearRegex = (text: string) => boolean;

/** The longest text that a request or a record has room for: a thousand topics, joined by `|`. */
const NAMES_LENGTH_MAX = 32_767;
/** Other expressions that are longer are not even compiled. */
export const REGEX_LENGTH_MAX = 4096;
/**
 * Instructions of a compiled expression: matching takes steps in proportion to them and to the text. For the
 * worst patterns and the longest topic name this is about 60 ms.
 */
export const REGEX_INSTRUCTIONS_MAX = 4096;
/**
 * Written out, repetitions make a short expression as long as they like, and that takes microseconds for each
 * instruction: beyond this it is not even tried.
 */
const WRITTEN_OUT_MAX = 20_000;
const TOO_COMPLEX = "too complex: repeat less, or subscribe by name";

/**
 * A regular expression of RE2's syntax, which is that of Kafka's brokers: no back references, no lookaround,
 * nothing that could need backtracking; and not larger than the limits above. A text instead says what is
 * wrong with it.
 */
export function compileRegex(pattern: string): LinearRegex | string {
  const names = compileNames(pattern);
  if (names !== null) return names;
  if (pattern.length > REGEX_LENGTH_MAX) return `longer than ${REGEX_LENGTH_MAX} characters`;
  if (writtenOutLength(pattern) > WRITTEN_OUT_MAX) return TOO_COMPLEX;
  const { RE2JS, RE2JSException } = re2js();
  try {
    const regex = RE2JS.compile(pattern);
    if (regex.programSize() > REGEX_INSTRUCTIONS_MAX) return TOO_COMPLEX;
    return (text) => regex.matches(text);
  } catch (error) {
    if (error instanceof RE2JSException) return error.message;
    throw error;
  }
}

/** One group around everything, and its anchors. */
const ENCLOSED = /^\^?\((?:\?:)?(.*)\)\$?$/su;
/** An escaped character, a plain one, the end of a prefix, any character, an anchor or a bar. */
const NAME_PARTS = /\\([!-/:-@[-`{-~])|([^\\.*+?()[\]{}|^$])|(\.\*)(?=\$?(?:\||$))|(\.)|[|^$]/suy;

/**
 * Names and prefixes (`orders.*`), joined by `|`: what long subscriptions consist of. These cannot make the
 * runtime's own expressions go back further than to the last bar, and it compiles thousands in no time. Null:
 * the pattern is another one.
 */
function compileNames(pattern: string): LinearRegex | null {
  if (pattern.length > NAMES_LENGTH_MAX) return null;
  const joined = ENCLOSED.exec(pattern)?.[1] ?? pattern;
  let source = "";
  NAME_PARTS.lastIndex = 0;
  while (NAME_PARTS.lastIndex < joined.length) {
    const part = NAME_PARTS.exec(joined);
    if (part === null) return null;
    const [text, escaped, plain, rest, single] = part;
    const literal = escaped ?? plain;
    if (literal !== undefined) source += `\\u{${literal.codePointAt(0)!.toString(16)}}`;
    else source += rest !== undefined ? "[^\\n]*" : single !== undefined ? "[^\\n]" : text;
  }
  const regex = new RegExp(`^(?:${source})$`, "u");
  return (text) => regex.test(text);
}
