/** Paired runs: every benchmark that compares sides takes its rounds and its ratios from here. */
import { median, quantile } from "../engine/tools/bench/statistics.ts";
import type { Interval } from "../engine/tools/bench/statistics.ts";

export const RESAMPLES = 4000;

export interface Rounds<Side, Sample> {
  readonly rounds: number;
  /** Warm-up rounds have negative numbers, and their samples are dropped. */
  readonly warmRounds?: (side: Side) => number;
  /** Called before each round with the samples so far. Returning true ends the run early. */
  readonly isEnough?: (samples: readonly (readonly Sample[])[]) => boolean;
}

/** Parses the value of `--rounds`. */
export function roundsOf(text: string): number {
  const rounds = Number(text);
  if (!Number.isInteger(rounds) || rounds < 1) throw new Error(`--rounds ${text}: give a whole number above 0`);
  return rounds;
}

/** Returns samples by side, then by round. The order alternates because each run affects the next. */
export async function inRounds<Side, Sample>(
  sides: readonly Side[],
  { isEnough, rounds, warmRounds = () => 0 }: Rounds<Side, Sample>,
  measure: (side: Side, round: number) => Promise<Sample>,
): Promise<Sample[][]> {
  const samples = sides.map((): Sample[] => []);
  const order = [...sides.entries()];
  for (let round = 0 - Math.max(...sides.map(warmRounds)); round < rounds && isEnough?.(samples) !== true; round++) {
    for (const [at, side] of round % 2 === 0 ? order : order.toReversed()) {
      if (round < -warmRounds(side)) continue;
      const sample = await measure(side, round);
      if (round >= 0) samples[at]!.push(sample);
    }
  }
  return samples;
}

/**
 * Returns the ratio of the two medians, so that it agrees with the reported figures. Its 95% interval comes from
 * resampling whole rounds, so a slowdown that hit both sides cancels out.
 */
export function ratioOf(ours: readonly number[], theirs: readonly number[], seed = 1): Interval {
  const rounds = [...ours.keys()].filter((round) => Number.isFinite(ours[round]! / theirs[round]!));
  const quotient = (chosen: readonly number[]): number =>
    median(chosen.map((round) => ours[round]!)) / median(chosen.map((round) => theirs[round]!));
  let draws = 0;
  const draw = (): number => rounds[Bun.hash.xxHash32(String(draws++), seed) % rounds.length]!;
  const resampled = Array.from({ length: RESAMPLES }, () => quotient(rounds.map(draw)));
  const low = quantile(resampled, 0.025);
  const high = quantile(resampled, 0.975);
  return { median: quotient(rounds), low, high, count: rounds.length };
}
