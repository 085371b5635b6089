/** The columns of a topic's messages. The browser remembers a user's choice for each topic. */
import type { TopicFields } from "./message_api.ts";
import { form, openDialog } from "./dialogs.ts";
import { h, show } from "./dom.ts";
import { button, failure, field, loading } from "./parts.ts";
import { decodesKeys } from "./place.ts";
import { call } from "./server.ts";

export const PLAIN_COLUMNS = ["key", "value"];
const COLUMNS_MAX = 20;

const storageKey = (topic: string): string => `millrace.columns.${topic}`;

export async function columnsOf(topic: string, signal: AbortSignal): Promise<readonly string[]> {
  const remembered = localStorage.getItem(storageKey(topic));
  if (remembered !== null) return remembered.split("\n");
  // The search that follows reports any error.
  return call("fields", { topic, decodesKeys: decodesKeys() }, signal).then(
    ({ columns }) => columns,
    () => PLAIN_COLUMNS,
  );
}

export function columnsDialog(topic: string, current: readonly string[], changed: () => void): void {
  const paths = h("textarea", { rows: 6, spellcheck: false, value: current.join("\n"), oninput: () => draw() });
  const typed = (): string[] => [...new Set(paths.value.split("\n").map((line) => line.trim()))].filter(Boolean);
  const suggestions = h("div.row.suggestions", { role: "group", ariaLabel: "Suggestions" }, loading());
  let found: TopicFields | null = null;
  const toggle = (path: string): void => {
    paths.value = (typed().includes(path) ? typed().filter((each) => each !== path) : [...typed(), path]).join("\n");
    draw();
  };
  const choice = (path: string) =>
    Object.assign(
      button(path, () => toggle(path)),
      { ariaPressed: String(typed().includes(path)) },
    );
  const draw = (): void => {
    if (found !== null) show(suggestions, [...PLAIN_COLUMNS, ...found.fields].map(choice));
  };
  call("fields", { topic, decodesKeys: decodesKeys() }).then(
    (result) => {
      found = result;
      draw();
    },
    (error: unknown) => show(suggestions, failure(error)),
  );
  const finish = (columns: readonly string[]): void => {
    if (columns.length === 0) localStorage.removeItem(storageKey(topic));
    else localStorage.setItem(storageKey(topic), columns.join("\n"));
    dialog.close();
    changed();
  };
  const hint = "For example value.items[0].sku, key.id, header.trace-id, or event.type for CloudEvents.";
  const dialog = openDialog(
    `Columns of ${topic}`,
    "",
    form(
      [
        h("p.faint", {}, "Fields of the newest messages:"),
        suggestions,
        field("Columns, one per line", paths),
        h(
          "p.faint",
          {},
          hint,
          " ",
          button("Use the default columns", () => finish([]), "bare name"),
        ),
      ],
      h("button.primary", {}, "Apply"),
      async () => {
        const columns = typed();
        if (columns.length > COLUMNS_MAX) throw new Error(`Choose at most ${COLUMNS_MAX} columns.`);
        // A search with nothing to read makes the broker check the paths before they are remembered.
        const nothing = { partition: 0, at: 0, text: "", committed: false, rowsMax: 1, rest: [], after: null };
        await call("messages", { ...nothing, topic, start: "oldest", columns });
        finish(columns);
      },
    ),
  );
}
