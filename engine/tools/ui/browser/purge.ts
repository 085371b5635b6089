import type { PurgePlan, PurgeRange } from "./message_api.ts";
import { changeDialog } from "./dialogs.ts";
import { h } from "./dom.ts";
import type { Child } from "./dom.ts";
import { partitionNumber } from "./form_values.ts";
import { count, counted } from "./format.ts";
import { field, notice, previewer, table } from "./parts.ts";
import { chosen } from "./place.ts";
import { call } from "./server.ts";

const DOUBT = "The messages may have been purged. It is safe to try again.";

/** Deletes exactly the offsets in the preview, so messages that arrive meanwhile stay. */
export function purgeDialog(topic: string, done: () => void): void {
  const action = h("button.danger", {}, "Purge permanently");
  let plan: PurgePlan | null = null;
  const enable = (): void => void (action.disabled = typed.value !== topic || (plan?.ranges.length ?? 0) === 0);
  const preview = previewer(action, async (isNewest) => {
    // A number field gives other text as an empty value, which would mean all partitions.
    const text = partition.validity.badInput ? "NaN" : partition.value;
    const planned = await call("planPurge", { topic, partition: partitionNumber(text) });
    if (!isNewest()) return null;
    plan = { ...planned, ranges: planned.ranges.filter(({ end, start }) => start < end) };
    enable();
    return previewOf(plan.ranges);
  });
  const replan = (): void => {
    plan = null;
    preview.refresh();
  };
  const typed = h("input", { autocomplete: "off", oninput: enable });
  const partition = h("input", {
    type: "number",
    min: "0",
    placeholder: "all",
    value: chosen("partition"),
    oninput: replan,
  });
  replan();
  changeDialog(
    `Purge ${topic}`,
    [field("Partition", partition), preview.element, field("Type its name", typed)],
    action,
    async () => {
      if (plan === null || typed.value !== topic) throw new Error("Check the preview, and type the topic's name.");
      const { ranges } = plan;
      await call("purge", { topic, ...plan }).finally(done);
      return `${counted(totalOf(ranges), "message")} purged.`;
    },
    DOUBT,
  );
}

function totalOf(ranges: readonly PurgeRange[]): number {
  return ranges.reduce((sum, { end, start }) => sum + end - start, 0);
}

function previewOf(ranges: readonly PurgeRange[]): Child {
  if (ranges.length === 0) return notice("quiet", "There are no messages to purge.");
  const loss = `This deletes ${counted(totalOf(ranges), "message")} and cannot be undone.`;
  return [
    notice("warn", `${loss} Newer messages and the topic's settings stay.`),
    table<PurgeRange>(
      [
        { title: "Partition", cell: ({ partition }) => partition },
        { title: "First offset", look: "number", cell: ({ start }) => count(start) },
        { title: "Last offset", look: "number", cell: ({ end }) => count(end - 1) },
      ],
      ranges,
      "",
    ),
  ];
}
