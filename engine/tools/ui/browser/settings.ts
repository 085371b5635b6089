import type { Resource, Setting } from "./api.ts";
import { changeDialog } from "./dialogs.ts";
import { h } from "./dom.ts";
import type { Child } from "./dom.ts";
import { duration, size } from "./format.ts";
import { badge, button, field, filterBox, heading, live, pageOf, pagedTable } from "./parts.ts";
import { chosen, linkTo } from "./place.ts";
import { call } from "./server.ts";
import type { View } from "./server.ts";

const REFRESH_MS = 5_000;

export function settingsView(view: View, name = String(view.node.id)): Child {
  const { brokers } = view.node;
  return [
    heading("Settings", null),
    brokers.length > 1 &&
      h(
        "nav.tabs",
        { ariaLabel: "Node" },
        brokers
          .map(String)
          .map((id) =>
            h("a", { href: linkTo("settings", id), ariaCurrent: id === name ? "page" : null }, `Node ${id}`),
          ),
      ),
    settingList(view, { kind: "broker", name }),
  ];
}

/** Lists explicitly configured settings before defaults. */
export function settingList(view: View, resource: Resource): Child {
  const isDefault = ({ source }: Setting) => source === "default";
  const list = live(
    view,
    async (refresh) => {
      const rows = (await call("settings", resource, view.signal))
        .filter(({ name }) => name.includes(chosen("filter").toLowerCase()))
        .sort((one, other) => Number(isDefault(one)) - Number(isDefault(other)));
      const edit = (row: Setting) =>
        !row.isReadOnly &&
        Object.assign(
          button("Edit", () => editDialog(resource, row, refresh), "bare name"),
          { ariaLabel: `Edit ${row.name}` },
        );
      return pagedTable<Setting>(
        [
          { title: "Name", cell: ({ help, name }) => h("code", { title: help ?? "" }, breakable(name)) },
          { title: "Value", cell: valueOf },
          { title: "Source", look: "wide", cell: (row) => badge(isDefault(row) ? "quiet" : "good", row.source) },
          { title: "Change", look: "number", cell: edit },
        ],
        pageOf(rows),
        "",
        refresh,
      );
    },
    REFRESH_MS,
  );
  return [h("div.row", {}, filterBox("Filter settings", list.refresh)), list.element];
}

function breakable(name: string): Child {
  return name.split(/(?=\.)/).map((part) => [part, h("wbr")]);
}

function valueOf({ isSensitive, name, value }: Setting): Child {
  if (isSensitive || value === null) return h("i.faint", {}, isSensitive ? "hidden" : "not set");
  const number = Number(value);
  const format = name.endsWith(".ms") ? duration : name.endsWith(".bytes") ? size : null;
  const plain = format !== null && number >= 1000 && (Number.isSafeInteger(number) ? format(number) : "no limit");
  return [h("code", {}, value), plain !== false && h("span.faint", {}, ` · ${plain}`)];
}

function editDialog(resource: Resource, setting: Setting, done: () => void): void {
  const { help, isSensitive, name, source, value } = setting;
  const input = h("input", { type: isSensitive ? "password" : "text", value: value ?? "", autocomplete: "off" });
  const unset = h("input", { type: "checkbox", onchange: () => void (input.disabled = unset.checked) });
  changeDialog(
    name,
    [
      help !== null && h("p.faint", {}, help),
      field(`Value for ${resource.kind} ${resource.name}`, input),
      source === resource.kind && h("label.toggle", {}, unset, "Reset to default"),
    ],
    h("button.primary", {}, "Save"),
    async () => {
      await call("set", { ...resource, setting: name, value: unset.checked ? null : input.value });
      done();
      return `${name} is saved.`;
    },
  );
}
