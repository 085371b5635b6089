/** CSV as RFC 4180 and spreadsheets write it. */
import { printable } from "./printable.ts";

export interface CsvRow {
  /** The cell values, unquoted. */
  readonly cells: readonly string[];
  /** Where the next row starts. */
  readonly end: number;
}

/** Spreadsheets write semicolons in locales with a decimal comma. */
export const SEPARATORS = [",", ";", "\t"] as const;

/** A quoted cell may span lines. Null: a quote is not closed, or text follows it. */
export function csvRowAt(text: string, start: number, separator: string): CsvRow | null {
  const cell = `(?: *"([^"]*(?:""[^"]*)*)" *|(?! *")([^${separator}\\r\\n]*))`;
  const pattern = new RegExp(`${cell}(${separator}|\\r\\n?|\\n|$)`, "y");
  pattern.lastIndex = start;
  const cells: string[] = [];
  for (;;) {
    const match = pattern.exec(text);
    if (match === null) return null;
    cells.push(match[1]?.replaceAll('""', '"') ?? match[2]!.trim());
    if (match[3] !== separator) return { cells, end: pattern.lastIndex };
  }
}

/** One line, in which no cell is a formula or holds a control character. */
export function csvLine(cells: readonly string[]): string {
  const quoted = (cell: string): string => (/[,;"\s]/.test(cell) ? `"${cell.replaceAll('"', '""')}"` : cell);
  return `${cells.map((cell) => quoted(guarded(cell))).join(",")}\n`;
}

/**
 * Escapes text that a spreadsheet would evaluate or a terminal would interpret, using backslashes and a leading
 * apostrophe. Text that is empty or starts with an apostrophe is escaped too, so that the encoding is reversible.
 */
export function guarded(text: string): string {
  const isPlain = !/^(?:$|['\t]|\s*[=+@-])/.test(text) && printable(text) === text;
  return isPlain ? text : `'${printable(text.replaceAll("\\", "\\\\"))}`;
}

const ESCAPED: Readonly<Record<string, string>> = { n: "\n", r: "\r", "\\": "\\" };

/** The inverse of `guarded`. Returns null for a cell that `guarded` cannot produce. */
export function unguarded(cell: string): string | null {
  const text = !cell.startsWith("'")
    ? cell
    : cell
        .slice(1)
        .replace(
          /\\([nr\\]|u[\da-f]{4})/g,
          (_all, code: string) => ESCAPED[code] ?? String.fromCharCode(Number.parseInt(code.slice(1), 16)),
        );
  return guarded(text) === cell ? text : null;
}
