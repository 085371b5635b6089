import { expect, test } from "bun:test";
import { ProbeCounts } from "./probe_counts.ts";

test("a campaign misses a probe only if it is large enough and no run has reached it", () => {
  const counts = new ProbeCounts();
  for (let seed = 1; seed < 120; seed++) counts.add(new Set());
  expect(counts.missed()).toEqual([]);
  counts.add(new Set(["follower restarts its log"]));
  expect(counts.missed()).toContain("batch written without staging");
  expect(counts.missed()).not.toContain("follower restarts its log");
  expect(counts.missed()).not.toContain("repair copies whole segments");
});
