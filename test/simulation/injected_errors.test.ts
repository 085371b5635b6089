import { expect, test } from "bun:test";
import { ClusterHarness } from "./cluster_harness.ts";

test("an injected error explains only that error, on that machine, in a process that was exposed to it", () => {
  const harness = new ClusterHarness(1, 2);
  const { injected } = harness.node(1);
  const full = "write /data/t-0: ENOSPC";
  expect(injected.explains(full)).toBe(false);
  harness.node(1).limitDisk(1 << 30);
  harness.restart(1);
  harness.node(1).limitDisk(Infinity);
  expect([full, "sync /data/t-0: EIO", "no controller responds"].map((message) => injected.explains(message))).toEqual([
    true,
    false,
    false,
  ]);
  expect(harness.node(2).injected.explains(full)).toBe(false);
  harness.restart(1);
  expect(injected.explains(full)).toBe(false);
});
