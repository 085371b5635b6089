import type { PurgePlan, PurgeRange } from "./message_api.ts";
import { changeDialog } from "./dialogs.ts";
import { h, show } from "./dom.ts";
import type { Child } from "./dom.ts";
import { partitionNumber } from "./form_values.ts";
import { count, counted } from "./format.ts";
import { failure, field, loading, notice, table } from "./parts.ts";
import { chosen } from "./place.ts";
import { call } from "./server.ts";
import { ifUnanswered } from "./unanswered.ts";

const DOUBT = "The messages may have been purged. It is safe to try again.";

/** Deletes exactly the offsets in the preview, so messages that arrive meanwhile stay. */
export function purgeDialog(topic: string, done: () => void): void {
  const action = h("button.danger", {}, "Purge permanently");
  const preview = h("div.stack.preview");
  let plan: PurgePlan | null = null;
  let newest = 0;
  const enable = (): void => void (action.disabled = typed.value !== topic || (plan?.ranges.length ?? 0) === 0);
  const fetchPlan = async (): Promise<PurgePlan> => {
    // A number field gives other text as an empty value, which would mean all partitions.
    const text = partition.validity.badInput ? "NaN" : partition.value;
    return call("planPurge", { topic, partition: partitionNumber(text) });
  };
  const replan = async (): Promise<void> => {
    const own = ++newest;
    plan = null;
    enable();
    show(preview, loading());
    const [result] = await Promise.allSettled([fetchPlan()]);
    if (own !== newest) return;
    if (result.status === "rejected") return show(preview, failure(result.reason));
    plan = { ...result.value, ranges: result.value.ranges.filter(({ end, start }) => start < end) };
    show(preview, previewOf(plan.ranges));
    enable();
  };
  const typed = h("input", { autocomplete: "off", oninput: enable });
  const partition = h("input", {
    type: "number",
    min: "0",
    placeholder: "all",
    value: chosen("partition"),
    oninput: replan,
  });
  void replan();
  changeDialog(
    `Purge ${topic}`,
    [field("Partition", partition), preview, field("Type its name", typed)],
    action,
    async () => {
      if (plan === null || typed.value !== topic) throw new Error("Check the preview, and type the topic's name.");
      const { ranges } = plan;
      await call("purge", { topic, ...plan })
        .catch(ifUnanswered(DOUBT))
        .finally(done);
      return `${counted(totalOf(ranges), "message")} purged.`;
    },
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
