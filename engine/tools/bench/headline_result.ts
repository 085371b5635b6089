/** What `millrace bench headline` measures, and what follows from its slices. */
import { counted } from "../shell/units.ts";
import type { ClusterShape } from "./cluster_shape.ts";
import { diskWarnings } from "./disk_facts.ts";
import type { DiskFacts } from "./disk_facts.ts";
import type { ClientFigures } from "./java_load.ts";
import { jitPercentMax } from "./jit_warm_up.ts";
import { INTERVAL_COUNT_MIN, median, medianRatio } from "./statistics.ts";
import type { Interval } from "./statistics.ts";

export const HEADLINE_CLUSTER: ClusterShape = { nodes: 3, minInSyncReplicas: 2, rttMs: 2 };
export const HEADLINE_LOAD = { partitions: 6, recordBytes: 1024 } as const;
export const HEADLINE_SIDES = ["millrace", "kafka"] as const;
export type HeadlineSide = (typeof HEADLINE_SIDES)[number];

export interface HeadlineSlice extends ClientFigures {
  readonly megabytesPerSecond: number;
  /** Of the three brokers. NaN where the system does not tell, as is the next. */
  readonly cpuMicrosPerRecord: number;
  /** Their JIT compiler threads, in percent of one core. */
  readonly jitPercent: number;
  /** What else took the machine's time. Null: it was quiet. */
  readonly noise: string | null;
}

export type Pair = Readonly<Record<HeadlineSide, HeadlineSlice>>;

/** Filled in as the run goes on, so that it can be reported at any moment. */
export interface HeadlineSamples {
  readonly kafkaVersion: string;
  disk: DiskFacts | null;
  readonly warmUps: Record<HeadlineSide, { isWarm: boolean; seconds: number; readonly slices: HeadlineSlice[] }>;
  readonly pairs: Pair[];
  /** Why the run ended early. */
  failure: string | null;
}

export interface HeadlineSummary {
  /** Millrace's throughput over Kafka's: the median of the used pairs. Null without any. */
  readonly ratio: Interval | null;
  /** Why the ratio should not be quoted. Empty if it may be. */
  readonly warnings: readonly string[];
}

export function noSamples(kafkaVersion: string): HeadlineSamples {
  const warmUps = {
    millrace: { isWarm: false, seconds: 0, slices: [] },
    kafka: { isWarm: false, seconds: 0, slices: [] },
  };
  return { kafkaVersion, disk: null, warmUps, pairs: [], failure: null };
}

function errorFree(pairs: readonly Pair[]): Pair[] {
  return pairs.filter((pair) => Object.values(pair).every((slice) => slice.errors === 0 && slice.recordsPerSecond > 0));
}

export function quietPairs(pairs: readonly Pair[]): Pair[] {
  return errorFree(pairs).filter(({ kafka, millrace }) => kafka.noise === null && millrace.noise === null);
}

/** The quiet pairs if they are enough for an interval, and otherwise the noisy ones as well. */
export function usedPairs(pairs: readonly Pair[]): Pair[] {
  const quiet = quietPairs(pairs);
  return quiet.length >= INTERVAL_COUNT_MIN ? quiet : errorFree(pairs);
}

export function summaryOf(samples: HeadlineSamples): HeadlineSummary {
  const { disk, pairs } = samples;
  const used = usedPairs(pairs);
  const noisy = used.length - quietPairs(pairs).length;
  const failed = pairs.length - errorFree(pairs).length;
  const warnings = [
    used.length < INTERVAL_COUNT_MIN &&
      `Too few pairs: ${used.length}, and an interval needs ${INTERVAL_COUNT_MIN}. Give more --minutes.`,
    noisy > 0 &&
      `Noisy: the machine was busy in ${noisy} of ${counted(used.length, "pair")}. Run again on an idle machine.`,
    failed > 0 && `Records failed or none was acknowledged in ${failed} of ${pairs.length} pairs, which are left out.`,
    coldWarning(samples, used),
    ...(disk === null ? [] : diskWarnings(disk)),
  ];
  const rates = used.map(({ kafka, millrace }) => [millrace.recordsPerSecond, kafka.recordsPerSecond] as const);
  return { ratio: medianRatio(rates, 1), warnings: warnings.filter((warning) => warning !== false) };
}

function coldWarning({ warmUps }: HeadlineSamples, used: readonly Pair[]): string | false {
  if (used.length === 0) return false;
  const jitPercent = median(used.map(({ kafka }) => kafka.jitPercent));
  if (Number.isNaN(jitPercent)) return "Only Linux tells whether Kafka was warm, so the ratio may favor Millrace.";
  const limit = jitPercentMax(HEADLINE_CLUSTER.nodes);
  if (warmUps.kafka.isWarm && jitPercent <= limit) return false;
  return (
    `Kafka was not warm${warmUps.kafka.isWarm ? "" : " when its share of the time ran out"}, which favors Millrace: ` +
    `its JIT compilers used ${Math.round(jitPercent)}% of a core in these pairs (warm: at most ${limit}%). ` +
    "Give more --minutes."
  );
}
