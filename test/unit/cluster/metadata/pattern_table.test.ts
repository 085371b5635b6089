import { expect, test } from "bun:test";
import { PatternTable, START, WHOLE } from "../../../../engine/server/security/pattern_table.ts";
import { Chance } from "../../../support/chance.ts";

test("a table holds what a map holds, while it grows and names go", () => {
  const chance = new Chance(1);
  const table = new PatternTable();
  const model = new Map<string, number>();
  const anyName = () =>
    Array.from({ length: 1 + chance.below(5) }, () => chance.one(["a", "b", "😀", "x".repeat(15)])).join("");
  for (let step = 0; step < 10_000; step++) {
    const owner = chance.below(4);
    const name = anyName();
    const asked = anyName();
    const bits = chance.is(0.4) ? 0 : 1 << chance.below(32);
    const kind = chance.one([WHOLE, START] as const);
    table.set(owner, name, kind, bits);
    model.set(`${owner} ${kind} ${name}`, bits);
    const own = model.get(`${owner} ${kind} ${asked}`) ?? 0;
    const starts = Array.from(
      { length: asked.length },
      (_, at) => model.get(`${owner} ${START} ${asked.slice(0, at + 1)}`) ?? 0,
    );
    expect(table.get(owner, asked, kind)).toBe(own);
    expect(table.covering(owner, asked, kind, ~0)).toBe(starts.reduce((all, one) => all | one, own));
  }
});
