import { assert } from "../../core/base/assert.ts";

/** Lots that are the same for the same seed (mulberry32): numbers in [0, 1). */
export function seededRandom(seed: number): () => number {
  let state = seed >>> 0;
  return () => {
    state = (state + 0x6d2b79f5) >>> 0;
    let mixed = Math.imul(state ^ (state >>> 15), state | 1);
    mixed = (mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61)) ^ mixed;
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 0x1_0000_0000;
  };
}

/** Linear between neighbours; NaN for no values. */
export function quantile(values: readonly number[], fraction: number): number {
  if (values.length === 0) return Number.NaN;
  const sorted = [...values].sort((one, other) => one - other);
  const at = (sorted.length - 1) * fraction;
  const low = Math.floor(at);
  return sorted[low]! + (sorted[Math.ceil(at)]! - sorted[low]!) * (at - low);
}

export function median(values: readonly number[]): number {
  return quantile(values, 0.5);
}

/** A median, and between which bounds 95 of 100 such runs would find it. */
export interface Interval {
  readonly median: number;
  readonly low: number;
  readonly high: number;
  /** Values that it rests on. */
  readonly count: number;
}

/** Of fewer values a median has no 95 % interval: all five lie on one side of it in 6 of 100 cases. */
export const INTERVAL_COUNT_MIN = 6;

/** Whether `low` and `high` mean something. */
export function hasBounds({ count }: Interval): boolean {
  return count >= INTERVAL_COUNT_MIN;
}

const RESAMPLES = 2000;
const TAIL = 0.025;

/** The median and its 95 % interval: percentiles of the medians of `resamples` resampled sets of values. */
export function bootstrapMedian(values: readonly number[], seed: number, resamples: number): Interval {
  if (values.length === 0) return { median: Number.NaN, low: Number.NaN, high: Number.NaN, count: 0 };
  const random = seededRandom(seed);
  const medians: number[] = [];
  for (let round = 0; round < resamples; round++) {
    medians.push(median(values.map(() => values[Math.floor(random() * values.length)]!)));
  }
  return {
    median: median(values),
    low: quantile(medians, TAIL),
    high: quantile(medians, 1 - TAIL),
    count: values.length,
  };
}

/**
 * The median ratio of pairs and its 95 % percentile-bootstrap interval. Pairs without a finite ratio are
 * left out; null when none remains.
 */
export function medianRatio(pairs: readonly (readonly [number, number])[], seed: number): Interval | null {
  assert(Number.isSafeInteger(seed), "a seed is a whole number", seed);
  const ratios = pairs.map(([a, b]) => a / b).filter((ratio) => Number.isFinite(ratio) && ratio > 0);
  return ratios.length === 0 ? null : bootstrapMedian(ratios, seed, RESAMPLES);
}
