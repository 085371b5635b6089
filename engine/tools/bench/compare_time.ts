/** How long `millrace bench compare` takes. */
import { UsageError } from "../../core/model/errors.ts";
import { counted } from "../shell/units.ts";
import type { LoadPlan } from "./plan.ts";
import { CLEANUP_MS, MINUTE_MS } from "./time_limit.ts";

const FIRST_WARMUP_MS = 5_000;
/** A JVM compiles for about a minute. */
const FIRST_WARMUP_KAFKA_MS = 60_000;
/** Each side's first warm-up takes at most this share of a given limit. */
const WARMUP_SHARE_MAX = 0.25;
/** Pre-faulting memory, and creating and deleting the topics. */
const SLICE_OVERHEAD_MS = 1_500;
const FILL_BYTES_PER_MS = 50_000;
/** The default limit has room for a slow start, and for half as many rounds again in place of noisy ones. */
const START_MS = MINUTE_MS;
const ROUNDS_MARGIN = 1.5;
const MINUTES_MIN = 3;

export interface CompareWishes {
  readonly plan: LoadPlan;
  readonly pairs: number;
  /** With the baseline, three. */
  readonly slicesPerRound: number;
  readonly hasKafka: boolean;
  readonly minutes: number | undefined;
  readonly firstWarmupMs: number | undefined;
}

export interface CompareTime {
  readonly limitMs: number;
  readonly firstWarmupMs: number;
  readonly announcement: string;
}

/** Throws UsageError if not even one pair fits into the given minutes. */
export function compareTimeOf(wishes: CompareWishes): CompareTime {
  const { hasKafka, pairs, plan, slicesPerRound } = wishes;
  const usualWarmupMs = hasKafka ? FIRST_WARMUP_KAFKA_MS : FIRST_WARMUP_MS;
  const givenMs = (wishes.minutes ?? Infinity) * MINUTE_MS;
  const firstWarmupMs = wishes.firstWarmupMs ?? Math.min(usualWarmupMs, givenMs * WARMUP_SHARE_MAX);
  const setupMs = 2 * (firstWarmupMs + (plan.kind === "fetch" ? plan.fillBytes / FILL_BYTES_PER_MS : 0));
  const roundMs = slicesPerRound * (plan.warmupMs + plan.durationMs + SLICE_OVERHEAD_MS);
  if (2 * firstWarmupMs + roundMs + CLEANUP_MS > givenMs) {
    throw new UsageError(`--minutes ${wishes.minutes} leaves no time for a pair after the warm-up: give more`);
  }
  const minutesOf = (ms: number): number => Math.ceil(ms / MINUTE_MS);
  const minutes =
    wishes.minutes ?? Math.max(MINUTES_MIN, minutesOf(START_MS + setupMs + ROUNDS_MARGIN * pairs * roundMs));
  const expected = Math.min(minutes, minutesOf(setupMs + pairs * roundMs));
  const announcement =
    `This takes about ${counted(expected, "minute")}, and at most ${minutes} (--minutes N). ` +
    "Ctrl-C ends it, and prints what it has.";
  return { limitMs: minutes * MINUTE_MS, firstWarmupMs, announcement };
}
