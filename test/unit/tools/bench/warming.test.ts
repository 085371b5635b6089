import { expect, test } from "bun:test";
import { isWarm } from "../../../../engine/tools/bench/jit_warm_up.ts";

const times = (byThread: Record<string, number>) => new Map(Object.entries(byThread));

test("a broker is warm when its compilers took a twentieth of a processor at most", () => {
  expect(isWarm(times({ 1: 9_000, 2: 500 }), times({ 1: 9_100, 2: 550 }), 3_000)).toBe(true);
  expect(isWarm(times({ 1: 9_000, 2: 500 }), times({ 1: 9_100, 2: 560 }), 3_000)).toBe(false);
});

test("a compiler that has ended does not hide the work of a new one", () => {
  expect(isWarm(times({ 1: 9_000 }), times({ 3: 400 }), 3_000)).toBe(false);
});
