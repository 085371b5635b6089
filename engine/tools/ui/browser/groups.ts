import type { GroupRow } from "./api.ts";
import { trends } from "./charts.ts";
import { h } from "./dom.ts";
import type { Child } from "./dom.ts";
import { UNKNOWN, count } from "./format.ts";
import { badge, filterBox, hiddenTopics, listQuery, live, nameLink, notice, pagedTable } from "./parts.ts";
import type { Column } from "./parts.ts";
import { call } from "./server.ts";
import type { View } from "./server.ts";

const TOPICS_NAMED = 2;
const NO_LAG = `${UNKNOWN} is no lag of 0: the group has no offsets, or a coordinator or a leader does not respond.`;

export function groupState(state: string): Child {
  return badge(state === "Stable" ? "good" : state === "Empty" ? "quiet" : "warn", state);
}

/** All groups, or those that read a topic. */
export function groupList(view: View, topic: string | null): Child {
  const trend = trends();
  const topicsOf = ({ topics }: GroupRow) =>
    topics.slice(0, TOPICS_NAMED).join(", ") +
    (topics.length > TOPICS_NAMED ? ` and ${topics.length - TOPICS_NAMED} more` : "");
  const columns: readonly Column<GroupRow>[] = [
    { title: "Group", sort: "name", cell: ({ name }) => nameLink("groups", name) },
    { title: "State", cell: ({ state }) => groupState(state) },
    { title: "Type", look: "wide", cell: ({ type }) => type },
    { title: "Topics", look: "wide", cell: topicsOf },
    { title: "Members", sort: "members", look: "number wide", cell: ({ members }) => count(members) },
    { title: "Total lag", sort: "lag", look: "number", cell: ({ lag }) => count(lag) },
    { title: "Trend", look: "number wide", cell: ({ lag, name }) => trend(name, lag) },
  ];
  const list = live(view, async (refresh) => {
    const page = await call("groups", { ...listQuery(), topic }, view.signal);
    const isWhole = page.gaps.length === 0 && !page.mayHideGroups;
    const none = isWhole ? "No groups yet. One appears when a consumer joins or commits." : "No groups to show.";
    return [
      page.gaps.map((line) => notice("warn", line)),
      page.mayHideGroups && notice("quiet", "Only the groups that you may describe are shown."),
      page.total > 0 && hiddenTopics(page, "The lag leaves them out."),
      pagedTable(columns, page, none, refresh),
      page.rows.some(({ lag }) => lag === null) && h("p.faint", {}, NO_LAG),
    ];
  });
  return [h("div.row", {}, filterBox("Filter groups", list.refresh)), list.element];
}
