import { printable } from "../../core/base/printable.ts";

/** Rows below a head, every column as wide as its widest cell. The last column is not padded. */
export function tableText(head: readonly string[], given: readonly (readonly string[])[]): string {
  const rows = given.map((row) => row.map(printable));
  const widths = head.map((title, column) =>
    rows.reduce((width, row) => Math.max(width, row[column]?.length ?? 0), title.length),
  );
  const line = (cells: readonly string[]) =>
    cells
      .map((cell, column) => (column === head.length - 1 ? cell : cell.padEnd(widths[column]!)))
      .join(" ");
  return [head, ...rows].map((cells) => `${line(cells).trimEnd()}\n`).join("");
}

/** A value that may be unknown: a dash in its place, as Kafka's tools print it. */
export function cellText(value: number | string | null | undefined): string {
  return value === null || value === undefined || value === "" || value === -1 ? "-" : String(value);
}
