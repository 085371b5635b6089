/** The plots of a release, made from its figures: files that docs/reference/benchmark-results.md shows. */
import { legendOf, linePlot, opening, plotFile, text } from "../../engine/tools/bench/plot.ts";
import { curveOf, latencyPlot } from "../../engine/tools/bench/report_html.ts";
import { shortNumber } from "../../engine/tools/shell/units.ts";
import type { GrowthCurve } from "../load/grow_scenario.ts";
import type { Line } from "../load/lines.ts";
import { GROUPS } from "./rows.ts";
import type { SingleNode } from "./rows.ts";

/** By file name, in the order in which they are shown. */
export function singleNodePlots(measured: SingleNode): ReadonlyMap<string, string> {
  const plots: [string, string][] = [
    ["speed.svg", speedPlot(measured)],
    ["latency-1k.svg", latencyOf(measured, "latency-1k", "1,000 records/s")],
    ["latency-10k.svg", latencyOf(measured, "latency-10k", "10,000 records/s")],
    ...growthPlots(measured),
  ];
  return new Map(plots.filter(([, plot]) => plot !== "").map(([name, plot]) => [name, plotFile(plot)]));
}

interface Ratios {
  readonly title: string;
  /** Times Kafka's. */
  readonly rate: number;
  readonly cpu: number | null;
}

interface RatioGroup {
  readonly title: string;
  readonly rows: readonly Ratios[];
}

function ratioGroups(measured: SingleNode): RatioGroup[] {
  return GROUPS.flatMap(({ title, rows }) => {
    const own = rows.flatMap((row): Ratios[] => {
      const lines = measured[row.scenario]?.lines ?? [];
      const [first] = lines;
      // Latencies have plots of their own.
      if (first?.toKafka === undefined || first.toKafka === null || first.better !== "more") return [];
      return [{ title: row.title, rate: first.toKafka.median, cpu: cpuRatio(lines) }];
    });
    return own.length === 0 ? [] : [{ title, rows: own }];
  });
}

export function isCpu({ figure }: Line): boolean {
  return figure.startsWith("cpu");
}

function cpuRatio(lines: readonly Line[]): number | null {
  return lines.find(isCpu)?.toKafka?.median ?? null;
}

/** Twice as wide as the others, with the names beside the dots. */
const WIDTH = 820;
const LEFT = 300;
const RIGHT = 62;
const TOP = 92;
const ROW = 22;
const GROUP = 30;
const TICKS = [0.01, 0.1, 1, 10, 100, 1000];

/** For each load two dots around Kafka's line: how much is done, and what it costs. */
function speedPlot(measured: SingleNode): string {
  const groups = ratioGroups(measured);
  const values = groups.flatMap(({ rows }) => rows.flatMap(({ rate, cpu }) => [rate, cpu ?? rate]));
  if (values.length === 0) return "";
  const low = Math.min(0.5, ...values);
  const high = Math.max(2, ...values);
  const xOf = (value: number): number =>
    LEFT + (Math.log(value / low) / Math.log(high / low)) * (WIDTH - LEFT - RIGHT);
  const height = TOP + groups.reduce((sum, { rows }) => sum + GROUP + rows.length * ROW, 0) + 12;
  const content: string[] = legendOf(["throughput: higher is better", "broker CPU: lower is better"]);
  for (const tick of TICKS.filter((one) => one >= low && one <= high)) {
    const x = xOf(tick).toFixed(1);
    const className = tick === 1 ? "axis" : "grid";
    content.push(`<line x1="${x}" x2="${x}" y1="${TOP - 12}" y2="${height - 4}" class="${className}"/>`);
    content.push(text(xOf(tick), TOP - 17, tick === 1 ? "Kafka" : `${shortNumber(tick)} x`, "middle"));
  }
  let y = TOP;
  for (const { title, rows } of groups) {
    content.push(text(4, y + 20, title, "start", "value"));
    y += GROUP;
    for (const row of rows) {
      content.push(...ratioRow(row, y, xOf));
      y += ROW;
    }
  }
  const about = "relative to Apache Kafka on the same machine, log scale";
  return `${opening("Throughput and CPU time", about, height, WIDTH)}${content.join("")}</svg>`;
}

function ratioRow({ title, rate, cpu }: Ratios, y: number, xOf: (value: number) => number): string[] {
  const middle = y + 12;
  const dot = (value: number, colour: number): string =>
    `<circle cx="${xOf(value).toFixed(1)}" cy="${middle}" r="5" class="f${colour}"/>`;
  const ends = [rate, cpu ?? 1].map((value) => xOf(value).toFixed(1));
  return [
    text(16, middle + 4, title, "start"),
    `<line x1="${ends[0]}" x2="${ends[1]}" y1="${middle}" y2="${middle}" class="grid"/>`,
    dot(rate, 0),
    text(Math.max(xOf(rate), xOf(cpu ?? rate)) + 10, middle + 4, `${shortNumber(rate)} x`, "start", "value"),
    ...(cpu === null ? [] : [dot(cpu, 1)]),
  ];
}

type Curves = Readonly<Record<string, readonly { readonly percentile: number; readonly ms: number }[]>>;

function latencyOf(measured: SingleNode, scenario: string, title: string): string {
  const curves = measured[scenario]?.details["curves"] as Curves | undefined;
  if (curves === undefined) return "";
  const series = Object.entries(curves).map(([name, percentiles]) => curveOf(NAMES[name] ?? name, { percentiles }));
  return latencyPlot(series, `Latency at ${title}`);
}

const NAMES: Readonly<Record<string, string>> = { millrace: "Millrace", kafka: "Apache Kafka" };

function growthPlots(measured: SingleNode): [string, string][] {
  const curves = ["grow", "grow-session"].flatMap((scenario) =>
    (measured[scenario]?.details["curves"] ?? []) as readonly GrowthCurve[]);
  return curves.map(({ title, xTitle, sizes, millrace, kafka }) => {
    const points = (costs: readonly number[]) => sizes.map((size, at) => [size, costs[at]!] as const);
    const series = [{ name: "Millrace", points: points(millrace) }];
    if (kafka !== null) series.push({ name: "Apache Kafka", points: points(kafka) });
    const plot = linePlot(series, {
      title,
      xTitle,
      yTitle: "broker CPU time per request, us",
      xScale: "log",
      yScale: "linear",
      xTicks: sizes.map((at) => ({ at, label: shortNumber(at) })),
    });
    return [`grow-${xTitle.split(" ")[0]}.svg`, plot];
  });
}
