/** How Kafka's Java tools lay out tables, numbers and errors. */
import { printable } from "../../core/base/printable.ts";
import type { KafkaError } from "../../core/model/errors.ts";

type Rows = readonly (readonly string[])[];

/** A column's fixed width, or the least width of one that grows with its cells. */
export type Width = number | { readonly least: number };

/** The usual column for names. */
export const NAME_WIDTH: Width = { least: 15 };

/** The first row is the heading. Every cell is padded, the last of a row too. */
export function paddedTable(widths: readonly Width[], given: Rows, separator = " ", lineEnd = "\n"): string {
  const rows = given.map((row) => row.map(printable));
  const fitted = widths.map((width, column) =>
    typeof width === "number" ? width : rows.reduce((most, row) => Math.max(most, row[column]!.length), width.least),
  );
  return rows.map((row) => row.map((cell, column) => cell.padEnd(fitted[column]!)).join(separator) + lineEnd).join("");
}

/** Cells are padded, and each is followed by a tab. */
export function tabbedTable(header: readonly string[], rows: Rows): string {
  return paddedTable(
    header.map(() => ({ least: 0 })),
    [header, ...rows],
    "\t",
    "\t\n",
  );
}

export function javaDouble(value: number): string {
  if (!Number.isFinite(value)) return String(value);
  const size = Math.abs(value);
  const isPlain = size === 0 || (size >= 1e-3 && size < 1e7);
  const [digits = "", exponent] = (isPlain ? String(value) : value.toExponential()).split("e");
  return `${digits.includes(".") ? digits : `${digits}.0`}${exponent === undefined ? "" : `E${Number(exponent)}`}`;
}

/** Exception classes that are not named after their error code. */
const EXCEPTIONS: Readonly<Record<string, string>> = {
  NON_EMPTY_GROUP: "GroupNotEmpty",
  GROUP_AUTHORIZATION_FAILED: "GroupAuthorization",
  TOPIC_AUTHORIZATION_FAILED: "TopicAuthorization",
};

/** Scripts search the output for the name of the exception. */
export function javaException({ code, message }: Pick<KafkaError, "code" | "message">): string {
  const name = EXCEPTIONS[code] ?? code.toLowerCase().replace(/(?:^|_)(.)/g, (_, first: string) => first.toUpperCase());
  return `org.apache.kafka.common.errors.${name}Exception: ${message}`;
}
