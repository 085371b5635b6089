import { bootstrapMedian as bootstrap } from "../../engine/tools/bench/statistics.ts";
import type { Interval } from "../../engine/tools/bench/statistics.ts";

const RESAMPLES = 4000;

/** The median and its 95 % interval, over as many resampled sets as the figures of these benchmarks rest on. */
export function bootstrapMedian(values: readonly number[], seed: number): Interval {
  return bootstrap(values, seed, RESAMPLES);
}
