import type { Clock } from "../../io/clock.ts";
import type { ClusterShape } from "./cluster_shape.ts";
import type { DiskFacts } from "./disk_facts.ts";
import type { MachineWatch } from "./machine_watch.ts";
import type { ProcessHost } from "./process_host.ts";
import type { Crc32c } from "../../core/model/records.ts";
import type { CpuWindow, Figures, LoadResult } from "./load_result.ts";
import { figuresOf, foreignShare } from "./load_result.ts";
import type { LoadPlan } from "./plan.ts";
import type { Interval } from "./statistics.ts";
import { INTERVAL_COUNT_MIN, medianRatio } from "./statistics.ts";
import { shortNumber } from "../shell/units.ts";

/** Shares of all processors' time in a slice's window, above which it does not count. */
export interface RejectRule {
  readonly stealShareMax: number;
  /** Processes that are neither broker nor generator. */
  readonly foreignShareMax: number;
  /** By how much a fixed piece of work, done before each slice, may take longer than it did at best. */
  readonly slowerShareMax: number;
}

export type NoiseRule = Pick<RejectRule, "stealShareMax" | "foreignShareMax">;

/** First side, second side, and the floor below both. */
export type SideIndex = 0 | 1 | 2;
export const FLOOR = 2;

export type Ratios = Partial<Readonly<Record<keyof Figures, Interval>>>;

/** One measurement of one side. */
export interface Slice {
  readonly side: SideIndex;
  readonly round: number;
  readonly result: LoadResult;
  /** What the fixed piece of work took just before. */
  readonly calibrationMs: number;
  /** Why it does not count; null: it does. */
  readonly thrownOut: string | null;
}

export interface SideFacts {
  readonly name: string;
  readonly address: string;
  readonly commandLine: string | null;
  readonly startMs: number | null;
}

export interface Comparison {
  readonly plan: LoadPlan;
  /** Present if the sides were started as clusters. */
  readonly cluster?: ClusterShape;
  /** In each node of Millrace. Present if there are several. */
  readonly brokers?: number;
  /** Present if a broker was started here. */
  readonly disk?: DiskFacts;
  readonly sides: readonly [SideFacts, SideFacts];
  /** Measured in the same rounds; null: there is none for this load or on this machine. */
  readonly floor: SideFacts | null;
  readonly rule: RejectRule;
  readonly pairsWanted: number;
  /** Rounds both of whose slices count. */
  readonly pairs: number;
  /** Too few pairs were quiet, so the figures include the slices that the machine disturbed. */
  readonly isNoisy: boolean;
  /** Why it ended before its time; what was measured by then counts all the same. */
  readonly failure: string | null;
  readonly slices: readonly Slice[];
  /** First side through second, of each figure that was measured. */
  readonly ratios: Ratios;
  /** Each side through the floor. */
  readonly floorRatios: readonly [Ratios, Ratios];
}

export interface CompareOptions {
  readonly plan: LoadPlan;
  readonly sides: readonly [SideFacts, SideFacts];
  readonly floor: SideFacts | null;
  readonly measure: (side: SideIndex, times: { warmupMs: number; durationMs: number }) => Promise<LoadResult>;
  readonly touchMemory: () => Promise<void>;
  /** Does the fixed piece of work and returns how long it took. */
  readonly calibrate: () => number;
  /** `pairs`: how many count so far. */
  readonly onSlice: (slice: Slice, pairs: number) => void;
  readonly pairs: number;
  readonly firstWarmupMs: number;
  /** Why the comparison had to end, if it had to. It then returns what it has, even without a pair. */
  readonly endedBy?: () => string | null;
  readonly rule: RejectRule;
}

/** How many rounds are tried for each pair that is wanted, before a disturbed machine is given up. */
const ROUNDS_PER_PAIR = 3;

/** Slices of all in turn, in the other order each round, until enough pairs count. */
export async function compareSides(options: CompareOptions): Promise<Comparison> {
  const { plan, sides, floor, measure, pairs: pairsWanted, rule } = options;
  const { warmupMs, durationMs } = plan;
  const order: readonly SideIndex[] = floor === null ? [0, 1] : [0, 1, FLOOR];
  let slices: readonly Slice[] = [];
  let failure: string | null = null;
  try {
    for (const side of [0, 1] as const) await measure(side, { warmupMs: 0, durationMs: options.firstWarmupMs });
    for (let round = 0; round < pairsWanted * ROUNDS_PER_PAIR; round++) {
      for (const side of round % 2 === 0 ? order : order.toReversed()) {
        await options.touchMemory();
        const calibrationMs = options.calibrate();
        const result = await measure(side, { warmupMs, durationMs });
        slices = judged([...slices, { side, round, result, calibrationMs, thrownOut: null }], rule);
        options.onSlice(slices.at(-1)!, pairsOf(slices, [0, 1]).length);
      }
      if (pairsOf(slices, [0, 1]).length >= pairsWanted) break;
    }
  } catch (error) {
    failure = options.endedBy?.() ?? null;
    if (failure === null && (!(error instanceof Error) || errorFreePairs(slices) === 0)) throw error;
    failure ??= (error as Error).message;
  }
  const pairs = pairsOf(slices, [0, 1]).length;
  const isNoisy = pairs < Math.min(pairsWanted, INTERVAL_COUNT_MIN) && errorFreePairs(slices) > pairs;
  const used = usedSlices({ slices, isNoisy });
  const ratios = ratiosOf(pairsOf(used, [0, 1]), plan.seed);
  const toFloor = (side: SideIndex): Ratios => ratiosOf(pairsOf(used, [side, FLOOR]), plan.seed);
  const floorRatios = [toFloor(0), toFloor(1)] as const;
  return { plan, sides, floor, rule, pairsWanted, pairs, isNoisy, failure, slices, ratios, floorRatios };
}

/** Noisy or not. */
function errorFreePairs(slices: readonly Slice[]): number {
  return pairsOf(usedSlices({ slices, isNoisy: true }), [0, 1]).length;
}

/** The slices that the figures rest on. One in which a request failed is never among them. */
export function usedSlices({ isNoisy, slices }: Pick<Comparison, "isNoisy" | "slices">): Slice[] {
  if (!isNoisy) return slices.filter(({ thrownOut }) => thrownOut === null);
  const sound = slices.filter(({ result }) => result.check.problem === null);
  return sound.map((slice) => ({ ...slice, thrownOut: null }));
}

/** All of them again: how fast the machine is at best may have been learnt only now. */
function judged(slices: readonly Slice[], rule: RejectRule): Slice[] {
  const bestMs = Math.min(...slices.map(({ calibrationMs }) => calibrationMs));
  return slices.map((slice) => {
    const slower = slice.calibrationMs / bestMs - 1;
    const slowed = slower > rule.slowerShareMax
      ? `the machine was ${shortNumber(slower * 100)} % slower` : null;
    return { ...slice, thrownOut: reasonToThrowOut(slice.result, rule) ?? slowed };
  });
}

/** Of every round in which the slices of both count. */
export function pairsOf(
  slices: readonly Slice[],
  [one, other]: readonly [SideIndex, SideIndex],
): (readonly [LoadResult, LoadResult])[] {
  const rounds = Map.groupBy(slices.filter((slice) => slice.thrownOut === null), (slice) => slice.round);
  return [...rounds.values()].flatMap((own) => {
    const first = own.find((slice) => slice.side === one);
    const second = own.find((slice) => slice.side === other);
    return first === undefined || second === undefined ? [] : [[first.result, second.result] as const];
  });
}

function ratiosOf(
  pairs: readonly (readonly [LoadResult, LoadResult])[],
  seed: number,
): Ratios {
  const figures = pairs.map(([one, other]) => [figuresOf(one), figuresOf(other)] as const);
  const ratios: Partial<Record<keyof Figures, Interval>> = {};
  for (const name of Object.keys(figures[0]?.[0] ?? {}) as (keyof Figures)[]) {
    const ratio = medianRatio(figures.map(([one, other]) => [one[name], other[name]] as const), seed);
    if (ratio !== null) ratios[name] = ratio;
  }
  return ratios;
}

export function ruleText({ stealShareMax, foreignShareMax, slowerShareMax }: RejectRule): string {
  return "A slice does not count when anything failed, when the host took more than " +
    `${shortNumber(stealShareMax * 100)} % of all CPU time (steal), when processes other ` +
    `than the broker and the generator used more than ${shortNumber(foreignShareMax * 100)} % of it, ` +
    "or when a fixed piece of work just before took over " +
    `${shortNumber(slowerShareMax * 100)} % longer than at best. ` +
    "A pair counts when both of its slices do; " +
    `at most ${ROUNDS_PER_PAIR} rounds are tried for each pair that is wanted.`;
}

export function reasonToThrowOut(result: LoadResult, rule: RejectRule): string | null {
  return result.check.problem ?? noiseOf(result, rule);
}

/** What else took too much of the processors' time; null: nothing did. */
export function noiseOf(result: CpuWindow, rule: NoiseRule): string | null {
  const { usage, seconds } = result;
  const time = seconds * usage.processors;
  const steal = (usage.stealSeconds ?? 0) / time;
  if (steal > rule.stealShareMax) return `steal ${shortNumber(steal * 100)} %`;
  const foreign = foreignShare(result);
  if (foreign > rule.foreignShareMax) return `other processes ${shortNumber(foreign * 100)} %`;
  return null;
}

const CALIBRATION_BYTES = 2 ** 20;
const CALIBRATION_SUMS = 16;
const CALIBRATION_TRIES = 5;
const CALIBRATED = new Uint8Array(CALIBRATION_BYTES);

/** How long the machine takes for 16 MiB of checksums, the best of five: a few milliseconds. */
export function calibrationMs(crc32c: Crc32c, clock: Clock): number {
  let bestMs = Infinity;
  for (let attempt = 0; attempt < CALIBRATION_TRIES; attempt++) {
    const before = clock.monotonicMs();
    for (let sum = 0; sum < CALIBRATION_SUMS; sum++) crc32c(CALIBRATED, 0, CALIBRATION_BYTES);
    bestMs = Math.min(bestMs, clock.monotonicMs() - before);
  }
  return bestMs;
}

const TOUCHED_BYTES = 3 * 2 ** 30;
/** Of the memory that is available: others may be using the machine. */
const TOUCHED_SHARE = 0.4;
const TOUCH_STEP = 64 * 2 ** 20;

/**
 * Lets a process of its own touch memory and end. On a virtual machine the first touch of a page that the
 * host has not backed costs seconds a GiB, which whoever writes first would pay.
 */
export async function touchMemory(host: ProcessHost, machine: MachineWatch, bytesMax = TOUCHED_BYTES): Promise<void> {
  const available = Math.max(0, machine.memoryAvailableBytes());
  const steps = Math.floor(Math.min(bytesMax, available * TOUCHED_SHARE) / TOUCH_STEP);
  if (steps === 0) return;
  const script = `const kept = []; for (let step = 0; step < ${steps}; step++) ` +
    `kept.push(new Uint8Array(${TOUCH_STEP}).fill(1));`;
  // The variable makes plain Bun of a program in one file.
  await host.start(["/usr/bin/env", "BUN_BE_BUN=1", host.runtime, "-e", script]).exited;
}
