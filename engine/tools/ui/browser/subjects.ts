import type { SubjectRow, SubjectView } from "./message_api.ts";
import { download } from "./bytes.ts";
import { h, show } from "./dom.ts";
import type { Child } from "./dom.ts";
import { UNKNOWN, count, counted, formatName, indentedJson } from "./format.ts";
import { foldingJson } from "./json_view.ts";
import { isDiffCoarse, lineDiff } from "./line_diff.ts";
import { button, field, figures, filterBox, heading, listQuery, live } from "./parts.ts";
import { nameLink, notice, pagedTable, select, table } from "./parts.ts";
import { choose, chosen, linkTo } from "./place.ts";
import { call } from "./server.ts";
import type { View } from "./server.ts";

const REFRESH_MS = 10_000;
/** Unchanged lines that are shown around a change. */
const CONTEXT_LINES = 6;
const SIGNS = { same: "  ", removed: "- ", added: "+ " };

export function subjectsView(view: View): Child {
  const list = live(
    view,
    async (refresh) =>
      pagedTable<SubjectRow>(
        [
          { title: "Subject", sort: "name", cell: ({ name }) => nameLink("schemas", name) },
          {
            title: "Format",
            look: "number",
            cell: ({ latest }) => (latest === null ? UNKNOWN : formatName(latest.type)),
          },
          { title: "Version", look: "number", cell: ({ latest }) => latest?.version ?? UNKNOWN },
          { title: "Schema id", look: "number wide", cell: ({ latest }) => latest?.id ?? UNKNOWN },
        ],
        await call("subjects", listQuery(), view.signal),
        "No subjects yet. One appears when a producer registers a schema.",
        refresh,
      ),
    REFRESH_MS,
  );
  return [heading("Schemas", null), h("div.row", {}, filterBox("Filter subjects", list.refresh)), list.element];
}

export function subjectView(view: View, subject: string): Child {
  const details = h("div.stack");
  let drawn = "";
  const fetched = (version: number | null) => call("subject", { subject, version }, view.signal);
  const { element } = live(
    view,
    async (refresh) => {
      const choice = versionChoice();
      const latest = await fetched(null);
      const versionOf = (text: string): Promise<SubjectView> | SubjectView | null => {
        if (text === String(latest.version)) return latest;
        return latest.versions.map(String).includes(text) ? fetched(Number(text)) : null;
      };
      const [shown, other] = await Promise.all([
        versionOf(chosen("version") || String(latest.version)),
        versionOf(chosen("from")),
      ]);
      const state = JSON.stringify([choice, latest, shown, other]);
      // Drawing the same again would unfold the schema and close an open picker.
      if (state === drawn || choice !== versionChoice()) return details;
      drawn = state;
      const focused = document.activeElement?.ariaLabel;
      details.replaceChildren();
      show(details, detailsOf(subject, { latest, shown, other }, refresh));
      [...details.querySelectorAll("select")].find(({ ariaLabel }) => ariaLabel === focused)?.focus();
      return details;
    },
    REFRESH_MS,
  );
  return [heading(subject, "Schemas"), element];
}

function versionChoice(): string {
  return `${chosen("version")} ${chosen("from")}`;
}

/** `shown` and `other` are null if the subject lacks the chosen version, and `other` also if none is chosen. */
interface Versions {
  readonly latest: SubjectView;
  readonly shown: SubjectView | null;
  readonly other: SubjectView | null;
}

function detailsOf(subject: string, { latest, other, shown }: Versions, reload: () => void): Child {
  const { compatibility, versions } = latest;
  const known = versions.toReversed().map(String);
  const isMissing = (version: string): boolean => version !== "" && !known.includes(version);
  const picker = (name: string, first: readonly (readonly [string, string])[]): HTMLSelectElement => {
    const value = chosen(name);
    const options = known.map((each) => [each, `Version ${each}`] as const);
    if (isMissing(value)) options.push([value, `Version ${value} (missing)`]);
    const control = select([...first, ...options], value);
    control.onchange = () => {
      choose({ [name]: control.value });
      reload();
    };
    return control;
  };
  const missing = [...new Set([chosen("version"), chosen("from")])].filter(isMissing);
  return [
    figures({
      Format: shown === null ? UNKNOWN : formatName(shown.type),
      "Schema id": shown?.id ?? UNKNOWN,
      Versions: versions.length,
      Compatibility: h("small", {}, compatibility?.replace("_", " ") ?? UNKNOWN),
    }),
    h(
      "div.row.query",
      {},
      field("Show", picker("version", [])),
      field("Compare with", picker("from", [["", "Nothing"]])),
      shown !== null && button("Download", () => download([shown.text], fileNameOf(subject, shown))),
    ),
    missing.map((version) => notice("warn", `The subject has no version ${version}. It may have been deleted.`)),
    shown !== null && schemaOf(shown, other),
  ];
}

function fileNameOf(subject: string, { type, version }: SubjectView): string {
  return `${subject}-${version}.${{ AVRO: "avsc", PROTOBUF: "proto" }[type] ?? "json"}`;
}

function schemaOf(shown: SubjectView, other: SubjectView | null): Child {
  const { references, text } = shown;
  const json = indentedJson(text);
  const linked = ({ subject: name, version: number }: SubjectView["references"][number]): Child =>
    h("a.name", { href: `${linkTo("schemas", name)}?version=${number}` }, h("bdi", {}, name));
  return [
    other === null
      ? h("pre.card.schema", { tabIndex: 0 }, json === null ? text : foldingJson(json, Infinity))
      : differences(other, shown),
    references.length > 0 && [
      h("h2", {}, "References"),
      table(
        [
          { title: "Name", cell: ({ name }) => h("code", {}, name) },
          { title: "Subject", cell: linked },
          { title: "Version", look: "number", cell: (reference) => reference.version },
        ],
        references,
        "",
      ),
    ],
  ];
}

/** Includes the references, because a version may change nothing else. */
function linesOf({ references, text }: SubjectView): string[] {
  const indented =
    indentedJson(text)
      ?.map((token) => token.text)
      .join("") ?? text.trimEnd();
  return [
    ...references.map(({ name, subject, version }) => `// ${name}: version ${version} of ${subject}`),
    ...indented.split(/\r?\n/),
  ];
}

function differences(before: SubjectView, after: SubjectView): Child {
  const old = linesOf(before);
  const fresh = linesOf(after);
  const lines = lineDiff(old, fresh);
  const total = (wanted: string): number => lines.filter(({ kind }) => kind === wanted).length;
  const isShown = lines.map((_, at) =>
    lines.slice(Math.max(0, at - CONTEXT_LINES), at + CONTEXT_LINES + 1).some(({ kind }) => kind !== "same"),
  );
  const body = lines.map(({ kind, text }, at) => {
    if (isShown[at]) return h(({ same: "span", removed: "del", added: "ins" } as const)[kind], {}, SIGNS[kind] + text);
    return (at === 0 || isShown[at - 1]) && h("span.faint", {}, "  …");
  });
  const change = `${counted(total("added"), "line")} added, ${count(total("removed"))} removed`;
  return [
    h("p.faint", { role: "status" }, `From version ${before.version} to ${after.version}: ${change}.`),
    isDiffCoarse(old, fresh) &&
      notice(
        "warn",
        "The changed region is too large to compare line by line, so unchanged lines in it count as replaced.",
      ),
    isShown.includes(true) && h("pre.card.schema.diff", { tabIndex: 0 }, body),
  ];
}
