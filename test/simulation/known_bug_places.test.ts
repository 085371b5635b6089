/** known_bugs.test.ts is too slow for every run, so this notices at once when a change moves a planted line. */
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { KNOWN_BUGS } from "./known_bugs.ts";

test("the line that each known bug replaces is in its file once", () => {
  const places = Object.values(KNOWN_BUGS).flatMap((bug) => [bug, bug.also ?? []].flat());
  const sourceOf = (file: string) => readFileSync(join(import.meta.dir, "../..", file), "utf8");
  expect(places.filter(({ file, right }) => sourceOf(file).split(right).length !== 2)).toEqual([]);
});
