/** How `millrace bench headline` spends its time: the warm-ups, and then alternating slices. */
import { shortNumber } from "../shell/units.ts";
import { HEADLINE_CLUSTER, HEADLINE_SIDES, quietPairs } from "./headline_result.ts";
import type { HeadlineSamples, HeadlineSide, HeadlineSlice, Pair } from "./headline_result.ts";
import type { SliceTimes } from "./headline_slice.ts";
import { jitPercentMax, warmUntilQuiet } from "./jit_warm_up.ts";
import { CLEANUP_MS } from "./time_limit.ts";
import type { TimeLimit } from "./time_limit.ts";

const PAIRS_WANTED = 10;
const WARM_UP_SLICE: SliceTimes = { leadMs: 0, windowMs: 6_000 };
export const MEASURED_SLICE: SliceTimes = { leadMs: 2_000, windowMs: 4_000 };
/** Millrace's warm-up takes at most this share of the time, and at most a minute. */
const MILLRACE_SHARE = 0.1;
const MILLRACE_MS_MAX = 60_000;
/** Both warm-ups end when this share of the time is left for the pairs. */
const PAIRS_SHARE = 0.3;

export interface Schedule {
  readonly limitMs: number;
  readonly limit: Pick<TimeLimit, "elapsedMs" | "announce" | "tell">;
  readonly setRoundTrip: (rttMs: number) => void;
  /** Rejects when the time is over. */
  readonly slice: (side: HeadlineSide, times: SliceTimes) => Promise<HeadlineSlice>;
}

/** Adds to `samples` as it goes. */
export async function runSchedule(schedule: Schedule, samples: HeadlineSamples): Promise<void> {
  const { limit, limitMs } = schedule;
  const warmUpEndMs = (limitMs - CLEANUP_MS) * (1 - PAIRS_SHARE);
  // Without a delay the warm-up makes more requests, and so ends sooner.
  schedule.setRoundTrip(0);
  const millraceMs = Math.min(MILLRACE_MS_MAX, limitMs * MILLRACE_SHARE);
  await warmUp(schedule, samples, "millrace", Math.min(warmUpEndMs, limit.elapsedMs + millraceMs));
  await warmUp(schedule, samples, "kafka", warmUpEndMs);
  schedule.setRoundTrip(HEADLINE_CLUSTER.rttMs);
  limit.announce(`measuring, until ${PAIRS_WANTED} pairs of slices are quiet`);
  while (quietPairs(samples.pairs).length < PAIRS_WANTED) samples.pairs.push(await takePair(schedule, samples));
}

async function warmUp(schedule: Schedule, samples: HeadlineSamples, side: HeadlineSide, endMs: number): Promise<void> {
  const { limit } = schedule;
  const own = samples.warmUps[side];
  const beganMs = limit.elapsedMs;
  const percentMax = jitPercentMax(HEADLINE_CLUSTER.nodes);
  const hasTime = (): boolean => limit.elapsedMs + WARM_UP_SLICE.windowMs <= endMs;
  if (!hasTime()) return;
  limit.announce(`warming up ${side} without the delay, until its JIT uses at most ${percentMax}% of a core`);
  own.isWarm = await warmUntilQuiet(hasTime, async () => {
    const slice = await schedule.slice(side, WARM_UP_SLICE);
    own.slices.push(slice);
    own.seconds = (limit.elapsedMs - beganMs) / 1_000;
    limit.tell(`warming up ${side}: ${sliceText({ ...slice, noise: null })}`, `warming up ${side}`);
    return slice.jitPercent <= percentMax;
  });
}

/** The order alternates, because each slice affects the next. */
async function takePair({ limit, slice }: Schedule, { pairs }: HeadlineSamples): Promise<Pair> {
  const pair: Partial<Record<HeadlineSide, HeadlineSlice>> = {};
  for (const side of pairs.length % 2 === 0 ? HEADLINE_SIDES : HEADLINE_SIDES.toReversed()) {
    pair[side] = await slice(side, MEASURED_SLICE);
    limit.tell(`pair ${pairs.length + 1}, ${side}: ${sliceText(pair[side])}`);
  }
  return pair as Pair;
}

export function sliceText({ errors, jitPercent, megabytesPerSecond, noise }: HeadlineSlice): string {
  const notes = `${errors > 0 ? `, ${errors} errors` : ""}${noise === null ? "" : ` (noisy: ${noise})`}`;
  return `${shortNumber(megabytesPerSecond)} MB/s, JIT ${shortNumber(jitPercent)}%${notes}`;
}
