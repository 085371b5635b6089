import { printable } from "../../../core/base/printable.ts";
import { UsageError } from "../../../core/model/errors.ts";
import { SEPARATORS, csvLine, csvRowAt, unguarded } from "../../../core/base/csv.ts";
import type { CsvRow } from "../../../core/base/csv.ts";
import { readTextFile } from "../../shell/text_file.ts";

/** A line of the file that `groups --reset-offsets` exports and imports. */
export interface OffsetLine {
  /** Null where the file has no such column. */
  readonly group: string | null;
  readonly topic: string;
  readonly partition: number;
  readonly offset: number;
}

type Column = "GROUP" | "TOPIC" | "PARTITION" | "OFFSET";

/** The column of each cell in a row. Null marks an unused column. */
type Layout = readonly (Column | null)[];

/** A parsed row whose group and topic are still spelled as in the file. */
interface Row extends OffsetLine {
  readonly line: number;
  readonly refuse: (why: string) => UsageError;
}

const WITH_GROUP: readonly Column[] = ["GROUP", "TOPIC", "PARTITION", "OFFSET"];
const WITHOUT_GROUP: readonly Column[] = WITH_GROUP.slice(1);

/** Matched against lowercased titles without punctuation. They cover the tables that `groups` prints. */
const TITLES: Readonly<Record<Column, RegExp>> = {
  GROUP: /^(consumer)?group(id|name)?$/,
  TOPIC: /^topic(name)?$/,
  PARTITION: /^partition(id)?$/,
  OFFSET: /^(new|current|committed)?offset$/,
};

/** The maximum number of characters of a line that an error message quotes. */
const SHOWN_MAX = 100;

/**
 * Lines GROUP,TOPIC,PARTITION,OFFSET for a reset of `groupIds`; for a single group, GROUP may be left out. A
 * header row may name the columns in any order. Throws UsageError, which names the first line that is wrong.
 */
export function readOffsetsFile(flag: string, path: string, groupIds: readonly string[]): OffsetLine[] {
  const source = `--${flag} ${path}`;
  const rows = rowsOf(source, readTextFile(flag, path), groupIds.length > 1);
  const first = rows.at(0);
  const form = (groupIds.length > 1 ? WITH_GROUP : WITHOUT_GROUP).join(",");
  if (first === undefined) throw new UsageError(`${source}: it is empty: write lines ${form}`);
  const wanted = new Set(groupIds);
  const isGuarded = rows.every(({ group }) => group === null || unguarded(group) !== null);
  const offsets = new Map<string, OffsetLine & { readonly line: number }>();
  for (const { line, offset, partition, refuse, ...cells } of rows) {
    if (cells.group === "" && !wanted.has("")) throw refuse("GROUP is empty");
    const group = cells.group === null ? null : groupOf(cells.group, wanted, isGuarded);
    const topic = unguarded(cells.topic) ?? cells.topic;
    const key = JSON.stringify([group, topic, partition]);
    const before = offsets.get(key);
    if (before !== undefined && before.offset !== offset) {
      throw refuse(`line ${before.line} has another offset for the same partition: delete one of them`);
    }
    offsets.set(key, { group, topic, partition, offset, line });
  }
  const lines = [...offsets.values()].map(({ line: _line, ...offset }) => offset);
  if (groupIds.length === 1 && !lines.some(({ group }) => group === null || wanted.has(group))) {
    throw first.refuse(`no line is of group ${printable(groupIds[0]!)}: name it, or write it as ${form}`);
  }
  return lines;
}

/** Formats a line for `readOffsetsFile`. Group ids may contain any character. */
export function offsetLine(cells: readonly (string | number)[]): string {
  return csvLine(cells.map(String));
}

/**
 * In a file written by Kafka's tool or by hand, a leading apostrophe is part of the id. The groups being reset resolve
 * the ambiguity. Failing that, it is an escape if all ids in the file are spelled as by `offsetLine`.
 */
function groupOf(cell: string, wanted: ReadonlySet<string>, isGuarded: boolean): string {
  const id = unguarded(cell) ?? cell;
  const isMeant = wanted.has(id) === wanted.has(cell) ? isGuarded : wanted.has(id);
  return isMeant ? id : cell;
}

function rowsOf(source: string, text: string, needsGroup: boolean): Row[] {
  const rows: Row[] = [];
  let layouts: readonly Layout[] = needsGroup ? [WITH_GROUP] : [WITHOUT_GROUP, WITH_GROUP];
  for (let at = 0, next = 1; at < text.length;) {
    const line = next;
    const [whole] = /^[^\r\n]*(?:\r\n?|\n|$)/.exec(text.slice(at))!;
    const refuse = (why: string): UsageError =>
      new UsageError(`${source}: line ${line}, ${printable(whole.trim().slice(0, SHOWN_MAX))}: ${why}`);
    let end = at + whole.length;
    // Excel names its separator in a line "sep=;".
    if (!/^(?:(?:[\s,;]|"")*|sep=.\s*)$/.test(whole)) {
      const readings = SEPARATORS.flatMap((separator) => csvRowAt(text, at, separator) ?? []);
      const header = rows.length === 0 ? headerOf(readings, needsGroup, refuse) : null;
      if (header === null) {
        const { layout, row } = fitOf(readings, layouts, refuse);
        rows.push({ ...offsetOf(row.cells, layout, refuse), line, refuse });
        [layouts, end] = [[layout], row.end];
      } else {
        layouts = [header];
      }
    }
    next += text.slice(at, end).split(/\r\n?|\n/).length - 1;
    at = end;
  }
  return rows;
}

/** Returns null if the row is not a header. */
function headerOf(readings: readonly CsvRow[], needsGroup: boolean, refuse: Row["refuse"]): Layout | null {
  const columnOf = (title: string): Column | null =>
    WITH_GROUP.find((column) => TITLES[column].test(title.toLowerCase().replace(/[^a-z\d]/g, ""))) ?? null;
  const layout = readings
    .map(({ cells }) => cells.map(columnOf))
    .find((columns) => WITHOUT_GROUP.every((column) => columns.includes(column)));
  if (layout === undefined) return null;
  const twice = layout.find((column, index) => column !== null && layout.indexOf(column) < index);
  if (twice !== undefined) throw refuse(`two columns could be ${twice}: delete one of them`);
  if (needsGroup && !layout.includes("GROUP")) throw refuse("several groups need a column GROUP");
  return layout;
}

/** Picks the separator whose cells match a layout, ignoring trailing empty cells. */
function fitOf(
  readings: readonly CsvRow[],
  layouts: readonly Layout[],
  refuse: Row["refuse"],
): { readonly layout: Layout; readonly row: CsvRow } {
  for (const layout of layouts) {
    const needed = layout.findLastIndex((column) => column !== null) + 1;
    const row = readings.find(
      ({ cells }) => cells.length >= needed && cells.slice(layout.length).every((cell) => cell === ""),
    );
    // A fallback layout must match closely, or the error message would describe the wrong layout.
    const isPlausible = layout === layouts[0] || row?.cells.slice(needed - 2, needed).every(isWhole) === true;
    if (row !== undefined && isPlausible) return { layout, row };
  }
  throw refuse(`write it as ${layouts[0]!.map((column) => column ?? "...").join(",")}`);
}

function offsetOf(cells: readonly string[], layout: Layout, refuse: Row["refuse"]): OffsetLine {
  const cellOf = (column: Column): string => cells[layout.indexOf(column)]!;
  const empty = WITHOUT_GROUP.find((column) => cellOf(column) === "");
  if (empty !== undefined) throw refuse(`${empty} is empty`);
  if (!isWhole(cellOf("PARTITION")) || !isWhole(cellOf("OFFSET"))) {
    const header = "a header row must name TOPIC, PARTITION and OFFSET";
    throw refuse(`PARTITION and OFFSET must be whole numbers in digits; ${header}`);
  }
  return {
    group: layout.includes("GROUP") ? cellOf("GROUP") : null,
    topic: cellOf("TOPIC"),
    partition: Number(cellOf("PARTITION")),
    offset: Number(cellOf("OFFSET")),
  };
}

function isWhole(text: string): boolean {
  return /^\d+$/.test(text) && Number.isSafeInteger(Number(text));
}
