/** Medians and paired ratios of a row, and their text. */
import { jitPercentMax } from "../../engine/tools/bench/jit_warm_up.ts";
import { median } from "../../engine/tools/bench/statistics.ts";
import { tableText } from "../../engine/tools/shell/table.ts";
import { shortNumber } from "../../engine/tools/shell/units.ts";
import { ratioOf } from "../pairs.ts";
import type { Path, Row } from "./rows.ts";
import { PROJECTED_CORES } from "./slice.ts";
import type { Sample } from "./slice.ts";
import { volumeResultOf, volumesText } from "./volume_report.ts";
import type { VolumeResult } from "./volume_report.ts";
import type { WarmUp } from "./warm_up.ts";

type Metric = Exclude<keyof Sample, "errors" | "volumes" | "transition">;

const LABELS: Readonly<Record<Metric, string>> = {
  recordsPerSecond: "records/s",
  consumedPerSecond: "consumed/s",
  megabytesPerSecond: "MB/s",
  ackP50Ms: "ack-p50",
  ackP99Ms: "ack-p99",
  endToEndP50Ms: "e2e-p50",
  endToEndP99Ms: "e2e-p99",
  cpuMicrosPerRecord: "CPU-us",
  loopMicrosPerRecord: "loop-us",
  busiestMicrosPerRecord: "busiest-us",
  projectedMegabytesPerSecond: "projected-MB/s",
  jitPercent: "JIT%",
  busyPercent: "busy%",
  stealPercent: "steal%",
};
const METRICS = Object.keys(LABELS) as Metric[];
const COMPARED = [
  "recordsPerSecond",
  "ackP50Ms",
  "ackP99Ms",
  "cpuMicrosPerRecord",
  "loopMicrosPerRecord",
  "busiestMicrosPerRecord",
] as const;
const PATH_TEXTS: Readonly<Record<Path, string>> = {
  proxy: "delay in a proxy",
  packets: "delay below TCP, client socket buffers sized by Linux",
  direct: "plain loopback",
};

export const LEGEND = `acks=all; on three nodes, replication factor 3 and min.insync.replicas=2. Millrace fsyncs; os and Kafka do not.
Medians; latency in ms. CPU-us, loop-us and busiest-us (per record) and JIT% (of one core) are sums over the nodes.
projected-MB/s is not measured: it is what those CPU times would allow with ${PROJECTED_CORES} cores per node.
A ratio is followed by its range over the rounds.`;

interface Ratio {
  readonly median: number;
  readonly min: number;
  readonly max: number;
}

interface SideResult {
  readonly name: string;
  readonly samples: readonly Sample[];
  readonly medians: Readonly<Record<string, number>>;
  readonly errors: number;
  readonly isWarm: boolean;
  /** The first side divided by this one. */
  readonly ratios: Readonly<Record<string, Ratio>>;
  readonly onVolumes?: VolumeResult;
}

export interface RowResult extends Row {
  readonly sides: readonly SideResult[];
}

export function resultOf(row: Row, names: readonly string[], taken: readonly (readonly Sample[])[]): RowResult {
  const sides = taken.map((samples, at) => ({
    name: names[at]!,
    samples,
    medians: Object.fromEntries(
      METRICS.map((metric) => [metric, median(valuesOf(samples, metric).filter(Number.isFinite))]),
    ),
    errors: samples.reduce((sum, { errors }) => sum + errors, 0),
    isWarm: median(valuesOf(samples, "jitPercent")) <= jitPercentMax(row.nodes),
    ratios: Object.fromEntries(
      COMPARED.map((metric) => [metric, ratioWithRange(valuesOf(taken[0]!, metric), valuesOf(samples, metric))]),
    ),
    ...(row.volume !== null && { onVolumes: volumeResultOf(row, samples) }),
  }));
  return { ...row, sides };
}

function valuesOf(samples: readonly Sample[], metric: Metric): number[] {
  return samples.map((sample) => sample[metric] ?? Number.NaN);
}

function ratioWithRange(ours: readonly number[], theirs: readonly number[]): Ratio {
  const rounds = ours.map((value, round) => value / theirs[round]!).filter(Number.isFinite);
  return { median: ratioOf(ours, theirs).median, min: Math.min(...rounds), max: Math.max(...rounds) };
}

export function rowText(row: RowResult): string {
  const { isCapped, isLimited, isTls, path, sides, title } = row;
  const figures = tableText(
    ["side", ...Object.values(LABELS), "errors"],
    sides.map(({ errors, medians, name }) => [name, ...METRICS.map((key) => shortNumber(medians[key]!)), `${errors}`]),
  );
  const ratios = tableText(
    [`${sides[0]!.name} /`, ...COMPARED.map((metric) => LABELS[metric])],
    sides.slice(1).map((side) => [side.name, ...COMPARED.map((metric) => ratioText(side.ratios[metric]!))]),
  );
  const warnings = sides
    .filter(({ isWarm }) => !isWarm)
    .map(
      ({ name, samples }) =>
        `${name} is NOT WARM: ${curveText(samples, "jitPercent")} (limit ${jitPercentMax(row.nodes)})\n`,
    );
  const stalls = sides
    .filter(({ samples }) => samples.some(({ recordsPerSecond }) => recordsPerSecond === 0))
    .map(({ name }) => `${name} STALLED: a slice without any ack is missing from its latency and CPU figures\n`);
  const limit = isLimited ? `; limited threads${isCapped ? " and machines" : ""} stand in for more cores` : "";
  const header = `${title} (${PATH_TEXTS[path]}${isTls ? ", TLS" : ""}${limit})\n`;
  const volumes = row.volume === null ? "" : volumesText(sides.map(({ name, onVolumes }) => [name, onVolumes!]));
  return [header, figures, volumes, sides.length > 1 ? ratios : "", ...warnings, ...stalls].join("");
}

export function ratioText(ratio: Ratio): string {
  if (!Number.isFinite(ratio.median)) return "-";
  return `${ratio.median.toFixed(2)} (${ratio.min.toFixed(2)}-${ratio.max.toFixed(2)})`;
}

function curveText(samples: readonly Sample[], metric: Metric): string {
  return [LABELS[metric], ...valuesOf(samples, metric).map(shortNumber)].join(" ");
}

export function samplesText(samples: readonly Sample[]): string {
  return `${curveText(samples, "recordsPerSecond")}; ${curveText(samples, "jitPercent")}`;
}

export function warmUpText(name: string, { curves, isWarm, seconds }: WarmUp): string {
  const lines = Object.entries(curves).map(([title, samples]) => `  ${title}: ${samplesText(samples)}\n`);
  return `${name} is ${isWarm ? "warm" : "NOT WARM"} after ${Math.round(seconds)} s of warm-up\n${lines.join("")}`;
}
