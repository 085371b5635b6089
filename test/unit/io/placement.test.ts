import { expect, test } from "bun:test";
import { LoadGauge, WritePlacement, ioModeOf, threadCounts } from "../../../engine/io/placement.ts";

test.each([
  ["load", null, 1, 0, 1],
  ["load", null, 2, 0, 2],
  ["load", null, 4, 3, 3],
  ["load", null, 32, 8, 8],
  ["load", 5, 2, 5, 5],
  ["load", 1, 32, 1, 1],
  ["threads", null, 2, 2, 2],
  ["inline", 5, 32, 0, 0],
] as const)("mode %s, num.network.threads %p, %d processors: %d threads for sockets, %d for bulk", (...row) => {
  expect(threadCounts(row[0], row[1], row[2])).toEqual({ forSockets: row[3], forBulk: row[4] });
});

test("sockets spread above 60% of a processor, and gather only below 25%", () => {
  let cpuMs = 0;
  const gauge = new LoadGauge(() => cpuMs);
  gauge.look(0);
  const busy = [50, 70, 30, 20, 50].map((usedMs, window) => {
    cpuMs += usedMs;
    gauge.look(100 * (window + 1));
    return gauge.isBusy;
  });
  expect(busy).toEqual([false, true, true, false, false]);
});

test("an unknown mode is refused", () => {
  expect(() => ioModeOf("fast")).toThrow("give threads or inline");
});

function placementOf(options = {}) {
  return new WritePlacement({ mode: "load", processors: 2, configured: () => null, cpuMs: () => 0, ...options });
}

test("the loop writes only while recent writes vouch for the disk", () => {
  const placement = placementOf();
  expect(placement.isInline(0)).toBe(false);
  placement.wrote(0, 0.1, 1);
  expect([placement.isInline(2), placement.isInline(102)]).toEqual([true, false]);
});

test.each([
  [[120], true],
  [[20, 20, 1, 20], true],
  [[20, 20, 20], false],
  [[600], false],
])("after writes of %j ms, the loop writes: %p", (durations, isInline) => {
  const placement = placementOf();
  for (const ms of [1, ...durations, 1]) placement.wrote(0, ms, 1_000);
  expect(placement.isInline(1_001)).toBe(isInline);
  placement.wrote(0, 1, 3_100);
  expect(placement.isInline(3_101)).toBe(true);
});

test("threads write when num.io.threads is set, and under load where processors are to spare", () => {
  let cpuMs = 0;
  const placements = [{ configured: () => 5 }, { processors: 16, cpuMs: () => cpuMs }, { cpuMs: () => cpuMs }].map(
    placementOf,
  );
  const at = (nowMs: number) =>
    placements.map((placement) => {
      placement.wrote(0, 0.1, nowMs);
      return [placement.isInline(nowMs), placement.threadCount];
    });
  expect(at(0)).toEqual([
    [false, 5],
    [true, 8],
    [true, 2],
  ]);
  cpuMs = 90;
  expect(at(100)).toEqual([
    [false, 5],
    [false, 8],
    [true, 2],
  ]);
});
