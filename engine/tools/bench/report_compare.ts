import { clusterLines } from "./cluster_shape.ts";
import { brokerLines } from "./machine_brokers.ts";
import { FLOOR, ruleText, usedSlices } from "./compare.ts";
import type { Comparison, SideFacts, SideIndex, Slice } from "./compare.ts";
import { conditionNotes } from "./conditions_text.ts";
import { diskLines } from "./disk_facts.ts";
import { figuresOf } from "./load_result.ts";
import type { Figures, LoadResult, RunFacts } from "./load_result.ts";
import { alignedLines, machineText, planText } from "./report_text.ts";
import { hasBounds, median } from "./statistics.ts";
import type { Interval } from "./statistics.ts";
import { bytesText, shortNumber } from "../shell/units.ts";

/** What is compared, and which side of 1 is the better one for the first. */
export const COMPARED: readonly { key: keyof Figures; label: string; better: "more" | "less" }[] = [
  { key: "recordsPerSecond", label: "records/s", better: "more" },
  { key: "megabytesPerSecond", label: "MB/s", better: "more" },
  { key: "brokerCpuSecondsPerGib", label: "broker CPU, s/GiB", better: "less" },
  { key: "brokerCpuMicrosPerRequest", label: "broker CPU, us a request", better: "less" },
  { key: "p50Ms", label: "p50, ms", better: "less" },
  { key: "p99Ms", label: "p99, ms", better: "less" },
  { key: "p999Ms", label: "p99.9, ms", better: "less" },
  { key: "endToEndP50Ms", label: "end to end p50, ms", better: "less" },
  { key: "endToEndP99Ms", label: "end to end p99, ms", better: "less" },
  { key: "endToEndP999Ms", label: "end to end p99.9, ms", better: "less" },
];

const HEAD = ["median of the pairs", "A", "B", "A / B", "95 % interval"];
const FLOOR_HEAD = ["floor", "A / floor", "B / floor"];

export function comparedHead({ floor }: Comparison): string[] {
  return floor === null ? HEAD : [...HEAD, ...FLOOR_HEAD];
}

export function comparedRows(comparison: Comparison): string[][] {
  const { ratios, floor, floorRatios } = comparison;
  return COMPARED.flatMap(({ key, label, better }) => {
    const ratio = ratios[key];
    if (ratio === undefined) return [];
    const of = (side: SideIndex): string => shortNumber(median(figuresOfSide(comparison, side, key)));
    const toFloor = floorRatios.map((one) => shortNumber(one[key]?.median ?? Number.NaN));
    const what = `${label} (${better} is better)`;
    const row = [what, of(0), of(1), shortNumber(ratio.median), intervalText(ratio)];
    return [floor === null ? row : [...row, of(FLOOR), ...toFloor]];
  });
}

/** Who is better in a figure; nobody for as long as the interval of their ratio holds 1. */
export type Lead = "A" | "B" | "within the noise" | "too few pairs";

export function leadsOf({ ratios }: Comparison): Partial<Record<keyof Figures, Lead>> {
  return Object.fromEntries(COMPARED.flatMap(({ key, better }) => {
    const ratio = ratios[key];
    return ratio === undefined ? [] : [[key, leadOf(ratio, better)]];
  }));
}

function leadOf(ratio: Interval, better: "more" | "less"): Lead {
  if (!hasBounds(ratio)) return "too few pairs";
  if (ratio.low <= 1 && ratio.high >= 1) return "within the noise";
  return (ratio.median > 1) === (better === "more") ? "A" : "B";
}

/** The verdict on each figure, in words. */
export function leadLines(comparison: Comparison): string[] {
  const leads = leadsOf(comparison);
  const [one, other] = comparison.sides;
  const said: readonly (readonly [Lead, string])[] = [
    ["A", `A (${one.name}) is better in`],
    ["B", `B (${other.name}) is better in`],
    ["within the noise", "Within the noise, so neither is better in"],
    ["too few pairs", "Too few pairs to say who is better in"],
  ];
  return said.flatMap(([lead, words]) => {
    const own = COMPARED.filter(({ key }) => leads[key] === lead);
    const labels = own.map(({ label }) => label.replace(",", " in"));
    return own.length === 0 ? [] : [`${words}: ${labels.join("; ")}.`];
  });
}

export function intervalText(interval: Interval): string {
  if (!hasBounds(interval)) return "too few pairs";
  return `${shortNumber(interval.low)} - ${shortNumber(interval.high)}`;
}

/** Of the rounds on which the ratio rests, too. */
export function countedOf(comparison: Comparison, side: SideIndex): LoadResult[] {
  const counting = usedSlices(comparison);
  const rounds = (of: SideIndex): Set<number> =>
    new Set(counting.filter((slice) => slice.side === of).map(({ round }) => round));
  const both = rounds(0).intersection(rounds(1));
  return counting.filter((slice) => slice.side === side && both.has(slice.round)).map(({ result }) => result);
}

export function figuresOfSide(comparison: Comparison, side: SideIndex, key: keyof Figures): number[] {
  return countedOf(comparison, side).map((result) => figuresOf(result)[key]);
}

function nameOf({ sides, floor }: Pick<Comparison, "sides" | "floor">, side: SideIndex): string {
  return side === FLOOR ? floor!.name : sides[side].name;
}

const LETTERS = ["A", "B", " "] as const;

/** One line for each slice, while it runs and in the report. */
export function sliceText(comparison: Pick<Comparison, "sides" | "floor">, slice: Slice): string {
  const figures = figuresOf(slice.result);
  const cpu = Number.isFinite(figures.brokerCpuSecondsPerGib)
    ? `, ${shortNumber(figures.brokerCpuSecondsPerGib)} CPU-s/GiB` : "";
  const verdict = slice.thrownOut === null ? "" : `  thrown out: ${slice.thrownOut}`;
  return `${String(slice.round + 1).padStart(3)} ${LETTERS[slice.side]} ` +
    `${nameOf(comparison, slice.side).padEnd(10)} ${shortNumber(figures.recordsPerSecond)} records/s, ` +
    `${shortNumber(figures.megabytesPerSecond)} MB/s, p50 ${shortNumber(figures.p50Ms)} ms${cpu}${verdict}`;
}

export function compareText(comparison: Comparison, facts: RunFacts): string {
  const rows = comparedRows(comparison);
  const table = rows.length > 0
    ? alignedLines([comparedHead(comparison), ...rows])
    : ["No pair counts, so there is no ratio.", ...comparison.slices.map((one) => sliceText(comparison, one))];
  const [one, other] = comparison.sides;
  return [
    `A is ${one.name}, B is ${other.name}`,
    "",
    ...table,
    "",
    ...warningLines(comparison),
    ...leadLines(comparison),
    "",
    planText(comparison.plan),
    ...clusterLines(comparison.cluster),
    ...brokerLines(comparison.brokers),
    ...sideLines(comparison),
    countText(comparison),
    ruleText(comparison.rule),
    ...diskLines(comparison.disk),
    machineText(facts),
    ...conditionNotes(facts.conditions).map((note) => `note: ${note}`),
    `millrace ${facts.version}, ${facts.startedAt}, seed ${comparison.plan.seed}: ${facts.commandLine}`,
  ].map((line) => `${line}\n`).join("");
}

export function warningLines(comparison: Comparison): string[] {
  if (!comparison.isNoisy) return [];
  const all = countedOf(comparison, 0).length;
  return [`Warning: the machine was busy during ${all - comparison.pairs} of these ${all} pairs, so the ` +
    "figures are approximate. Run again on an idle machine."];
}

function sideLines(comparison: Comparison): string[] {
  const { sides, floor, slices } = comparison;
  const lines = sides.map((side, index) => {
    const result = slices.findLast((slice) => slice.side === index)?.result;
    return `${LETTERS[index]}: ${sideText(side, result)}`;
  });
  if (floor !== null) lines.push(`below both: ${sideText(floor, undefined)}`);
  return lines;
}

function sideText(side: SideFacts, result: LoadResult | undefined): string {
  const started = side.startMs === null
    ? "" : `, first response ${shortNumber(side.startMs)} ms after its start`;
  const resident = result?.usage.brokerResidentBytes ?? null;
  const memory = resident === null ? "" : `, ${bytesText(resident)} resident in the end`;
  const topicConfigs = Object.entries(result?.target.topicConfigs ?? {});
  const configs = topicConfigs.map(([key, value]) => `, ${key}=${value}`).join("");
  const command = side.commandLine ?? result?.target.commandLine ?? null;
  const commandLine = command === null ? "" : `\n   ${command}`;
  return `${side.name} at ${side.address}${started}${memory}${configs}${commandLine}`;
}

export function countText({ failure, pairs, pairsWanted, slices }: Comparison): string {
  const thrown = slices.filter((slice) => slice.thrownOut !== null).length;
  const why = failure ?? "the machine is too busy";
  const few = pairs < pairsWanted ? ` of the ${pairsWanted} that were wanted: ${why}` : "";
  const count = pairs === 1 ? "1 pair counts" : `${pairs} pairs count`;
  return `${count}${few}; ${slices.length} slices were taken, ${thrown} thrown out.`;
}
