/** The table of a topic's messages. */
import type { Excerpt, MessageRow } from "./message_api.ts";
import { fieldsOf } from "./columns.ts";
import { h } from "./dom.ts";
import type { Child } from "./dom.ts";
import { moment, size } from "./format.ts";
import { button, table } from "./parts.ts";
import type { Column } from "./parts.ts";

export function messageTable(
  paths: readonly string[],
  rows: readonly MessageRow[],
  empty: string,
  open: (row: MessageRow) => void,
): Child {
  return table<MessageRow>(
    [
      {
        title: "Offset",
        look: "offset",
        cell: (row) => button(String(row.offset), () => open(row), "bare name covers"),
      },
      { title: "Partition", look: "partition", cell: (row) => row.partition },
      { title: "Time", look: "time", cell: (row) => moment(row.time) },
      ...contentColumns(paths),
      { title: "Size", look: "number wide", cell: (row) => size(row.bytes) },
    ],
    rows,
    empty,
  );
}

function contentColumns(paths: readonly string[]): Column<MessageRow>[] {
  const fields = fieldsOf(paths);
  const widest = ["value", "event.data"].find((path) => paths.includes(path)) ?? paths.at(-1);
  return paths.map((path) => {
    const look = `${path === widest ? "value" : "key"}${fields.includes(path) ? " named" : ""}`;
    if (path === "key") return { title: "Key", look, cell: (row) => excerpt(row.key) };
    if (path === "value") return { title: "Value", look, cell: (row) => excerpt(row.value) };
    const cell = (row: MessageRow): Child => {
      const found = row.cells?.[fields.indexOf(path)] ?? null;
      // Without it, a value that cannot be decoded would look like one that lacks the field.
      const problem = (path.startsWith("key") ? row.key : path.startsWith("header") ? null : row.value)?.problem;
      if (found === null && problem === undefined) return null;
      return [h("small.faint", {}, `${path} `), found === null ? notDecoded(problem!) : excerpt(found)];
    };
    return { title: path, look, cell };
  });
}

function notDecoded(problem: string): Child {
  return h("span.badge.warn", { title: problem }, "not decoded");
}

function excerpt(part: Excerpt | null): Child {
  if (part === null) return h("i.faint", {}, "null");
  const { hit, isHex, problem, text } = part;
  if (problem !== undefined) return [notDecoded(problem), " ", h("code.faint", {}, text)];
  if (isHex) return h("code.faint", {}, text);
  if (hit === undefined) return h("code", { dir: "auto" }, withFaintNames(text));
  const piece = (from: number, to?: number): string => text.slice(from, to).replace(/\s+/g, " ");
  return h(
    "code.hit",
    { dir: "auto" },
    h("span", {}, h("span", {}, piece(0, hit.from))),
    h("mark", {}, piece(hit.from, hit.to)),
    h("span", {}, piece(hit.to)),
  );
}

/** Dims JSON keys so that the values stand out. */
function withFaintNames(text: string): Child {
  return text.split(/([{,]\s*"[^"]*":)/).map((part, at) => (at % 2 === 0 ? part : h("span.faint", {}, part)));
}
