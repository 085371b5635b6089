/** Users' regular expressions run on RE2, whose time is linear in the text. */
import type * as Re2js from "re2js";
import { writtenOutLength } from "../../../core/base/regex_length.ts";
import { type Budget, excerpt, REGEX_LENGTH_MAX } from "../limits.ts";
import type { Pattern } from "./node.ts";

const compiled = new WeakMap<Pattern, Re2js.RE2JS>();

/** Serves one operation. It charges for compiling even if that was done before, so that verdicts are repeatable. */
export class PatternMatcher {
  readonly #budget: Budget;
  readonly #charged = new Set<Pattern>();

  constructor(budget: Budget) {
    this.#budget = budget;
  }

  matches(pattern: Pattern, text: string): boolean {
    const regex = this.#compile(pattern);
    this.#budget.spend(8 + (regex.programSize() * text.length) / 3);
    return regex.matcher(text).find();
  }

  #compile(pattern: Pattern): Re2js.RE2JS {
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
      compiled.set(pattern, RE2JS.compile(RE2JS.translateRegExp(source)));
      return compiled.get(pattern)!;
    } catch (error) {
      if (!(error instanceof RE2JSException)) throw error;
      const reason = `${excerpt(error.message)}; lookaround and backreferences are not supported`;
      return this.#budget.fail(`the pattern ${excerpt(source)} cannot be checked: ${reason}`);
    }
  }
}
