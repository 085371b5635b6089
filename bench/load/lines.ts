/**
 * Lines: what a scenario found, figure by figure, beside Apache Kafka and the floor, and whether the goals are met. The
 * release's table and plots are made of nothing else.
 */
import type { Interval } from "../../engine/tools/bench/statistics.ts";
import { median } from "../../engine/tools/bench/statistics.ts";
import { shortNumber } from "../../engine/tools/shell/units.ts";
import { figuresOf } from "./measurement.ts";
import type { Figures, Slice } from "./measurement.ts";
import { pairedRatio } from "./paired_ratio.ts";

export type Peer = "kafka" | "floor";

/** A bound on a figure of Millrace's, or on its ratio to a peer's (`of`). */
export interface Goal<Figure extends string = string> {
  readonly figure: Figure;
  readonly of: Peer | null;
  readonly bound: "at least" | "at most";
  readonly value: number;
}

export interface Verdict {
  readonly goal: string;
  readonly value: number;
  readonly met: boolean;
}

export interface Line {
  readonly figure: string;
  readonly label: string;
  readonly unit: string;
  readonly better: "more" | "less";
  /** Medians of the slices that count; null: not measured. */
  readonly millrace: number | null;
  readonly kafka: number | null;
  readonly floor: number | null;
  /** Millrace through the peer: the median of the rounds, or of two single figures. */
  readonly toKafka: Interval | null;
  readonly toFloor: Interval | null;
  readonly verdicts: readonly Verdict[];
  /** What a reader must know beside the figure. */
  readonly aside?: string;
}

type Label = readonly [label: string, unit: string, better: "more" | "less"];

const FIGURE_LABELS: Readonly<Record<keyof Figures, Label>> = {
  megabytesPerSecond: ["throughput", "MB/s", "more"],
  requestsPerSecond: ["requests", "/s", "more"],
  cpuSecondsPerGib: ["broker CPU", "s/GiB", "less"],
  cpuUsPerRequest: ["broker CPU per request", "us", "less"],
  loopSecondsPerGib: ["event loop CPU", "s/GiB", "less"],
  loopUsPerRequest: ["event loop CPU per request", "us", "less"],
  generatorCores: ["generator", "processors", "less"],
  p50Us: ["p50", "us", "less"],
  p99Us: ["p99", "us", "less"],
  p999Us: ["p99.9", "us", "less"],
  residentMib: ["resident memory", "MiB", "less"],
};

/** Who is who among the targets of a scenario. */
export interface Names {
  readonly millrace: string;
  readonly kafka: string | null;
  /** The floor that ratios are taken to. */
  readonly floor: string | null;
}

/** A line for each figure, in their order, with the goals that bear on it. */
export function linesOf(
  slices: readonly Slice[],
  names: Names,
  figures: readonly (keyof Figures)[],
  goals: readonly Goal[],
  seed: number,
): Line[] {
  // Only whole pairs count, so that a ratio is that of the figures beside it.
  const isPaired = ({ round }: Slice): boolean => slices.every((slice) =>
    slice.round !== round || slice.thrownOut === null || ![names.millrace, names.kafka].includes(slice.target));
  const paired = slices.filter(isPaired);
  const middle = (name: string | null, figure: keyof Figures): number | null => {
    const own = paired.filter((slice) => slice.target === name && slice.thrownOut === null);
    return own.length === 0 ? null : known(median(own.map(({ measured }) => figuresOf(measured)[figure])));
  };
  const ratio = (peer: string | null, figure: keyof Figures): Interval | null => {
    if (peer === null) return null;
    const interval = pairedRatio(paired, [names.millrace, peer], figure, seed);
    return Number.isFinite(interval.median) ? interval : null;
  };
  return figures.map((figure) => lineOf({
    figure,
    label: FIGURE_LABELS[figure],
    millrace: middle(names.millrace, figure),
    kafka: middle(names.kafka, figure),
    floor: middle(names.floor, figure),
    toKafka: ratio(names.kafka, figure),
    toFloor: ratio(names.floor, figure),
  }, goals));
}

export interface Found {
  readonly figure: string;
  readonly label: Label;
  readonly millrace: number | null;
  readonly kafka: number | null;
  readonly floor: number | null;
  /** Absent: that of the two figures. */
  readonly toKafka?: Interval | null;
  readonly toFloor?: Interval | null;
}

/** A line of a figure that was found in any way, and what the goals say of it. */
export function lineOf(found: Found, goals: readonly Goal[]): Line {
  const { figure, label: [label, unit, better], millrace, kafka, floor } = found;
  const toKafka = found.toKafka === undefined ? single(millrace, kafka) : found.toKafka;
  const toFloor = found.toFloor === undefined ? single(millrace, floor) : found.toFloor;
  const about = { figure, label, unit, better, millrace, kafka, floor, toKafka, toFloor };
  const verdicts = goals.filter((goal) => goal.figure === figure).flatMap((goal) => {
    const value = goal.of === null ? millrace : (goal.of === "kafka" ? toKafka : toFloor)?.median ?? null;
    return value === null ? [] : [judge(goal, value, about)];
  });
  return { ...about, verdicts };
}

function single(ours: number | null, other: number | null): Interval | null {
  if (ours === null || other === null || !Number.isFinite(ours / other)) return null;
  return { median: ours / other, low: ours / other, high: ours / other, count: 1 };
}

function known(value: number): number | null {
  return Number.isFinite(value) ? value : null;
}

const PEERS: Readonly<Record<Peer, string>> = { kafka: "Kafka's", floor: "the floor's" };

function judge({ bound, value, of }: Goal, found: number, line: { label: string; unit: string }): Verdict {
  const met = bound === "at least" ? found >= value : found <= value;
  const what = of === null ? `${shortNumber(value)} ${line.unit}` : `${shortNumber(value)} x ${PEERS[of]}`;
  return { goal: `${line.label}: ${bound} ${what}`, value: found, met };
}
