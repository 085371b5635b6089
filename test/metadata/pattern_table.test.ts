import { expect, test } from "bun:test";
import { PatternTable } from "../../engine/metadata/pattern_table.ts";
import { Chance } from "../support/chance.ts";

test("a table holds what a map holds, while it grows and names go", () => {
  const chance = new Chance(1);
  const [table, model] = [new PatternTable(), new Map<string, number>()];
  const anyName = () => Array.from({ length: 1 + chance.below(5) }, () => chance.one(["a", "b", "😀", "x".repeat(15)])).join("");
  for (let step = 0; step < 10_000; step++) {
    const [owner, name, asked] = [chance.below(4), anyName(), anyName()];
    const bits = chance.is(0.4) ? 0 : 1 << chance.below(32);
    table.set(owner, name, bits);
    model.set(`${owner} ${name}`, bits);
    const starts = Array.from({ length: asked.length }, (_, at) => model.get(`${owner} ${asked.slice(0, at + 1)}`) ?? 0);
    expect(table.get(owner, asked)).toBe(starts.at(-1)!);
    expect(table.ofStarts(owner, asked, ~0)).toBe(starts.reduce((all, one) => all | one));
  }
});
