/** The statistics of `millrace bench compare`: medians of pairs, their intervals, and what does not count. */
import { describe, expect, test } from "bun:test";
import { warningLines } from "../../../../engine/tools/bench/report_compare.ts";
import { compareSides, reasonToThrowOut } from "../../../../engine/tools/bench/compare.ts";
import type { SideIndex, Slice } from "../../../../engine/tools/bench/compare.ts";
import type { LoadResult } from "../../../../engine/tools/bench/load_result.ts";
import { DEFAULT_PLANS } from "../../../../engine/tools/bench/plan.ts";
import { medianRatio, quantile, seededRandom } from "../../../../engine/tools/bench/statistics.ts";
import { loadResult } from "./load_results.ts";

const RULE = { stealShareMax: 0.01, foreignShareMax: 0.12, slowerShareMax: 0.25 };

describe("the median ratio", () => {
  test("is that of the pairs, not of the medians", () => {
    const pairs = [[10, 1], [1, 2], [3, 1]] as const;
    expect(medianRatio(pairs, 1)!.median).toBe(3);
  });

  test("has the same interval for the same seed, and one of no width for equal pairs", () => {
    const random = seededRandom(7);
    const pairs = Array.from({ length: 20 }, () => [1 + random(), 1] as const);
    expect(medianRatio(pairs, 5)).toEqual(medianRatio(pairs, 5));
    expect(medianRatio(pairs, 5)).not.toEqual(medianRatio(pairs, 6));
    expect(medianRatio([[4, 2], [6, 3]], 1)).toEqual({ median: 2, low: 2, high: 2, count: 2 });
  });

  test("lies in its interval in about 95 of 100 runs", () => {
    const random = seededRandom(11);
    const hits = Array.from({ length: 200 }, () => {
      const pairs = Array.from({ length: 15 }, () => [1 + (random() - 0.5), 1] as const);
      const { low, high } = medianRatio(pairs, 3)!;
      return low <= 1 && 1 <= high;
    }).filter(Boolean).length;
    expect(hits).toBeGreaterThan(175);
    expect(hits).toBeLessThan(200);
  });

  test("leaves out what was not measured", () => {
    expect(medianRatio([[Number.NaN, 1], [1, 0], [6, 2]], 1)).toMatchObject({ median: 3, count: 1 });
    expect(medianRatio([[Number.NaN, 1]], 1)).toBeNull();
    expect(quantile([1, 2, 3, 4], 0.25)).toBe(1.75);
  });
});

describe("a slice does not count", () => {
  const usage = { brokerCpuSeconds: 1, generatorCpuSeconds: 1, busySeconds: 2, stealSeconds: 0, processors: 2 };
  const reasonOf = (changes: Partial<LoadResult["usage"]>, problem: string | null = null) =>
    reasonToThrowOut(loadResult({ seconds: 2, usage: { ...usage, ...changes }, problem }), RULE);

  test("when something failed, when time was stolen, when others were busy", () => {
    expect(reasonOf({})).toBeNull();
    expect(reasonOf({}, "7 errors")).toBe("7 errors");
    expect(reasonOf({ stealSeconds: 0.041 })).toContain("steal");
    expect(reasonOf({ stealSeconds: 0.039 })).toBeNull();
    expect(reasonOf({ busySeconds: 2.49 })).toContain("other processes");
    expect(reasonOf({ busySeconds: 2.47 })).toBeNull();
  });

  test("but does where the machine does not tell", () => {
    expect(reasonOf({ brokerCpuSeconds: null, busySeconds: 4 })).toBeNull();
    expect(reasonOf({ stealSeconds: null, busySeconds: null })).toBeNull();
  });
});

describe("comparing", () => {
  const side = (name: string) => ({ name, address: name, commandLine: null, startMs: null });

  async function compared(failing: (side: SideIndex, call: number) => boolean, pairs = 4) {
    const order: string[] = [];
    const slices: Slice[] = [];
    const calls = [0, 0];
    const comparison = await compareSides({
      plan: DEFAULT_PLANS.produce,
      sides: [side("one"), side("other")],
      measure: (index, { durationMs }) => {
        order.push(`${durationMs === 1 ? "first" : "slice"} ${index}`);
        const problem = durationMs !== 1 && failing(index, calls[index]!++) ? "lost" : null;
        return Promise.resolve(loadResult({ records: index === 0 ? 300 : 100, problem }));
      },
      floor: null,
      calibrate: () => 1,
      touchMemory: () => Promise.resolve(void order.push("touch")),
      onSlice: (slice) => void slices.push(slice),
      pairs,
      firstWarmupMs: 1,
      rule: RULE,
    });
    return { comparison, order, slices };
  }

  test("takes slices in turn, begins with the other side each round, touches memory before each", async () => {
    const { comparison, order } = await compared(() => false, 2);
    expect(order).toEqual([
      "first 0", "first 1", "touch", "slice 0", "touch", "slice 1", "touch", "slice 1", "touch", "slice 0",
    ]);
    expect(comparison.ratios.recordsPerSecond).toEqual({ median: 3, low: 3, high: 3, count: 2 });
    expect(comparison.ratios.brokerCpuSecondsPerGib).toBeUndefined();
  });

  test("goes on until enough pairs count, and leaves out a pair half of which does not", async () => {
    const { comparison, slices } = await compared((index, call) => index === 1 && call === 1);
    expect([comparison.pairs, slices.length]).toEqual([4, 10]);
    expect(slices.filter((slice) => slice.thrownOut !== null).map((slice) => slice.round)).toEqual([1]);
  });

  test("leaves out what was measured while the machine was slow, though that is known only later", async () => {
    const calibrations = [1.3, 1, 1, 1.2];
    const comparison = await compareSides({
      plan: DEFAULT_PLANS.produce,
      sides: [side("one"), side("other")],
      floor: side("floor"),
      measure: (index) => Promise.resolve(loadResult({ records: [300, 100, 600][index]! })),
      calibrate: () => calibrations.shift() ?? 1,
      touchMemory: () => Promise.resolve(),
      onSlice: () => {},
      pairs: 2,
      firstWarmupMs: 1,
      rule: RULE,
    });
    expect(comparison.slices[0]!.thrownOut).toBe("the machine was 30 % slower");
    expect(comparison.slices.slice(0, 9).map((slice) => slice.side)).toEqual([0, 1, 2, 2, 1, 0, 0, 1, 2]);
    expect(comparison.pairs).toBe(2);
    expect(comparison.floorRatios.map((ratios) => ratios.recordsPerSecond)).toMatchObject([
      { median: 0.5, count: 2 }, { median: 1 / 6, count: 3 },
    ]);
  });

  test("gives up after three times as many rounds", async () => {
    const { comparison, slices } = await compared(() => true);
    expect([comparison.pairs, slices.length]).toEqual([0, 24]);
    expect(comparison.ratios).toEqual({});
  });

  test("on a machine that is always busy, gives figures with a warning", async () => {
    const comparison = await compareSides({
      plan: DEFAULT_PLANS.produce,
      sides: [side("one"), side("other")],
      floor: null,
      measure: (index) => Promise.resolve(loadResult({ records: [300, 100][index]!, usage: { stealSeconds: 1 } })),
      calibrate: () => 1,
      touchMemory: () => Promise.resolve(),
      onSlice: () => {},
      pairs: 2,
      firstWarmupMs: 1,
      rule: RULE,
    });
    expect(comparison).toMatchObject({ pairs: 0, isNoisy: true, ratios: { recordsPerSecond: { median: 3, count: 6 } } });
    expect(warningLines(comparison)).toEqual([expect.stringContaining("busy during 6 of these 6 pairs")]);
  });
});
