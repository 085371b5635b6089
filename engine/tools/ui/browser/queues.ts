import { h } from "./dom.ts";
import type { Child } from "./dom.ts";
import { count } from "./format.ts";
import { badge, filterBox, heading, listQuery, live, notice, pagedTable } from "./parts.ts";
import type { Column } from "./parts.ts";
import { linkTo } from "./place.ts";
import type { JobCounts, QueueRow } from "./queue_api.ts";
import { call } from "./server.ts";
import type { View } from "./server.ts";

export const QUEUE_REFRESH_MS = 3_000;

/** The states of a job, by their titles. */
export const JOB_STATES: Readonly<Record<string, keyof JobCounts>> = {
  Waiting: "waiting",
  Delayed: "delayed",
  Running: "running",
  Dead: "dead",
};

export function jobCount({ counts }: QueueRow, state: keyof JobCounts): Child {
  const jobs = counts?.[state] ?? null;
  return state === "dead" && jobs !== null && jobs > 0 ? badge("bad", count(jobs)) : count(jobs);
}

export function countTrouble({ name, trouble }: QueueRow): Child {
  return trouble !== null && notice("warn", "The counts of ", h("bdi", {}, name), ` are unknown: ${trouble}.`);
}

export function queuesView(view: View): Child {
  const columns: readonly Column<QueueRow>[] = [
    { title: "Queue", cell: ({ name }) => h("a.name", { href: linkTo("queues", name) }, name) },
    ...Object.entries(JOB_STATES).map(([title, state]) => ({
      title,
      look: "number",
      cell: (row: QueueRow) => jobCount(row, state),
    })),
  ];
  const list = live(
    view,
    async (refresh) => {
      const { filter, skip } = listQuery();
      const page = await call("queues", { filter, skip }, view.signal);
      const none = page.isFiltered
        ? "No queues that you may see."
        : "No queues yet. A program creates one with db.queue.";
      return [
        pagedTable(columns, page, none, refresh),
        page.rows.map(countTrouble),
        page.isFiltered &&
          h("p.faint", {}, "A queue is listed only if you may describe its topic millrace-queue.NAME."),
      ];
    },
    QUEUE_REFRESH_MS,
  );
  return [heading("Queues", null), h("div.row", {}, filterBox("Filter queues", list.refresh)), list.element];
}
