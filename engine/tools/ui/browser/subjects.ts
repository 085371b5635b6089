import type { SubjectRow, SubjectView } from "./message_api.ts";
import { download } from "./bytes.ts";
import { h, show } from "./dom.ts";
import type { Child } from "./dom.ts";
import { UNKNOWN, count, counted, formatName, indentedJson } from "./format.ts";
import { foldingJson } from "./json_view.ts";
import { isDiffCoarse, lineDiff } from "./line_diff.ts";
import { button, failure, field, figures, filterBox, heading, listQuery, live, loading } from "./parts.ts";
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

export function subjectView({ signal }: View, subject: string): Child {
  const content = h("div.stack");
  const fetched = (name: string) => call("subject", { subject, version: Number(chosen(name)) || null }, signal);
  const load = async (): Promise<void> => {
    const focused = document.activeElement?.ariaLabel;
    content.replaceChildren(loading());
    const [result] = await Promise.allSettled([
      Promise.all([fetched("version"), chosen("from") === "" ? null : fetched("from")]),
    ]);
    content.replaceChildren();
    show(content, result.status === "rejected" ? failure(result.reason) : detailsOf(subject, ...result.value, load));
    [...content.querySelectorAll("select")].find(({ ariaLabel }) => ariaLabel === focused)?.focus();
  };
  void load();
  return [heading(subject, "Schemas"), content];
}

function detailsOf(subject: string, shown: SubjectView, other: SubjectView | null, reload: () => unknown): Child {
  const { compatibility, id, references, text, type, version, versions } = shown;
  const options = versions.toReversed().map((each) => [String(each), `Version ${each}`] as const);
  const wanted = select(options, String(version));
  const from = select([["", "Nothing"], ...options], chosen("from"));
  wanted.onchange = from.onchange = () => {
    choose({ version: wanted.value, from: from.value });
    reload();
  };
  const json = indentedJson(text);
  const fileName = `${subject}-${version}.${{ AVRO: "avsc", PROTOBUF: "proto" }[type] ?? "json"}`;
  const linked = ({ subject: name, version: number }: SubjectView["references"][number]): Child =>
    h("a.name", { href: `${linkTo("schemas", name)}?version=${number}` }, h("bdi", {}, name));
  return [
    figures({
      Format: formatName(type),
      "Schema id": id,
      Versions: versions.length,
      Compatibility: h("small", {}, compatibility?.replace("_", " ") ?? UNKNOWN),
    }),
    h(
      "div.row.query",
      {},
      field("Show", wanted),
      field("Compare with", from),
      button("Download", () => download([text], fileName)),
    ),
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
  const [old, fresh] = [linesOf(before), linesOf(after)];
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
