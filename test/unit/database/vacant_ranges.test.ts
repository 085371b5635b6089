import { expect, test } from "bun:test";
import { VacantRanges } from "../../../engine/database/keys/vacant_ranges.ts";
import { Chance } from "../../support/chance.ts";

test("it keeps a range for each of many prefixes", () => {
  const vacant = new VacantRanges();
  const prefixes = Array.from({ length: 5_000 }, (_, at) => `${at}/`);
  for (const prefix of prefixes) vacant.add({ from: prefix, to: `${prefix}5` });
  const starts = prefixes.map((from) => vacant.narrow({ from, to: null, isReverse: false })?.from);
  expect(starts).toEqual(prefixes.map((prefix) => `${prefix}5`));
});

test("it skips exactly the keys that were found vacant and not written since, in both directions", () => {
  const chance = new Chance(1);
  const keys = [..."abcdefghijklmnop"];
  const vacant = new VacantRanges();
  const skipped = new Set<string>();
  for (let step = 0; step < 3_000; step++) {
    const at = chance.below(keys.length);
    const key = keys[at]!;
    if (chance.below(3) === 0) {
      const end = at + 1 + chance.below(3);
      vacant.add({ from: key, to: keys[end] ?? null });
      for (const each of keys.slice(at, end)) skipped.add(each);
    } else {
      vacant.occupy(key);
      skipped.delete(key);
    }
    for (const each of keys) {
      const forwards = vacant.narrow({ from: each, to: null, isReverse: false });
      const backwards = vacant.narrow({ from: "", to: `${each}\0`, isReverse: true })!;
      expect([forwards?.from !== each, backwards.to !== `${each}\0`]).toEqual([skipped.has(each), skipped.has(each)]);
      const passed = keys.filter((key) =>
        key >= each ? forwards === null || key < forwards.from : key >= backwards.to!,
      );
      expect(passed.filter((key) => !skipped.has(key))).toEqual([]);
    }
  }
});
