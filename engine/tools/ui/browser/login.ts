import type { Session } from "./access_api.ts";
import { form, openDialog, tokenField } from "./dialogs.ts";
import { h } from "./dom.ts";
import type { Child } from "./dom.ts";
import { field, notice, select } from "./parts.ts";
import { call, keepToken, renewSession } from "./server.ts";

export function loginView(session: Session): Child {
  return h("div.card.login.stack", {}, h("h1", {}, "Sign in"), loginForm(session, ""));
}

/** Covers the view and its dialogs instead of replacing them, so nothing that was typed is lost. */
export function loginDialog(session: Session, lastUser: string): HTMLDialogElement {
  const why = notice(
    "warn",
    "Your session has ended, so this view is not updated. Sign in to continue where you were.",
  );
  const dialog = openDialog("Sign in again", "", why, loginForm(session, lastUser));
  dialog.querySelector<HTMLElement>("[type=password]")?.focus();
  return dialog;
}

function loginForm({ entry, mechanisms }: Session, lastUser: string): Child {
  if (entry === "none") {
    return notice(
      "warn",
      "This broker authenticates clients with certificates or signed tokens. ",
      "The web UI needs a listener that accepts passwords: SASL with PLAIN or SCRAM.",
    );
  }
  const action = h("button.primary", {}, "Sign in");
  if (entry === "token") {
    const { check, content } = tokenField();
    return form(content, action, check);
  }
  const user = h("input", { required: true, value: lastUser, autocomplete: "username", autocapitalize: "none" });
  const password = h("input", { type: "password", required: true, autocomplete: "current-password" });
  const mechanism = select([["", "Automatic"], ...mechanisms.map((name) => [name, name] as const)]);
  return form(
    [
      h("p.faint", {}, "Use your Kafka credentials. Your ACLs determine what you can see and change."),
      field("User", user),
      field("Password", password),
      mechanisms.length > 1 && field("Mechanism", mechanism),
    ],
    action,
    async () => {
      const request = { user: user.value, password: password.value, mechanism: mechanism.value };
      keepToken((await call("login", request)).token);
      await renewSession();
    },
  );
}
