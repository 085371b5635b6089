import { assert } from "../../../../core/base/assert.ts";
import { compileRegex } from "../../../../io/linear_regex.ts";
import type { LinearRegex } from "../../../../io/linear_regex.ts";
import { ErrorCode } from "../../../../core/model/error_code.ts";
import { refuse } from "./plan.ts";
import type { ResolvedRegex } from "./records.ts";
import { sameNames } from "./member.ts";
import type { Topics } from "./topics.ts";

/** INVALID_REGULAR_EXPRESSION unless it can be used. */
export function checkRegex(regex: string): void {
  const compiled = compileRegex(regex);
  if (typeof compiled !== "string") return;
  const shown = regex.slice(0, 200);
  const text = `SubscribedTopicRegex \`${shown}\` is not a valid regular expression: ${compiled}.`;
  refuse(ErrorCode.INVALID_REGULAR_EXPRESSION, text);
}

/**
 * Matches all topics against patterns, one pattern after the other, a slice at a time: thousands of topics,
 * many patterns and slow ones must not hold up everybody else. What is found is as of the moment it began.
 */
export class RegexLookup {
  readonly #regexes: readonly string[];
  readonly #names: readonly string[];
  readonly #version: number;
  readonly #timestampMs: number;
  readonly #isSeen: (topic: string) => boolean;
  readonly #found = new Map<string, ResolvedRegex>();
  /** Of the pattern whose turn it is; null: it has not begun. */
  #matches: LinearRegex | null = null;
  #topics = new Set<string>();
  #next = 0;

  /** Of patterns that `checkRegex` let pass; one in the log that cannot be used here matches nothing. */
  constructor(
    regexes: Iterable<string>,
    topics: Topics,
    nowMs: number,
    isSeen: (topic: string) => boolean = () => true,
  ) {
    this.#isSeen = isSeen;
    this.#regexes = [...regexes];
    this.#names = [...topics.topics()].map(({ name }) => name);
    this.#version = topics.position.offset;
    this.#timestampMs = nowMs;
  }

  /** Goes on until `isTimeUp`, which is asked after every match; true when everything is done. */
  advance(isTimeUp: () => boolean): boolean {
    while (this.#found.size < this.#regexes.length) {
      this.#step();
      if (isTimeUp()) break;
    }
    return this.#found.size === this.#regexes.length;
  }

  /** To compile a pattern takes as long as a slow match. */
  #step(): void {
    const regex = this.#regexes[this.#found.size]!;
    if (this.#matches === null) {
      const compiled = compileRegex(regex);
      this.#matches = typeof compiled === "string" ? () => false : compiled;
    } else if (this.#next < this.#names.length) {
      const name = this.#names[this.#next++]!;
      if (this.#matches(name) && this.#isSeen(name)) this.#topics.add(name);
    }
    if (this.#next < this.#names.length) return;
    const common = { version: this.#version, timestampMs: this.#timestampMs };
    this.#found.set(regex, { topics: this.#topics, ...common });
    this.#matches = null;
    this.#topics = new Set();
    this.#next = 0;
  }

  result(): ReadonlyMap<string, ResolvedRegex> {
    assert(this.#found.size === this.#regexes.length, "a lookup that is not over", this.#found.size);
    return this.#found;
  }
}

export function sameTopics(one: ResolvedRegex | undefined, other: ResolvedRegex): boolean {
  return sameNames(one?.topics ?? new Set(), other.topics);
}
