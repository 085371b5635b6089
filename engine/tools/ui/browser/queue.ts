import { changeDialog } from "./dialogs.ts";
import { h } from "./dom.ts";
import type { Child } from "./dom.ts";
import { count, counted, moment } from "./format.ts";
import { button, failure, figures, heading, live, notice, pageOf, pagedTable, previewer } from "./parts.ts";
import type { Column } from "./parts.ts";
import { chosen, linkTo } from "./place.ts";
import type { DeadJobRow, DeadSelection, Excerpt } from "./queue_api.ts";
import { JOB_STATES, QUEUE_REFRESH_MS, countTrouble, jobCount } from "./queues.ts";
import { call } from "./server.ts";
import type { View } from "./server.ts";

/** The URL parameter `job` selects the dead jobs with one ID. */
export function queueView(view: View, queue: string): Child {
  const selection: DeadSelection = { queue, id: chosen("job") || null };
  const retry = button(selection.id === null ? "Retry dead jobs" : "Retry this job", () =>
    retryDialog(selection, content.refresh),
  );
  retry.disabled = true;
  const content = live(
    view,
    async (refresh) => {
      const [row, [dead]] = await Promise.all([
        call("queue", { queue }, view.signal),
        Promise.allSettled([call("deadJobs", selection, view.signal)]),
      ]);
      retry.disabled = dead.status === "rejected" || dead.value.rows.length === 0;
      const topic = h("a.name", { href: linkTo("topics", row.topic) }, row.topic);
      return [
        figures(Object.fromEntries(Object.entries(JOB_STATES).map(([title, state]) => [title, jobCount(row, state)]))),
        countTrouble(row),
        h(
          "p.faint",
          {},
          "Only dead jobs are listed. Waiting and running ones are in ",
          topic,
          ", among finished ones.",
        ),
        h("h2", {}, "Dead jobs"),
        dead.status === "rejected"
          ? failure(dead.reason)
          : [
              dead.value.isCutOff && cutOffNote(selection, dead.value.rows.length),
              selection.id === null ? deadTable(queue, dead.value.rows, refresh) : deadDetails(queue, dead.value.rows),
            ],
      ];
    },
    QUEUE_REFRESH_MS,
  );
  return [heading(queue, "Queues", idBox(selection), retry), content.element];
}

function jobLink(queue: string, id: string): string {
  return linkTo("queues", queue) + (id === "" ? "" : `?${new URLSearchParams({ job: id })}`);
}

function idBox({ id, queue }: DeadSelection): Child {
  const label = "Dead job's ID";
  const box = h("input", { type: "search", placeholder: label, ariaLabel: label, value: id ?? "" });
  box.onchange = () => void (location.hash = jobLink(queue, box.value));
  return box;
}

function cutOffNote({ id, queue }: DeadSelection, shown: number): Child {
  const advice = id === null ? "Find another by its ID, or list all with " : "List all with ";
  const command = h("code", {}, `millrace queues dead ${queue}`);
  return notice("warn", `There are more: these are the first ${count(shown)}, ordered by ID. ${advice}`, command, ".");
}

function deadTable(queue: string, rows: readonly DeadJobRow[], refresh: () => void): Child {
  const columns: readonly Column<DeadJobRow>[] = [
    { title: "ID", look: "third", cell: ({ id }) => h("a.name", { href: jobLink(queue, id) }, h("bdi", {}, id)) },
    { title: "Error", cell: ({ summary }) => h("bdi", {}, summary) },
    { title: "Attempts", look: "number wide", cell: ({ attempts }) => count(attempts) },
    { title: "Died", look: "number wide", cell: ({ diedAt }) => moment(diedAt) },
  ];
  return pagedTable(columns, pageOf(rows), "No dead jobs.", refresh);
}

function deadDetails(queue: string, rows: readonly DeadJobRow[]): Child {
  const part = (title: string, { isCutOff, text }: Excerpt): Child => [
    h("h3", {}, title),
    isCutOff && notice("warn", "This is only the start. ", h("code", {}, "millrace queues dead --id"), " shows all."),
    h("pre.text.card", {}, text),
  ];
  const jobs = rows.map(({ attempts, details, diedAt, id }) => [
    h("p", {}, h("strong", {}, h("bdi", {}, id)), ` died at ${moment(diedAt)}, after ${counted(attempts, "attempt")}.`),
    details !== null && [part("Error", details.error), part("Value", details.value), part("Headers", details.headers)],
  ]);
  return [
    h("a.back", { href: jobLink(queue, "") }, "‹ All dead jobs"),
    rows.length === 0 ? h("p.card.empty", {}, "No dead job has this ID.") : jobs,
  ];
}

/** Retries only if the number of jobs is still that of the preview. */
function retryDialog(selection: DeadSelection, done: () => void): void {
  const action = h("button.primary", { disabled: true }, "Retry");
  let planned = 0;
  const preview = previewer(action, async () => {
    planned = (await call("planRetry", selection)).count;
    action.disabled = planned === 0;
    return previewOf(planned);
  });
  preview.refresh();
  const jobs = selection.id === null ? "dead jobs" : `job ${selection.id}`;
  changeDialog(`Retry ${jobs} of ${selection.queue}`, preview.element, action, async () => {
    try {
      return `${counted((await call("retryDead", { ...selection, count: planned })).count, "job")} retried.`;
    } catch (error) {
      preview.refresh();
      throw error;
    } finally {
      done();
    }
  });
}

function previewOf(jobs: number): Child {
  if (jobs === 0) return notice("quiet", "There are no dead jobs to retry.");
  return notice("warn", `${counted(jobs, "dead job")} will be added to the queue again, with all attempts.`);
}
