import type { Interval } from "../../engine/tools/bench/statistics.ts";
import { figuresOf } from "./measurement.ts";
import type { Figures, Slice } from "./measurement.ts";
import { ratioOf } from "../pairs.ts";

/** Ratio of two targets within each round in which both slices count. */
export function pairedRatio(
  slices: readonly Slice[],
  pair: readonly [string, string],
  metric: keyof Figures,
  seed: number,
): Interval {
  const values: [number[], number[]] = [[], []];
  for (const ours of slices) {
    if (ours.target !== pair[0] || ours.thrownOut !== null) continue;
    const other = slices.find(
      (slice) => slice.target === pair[1] && slice.round === ours.round && slice.thrownOut === null,
    );
    if (other === undefined) continue;
    values[0].push(figuresOf(ours.measured)[metric]);
    values[1].push(figuresOf(other.measured)[metric]);
  }
  return ratioOf(...values, seed);
}
