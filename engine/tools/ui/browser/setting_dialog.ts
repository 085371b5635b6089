import { changeDialog } from "./dialogs.ts";
import { h } from "./dom.ts";
import type { Child } from "./dom.ts";
import { counted, duration, size } from "./format.ts";
import { field, notice, previewer } from "./parts.ts";
import { call } from "./server.ts";
import type { Resource, Setting, SettingChange, SettingPlan, SettingRisk } from "./settings_api.ts";

/** Returns a time or a size in the unit that people use, or null for any other value. */
export function meaningOf(name: string, value: string): string | null {
  const format = name.endsWith(".ms") ? duration : name.endsWith(".bytes") ? size : null;
  if (format === null || !/^\s*\d+\s*$/.test(value)) return null;
  return Number.isSafeInteger(Number(value)) ? format(Number(value)) : "no limit";
}

/** Saves only the value whose effect it shows. */
export function settingDialog(resource: Resource, setting: Setting, done: () => void): void {
  const { help, isSensitive, name, source, value } = setting;
  const action = h("button.primary", {}, "Save");
  const accepted = h("input", { type: "checkbox", required: true });
  const acceptance = h("label.toggle", {}, accepted, "Go ahead anyway");
  let change: (SettingChange & { readonly stamp: string }) | null = null;
  const ask = (isRisky: boolean): void => {
    acceptance.hidden = accepted.disabled = !isRisky;
    accepted.checked = false;
    action.className = isRisky ? "danger" : "primary";
  };
  const preview = previewer(action, async (isNewest) => {
    const typed = { ...resource, setting: name, value: unset.checked ? null : input.value };
    // A secret's field starts empty, and an unset value would become an empty one.
    if (typed.value === (value ?? "")) return null;
    const plan = await call("planSet", typed);
    if (isNewest()) {
      change = { ...typed, stamp: plan.stamp };
      ask(plan.risks.length > 0);
      action.disabled = false;
    }
    return effectOf(setting, plan);
  });
  const replan = (): void => {
    input.disabled = unset.checked;
    change = null;
    ask(false);
    preview.refresh();
  };
  const type = isSensitive ? "password" : "text";
  const input = h("input", { type, value: value ?? "", autocomplete: "off", oninput: replan });
  const unset = h("input", { type: "checkbox", onchange: replan });
  const target = resource.kind === "cluster" ? "all nodes" : `${resource.kind} ${resource.name}`;
  replan();
  changeDialog(
    name,
    [
      help !== null && h("p.faint", {}, help),
      field(`Value for ${target}`, input),
      /\.(ms|bytes)$/.test(name) && h("p.faint", {}, `A unit may follow: ${name.endsWith(".ms") ? "7 d" : "10 MiB"}.`),
      source === resource.kind && h("label.toggle", {}, unset, "Reset to default"),
      preview.element,
      acceptance,
    ],
    action,
    async () => {
      if (change === null) throw new Error("Change the value, and check its effect.");
      await call("set", { ...change, acceptsRisks: accepted.checked })
        .catch((error: unknown) => {
          replan();
          throw error;
        })
        .finally(done);
      return `${name} is saved.`;
    },
  );
}

function effectOf({ isSensitive, name, scope }: Setting, { before, keepers, risks, value }: SettingPlan): Child {
  const shown = (text: string | null, absent: string): Child =>
    h("b", {}, text === null ? absent : (meaningOf(name, text) ?? (text || "empty")));
  const kept = `It does not apply to ${keepers.map((id) => `node ${id}`).join(", ")}, where another value is set.`;
  return [
    !isSensitive && h("p", {}, "From ", shown(before, "not set"), " to ", shown(value, "the default"), "."),
    keepers.length > 0 && notice("warn", kept),
    risks.map((risk) => notice("warn", riskText(risk, scope === "topic"))),
  ];
}

function riskText(risk: SettingRisk, isOfTopic: boolean): string {
  if (risk.kind === "other") return risk.text;
  const loss = (amount: number | null, format: (amount: number) => string, verb: string): string => {
    if (amount === null) return `How much this ${verb} now is unknown: a leader or a permission is missing.`;
    if (amount === 0) return "Nothing is affected now.";
    const where = isOfTopic ? "" : ` in ${counted(risk.topics, "topic")}`;
    return `This ${verb} up to ${format(amount)}${where} now, and cannot be undone.`;
  };
  if (risk.kind === "size") {
    const limit = risk.bytes === null ? "its retention.bytes" : size(risk.bytes);
    return `A partition above ${limit} loses its oldest messages. ${loss(risk.excessBytes, size, "deletes")}`;
  }
  const messages = (amount: number): string => counted(amount, "message");
  if (risk.kind === "compaction") {
    const rule = "Only the newest message of each key is kept, and none without a key.";
    return `${rule} ${loss(risk.messages, messages, "affects")}`;
  }
  const age = risk.ms === null ? "their topic's retention.ms" : duration(risk.ms);
  return `Messages older than ${age} are deleted. ${loss(risk.messages, messages, "deletes")}`;
}
