/** Expressions of clients: what is refused, and how soon. */
import { expect, spyOn, test } from "bun:test";
import { createRequire } from "node:module";
import { compileRegex } from "../../../engine/io/linear_regex.ts";
import { Chance } from "../../support/chance.ts";

test("describes whole texts", () => {
  for (const [pattern, text, isMatch] of [
    ["orders", "orders", true],
    ["order", "orders", false],
    ["(?i)a{2}[0-9]{1,3}", "AA17", true],
    ["[]a]{2}|\\x{62}{1000}", "]a", true],
    ["\\Qa{1000}\\E", "a{1000}", true],
    ["(?:(?:a{10}){10}){10}", "a".repeat(1000), true],
    [Array.from({ length: 300 }, (_, index) => `topic-${index}`).join("|"), "topic-299", true],
  ] as const) {
    const matches = compileRegex(pattern);
    expect(typeof matches).toBe("function");
    if (typeof matches === "function") expect([pattern, matches(text)]).toEqual([pattern, isMatch]);
  }
});

test("does not even try to compile what would take long", () => {
  const { RE2JS } = createRequire(import.meta.url)("re2js") as typeof import("re2js");
  const compile = spyOn(RE2JS, "compile");
  for (const pattern of [
    `(?:${"a".repeat(1000)}){1000}`,
    `(${"[^a]".repeat(500)}){2,1000}`,
    "\\pL{1000}".repeat(400),
    "(?i:a{1000}|b)".repeat(200),
  ]) expect(compileRegex(pattern)).toStartWith("too complex");
  expect(compile).not.toHaveBeenCalled();
  compile.mockRestore();
});

test("answers in one go, whatever is left open", () => {
  for (const part of ["\\\\a", "[", "[:a:", "(?", "(", "{1"]) {
    expect(compileRegex(`[${part.repeat(600)}`)).toBeString();
    expect(compileRegex(part.repeat(600))).toBeDefined();
  }
});

function compiled<Regex>(compile: () => Regex): Regex | null {
  try {
    return compile();
  } catch {
    return null; // not of this syntax
  }
}

/** What whole texts these describe, as RE2 itself sees it: names take another way. */
test("joined names, prefixes and whatever looks like them match as ever", () => {
  const { RE2JS } = createRequire(import.meta.url)("re2js") as typeof import("re2js");
  const chance = new Chance(7).below;
  const parts = ["a", "b", ".", ".*", "\\.", "\\|", "|", "^", "$", "(", ")", "(?:", "-", "\u{1f600}", "\n", "\\-", "_", "+", "\\a"];
  const texts = ["", "a", "b", "ab", "a.b", "a|b", "a-b", "aa", "a\u{1f600}", "a\nb", "\n", "a_b", "(a", "ba", "a\r"];
  for (let round = 0; round < 1000; round++) {
    const pattern = Array.from({ length: 1 + chance(7) }, () => parts[chance(parts.length)]).join("");
    const ours = compileRegex(pattern);
    const theirs = compiled(() => RE2JS.compile(pattern));
    const seen = texts.map((text) => typeof ours === "string" ? null : ours(text));
    expect([pattern, seen]).toEqual([pattern, texts.map((text) => theirs?.matches(text) ?? null)]);
  }
});

test("takes a subscription to a thousand topics, and refuses what is longer than any request", () => {
  const names = (count: number): string[] =>
    Array.from({ length: count }, (_, index) => `com.example.orders.v${index}`);
  for (const around of [(all: string) => all, (all: string) => `^(${all})$`, (all: string) => `(?:${all})`]) {
    const matches = compileRegex(around(names(1000).join("|")));
    expect(typeof matches).toBe("function");
    if (typeof matches !== "function") continue;
    const found = ["com.example.orders.v999", "com.example.orders.v1000", "com.example.orders.v"].map(matches);
    expect(found).toEqual([true, false, false]);
  }
  expect(compileRegex(`prefix-(${names(100).join("|")})`)).toBeFunction();
  expect(compileRegex(names(2000).join("|"))).toBe("longer than 4096 characters");
});
