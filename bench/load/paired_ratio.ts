import type { Interval } from "../../engine/cli/bench/statistics.ts";
import { figuresOf } from "./measurement.ts";
import type { Figures, Slice } from "./measurement.ts";
import { bootstrapMedian } from "./statistics.ts";

/** Ratio of two targets within each round in which both slices count. */
export function pairedRatio(
  slices: readonly Slice[],
  pair: readonly [string, string],
  metric: keyof Figures,
  seed: number,
): Interval {
  const ratios: number[] = [];
  for (const ours of slices) {
    if (ours.target !== pair[0] || ours.thrownOut !== null) continue;
    const other = slices.find(
      (slice) => slice.target === pair[1] && slice.round === ours.round && slice.thrownOut === null,
    );
    if (other === undefined) continue;
    ratios.push(figuresOf(ours.measured)[metric] / figuresOf(other.measured)[metric]);
  }
  return bootstrapMedian(ratios, seed);
}
