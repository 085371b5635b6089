/** A rebalance's throttle entries, and the rate that its copies need. */
import { expect, test } from "bun:test";
import { neededRate } from "../../../../engine/cluster/balance/copy_pace.ts";
import { throttledList } from "../../../../engine/cluster/balance/throttles.ts";

const MOVES = [0, 7].map((partition) => ({ topic: "t", partition, from: [1, 2], to: [1, 4], bytes: 0 }));

test.each(["", "*", "0:4", "3:1,7:4"])("an operator's list %p is restored", (list) => {
  const during = throttledList(list, MOVES, "command");
  expect(during.split(",")).toEqual(list === "*" ? ["*"] : expect.arrayContaining(["0:4", "7:4"]));
  expect(throttledList(during, MOVES, "command")).toBe(during);
  expect(throttledList(during, [], "controller")).toBe(list);
});

test("the rate is raised only for copies that do not gain on their producers", () => {
  const at = (sourceBytes: number, copiedBytes: number) => new Map([["t-0", { sourceBytes, copiedBytes }]]);
  expect(neededRate(100, at(9_000, 0), at(9_100, 1_000), 10_000)).toBe(100);
  expect(neededRate(100, at(9_000, 0), at(9_000, 0), 10_000)).toBe(100);
  expect(neededRate(100, at(9_000, 0), at(12_000, 1_000), 10_000)).toBe(600);
  expect(neededRate(100, at(9_000, 2_000), at(9_000, 500), 10_000)).toBe(200);
});
