import { h, show } from "./dom.ts";
import type { Child } from "./dom.ts";
import { button, failure, field } from "./parts.ts";
import { NoResponse, events, keepToken, knownSession, renewSession } from "./server.ts";

const TOAST_MS = 4_000;

export function openDialog(title: string, className: string, ...content: Child[]): HTMLDialogElement {
  const close = Object.assign(
    button("×", () => dialog.close(), "bare close"),
    { ariaLabel: "Close" },
  );
  const dialog: HTMLDialogElement = h(
    "dialog",
    { className, ariaLabel: title },
    h("div.stack", {}, h("h2", {}, title), content, close),
  );
  dialog.addEventListener("close", () => dialog.remove());
  document.body.append(dialog);
  dialog.showModal();
  return dialog;
}

export function toast(text: string): void {
  document.querySelector(".toast")?.remove();
  const line = document.body.appendChild(h("p.toast", { role: "status" }, text));
  setTimeout(() => line.remove(), TOAST_MS);
}

/** If `submit` rejects, the form shows the error and keeps its input. */
export function form(content: Child, action: HTMLButtonElement, submit: () => Promise<void>): Child {
  const trouble = h("div");
  const onsubmit = (event: Event) => {
    event.preventDefault();
    action.disabled = true;
    submit()
      .catch((error: unknown) => show(trouble, failure(error)))
      .finally(() => (action.disabled = false));
  };
  return h("form.stack", { onsubmit }, content, trouble, h("div.row.end", {}, action));
}

export function tokenField(): { readonly content: Child; readonly check: () => Promise<void> } {
  const input = h("input", { type: "password", required: true, autocomplete: "off" });
  const hint = "Use the token at the end of the URL that the broker printed at startup, or MILLRACE_PAGE_TOKEN.";
  const check = async () => {
    keepToken(input.value.replace(/.*#token=/, ""));
    if (!(await renewSession()).mayChange) throw new Error("This is not the token of this broker.");
  };
  return { content: [field("Token", input), h("p.faint", {}, hint)], check };
}

/** Also prompts for the token whenever the session is read-only. `make` resolves with the toast message. */
export function changeDialog(
  title: string,
  content: Child,
  action: HTMLButtonElement,
  make: () => Promise<string>,
  doubt: string = "The change may have been made: check before you repeat it.",
): void {
  const token = tokenField();
  const prompt = h("div.stack");
  const arrange = (): void => {
    const session = knownSession();
    if (session?.isOpen !== true || session.mayChange) show(prompt);
    else if (!prompt.hasChildNodes()) show(prompt, token.content);
  };
  arrange();
  const dialog = openDialog(
    title,
    "",
    form([content, prompt], action, async () => {
      if (prompt.hasChildNodes()) await token.check();
      toast(await make().catch((error: unknown) => asUnknownOutcome(error, doubt)));
      dialog.close();
    }),
  );
  const follow = (): void => (dialog.isConnected ? arrange() : events.removeEventListener("session", follow));
  events.addEventListener("session", follow);
}

function asUnknownOutcome(error: unknown, doubt: string): never {
  if (!(error instanceof NoResponse)) throw error;
  throw new Error(`${error.message} ${doubt}`);
}

export function deleteDialog(name: string, loss: string, remove: () => Promise<void>): void {
  const action = h("button.danger", { disabled: true }, "Delete permanently");
  const typed = h("input", { autocomplete: "off", oninput: () => void (action.disabled = typed.value !== name) });
  changeDialog(`Delete ${name}`, [h("p", {}, loss), field("Type its name", typed)], action, async () => {
    await remove();
    return `${name} is deleted.`;
  });
}
