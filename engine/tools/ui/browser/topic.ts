import type { PartitionRow } from "./api.ts";
import { Chart } from "./charts.ts";
import { nodeChip } from "./cluster.ts";
import { deleteDialog } from "./dialogs.ts";
import { h, show } from "./dom.ts";
import type { Child } from "./dom.ts";
import { count, counted, rate, size } from "./format.ts";
import { groupList } from "./groups.ts";
import { Messages } from "./messages.ts";
import { bar, button, failure, figures, heading, listQuery, live, pagedTable } from "./parts.ts";
import { chosen, linkTo, linkWith, onChoice } from "./place.ts";
import { produceDialog } from "./produce.ts";
import { purgeDialog } from "./purge.ts";
import { SEARCH_PARAMETERS } from "./search_form.ts";
import { call } from "./server.ts";
import type { View } from "./server.ts";
import { settingList } from "./settings.ts";
import { topicState } from "./topics.ts";

export function topicView(view: View, topic: string, tab = "messages"): Child {
  const rates = new Chart("Messages in", rate);
  const sizes = new Chart("Size", size, 1);
  let content = "all of its messages";
  let jobs = "";
  const top = live(view, async () => {
    const { id, problem, queue } = await call("findTopic", { topic }, view.signal);
    for (const part of [actions, body]) part.hidden = id === null;
    messages?.noteTopic(id);
    if (id === null) return failure(problem);
    jobs = queue === null ? "" : ` It holds jobs of the queue ${queue}, which are lost, and its workers stop.`;
    const row = await call("topic", { topic }, view.signal);
    content = row.messages === null ? "an unknown number of messages" : counted(row.messages, "message");
    rates.addNow(row.rate);
    sizes.addNow(row.bytes);
    return figures({
      State: topicState(row),
      Messages: count(row.messages),
      Size: size(row.bytes),
      Rate: rate(row.rate),
      Partitions: count(row.partitions),
      Replicas: row.replicas,
    });
  });
  let messages: Messages | null = null;
  const tabs = new Map<string, () => Child>([
    ["messages", () => (messages = new Messages(view, topic)).content],
    ["partitions", () => [h("div.charts.two", {}, rates.element, sizes.element), partitionList(view, topic)]],
    ["groups", () => groupList(view, topic)],
    ["settings", () => settingList(view, { kind: "topic", name: topic })],
  ]);
  const remove = () =>
    deleteDialog(topic, `This deletes the topic with ${content}, and cannot be undone.${jobs}`, async () => {
      await call("deleteTopic", { topic });
      location.hash = linkTo("topics");
    });
  const produce = () => produceDialog(topic, () => messages?.search());
  const purge = () => purgeDialog(topic, () => messages?.search());
  const actions = h(
    "div.row",
    { hidden: true },
    button("Delete", remove),
    button("Purge", purge),
    button("Produce", produce, "primary"),
  );
  const body = h(
    "div.stack",
    { hidden: true },
    tabLinks(view, topic, [...tabs.keys()], tab),
    tabs.get(tab)?.() ?? null,
  );
  return [heading(topic, "Topics", actions), top.element, body];
}

/** Each link carries the search of the messages, so that it survives a visit to another tab. */
function tabLinks({ signal }: View, topic: string, names: readonly string[], current: string): Child {
  const links = h("nav.tabs", { ariaLabel: "Topic" });
  const draw = (): void => {
    const search = Object.fromEntries(SEARCH_PARAMETERS.map((name) => [name, chosen(name)]));
    const link = (name: string): Child =>
      h("a", { href: linkWith(["topics", topic, name], search), ariaCurrent: name === current ? "page" : null }, name);
    show(links, names.map(link));
  };
  onChoice(draw, signal);
  draw();
  return links;
}

function partitionList(view: View, topic: string): Child {
  const held = ({ end, start }: PartitionRow) => (end === null || start === null ? null : end - start);
  const link = ({ partition }: PartitionRow) =>
    h("a.name", { href: `${linkTo("topics", topic)}?partition=${partition}` }, partition);
  return live(view, async (refresh) => {
    const page = await call("partitions", { topic, skip: listQuery().skip }, view.signal);
    const most = Math.max(...page.rows.map((row) => held(row) ?? 0));
    return pagedTable<PartitionRow>(
      [
        { title: "Partition", cell: link },
        { title: "Leader", cell: ({ leader }) => nodeChip(leader) },
        { title: "Replicas", cell: ({ isr, replicas }) => replicas.map((id) => nodeChip(id, isr.includes(id))) },
        { title: "First offset", look: "number wide", cell: ({ start }) => count(start) },
        { title: "End offset", look: "number wide", cell: ({ end }) => count(end) },
        { title: "Size", look: "number wide", cell: ({ bytes }) => size(bytes) },
        { title: "Messages", look: "number", cell: (row) => bar(held(row), most) },
      ],
      page,
      "",
      refresh,
    );
  }).element;
}
