import { expect, test } from "bun:test";
import { LoadGauge, ioModeOf, threadCounts } from "../../../engine/io/placement.ts";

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
