import type { AclChange, AclRow } from "./access_api.ts";
import { changeDialog } from "./dialogs.ts";
import { h, show } from "./dom.ts";
import type { Child } from "./dom.ts";
import { counted } from "./format.ts";
import { badge, button, failure, field, filterBox, heading, listQuery, live, notice } from "./parts.ts";
import { pagedTable, select, withCommands } from "./parts.ts";
import { choose, chosen } from "./place.ts";
import { call } from "./server.ts";
import type { View } from "./server.ts";

const REFRESH_MS = 5_000;
const TYPING_MS = 400;
const CLUSTER_NAME = "kafka-cluster";
const CONFIGS = ["describe_configs", "alter_configs"];

/** The operations that have an effect on each resource type. */
const OPERATIONS: Readonly<Record<string, readonly string[]>> = {
  topic: ["read", "write", "describe", "create", "delete", "alter", ...CONFIGS],
  group: ["read", "describe", "delete", ...CONFIGS],
  subject: ["describe", "write", "delete", "alter_configs"],
  cluster: ["describe", "alter", "create", "cluster_action", "idempotent_write", ...CONFIGS],
  transactional_id: ["write", "describe", "two_phase_commit"],
  delegation_token: ["describe"],
  user: ["create_tokens", "describe_tokens"],
};

const NO_AUTHORIZER =
  "This broker has no authorizer, so it keeps no ACLs and every client may do everything. " +
  "Set up logins with `millrace secure`, or set `authorizer.class.name` and `super.users` and restart.";

const spaced = (name: string): string => name.replaceAll("_", " ");
const TYPES = Object.keys(OPERATIONS).map((type) => [type, spaced(type)] as const);

export function aclsView(view: View): Child {
  const add = Object.assign(
    button("Add ACL", () => addDialog(list.refresh), "primary"),
    { disabled: true },
  );
  const type = Object.assign(select([["", "All resources"], ...TYPES], chosen("type")), { ariaLabel: "Resource type" });
  const list = live(
    view,
    async (refresh) => {
      const { filter, skip } = listQuery();
      const page = await call("acls", { filter, skip, type: type.value }, view.signal);
      add.disabled = !page.hasAuthorizer;
      if (!page.hasAuthorizer) return notice("quiet", withCommands(NO_AUTHORIZER));
      return pagedTable<AclRow>(
        [
          {
            title: "Principal",
            look: "third",
            cell: ({ host, principal }) => [
              h("bdi", {}, principal),
              host !== "*" && h("span.faint", {}, ` from ${host}`),
            ],
          },
          { title: "Operation", cell: ruleOf },
          { title: "Resource", cell: resourceOf },
          { title: "", look: "number", cell: (row) => button("Remove", () => removeDialog(row, refresh), "bare name") },
        ],
        page,
        "No ACLs.",
        refresh,
      );
    },
    REFRESH_MS,
  );
  type.onchange = () => {
    choose({ type: type.value, skip: "" });
    list.refresh();
  };
  return [heading("ACLs", null, add), h("div.row", {}, filterBox("Filter ACLs", list.refresh), type), list.element];
}

function ruleOf({ operation, permission }: AclRow): Child {
  return [badge(permission === "allow" ? "good" : "bad", permission), ` ${spaced(operation)}`];
}

function resourceOf({ name, pattern, type }: AclRow): Child {
  const kind = pattern !== "prefixed" ? "" : name === "" ? " (all)" : " with prefix";
  return [h("span.faint", {}, `${spaced(type)}${kind} `), h("code", { dir: "auto" }, name)];
}

function addDialog(done: () => void): void {
  const principal = h("input", { required: true, placeholder: "User:alice", autocapitalize: "none" });
  const host = h("input", { required: true, value: "*", placeholder: "*, 10.0.0.1 or 10.0.0.0/8" });
  const permission = select(["allow", "deny"].map((each) => [each, each]));
  const type = select(TYPES, chosen("type"));
  const name = h("input", { required: true, placeholder: "* for all", autocapitalize: "none" });
  const pattern = select([
    ["literal", "exact name"],
    ["prefixed", "prefix"],
  ]);
  const boxes = h("div.row", { role: "group", ariaLabel: "Operations" });
  const arrange = (): void => {
    name.disabled = pattern.disabled = type.value === "cluster";
    const box = (value: string) => h("label.toggle", {}, h("input", { type: "checkbox", value }), spaced(value));
    boxes.replaceChildren(...[...OPERATIONS[type.value], "all"].map(box));
  };
  type.onchange = arrange;
  arrange();
  const content = [
    h(
      "div.row.even",
      {},
      field("Principal", principal),
      field("Host or CIDR range", host),
      field("Permission", permission),
    ),
    h("div.row.even", {}, field("Resource", type), field("Name", name), field("Match", pattern)),
    boxes,
  ];
  aclDialog("Add ACL", content, h("button.primary", {}, "Add"), done, () => ({
    action: "add",
    principal: principal.value.includes(":") ? principal.value.trim() : `User:${principal.value.trim()}`,
    host: host.value.trim(),
    permission: permission.value,
    type: type.value,
    ...(name.disabled
      ? { name: CLUSTER_NAME, pattern: "literal" }
      : { name: name.value.trim(), pattern: pattern.value }),
    operations: Array.from(boxes.querySelectorAll<HTMLInputElement>(":checked"), ({ value }) => value),
  }));
}

function removeDialog(row: AclRow, done: () => void): void {
  const content = h("p", {}, ruleOf(row), " on ", resourceOf(row), " for ", h("bdi", {}, row.principal));
  aclDialog("Remove ACL", content, h("button.danger", {}, "Remove"), done, () => ({
    ...row,
    action: "remove",
    operations: [row.operation],
  }));
}

/** Shows the effect while the user types. A warning needs consent, which holds for that very change and warning. */
function aclDialog(
  title: string,
  content: Child,
  action: HTMLButtonElement,
  done: () => void,
  changeOf: () => AclChange,
): void {
  const consent = h("input", { type: "checkbox" });
  const question = h("label.toggle", { hidden: true }, consent, "Go ahead anyway");
  const preview = h("div.stack");
  let shown = "";
  let newest = 0;
  let timer = 0;
  const draw = (about: string, text: Child, asks: boolean): void => {
    consent.checked &&= about === shown;
    shown = about;
    question.hidden = !asks;
    show(preview, text);
  };
  /** Resolves to whether the change has a warning. */
  const plan = async (change: AclChange): Promise<boolean> => {
    const own = ++newest;
    const { effect, warning } = await call("planAcls", change).catch((error: unknown) => {
      if (own === newest) draw("", failure(error), false);
      throw error;
    });
    const warnings = warning?.split("\n").map((line) => notice("warn", line)) ?? [];
    if (own === newest) draw(JSON.stringify([change, warning]), [notice("quiet", effect), warnings], warning !== null);
    return warning !== null;
  };
  const replan = (): void => {
    const change = changeOf();
    if (change.operations.length > 0 && fields.querySelector(":invalid") === null) plan(change).catch(() => {});
    else draw("", null, false);
  };
  const oninput = (): void => {
    newest++;
    consent.checked = false;
    clearTimeout(timer);
    timer = setTimeout(replan, TYPING_MS);
  };
  const fields = h("div.stack", { oninput }, content);
  replan();
  changeDialog(title, [fields, preview, question], action, async () => {
    clearTimeout(timer);
    const change = changeOf();
    // The preview shows why.
    const hasWarning = await plan(change).catch(() => Promise.reject(new Error("Nothing was changed.")));
    if (hasWarning && !consent.checked) throw new Error("Nothing was changed: read the warning, and confirm it.");
    await call("changeAcls", { ...change, acceptsLockout: hasWarning }).finally(done);
    return `${counted(change.operations.length, "ACL")} ${change.action === "add" ? "added" : "removed"}.`;
  });
}
