import type { ExportQuery, MessageQuery, MessageRow, SearchRange } from "./message_api.ts";
import { download } from "./bytes.ts";
import { form, openDialog } from "./dialogs.ts";
import { h, show } from "./dom.ts";
import { count, counted, size } from "./format.ts";
import { button, failure, field, notice, select, withCommands } from "./parts.ts";
import { isFiltered } from "./search_form.ts";
import { offsetsIn, skipNotes, warnings } from "./search_notes.ts";
import { call } from "./server.ts";

/** The browser holds the file until it is saved. */
const MESSAGES_MAX = 100_000;
const BYTES_MAX = 256 * 1024 * 1024;
/** Without it, Excel reads a CSV file in the system's code page. */
const BYTE_ORDER_MARK = "\ufeff";
const IMPORT_HINT =
  "`millrace produce --from-json` reads JSON lines back, and with `--keep-partitions` into the same partitions.";
const ABORTED_HINT =
  "Messages of aborted and open transactions are included, unmarked. Clear “Include uncommitted” to leave them out.";

export interface Listing {
  readonly query: MessageQuery;
  /** The topic that the rows are from, or null if there are none yet. */
  readonly topicId: string | null;
  readonly rows: readonly MessageRow[];
  readonly columns: readonly string[];
  /** Whether the rows may be a sample, with matches between them that are not listed. */
  readonly isSample: boolean;
}

interface Export {
  topicId: string | null;
  readonly pieces: Blob[];
  readonly notes: Set<string>;
  messages: number;
  bytes: number;
  passed: number;
  /** Null before the first response. */
  left: number | null;
}

export function exportDialog({ columns, isSample, query, rows, topicId }: Listing, hasRegistry: boolean): void {
  const scope = select([
    ["all", isFiltered(query) ? "All matches of the search" : "All messages, without a key or text filter"],
    ...(isSample ? [] : [["listed", `The ${counted(rows.length, "message")} listed`] as const]),
  ]);
  const format = select([
    ["raw", "JSON lines, exact bytes"],
    ...(hasRegistry ? [["decoded", "JSON lines, decoded"] as const] : []),
    ["csv", "CSV of the columns"],
  ]);
  const status = h("div.stack");
  let running = new AbortController();
  const draw = ({ bytes, left, messages, passed }: Export): void =>
    show(
      status,
      h(
        "div.row",
        {},
        h("progress", { max: passed + (left ?? 0) || 1, value: passed }),
        h("span.faint", { role: "status" }, `${counted(messages, "message")} · ${size(bytes)}`),
        button("Stop and save", () => running.abort()),
      ),
    );
  const run = async (): Promise<void> => {
    running = new AbortController();
    const state: Export = { topicId, pieces: [], notes: new Set(), messages: 0, bytes: 0, passed: 0, left: null };
    const rest = scope.value === "listed" ? rangesOf(rows) : null;
    const request = { ...query, columns, rest, format: format.value as ExportQuery["format"] };
    try {
      await collect(request, state, draw, running.signal);
    } catch (error) {
      if (!running.signal.aborted && state.messages === 0) return show(status, failure(error));
      if (!running.signal.aborted) state.notes.add((error as Error).message);
    }
    if (!dialog.open || !dialog.isConnected) return;
    if (rest !== null && state.left === 0 && state.messages < rows.length) {
      state.notes.add(`The file lacks ${count(rows.length - state.messages)} of the ${count(rows.length)} listed.`);
    }
    const isWhole = state.left === 0 && state.notes.size === 0;
    const kind = request.format === "decoded" ? "-decoded" : "";
    const name = `${query.topic}${kind}${isWhole ? "" : "-incomplete"}.${request.format === "csv" ? "csv" : "jsonl"}`;
    download(state.pieces, name);
    const isAtLimit = state.messages >= MESSAGES_MAX || state.bytes >= BYTES_MAX;
    const advice = isAtLimit ? "Narrow the search, or use millrace consume --json, which has no limit." : "";
    show(
      status,
      notice(isWhole ? "good" : "warn", `Saved ${counted(state.messages, "message")} as ${name}.`),
      state.left !== 0 && notice("warn", `The export stopped before the end. ${advice}`),
      warnings(state.notes),
    );
  };
  const limits = `Up to ${count(MESSAGES_MAX)} messages or ${size(BYTES_MAX)}, by partition and oldest first.`;
  const dialog = openDialog(
    `Export from ${query.topic}`,
    "",
    form(
      [
        field("Messages", scope),
        field("Format", format),
        h("p.faint", {}, limits, " ", withCommands(IMPORT_HINT)),
        !query.committed && notice("quiet", ABORTED_HINT),
        status,
      ],
      h("button.primary", {}, "Save"),
      run,
    ),
  );
  dialog.onclose = () => running.abort();
  addEventListener("hashchange", () => running.abort(), { once: true });
}

async function collect(
  query: ExportQuery,
  state: Export,
  draw: (state: Export) => void,
  signal: AbortSignal,
): Promise<void> {
  for (let { rest } = query; state.left !== 0 && state.messages < MESSAGES_MAX && state.bytes < BYTES_MAX;) {
    draw(state);
    const found = await call("export", { ...query, rest, rowsMax: MESSAGES_MAX - state.messages }, signal);
    state.topicId ??= found.topicId;
    if (found.topicId !== state.topicId) throw new Error("The topic was deleted and created again: search again.");
    for (const note of [...skipNotes(found.skipped, rest), ...found.notes]) state.notes.add(note);
    const head = state.left === null && found.head !== "" ? BYTE_ORDER_MARK + found.head : "";
    const piece = new Blob([head, found.text]);
    state.pieces.push(piece);
    state.messages += found.count;
    state.bytes += piece.size;
    state.passed += found.passed;
    ({ rest } = found);
    state.left = offsetsIn(rest);
  }
}

/** A search lists every match between its first and last row of a partition. */
function rangesOf(rows: readonly MessageRow[]): SearchRange[] {
  const ranges = new Map<number, SearchRange>();
  for (const { offset, partition } of rows) {
    const { from = offset, to = offset } = ranges.get(partition) ?? {};
    ranges.set(partition, {
      partition,
      from: Math.min(from, offset),
      to: Math.max(to, offset + 1),
      time: null,
      step: 1,
    });
  }
  return [...ranges.values()];
}
