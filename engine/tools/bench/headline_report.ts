/** The result of `millrace bench headline`, as text and as HTML. */
import { counted, shortNumber } from "../shell/units.ts";
import { clusterLines } from "./cluster_shape.ts";
import { conditionNotes } from "./conditions_text.ts";
import { diskLine } from "./disk_facts.ts";
import { HEADLINE_CLUSTER, HEADLINE_LOAD, HEADLINE_SIDES, usedPairs } from "./headline_result.ts";
import type { HeadlineSamples, HeadlineSide, HeadlineSummary } from "./headline_result.ts";
import { MEASURED_SLICE, sliceText } from "./headline_schedule.ts";
import type { RunFacts } from "./load_result.ts";
import { htmlPage, paragraph, plotsHtml, tableHtml } from "./page.ts";
import { linePlot } from "./plot.ts";
import { alignedLines, machineText } from "./report_text.ts";
import { hasBounds, median } from "./statistics.ts";

/** What `--json` prints. */
export interface HeadlineReport extends HeadlineSamples, HeadlineSummary {
  readonly facts: RunFacts;
}

const TITLES: Readonly<Record<HeadlineSide, string>> = { millrace: "Millrace", kafka: "Apache Kafka" };
const FIGURES = [
  ["MB/s", "megabytesPerSecond"],
  ["records/s", "recordsPerSecond"],
  ["broker CPU, us a record", "cpuMicrosPerRecord"],
  ["JIT, % of a core", "jitPercent"],
] as const;
const HEADER = ["median of the pairs", ...Object.values(TITLES)];

/** `emphasis` is the markup around the claim. */
export function headlineSentence(ratio: number, kafkaVersion: string, emphasis: string = ""): string {
  const factor = ratio.toFixed(ratio < 1.1 ? 2 : 1);
  return (
    `On three nodes with a ${HEADLINE_CLUSTER.rttMs} ms round trip, a default Java producer gets ` +
    `${emphasis}${factor} times the throughput of Apache Kafka ${kafkaVersion}${emphasis}, ` +
    "although only Millrace fsyncs."
  );
}

function verdictLines({ failure, kafkaVersion, pairs, ratio, warnings }: HeadlineReport): string[] {
  const ending = failure === null ? [] : [`The run ended after ${counted(pairs.length, "pair")}: ${failure}.`];
  if (ratio === null) return ["No pair of slices was completed, so there is no ratio.", ...ending];
  const bounds = hasBounds(ratio) ? `95% interval ${ratio.low.toFixed(2)} to ${ratio.high.toFixed(2)}` : "no interval";
  return [
    `${warnings.length > 0 ? "Approximate (see the warnings): " : ""}${headlineSentence(ratio.median, kafkaVersion)}`,
    `Median ratio ${ratio.median.toFixed(2)} of ${counted(ratio.count, "pair")}, ${bounds}.`,
    ...ending,
  ];
}

function rowsOf({ pairs }: HeadlineReport): string[][] {
  const used = usedPairs(pairs);
  if (used.length === 0) return [];
  return FIGURES.map(([label, key]) => [
    label,
    ...HEADLINE_SIDES.map((side) => shortNumber(median(used.map((pair) => pair[side][key])))),
  ]);
}

function conditionLines({ disk, facts, warmUps }: HeadlineReport): string[] {
  const warmUpLines = HEADLINE_SIDES.map((side) => {
    const { isWarm, seconds, slices } = warmUps[side];
    if (slices.length === 0) return `${TITLES[side]} had no warm-up.`;
    const state = isWarm ? "was warm" : "was still compiling";
    const last = sliceText({ ...slices.at(-1)!, noise: null });
    return `${TITLES[side]} ${state} after ${Math.round(seconds)} s without the delay: ${last}.`;
  });
  return [
    `Kafka's Java producer at its defaults, records of ${HEADLINE_LOAD.recordBytes} bytes, ` +
      `${HEADLINE_LOAD.partitions} partitions, alternating slices of ${MEASURED_SLICE.windowMs / 1_000} s.`,
    ...clusterLines(HEADLINE_CLUSTER),
    ...warmUpLines,
    ...(disk === null ? [] : [diskLine(disk)]),
    machineText(facts),
    ...conditionNotes(facts.conditions).map((note) => `note: ${note}`),
    `millrace ${facts.version}, ${facts.startedAt}: ${facts.commandLine}`,
  ];
}

export function headlineReportText(report: HeadlineReport): string {
  const rows = rowsOf(report);
  const blocks = [
    [...verdictLines(report), ...report.warnings.map((warning) => `Warning: ${warning}`)],
    rows.length === 0 ? [] : alignedLines([HEADER, ...rows]),
    conditionLines(report),
  ];
  return `${blocks.flatMap((lines) => (lines.length === 0 ? [] : lines.join("\n"))).join("\n\n")}\n`;
}

export function headlineReportHtml(report: HeadlineReport): string {
  const { pairs, warmUps } = report;
  const plot = (title: string, xTitle: string, yTitle: string, valuesOf: (side: HeadlineSide) => number[]): string => {
    const series = HEADLINE_SIDES.map((side) => ({
      name: TITLES[side],
      points: valuesOf(side).map((value, at) => [at + 1, value] as const),
    }));
    return linePlot(series, { title, xTitle, yTitle, yScale: "linear" });
  };
  const body = [
    ...verdictLines(report).map((line) => paragraph(line)),
    ...report.warnings.map((warning) => paragraph(warning, "problem")),
    pairs.length === 0 ? "" : tableHtml(HEADER, rowsOf(report)),
    plotsHtml([
      plot("Throughput", "pair", "MB/s", (side) => pairs.map((pair) => pair[side].megabytesPerSecond)),
      plot("Warm-up", "slice", "JIT, % of a core", (side) => warmUps[side].slices.map((one) => one.jitPercent)),
    ]),
    ...conditionLines(report).map((line) => paragraph(line)),
  ];
  return htmlPage("Millrace and Apache Kafka on three nodes", body, report);
}
