import type { GroupView, Move, ResetWay } from "./api.ts";
import { changeDialog } from "./dialogs.ts";
import { h, show } from "./dom.ts";
import type { Child } from "./dom.ts";
import { count, counted } from "./format.ts";
import { failure, field, notice, select, table, timeField, timeInput } from "./parts.ts";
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
  const topic = select(new Map([["", "All"], ...offsets.map((one) => [one.topic, one.topic] as const)]));
  const way = select(Object.entries(WAYS));
  const [number, time] = [h("input", { type: "number", value: "0" }), timeInput()];
  const [numberField, whenField] = [field("Number", number), timeField(time)];
  const preview = h("div.stack.preview");
  const action = h("button.danger", {}, "Reset");
  let moves: readonly Move[] = [];
  let newest = 0;
  const plan = async () => {
    const own = ++newest;
    action.disabled = true;
    whenField.hidden = time.disabled = way.value !== "time";
    numberField.hidden = way.value !== "offset" && way.value !== "shift";
    const value = way.value === "time" ? Date.parse(time.value) : Number(number.value);
    if (Number.isNaN(value)) return show(preview, notice("quiet", "Enter a date and time."));
    const request = { group, topic: topic.value || null, way: way.value as ResetWay, value };
    const [result] = await Promise.allSettled([call("planReset", request)]);
    if (own !== newest) return;
    if (result.status === "rejected") return show(preview, failure(result.reason));
    moves = result.value.filter(({ from, to }) => from !== to);
    show(preview, previewOf(result.value));
    action.disabled = members.length > 0 || moves.length === 0;
  };
  void plan();
  changeDialog(
    `Reset ${group}`,
    [
      members.length > 0 && notice("warn", "The group has members. Stop its consumers before a reset."),
      h("div.row.even", { oninput: plan }, field("Topic", topic), field("To", way), numberField, whenField),
      preview,
    ],
    action,
    async () => {
      await call("reset", { group, moves });
      done();
      return `${counted(moves.length, "offset")} moved.`;
    },
  );
}

function previewOf(moves: readonly Move[]): Child {
  const total = (sign: number) => moves.reduce((sum, { from, to }) => sum + Math.max(0, sign * (to - from)), 0);
  const [again, skipped] = [total(-1), total(1)];
  const outcome = `The group will read ${counted(again, "message")} again and skip ${count(skipped)}.`;
  return [
    notice(skipped > 0 ? "warn" : "quiet", outcome),
    table<Move>(
      [
        { title: "Partition", cell: ({ partition, topic }) => `${topic} · ${partition}` },
        { title: "Now", look: "number", cell: ({ from }) => count(from) },
        { title: "After", look: "number", cell: ({ to }) => h("b", {}, count(to)) },
        { title: "Lag after", look: "number wide", cell: ({ end, to }) => count(end - to) },
      ],
      moves,
      "Nothing is committed.",
    ),
  ];
}
