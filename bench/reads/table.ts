/** The samples of the suite `reads`, and their tables. */
import { median } from "../../engine/tools/bench/statistics.ts";
import { shortNumber } from "../../engine/tools/shell/units.ts";
import { ratioOf } from "../pairs.ts";
import { intervalText, markdownTable } from "../table.ts";
import type { Heard } from "./clients.ts";
import { ROWS, isCold } from "./rows.ts";
import type { Row } from "./rows.ts";

export interface Sample extends Omit<Heard, "sent" | "received"> {
  /** Received by all groups together. */
  readonly records: number;
  /** Of the broker, without the JVM's compiler threads. */
  readonly cpuSeconds: number;
  readonly jitSeconds: number;
  /** Of its main thread, which in Millrace runs the event loop. */
  readonly loopSeconds: number;
}

export interface RowResult {
  readonly name: string;
  /** This checkout comes first. Each side has one sample per pair. */
  readonly sides: readonly { readonly name: string; readonly samples: readonly Sample[] }[];
}

export interface Reads {
  readonly rows: readonly RowResult[];
}

type Figure = readonly [label: string, of: (sample: Sample) => number];

const CPU: Figure = ["CPU, ms", ({ cpuSeconds }) => cpuSeconds * 1_000];
const DETAILS: readonly Figure[] = [
  ["JIT, ms", ({ jitSeconds }) => jitSeconds * 1_000],
  ["main thread, ms", ({ loopSeconds }) => loopSeconds * 1_000],
  ["fetches", ({ fetches }) => fetches],
  ["fetches/s", ({ fetches, seconds }) => fetches / seconds],
  ["bytes per fetch", ({ fetches, responseBytes }) => responseBytes / fetches],
];

/** What a user sees. */
function figuresOf(row: Row): Figure[] {
  if ("steady" in row) return [["end-to-end p99, ms", ({ endToEndP99Ms }) => endToEndP99Ms!]];
  const rate: Figure = ["MB/s", ({ records, seconds }) => (records * row.topic.recordBytes) / seconds / 1e6];
  return isCold(row) ? [rate, ["producer's p99, ms", ({ ackP99Ms }) => ackP99Ms!]] : [rate];
}

export function sampleText(row: Row, sample: Sample): string {
  return [CPU, DETAILS[0]!, ...figuresOf(row)].map(([label, of]) => `${label} ${shortNumber(of(sample))}`).join("; ");
}

/** One line for each row. A cell with several figures separates them by slashes. */
export function readsTable({ rows }: Reads): string {
  const names = rows[0]!.sides.map(({ name }) => name);
  const hasPeer = names.length > 1;
  const cells = rows.map(({ name, sides }) => {
    const row = ROWS.find((one) => one.name === name)!;
    const medians = (figures: readonly Figure[]): string[] =>
      sides.map(({ samples }) => figures.map(([, of]) => shortNumber(median(samples.map(of)))).join(" / "));
    const [ours, theirs] = sides.map(({ samples }) => samples.map(CPU[1]));
    const figures = figuresOf(row);
    return [
      `\`${name}\`: ${row.title}`,
      ...medians([CPU]),
      ...(hasPeer ? [intervalText(ratioOf(ours!, theirs!))] : []),
      figures.map(([label]) => label).join(" / "),
      ...medians(figures),
    ];
  });
  const cpuHeader = [...names.map((name) => `${name}, CPU ms`), ...(hasPeer ? ["CPU ratio"] : [])];
  return markdownTable(["", ...cpuHeader, "Clients see", ...names], cells);
}

/** What helps to explain a difference. */
export function detailsTable({ rows }: Reads): string {
  const cells = rows.flatMap((row) =>
    row.sides.map(({ name, samples }) => [
      `${row.name}, ${name}`,
      ...DETAILS.map(([, of]) => shortNumber(median(samples.map(of)))),
    ]),
  );
  return markdownTable(["", ...DETAILS.map(([label]) => label)], cells);
}
