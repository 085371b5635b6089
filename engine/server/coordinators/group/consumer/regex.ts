import { assert } from "../../../../core/base/assert.ts";
import { compileRegex } from "../../../../io/linear_regex.ts";
import type { LinearRegex } from "../../../../io/linear_regex.ts";
import { ErrorCode } from "../../../../core/model/error_code.ts";
import { refuse } from "./plan.ts";
import type { ResolvedRegex } from "./records.ts";
import { sameNames } from "./member.ts";
import type { Topics } from "./topics.ts";
import type { CreatedTopics } from "./created_topics.ts";

/** INVALID_REGULAR_EXPRESSION unless it can be used. */
export function checkRegex(regex: string): void {
  const compiled = compileRegex(regex);
  if (typeof compiled !== "string") return;
  const shown = regex.slice(0, 200);
  const text = `SubscribedTopicRegex \`${shown}\` is not a valid regular expression: ${compiled}.`;
  refuse(ErrorCode.INVALID_REGULAR_EXPRESSION, text);
}

/** The topics whose names a regex matched up to `CreatedTopics.version`, whether a member may see them or not. */
export interface RegexMatches {
  readonly names: ReadonlySet<string>;
  readonly version: number;
}

/** What spares a group's lookups the topics that they have looked at before. */
export interface EarlierLookups {
  /** By regex. */
  readonly matches: ReadonlyMap<string, RegexMatches>;
  readonly created: CreatedTopics;
}

/**
 * Matches topics against patterns, one pattern after the other, a slice at a time: thousands of topics,
 * many patterns and slow ones must not hold up everybody else. What is found is as of the moment it began.
 */
export class RegexLookup {
  /** For later lookups, by regex. */
  readonly matches = new Map<string, RegexMatches>();
  readonly #regexes: readonly string[];
  readonly #topics: Topics;
  readonly #timestampMs: number;
  readonly #isSeen: (topic: string) => boolean;
  readonly #earlier: EarlierLookups | undefined;
  readonly #createdVersion: number;
  readonly #found = new Map<string, ResolvedRegex>();
  /** Of the pattern whose turn it is; null: it has not begun. */
  #steps: Iterator<void> | null = null;

  /** Of patterns that `checkRegex` let pass; one in the log that cannot be used here matches nothing. */
  constructor(
    regexes: Iterable<string>,
    topics: Topics,
    nowMs: number,
    isSeen: (topic: string) => boolean = () => true,
    earlier?: EarlierLookups,
  ) {
    this.#isSeen = isSeen;
    this.#regexes = [...regexes];
    this.#topics = topics;
    this.#timestampMs = nowMs;
    this.#earlier = earlier;
    this.#createdVersion = earlier?.created.version ?? -1;
  }

  /** Goes on until `isTimeUp`, which is asked after every match; true when everything is done. */
  advance(isTimeUp: () => boolean): boolean {
    while (this.#found.size < this.#regexes.length) {
      this.#step();
      if (isTimeUp()) break;
    }
    return this.isOver;
  }

  get isOver(): boolean {
    return this.#found.size === this.#regexes.length;
  }

  #step(): void {
    this.#steps ??= this.#resolve(this.#regexes[this.#found.size]!);
    if (this.#steps.next().done === true) this.#steps = null;
  }

  /** To compile a pattern takes as long as a slow match, so each is a step. */
  *#resolve(regex: string): Generator<void, void, undefined> {
    const compiled = compileRegex(regex);
    const matches: LinearRegex = typeof compiled === "string" ? () => false : compiled;
    const [names, topics] = [new Set<string>(), new Set<string>()];
    for (const name of this.#candidates(regex)) {
      yield;
      if (!matches(name)) continue;
      names.add(name);
      // Asked at every lookup, because ACLs change too.
      if (this.#isSeen(name)) topics.add(name);
    }
    this.matches.set(regex, { names, version: this.#createdVersion });
    this.#found.set(regex, { topics, version: this.#topics.position.offset, timestampMs: this.#timestampMs });
  }

  *#candidates(regex: string): Generator<string, void, undefined> {
    const known = this.#earlier?.matches.get(regex);
    const created = known === undefined ? null : this.#earlier!.created.since(known.version);
    if (created === null) for (const { name } of this.#topics.topics()) yield name;
    else for (const name of [...known!.names, ...created]) if (this.#topics.topic(name) !== undefined) yield name;
  }

  result(): ReadonlyMap<string, ResolvedRegex> {
    assert(this.#found.size === this.#regexes.length, "a lookup that is not over", this.#found.size);
    return this.#found;
  }
}

export function sameTopics(one: ResolvedRegex | undefined, other: ResolvedRegex): boolean {
  return sameNames(one?.topics ?? new Set(), other.topics);
}
