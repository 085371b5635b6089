import { expect, test } from "bun:test";
import { HEAVY_LOAD, SCALED, WEAK, loadVolumes, scaledStalls } from "./volumes.ts";
import { Ward } from "./ward.ts";

test.each([
  ["equal volumes", [WEAK, WEAK, WEAK]],
  ["volumes that differ by a fifth", [1.2 * WEAK, 1.2 * WEAK, WEAK]],
])(
  "an hour of overload removes nobody from an ISR: %s",
  (_, volumes) => {
    using _stalls = scaledStalls();
    const ward = new Ward({
      ...SCALED,
      seed: 1,
      properties: { "log.retention.check.interval.ms": "10000", "log.segment.delete.delay.ms": "1000" },
      topicConfigs: { "retention.bytes": "4000000", "segment.bytes": "2000000" },
    });
    loadVolumes(ward, volumes, HEAVY_LOAD);
    ward.advance(3_600_000);
    expect(ward.changes).toEqual([]);
    expect(ward.longestWaitMs(ward.nowMs - 5_000)).toBeWithin(200, 5_000);
  },
  900_000,
);
