import { conditionNotes } from "./conditions_text.ts";
import { msAt } from "./histogram.ts";
import type { LatencySummary } from "./histogram.ts";
import { figuresOf } from "./load_result.ts";
import type { LoadResult, RunFacts } from "./load_result.ts";
import { detailsHtml, htmlPage, paragraph, plotsHtml, tableHtml, tilesHtml } from "./page.ts";
import type { Tile } from "./page.ts";
import { barPlot, linePlot } from "./plot.ts";
import type { Series } from "./plot.ts";
import { brokerText, loadText, machineText, notesOf, planText } from "./report_text.ts";
import { millisText, shortNumber } from "../shell/units.ts";

/** The page of one load. */
export function loadHtml(result: LoadResult, facts: RunFacts): string {
  const figures = figuresOf(result);
  const { problem } = result.check;
  return htmlPage(`millrace bench ${result.plan.kind}`, [
    paragraph(planText(result.plan)),
    paragraph(`${brokerText(result)}. ${machineText(facts)}.`),
    problem === null ? "" : paragraph(problem, "problem"),
    ...[...notesOf(result), ...conditionNotes(facts.conditions)].map((note) => paragraph(`Note: ${note}.`)),
    tilesHtml(tilesOf(result)),
    plotsHtml([
      throughputPlot([{ name: result.plan.kind, result }]),
      longestPlot(result),
      latencyPlot(latencySeries(result)),
      barPlot("CPU time per GiB of batches", "s", [
        { name: "broker", value: figures.brokerCpuSecondsPerGib },
        { name: "generator", value: result.usage.generatorCpuSeconds / (result.counted.bytes / 2 ** 30) },
      ]),
    ]),
    "<h2>Latency</h2>",
    percentileTable(result),
    detailsHtml("The whole report", loadText(result, facts)),
  ], { facts, result });
}

function tilesOf(result: LoadResult): Tile[] {
  const figures = figuresOf(result);
  const all: (readonly [number, string, string])[] = [
    [figures.recordsPerSecond, shortNumber(figures.recordsPerSecond), "records a second"],
    [figures.megabytesPerSecond, `${shortNumber(figures.megabytesPerSecond)} MB/s`, "of record batches"],
    [figures.p50Ms, millisText(figures.p50Ms), "median latency"],
    [figures.p99Ms, millisText(figures.p99Ms), "99th percentile"],
    [figures.endToEndP99Ms, millisText(figures.endToEndP99Ms), "99th percentile, end to end"],
    [figures.brokerCpuMicrosPerRequest, `${shortNumber(figures.brokerCpuMicrosPerRequest)} us`,
      "broker CPU time per request"],
  ];
  return all.filter(([value]) => Number.isFinite(value)).map(([, figure, about]) => ({ figure, about }));
}

export function throughputPlot(
  runs: readonly { readonly name: string; readonly result: LoadResult }[],
): string {
  const series = runs.map(({ name, result }): Series => ({
    name,
    points: result.samples.map(({ atMs, seconds, bytes }) => [atMs / 1000, bytes / 1e6 / seconds]),
  }));
  return linePlot(series, {
    title: "Throughput over time",
    xTitle: "seconds",
    yTitle: "MB/s, batches as they travel",
    yScale: "linear",
  });
}

/** Where a stall shows, and a backlog that grows. */
function longestPlot({ samples }: LoadResult): string {
  const points = samples.map(({ atMs, longestMs }) => [atMs / 1000, longestMs] as const);
  return linePlot([{ name: "longest", points: points.filter(([, ms]) => ms > 0) }], {
    title: "Longest latency over time",
    xTitle: "seconds",
    yTitle: "of the requests answered in each interval; logarithmic",
    yScale: "log",
    yText: millisText,
  });
}

function latencySeries(result: LoadResult): Series[] {
  const series: Series[] = [];
  if (result.latency !== null) series.push(curveOf("acknowledged", result.latency));
  if (result.endToEnd !== null) series.push(curveOf("end to end", result.endToEnd));
  return series;
}

/** Percentiles by their number of nines: as far apart as they are rare. */
function ninesOf(percentile: number): number {
  return -Math.log10(1 - percentile / 100);
}

export function curveOf(name: string, summary: Pick<LatencySummary, "percentiles">): Series {
  return { name, points: summary.percentiles.map(({ percentile, ms }) => [ninesOf(percentile), ms]) };
}

export function latencyPlot(series: readonly Series[], title = "Latency by percentile"): string {
  const ticks = [50, 90, 99, 99.9, 99.99].map((at) => ({ at: ninesOf(at), label: `p${at}` }));
  const last = Math.max(...series.flatMap(({ points }) => points.map(([nines]) => nines)));
  return linePlot(series, {
    title,
    xTitle: "percentile",
    yTitle: "logarithmic: each line is ten times the one below",
    yScale: "log",
    yText: millisText,
    xTicks: ticks.filter(({ at }) => at <= last + 1e-9),
  });
}

function percentileTable(result: LoadResult): string {
  const columns = [
    ["acknowledged", result.latency], ["end to end", result.endToEnd], ["sent late by", result.lateness],
  ] as const;
  const known = columns.filter((column): column is [typeof column[0], LatencySummary] => column[1] !== null);
  if (known.length === 0) return paragraph("Not measured: nothing was answered.");
  const rows = known[0]![1].percentiles.map(({ percentile }) => [
    `p${percentile}`, ...known.map(([, summary]) => millisText(msAt(summary, percentile))),
  ]);
  const max = ["max", ...known.map(([, summary]) => millisText(summary.maxMs))];
  return tableHtml(["", ...known.map(([name]) => name)], [...rows, max]);
}
