/** Gives a dialog its own history entry, so that Back closes it and leaves the view under it as it is. */
import { choose, chosen, onChoice, urlWith } from "./place.ts";

/** The state of an entry that only adds a dialog to the entry before it. Any other choice resets it. */
const LAYER = "layer";

/** `under` is the URL of the view as it is now, without the dialog. */
let top: { readonly dialog: HTMLDialogElement; readonly name: string; under: string } | null = null;
/** The hash of the current entry, if its dialog is closed and it only repeats the entry before it. */
let repeated: string | null = null;

/** The URL parameter `name` has the `value` while the dialog is open. */
export function addToHistory(dialog: HTMLDialogElement, name: string, value: string): void {
  const under = urlWith({ [name]: "" });
  if (history.state !== LAYER) {
    history.replaceState(null, "", under);
    history.pushState(LAYER, "");
  }
  choose({ [name]: value }, LAYER);
  top = { dialog, name, under };
  // Going back would take a while, and would undo whatever the user does in that time.
  dialog.addEventListener("close", () => {
    if (chosen(name) !== value) return;
    choose({ [name]: "" }, history.state);
    if (history.state === LAYER) repeated = location.hash;
  });
}

onChoice(() => {
  repeated = null;
  if (top !== null) top.under = urlWith({ [top.name]: "" });
});
addEventListener("popstate", () => {
  if (repeated === location.hash) history.back();
  repeated = null;
});
// A module runs before those that import it, so this listener precedes the one that draws the view anew.
addEventListener("hashchange", (event) => {
  if (top?.dialog.isConnected !== true || location.hash !== top.under) return;
  event.stopImmediatePropagation();
  top.dialog.close();
});
