import { expect, test } from "bun:test";
import { inRounds, ratioOf } from "../../../../bench/pairs.ts";

test("sides alternate, each warms up for as long as it needs, and a run ends when it has enough", async () => {
  const order: string[] = [];
  const samples = await inRounds<string, number>(
    ["a", "b"],
    { rounds: 5, warmRounds: (side) => (side === "a" ? 1 : 2), isEnough: ([first]) => first!.length === 2 },
    (side, round) => Promise.resolve(order.push(`${side}${round}`)),
  );
  expect(order).toEqual(["b-2", "b-1", "a-1", "a0", "b0", "b1", "a1"]);
  expect(samples).toEqual([
    [4, 7],
    [5, 6],
  ]);
});

test("a ratio is the quotient of the medians, and what slows both sides does not widen its interval", () => {
  expect(ratioOf([500, 709, 1100], [490, 993, 1000]).median).toBe(709 / 993);
  expect(ratioOf([2, 20, 200, NaN], [1, 10, 100, 1])).toEqual({ median: 2, low: 2, high: 2, count: 3 });
});
