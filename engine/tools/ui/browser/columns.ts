/** The columns of a topic's messages. They are in the URL, and the browser remembers a choice for each topic. */
import type { TopicFields } from "./message_api.ts";
import { form, openDialog } from "./dialogs.ts";
import { h, show } from "./dom.ts";
import { shortText } from "./form_values.ts";
import { button, failure, field, loading } from "./parts.ts";
import { choose, chosen, decodesKeys } from "./place.ts";
import { call } from "./server.ts";

export const PLAIN_COLUMNS = ["key", "value"];
const COLUMNS_MAX = 20;
const PATH_BYTES_MAX = 256;

/** By id, so that a topic that is created again starts with its own columns. */
const storageKey = (topicId: string): string => `millrace.columns.${topicId}`;

/** The columns that the broker has to extract. Every row has its key and value anyway. */
export function fieldsOf(columns: readonly string[]): string[] {
  return columns.filter((path) => !PLAIN_COLUMNS.includes(path));
}

/** Those of the URL, or else the remembered or the suggested ones, which it puts into the URL. */
export async function columnsOf(topic: string, signal: AbortSignal): Promise<readonly string[]> {
  if (chosen("columns") !== "") return columnsIn(chosen("columns"));
  const { columns, topicId } = await call("fields", { topic, decodesKeys: decodesKeys() }, signal);
  signal.throwIfAborted();
  const text = localStorage.getItem(storageKey(topicId)) ?? columns.join("\n");
  choose({ columns: text });
  return linesOf(text);
}

/** No columns stand for the default ones. */
export function chooseColumns(topicId: string, columns: readonly string[]): void {
  if (columns.length === 0) localStorage.removeItem(storageKey(topicId));
  else localStorage.setItem(storageKey(topicId), columns.join("\n"));
  choose({ columns: columns.join("\n") });
}

function linesOf(text: string): string[] {
  return [...new Set(text.split("\n").map((line) => line.trim()))].filter(Boolean);
}

/** Throws an Error if there are too many, or one is too long. */
function columnsIn(text: string): string[] {
  const columns = linesOf(text).map((path) => shortText("A column", path, PATH_BYTES_MAX));
  if (columns.length > COLUMNS_MAX) throw new Error(`Choose at most ${COLUMNS_MAX} columns.`);
  return columns;
}

export function columnsDialog(topic: string, current: readonly string[], changed: () => void): void {
  const paths = h("textarea", { rows: 6, spellcheck: false, value: current.join("\n"), oninput: () => draw() });
  const typed = (): string[] => linesOf(paths.value);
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
  const finish = async (): Promise<void> => {
    const columns = columnsIn(paths.value);
    // A search with nothing to read makes the broker check the paths before they are remembered.
    const nothing = { partition: 0, at: 0, text: "", committed: false, rowsMax: 1, rest: [], after: null };
    const { topicId } = await call("messages", { ...nothing, topic, start: "oldest", columns });
    if (!dialog.isConnected) return;
    chooseColumns(topicId, columns);
    dialog.close();
    changed();
  };
  const reset = (): void => {
    paths.value = "";
    paths.form!.requestSubmit();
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
        h("p.faint", {}, hint, " ", button("Use the default columns", reset, "bare name")),
      ],
      h("button.primary", {}, "Apply"),
      finish,
    ),
  );
}
