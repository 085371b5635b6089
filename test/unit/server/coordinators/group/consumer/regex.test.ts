/** Patterns matched a slice at a time. */
import { expect, test } from "bun:test";
import { RegexLookup } from "../../../../../../engine/server/coordinators/group/consumer/regex.ts";
import type { Topics } from "../../../../../../engine/server/coordinators/group/consumer/topics.ts";

function topicsNamed(names: readonly string[]): Topics {
  return { topics: () => names.map((name) => ({ name })), position: { offset: 7 } } as unknown as Topics;
}

test("finds the same in one slice and in many", () => {
  const names = Array.from({ length: 40 }, (_, index) => `t${index}`);
  const topics = topicsNamed(names);
  const regexes = ["t1.*", "t[0-4]", "(", "none"];
  const whole = new RegexLookup(regexes, topics, 5);
  expect(whole.advance(() => false)).toBe(true);
  const sliced = new RegexLookup(regexes, topics, 5);
  while (!sliced.advance(() => true));
  expect(sliced.result()).toEqual(whole.result());
  expect([...whole.result()].map(([regex, { topics: found }]) => [regex, found.size])).toEqual([
    ["t1.*", 11],
    ["t[0-4]", 5],
    ["(", 0],
    ["none", 0],
  ]);
  const nothing = new RegexLookup(["a", "b"], topicsNamed([]), 5);
  while (!nothing.advance(() => true));
  expect(nothing.result().size).toBe(2);
});

/** One may take tens of milliseconds. */
test("gives way after each match", () => {
  const names = Array.from({ length: 16 }, (_, index) => `${"a".repeat(240)}${index}`);
  const lookup = new RegexLookup(["(?:a?){800}a{800}", "b.*"], topicsNamed(names), 5);
  let slices = 1;
  while (!lookup.advance(() => true)) slices++;
  expect(slices).toBeGreaterThanOrEqual(2 * names.length);
});
