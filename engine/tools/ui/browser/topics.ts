import type { TopicRow } from "./api.ts";
import { trends } from "./charts.ts";
import { changeDialog } from "./dialogs.ts";
import { h } from "./dom.ts";
import type { Child } from "./dom.ts";
import { count, counted, rate, size } from "./format.ts";
import { badge, button, field, filterBox, heading, listQuery, live } from "./parts.ts";
import { hiddenTopics, nameLink, pagedTable, select, toggle } from "./parts.ts";
import type { Column } from "./parts.ts";
import { chosen, linkTo } from "./place.ts";
import { call } from "./server.ts";
import type { View } from "./server.ts";

export function topicState({ state }: TopicRow): Child {
  return badge(state === "healthy" ? "good" : state === "under-replicated" ? "warn" : "bad", state);
}

export function topicsView(view: View): Child {
  const trend = trends();
  const named = (row: TopicRow) => [nameLink("topics", row.name), row.state !== "healthy" && topicState(row)];
  const columns: readonly Column<TopicRow>[] = [
    { title: "Topic", sort: "name", cell: named },
    { title: "Partitions", sort: "partitions", look: "number wide", cell: (row) => count(row.partitions) },
    { title: "Replicas", look: "number wide", cell: (row) => row.replicas },
    { title: "Messages", sort: "messages", look: "number wide", cell: (row) => count(row.messages) },
    { title: "Size", sort: "bytes", look: "number", cell: (row) => size(row.bytes) },
    { title: "Rate", sort: "rate", look: "number", cell: (row) => rate(row.rate) },
    { title: "Trend", look: "number wide", cell: (row) => trend(row.name, row.rate) },
  ];
  const list = live(view, async (refresh) => {
    const page = await call("topics", { ...listQuery(), internal: chosen("internal") !== "" }, view.signal);
    const none = "No topics yet. Create one, or let a producer write to one.";
    return [
      hiddenTopics(page),
      pagedTable(columns, page, page.hasHiddenTopics ? "No topics that you may see." : none, refresh),
      page.total > 0 && !view.node.seesCluster && h("p.faint", {}, "Sizes need Describe on the cluster."),
      page.total > 0 &&
        h("p.faint", {}, `${counted(page.total, "topic")} with ${counted(page.partitions, "partition")}`),
    ];
  });
  return [
    heading("Topics", null, button("New topic", createDialog, "primary")),
    h("div.row", {}, filterBox("Filter topics", list.refresh), toggle("Internal", "internal", list.refresh)),
    list.element,
  ];
}

function createDialog(): void {
  const name = h("input", { required: true, autocapitalize: "none" });
  const [partitions, replicas] = ["100000", "32767"].map((max) =>
    h("input", { type: "number", min: "1", max, placeholder: "default" }),
  );
  const policy = select(["", "delete", "compact", "compact,delete"].map((each) => [each, each || "default"]));
  changeDialog(
    "New topic",
    [
      field("Name", name),
      h("div.row.even", {}, field("Partitions", partitions), field("Replicas", replicas), field("Cleanup", policy)),
    ],
    h("button.primary", {}, "Create"),
    async () => {
      const counts = { partitions: Number(partitions.value || -1), replicas: Number(replicas.value || -1) };
      await call("createTopic", { topic: name.value, policy: policy.value, ...counts });
      location.hash = linkTo("topics", name.value);
      return `${name.value} is created.`;
    },
  );
}
