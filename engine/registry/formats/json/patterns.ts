/** Users' regular expressions run on RE2, whose time is linear in the text. */
import type * as Re2js from "re2js";
import { writtenOutLength } from "../../../core/base/regex_length.ts";
import { type Budget, excerpt, REGEX_LENGTH_MAX } from "../limits.ts";
import type { Pattern } from "./node.ts";

/** A text matches a pattern if each of its conditions gives the expected result. */
interface Condition {
  readonly regex: Re2js.RE2JS;
  readonly expected: boolean;
}

/** A string says why RE2 cannot run the pattern. */
const compiled = new WeakMap<Pattern, readonly Condition[] | string>();
const TOKENS = /\\.|\[(?:\\.|[^\]\\])*\]?|./gs;

/** Serves one operation. It charges for compiling even if that was done before, so that verdicts are repeatable. */
export class PatternMatcher {
  readonly #budget: Budget;
  readonly #charged = new Set<Pattern>();

  constructor(budget: Budget) {
    this.#budget = budget;
  }

  matches(pattern: Pattern, text: string): boolean {
    const result = this.tryMatch(pattern, text);
    if (typeof result === "boolean") return result;
    const reason = `${excerpt(result)}; backreferences are not supported, nor lookaround except after a leading ^`;
    return this.#budget.fail(`the pattern ${excerpt(pattern.source)} cannot be checked: ${reason}`);
  }

  /** Returns the reason if the pattern cannot be checked. */
  tryMatch(pattern: Pattern, text: string): boolean | string {
    const conditions = this.#compile(pattern);
    this.#budget.spend(1);
    if (typeof conditions === "string") return conditions;
    return conditions.every(({ expected, regex }) => {
      this.#budget.spend(7 + (regex.programSize() * text.length) / 3);
      return regex.matcher(text).find() === expected;
    });
  }

  #compile(pattern: Pattern): readonly Condition[] | string {
    const { source } = pattern;
    if (!this.#charged.has(pattern)) {
      const length = source.length > REGEX_LENGTH_MAX ? Infinity : writtenOutLength(source);
      if (length > REGEX_LENGTH_MAX) {
        this.#budget.fail(
          `the pattern ${excerpt(source)} exceeds the limit of ${REGEX_LENGTH_MAX} characters with its repetitions`,
        );
      }
      // A Unicode class expands to hundreds of ranges, and ignoring case visits each character of a range.
      const expansions =
        source.split(/\\[pP]/).length - 1 + (/\(\?[a-zA-Z-]*i/.test(source) ? 100 * source.split("[").length : 0);
      this.#budget.spend(200 + 30 * (length + source.length) + 2000 * expansions);
      this.#charged.add(pattern);
    }
    if (compiled.has(pattern)) return compiled.get(pattern)!;
    const { RE2JS, RE2JSException } = require("re2js") as typeof Re2js;
    try {
      const conditions = splitLookaheads(source).map(([part, expected]) => ({
        regex: RE2JS.compile(RE2JS.translateRegExp(part)),
        expected,
      }));
      compiled.set(pattern, conditions);
    } catch (error) {
      if (!(error instanceof RE2JSException)) throw error;
      compiled.set(pattern, error.message);
    }
    return compiled.get(pattern)!;
  }
}

/** RE2 has no lookahead, but one at the start of the text is equivalent to a separate anchored match. */
function splitLookaheads(source: string): [source: string, expected: boolean][] {
  if (!source.startsWith("^(?")) return [[source, true]];
  const parts: [string, boolean][] = [];
  let start = 1;
  let depth = 0;
  for (const { 0: token, index } of source.matchAll(TOKENS)) {
    if (token === "|" && depth === 0) return [[source, true]];
    if (token === "(") depth++;
    if (token !== ")" || --depth > 0) continue;
    const opening = source.slice(start, start + 3);
    if ((opening !== "(?=" && opening !== "(?!") || /[*+?{]/.test(source[index + 1] ?? "")) continue;
    parts.push([`^(?:${source.slice(start + 3, index)})`, opening === "(?="]);
    start = index + 1;
  }
  return [...parts, [`^${source.slice(start)}`, true]];
}
