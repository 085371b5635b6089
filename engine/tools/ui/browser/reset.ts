import type { GroupView, Move, ResetPlan, ResetWay } from "./api.ts";
import { changeDialog } from "./dialogs.ts";
import { h } from "./dom.ts";
import type { Child } from "./dom.ts";
import { count, counted, moment } from "./format.ts";
import { field, notice, previewer, select, table, timeField, timeInput } from "./parts.ts";
import { call } from "./server.ts";

const WAYS: Record<ResetWay, string> = {
  earliest: "Earliest",
  latest: "Latest",
  time: "A time",
  offset: "An offset",
  shift: "Shift by",
};

/** Commits exactly the offsets in the preview, rather than recomputing them from the form. */
export function resetDialog(group: string, { members, offsets }: GroupView, done: () => void): void {
  const topics = [...new Set(offsets.map((one) => one.topic))];
  const known = h(
    "datalist",
    { id: "topics-of-group" },
    topics.map((value) => h("option", { value })),
  );
  const topic = h("input", { placeholder: "all with a commit", autocapitalize: "none" });
  topic.value = topics.length === 1 ? topics[0] : "";
  topic.setAttribute("list", known.id);
  const way = select(Object.entries(WAYS));
  const number = h("input", { type: "number", required: true });
  const time = timeInput();
  const numberField = field("Number", number);
  const whenField = timeField(time);
  const action = h("button.danger", {}, "Reset");
  let moves: readonly Move[] = [];
  const preview = previewer(action, async (isNewest) => {
    const isTimed = way.value === "time";
    const value = isTimed ? Date.parse(time.value) : number.disabled ? 0 : number.valueAsNumber;
    if (!Number.isSafeInteger(value)) throw new Error(isTimed ? "Enter a date and time." : "Enter a whole number.");
    if (way.value !== "shift" && value < 0) throw new Error(`Enter ${isTimed ? "a time from 1970 on" : "0 or more"}.`);
    const request = { group, topic: topic.value.trim() || null, way: way.value as ResetWay, value };
    const plan = await call("planReset", request);
    if (isNewest()) {
      moves = plan.moves.filter(({ from, to }) => from !== to);
      action.disabled = members.length > 0 || moves.length === 0;
    }
    return [isTimed && h("p", {}, "To the first message at or after ", h("b", {}, moment(value))), previewOf(plan)];
  });
  const replan = (): void => {
    whenField.hidden = time.disabled = way.value !== "time";
    numberField.hidden = number.disabled = way.value !== "offset" && way.value !== "shift";
    preview.refresh();
  };
  replan();
  changeDialog(
    `Reset ${group}`,
    [
      members.length > 0 && notice("warn", "The group has members. Stop its consumers before a reset."),
      h(
        "div.stack",
        { oninput: replan },
        h("div.row.even", {}, field("Topic", topic), field("To", way), known),
        numberField,
        whenField,
      ),
      preview.element,
    ],
    action,
    async () => {
      await call("reset", { group, moves }).finally(done);
      return `${counted(moves.length, "offset")} moved.`;
    },
  );
}

function previewOf({ moves, warning }: ResetPlan): Child {
  // Without a commit all messages count as unread, as they do for the lag.
  const total = (sign: number): number =>
    moves.reduce((sum, { from, start, to }) => sum + Math.max(0, sign * (to - Math.max(from ?? 0, start))), 0);
  const skipped = total(1);
  const outcome = `The group will read ${counted(total(-1), "message")} again and skip ${count(skipped)}.`;
  return [
    notice(skipped > 0 ? "warn" : "quiet", outcome),
    warning !== null && notice("warn", warning),
    table<ResetPlan["moves"][number]>(
      [
        { title: "Partition", cell: ({ partition, topic }) => `${topic} · ${partition}` },
        { title: "Now", look: "number", cell: ({ from }) => (from === null ? "no commit" : count(from)) },
        { title: "After", look: "number", cell: ({ to }) => h("b", {}, count(to)) },
        { title: "Lag after", look: "number wide", cell: ({ end, to }) => count(end - to) },
      ],
      moves,
      "",
    ),
  ];
}
