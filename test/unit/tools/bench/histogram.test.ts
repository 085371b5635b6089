import { describe, expect, test } from "bun:test";
import { Histogram, PERCENTILES } from "../../../../engine/tools/bench/histogram.ts";
import { seededRandom } from "../../../../engine/tools/bench/statistics.ts";

/** Nearest rank, from the values themselves. */
function exactPercentile(sorted: readonly number[], percent: number): number {
  const rank = Math.max(1, Math.ceil(Math.round((percent / 100) * sorted.length * 1e6) / 1e6));
  return sorted[rank - 1]!;
}

const random = seededRandom(42);
const shapes: Record<string, () => number> = {
  "nanoseconds": () => Math.floor(random() * 400),
  "even": () => Math.floor(random() * 1e9),
  "with a long tail": () => Math.floor(50_000 / (random() + 1e-5)),
  "over all magnitudes": () => Math.floor(2 ** (random() * 42)),
  "one value": () => 123_456_789,
};

describe("a histogram's percentiles are the exact ones, at most 1/256 above", () => {
  for (const [name, draw] of Object.entries(shapes)) {
    test(name, () => {
      const values = Array.from({ length: 20_000 }, draw);
      const histogram = new Histogram();
      for (const value of values) histogram.record(value);
      const sorted = values.sort((one, other) => one - other);
      for (const percent of [0, 1, 10, ...PERCENTILES, 100]) {
        const exact = exactPercentile(sorted, percent);
        const found = histogram.percentile(percent);
        expect(found, `p${percent}`).toBeGreaterThanOrEqual(exact);
        expect(found, `p${percent}`).toBeLessThanOrEqual(exact + exact / 256);
      }
    });
  }
});

describe("a histogram", () => {
  test("is exact where its buckets are one wide, and at its largest value", () => {
    const histogram = new Histogram();
    for (const value of [0, 1, 2, 3, 511]) histogram.record(value);
    expect([0, 20, 40, 60, 80, 100].map((percent) => histogram.percentile(percent))).toEqual([0, 0, 1, 2, 3, 511]);
    histogram.record(1_000_001);
    expect(histogram.percentile(100)).toBe(1_000_001);
  });

  test("takes the 9,999th of 10,000 for p99.99, not the largest", () => {
    const histogram = new Histogram();
    for (let count = 0; count < 9_999; count++) histogram.record(100);
    histogram.record(400);
    expect(histogram.percentile(99.99)).toBe(100);
    expect(histogram.percentile(100)).toBe(400);
  });

  test("has a summary in milliseconds, and none without values", () => {
    const histogram = new Histogram();
    expect(histogram.summary()).toBeNull();
    for (const ms of [1, 2, 3]) histogram.record(ms * 1e6);
    const summary = histogram.summary()!;
    expect([summary.count, summary.minMs, summary.meanMs, summary.maxMs]).toEqual([3, 1, 2, 3]);
    // Above which one of three values lies; with ten thousand all are told.
    expect(summary.percentiles.map(({ percentile }) => percentile)).toEqual([50]);
    expect([summary.percentiles[0]!.ms, histogram.percentile(34) / 1e6]).toEqual([expect.closeTo(2, 1), expect.closeTo(2, 1)]);
    for (let count = 0; count < 10_000; count++) histogram.record(1e6);
    expect(histogram.summary()!.percentiles.map(({ percentile }) => percentile)).toEqual([...PERCENTILES]);
  });

  test("adds up with another one", () => {
    const [one, other] = [new Histogram(), new Histogram()];
    for (let value = 1; value <= 500; value++) (value % 2 === 0 ? one : other).record(value);
    one.add(other);
    expect([one.count, one.percentile(50), one.percentile(100)]).toEqual([500, 250, 500]);
    one.clear();
    expect([one.count, one.percentile(50)]).toEqual([0, 0]);
  });

  test("keeps values beyond its range at the end of it", () => {
    const histogram = new Histogram();
    histogram.record(2 ** 50);
    histogram.record(-5);
    expect([histogram.percentile(50), histogram.percentile(100)]).toEqual([0, 2 ** 42 - 1]);
  });
});
