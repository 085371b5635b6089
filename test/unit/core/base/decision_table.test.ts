/** Decision tables: selecting the matching row, and detecting uncovered or ambiguous combinations. */
import { describe, expect, test } from "bun:test";
import { decide, oddCombinations } from "../../../../engine/core/base/decision_table.ts";
import type { Row } from "../../../../engine/core/base/decision_table.ts";

interface Weather extends Readonly<Record<string, boolean>> {
  readonly isWet: boolean;
  readonly isWarm: boolean;
}

const TABLE: readonly Row<string, Weather>[] = [
  { name: "rain", when: { isWet: true } },
  { name: "sun", when: { isWet: false, isWarm: true } },
  { name: "frost", when: { isWet: false, isWarm: false } },
];

describe("decision tables", () => {
  test("the row that holds is chosen, whatever a row leaves out", () => {
    expect(decide(TABLE, { isWet: true, isWarm: false })).toBe("rain");
    expect(decide(TABLE, { isWet: false, isWarm: true })).toBe("sun");
  });

  test("a whole table has no odd combination", () => {
    expect(oddCombinations(TABLE)).toEqual([]);
  });

  test("a forgotten combination and a doubled one are found", () => {
    expect(oddCombinations(TABLE.slice(0, 2))).toEqual([{ facts: { isWet: false, isWarm: false }, rows: [] }]);
    const doubled = [...TABLE, { name: "snow", when: { isWet: true, isWarm: false } }];
    expect(oddCombinations(doubled).map(({ rows }) => rows)).toEqual([["rain", "snow"]]);
  });
});
