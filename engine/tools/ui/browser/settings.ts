import { h } from "./dom.ts";
import type { Child } from "./dom.ts";
import { badge, button, filterBox, heading, live, pageOf, pagedTable } from "./parts.ts";
import { chosen, linkTo } from "./place.ts";
import { call } from "./server.ts";
import type { View } from "./server.ts";
import { meaningOf, settingDialog } from "./setting_dialog.ts";
import type { Resource, Setting } from "./settings_api.ts";

const REFRESH_MS = 5_000;
const SCOPES = { start: "at start", broker: "per node", cluster: "for the cluster", topic: "per topic" };

/** Shows the cluster's settings unless the user picks a node. */
export function settingsView(view: View, name: string = ""): Child {
  const { brokers, id: ownId } = view.node;
  const tab = (id: string): Child =>
    h(
      "a",
      { href: id === "" ? linkTo("settings") : linkTo("settings", id), ariaCurrent: id === name ? "page" : null },
      id === "" ? "Cluster" : `Node ${id}`,
    );
  const origin = `Values from the start are those of node ${ownId}. Other nodes may have started with others.`;
  return [
    heading("Settings", null),
    h("nav.tabs", { ariaLabel: "Node" }, ["", ...brokers.map(String)].map(tab)),
    name === "" && brokers.length > 1 && h("p.faint", {}, origin),
    settingList(view, { kind: name === "" ? "cluster" : "broker", name }),
  ];
}

/** Lists explicitly configured settings before defaults. */
export function settingList(view: View, resource: Resource): Child {
  const list = live(
    view,
    async (refresh) => {
      const rows = (await call("settings", resource, view.signal))
        .filter(({ name }) => name.includes(chosen("filter").trim().toLowerCase()))
        .sort((one, other) => Number(isDefault(one)) - Number(isDefault(other)));
      const edit = (row: Setting): Child =>
        row.scope === resource.kind
          ? Object.assign(
              button("Edit", () => settingDialog(resource, row, refresh), "bare name"),
              { ariaLabel: `Edit ${row.name}` },
            )
          : h("small.faint", {}, SCOPES[row.scope]);
      return pagedTable<Setting>(
        [
          { title: "Name", cell: ({ help, name }) => h("code", { title: help ?? "" }, breakable(name)) },
          { title: "Value and source", cell: valuesOf },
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

function isDefault({ overrides, source }: Setting): boolean {
  return source === "default" && overrides.length === 0;
}

function breakable(name: string): Child {
  return name.split(/(?=\.)/).map((part) => [part, h("wbr")]);
}

function valuesOf(setting: Setting): Child {
  const { overrides, source, value } = setting;
  return [
    h("div", {}, valueOf(setting, value), " ", badge(source === "default" ? "quiet" : "good", source)),
    overrides.map((own) => h("div", {}, valueOf(setting, own.value), " ", badge("warn", `node ${own.node}`))),
  ];
}

function valueOf({ isSensitive, name }: Setting, value: string | null): Child {
  if (isSensitive || value === null) return h("i.faint", {}, isSensitive ? "hidden" : "not set");
  const meaning = meaningOf(name, value);
  return [h("code", {}, value), meaning !== null && h("span.faint", {}, ` · ${meaning}`)];
}
