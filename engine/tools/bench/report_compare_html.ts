import { clusterLines } from "./cluster_shape.ts";
import { brokerLines } from "./machine_brokers.ts";
import { ruleText, usedSlices } from "./compare.ts";
import type { Comparison, SideIndex } from "./compare.ts";
import { diskLines } from "./disk_facts.ts";
import { figuresOf } from "./load_result.ts";
import type { Figures, LoadResult, RunFacts } from "./load_result.ts";
import { detailsHtml, htmlPage, paragraph, plotsHtml, tableHtml, tilesHtml } from "./page.ts";
import type { Tile } from "./page.ts";
import { barPlot, linePlot } from "./plot.ts";
import { COMPARED, comparedHead, comparedRows, compareText, countText, countedOf } from "./report_compare.ts";
import { figuresOfSide, intervalText, leadLines, sliceText, warningLines } from "./report_compare.ts";
import { curveOf, latencyPlot, throughputPlot } from "./report_html.ts";
import { machineText, planText } from "./report_text.ts";
import { hasBounds, median } from "./statistics.ts";
import { shortNumber } from "../shell/units.ts";

/** The page of a comparison: the ratios first, then plots, the table, and all that is behind them. */
export function compareHtml(comparison: Comparison, facts: RunFacts): string {
  const [one, other] = comparison.sides;
  const names = [one.name, other.name];
  if (comparison.floor !== null) names.push("floor");
  const bars = (key: keyof Figures) => names.map((name, index) =>
    ({ name, value: median(figuresOfSide(comparison, index as SideIndex, key)) }));
  const middle = names.flatMap((name, index) => {
    const result = middleOf(countedOf(comparison, index as SideIndex));
    return result === null ? [] : [{ name, result }];
  });
  const lines = comparison.slices.map((slice) => sliceText(comparison, slice)).join("\n");
  return htmlPage(`${one.name} and ${other.name}, side by side`, [
    tilesHtml(tilesOf(comparison)),
    ...[...warningLines(comparison), ...leadLines(comparison)].map((line) => paragraph(line)),
    paragraph(planText(comparison.plan)),
    ...[...clusterLines(comparison.cluster), ...brokerLines(comparison.brokers)].map((line) => paragraph(line)),
    paragraph(`A is ${one.name}, B is ${other.name}. ${machineText(facts)}.`),
    ...diskLines(comparison.disk).map((line) => paragraph(line)),
    plotsHtml([
      roundsPlot(comparison, names),
      latencyOf(middle),
      barPlot("Broker CPU time per GiB of batches", "s", bars("brokerCpuSecondsPerGib")),
      barPlot("Broker CPU time per request", "us", bars("brokerCpuMicrosPerRequest")),
      throughputPlot(middle),
      startPlot(comparison),
    ]),
    middle.length === 0 ? "" : paragraph("Throughput over time and latency are those of each side's slice " +
      "of median throughput."),
    "<h2>Every figure</h2>",
    tableHtml(comparedHead(comparison), comparedRows(comparison)),
    paragraph(countText(comparison)),
    paragraph(ruleText(comparison.rule)),
    comparison.floor === null ? "" : paragraph("The floor does the least that the load needs, in C: " +
      `${comparison.floor.name}.`),
    detailsHtml("Every slice", lines),
    detailsHtml("The whole report", compareText(comparison, facts)),
  ], { facts, comparison });
}

const TILES: readonly (keyof Figures)[] = [
  "recordsPerSecond", "brokerCpuMicrosPerRequest", "p50Ms", "p99Ms", "endToEndP99Ms",
];

function tilesOf({ plan, ratios, sides }: Comparison): Tile[] {
  // An open loop gets what it sends.
  return TILES.filter((key) => plan.rate === null || key !== "recordsPerSecond").flatMap((key) => {
    const ratio = ratios[key];
    const compared = COMPARED.find((one) => one.key === key);
    if (ratio === undefined || compared === undefined) return [];
    const isSure = hasBounds(ratio) && (ratio.low > 1 || ratio.high < 1);
    const isGood = (ratio.median > 1) === (compared.better === "more");
    const about = `${sides[1].name}'s ${compared.label.replace(/,.*/, "")} (${intervalText(ratio)})`;
    const tile = { figure: `${shortNumber(ratio.median)} x`, about };
    return [isSure ? { ...tile, verdict: isGood ? "good" as const : "bad" as const } : tile];
  });
}

/** Until a consumer has it, where that was measured; the floor has no consumers. */
function latencyOf(middle: readonly { readonly name: string; readonly result: LoadResult }[]): string {
  const isEndToEnd = middle.some(({ result }) => result.endToEnd !== null);
  const series = middle.flatMap(({ name, result }) => {
    const summary = isEndToEnd ? result.endToEnd : result.latency;
    return summary === null ? [] : [curveOf(name, summary)];
  });
  return latencyPlot(series, isEndToEnd ? "Latency, end to end" : "Latency of an acknowledgement");
}

/** Of an open loop, whose throughput is given, the latency. */
function roundsPlot(comparison: Comparison, names: readonly string[]): string {
  const isOpenLoop = comparison.plan.rate !== null;
  const key = isOpenLoop ? "p99Ms" : "megabytesPerSecond";
  const series = names.map((name, index) => ({
    name,
    points: usedSlices(comparison).filter((slice) => slice.side === index)
      .map((slice) => [slice.round + 1, figuresOf(slice.result)[key]] as const),
  }));
  const rounds = comparison.slices.at(-1)?.round ?? 0;
  const step = Math.ceil((rounds + 1) / 10);
  const ticks = Array.from({ length: Math.floor(rounds / step) + 1 }, (_, at) => at * step + 1);
  return linePlot(series, {
    title: isOpenLoop ? "99th percentile, round by round" : "Throughput, round by round",
    xTitle: "round",
    yTitle: `${isOpenLoop ? "ms" : "MB/s"}, each slice that counts`,
    yScale: "linear",
    xTicks: ticks.map((at) => ({ at, label: String(at) })),
  });
}

function startPlot({ sides }: Comparison): string {
  const started = sides.map(({ name, startMs }) => ({ name, value: startMs ?? Number.NaN }));
  return barPlot("From start to first response", "ms", started);
}

function middleOf(results: readonly LoadResult[]): LoadResult | null {
  const sorted = [...results].sort((one, other) =>
    figuresOf(one).recordsPerSecond - figuresOf(other).recordsPerSecond);
  return sorted[Math.floor(sorted.length / 2)] ?? null;
}
