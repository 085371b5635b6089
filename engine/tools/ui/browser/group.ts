import type { GroupDetails, GroupOffset } from "./api.ts";
import { Chart } from "./charts.ts";
import { deleteDialog } from "./dialogs.ts";
import { h, show } from "./dom.ts";
import type { Child } from "./dom.ts";
import { UNKNOWN, count, counted } from "./format.ts";
import { groupState } from "./groups.ts";
import {
  bar,
  button,
  figures,
  heading,
  hiddenTopics,
  live,
  nameLink,
  notice,
  pageOf,
  pagedTable,
  table,
} from "./parts.ts";
import { linkTo } from "./place.ts";
import { resetDialog } from "./reset.ts";
import { call } from "./server.ts";
import type { View } from "./server.ts";

const OFFSET_LOSS =
  "This deletes the group's offsets. Its consumers then start where their auto.offset.reset says, " +
  "and read messages again or skip them.";
const SHARE_LOSS =
  "This deletes the record of which messages are done. Its consumers then read messages again or skip them.";

export function groupView(view: View, group: string): Child {
  const chart = new Chart("Lag", count, 3);
  const lists = h("div.stack");
  const reset = h("button.primary", { disabled: true }, "Reset offsets");
  let isShared = false;
  const top = live(view, async (refresh) => {
    const found = await call("group", { group }, view.signal);
    const { coordinator, deadLetters, lag, members, state, type } = found;
    reset.disabled = type === "share";
    isShared = type === "share";
    reset.onclick = () => resetDialog(group, found, refresh);
    chart.addNow(lag);
    show(lists, listsOf(found, refresh));
    const place = h("small", {}, coordinator);
    const queue = deadLetters === undefined ? {} : { "Dead letters": h("small", {}, nameLink("topics", deadLetters)) };
    return figures({ State: groupState(state), Type: type, Members: members.length, Coordinator: place, ...queue });
  });
  const remove = () =>
    deleteDialog(group, isShared ? SHARE_LOSS : OFFSET_LOSS, async () => {
      await call("deleteGroup", { group });
      location.hash = linkTo("groups");
    });
  return [heading(group, "Groups", button("Delete", remove), reset), top.element, chart.element, lists];
}

function listsOf(group: GroupDetails, refresh: () => void): Child {
  const { members, offsets, type, uncounted } = group;
  const most = offsets.reduce((max, { lag }) => Math.max(max, lag ?? 0), 0);
  return [
    h("h2", {}, "Offsets"),
    type === "share" && notice("quiet", "The offsets of a share group cannot be reset here."),
    uncounted > 0 &&
      notice("quiet", `The lag leaves out ${counted(uncounted, "partition")} with neither a commit nor a consumer.`),
    hiddenTopics(group, "Offsets and lag leave them out."),
    offsets.some(({ committed, end }) => (committed ?? 0) > (end ?? Infinity)) &&
      notice("warn", "A commit lies beyond the end of its partition, so the group will skip messages or start over."),
    offsets.some(({ end }) => end === null) && notice("warn", "A leader does not respond, so some lag is unknown."),
    offsets.some(({ committed, lag }) => committed === null && (lag ?? 0) > 0) &&
      notice("quiet", "Where the group has no commit yet, all messages of the partition count as lag."),
    pagedTable<GroupOffset>(
      [
        { title: "Topic", cell: ({ topic }) => nameLink("topics", topic) },
        { title: "Partition", cell: ({ partition }) => partition },
        { title: "Client", look: "wide", cell: ({ client }) => client ?? UNKNOWN },
        { title: "Committed", look: "number", cell: nextMessage },
        { title: "End", look: "number wide", cell: ({ end }) => count(end) },
        { title: "Lag", look: "number", cell: ({ lag }) => bar(lag, most) },
      ],
      pageOf(offsets),
      "Nothing is committed.",
      refresh,
    ),
    h("h2", {}, "Members"),
    table(
      [
        { title: "Client", cell: ({ client }) => client },
        { title: "Member", look: "wide", cell: ({ id }) => h("code", {}, id) },
        { title: "Host", cell: ({ host }) => host.replace(/^\//, "") },
        { title: "Partitions", look: "number", cell: ({ partitions }) => partitions },
      ],
      members,
      "No consumer is connected.",
    ),
  ];
}

function nextMessage({ committed, partition, topic }: GroupOffset): Child {
  if (committed === null) return UNKNOWN;
  const href = `${linkTo("topics", topic)}?start=offset&partition=${partition}&at=${committed}`;
  return h("a.name", { href, title: "What the group reads next" }, count(committed));
}
