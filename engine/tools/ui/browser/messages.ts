import type { Excerpt, Found, MessageQuery, MessageRow } from "./message_api.ts";
import { PLAIN_COLUMNS, columnsDialog, columnsOf } from "./columns.ts";
import { h, show } from "./dom.ts";
import type { Child } from "./dom.ts";
import { exportDialog } from "./export.ts";
import { count, counted, moment, size } from "./format.ts";
import { openMessage } from "./message.ts";
import { button, failure, field, notice, select, table, timeField, timeInput, toggle } from "./parts.ts";
import type { Column } from "./parts.ts";
import { choose, chosen, decodesKeys, wantsCommitted } from "./place.ts";
import { call, rest } from "./server.ts";
import type { View } from "./server.ts";

const PAGE_ROWS = 50;
const ROWS_MAX = 500;
const FOLLOW_MS = 1_000;
const STARTS = { newest: "Newest", live: "Live", oldest: "Oldest", offset: "Offset", time: "Time" };

/** The progress of one search. */
interface Walk {
  readonly query: MessageQuery;
  readonly notes: Set<string>;
  /** Null until the remembered or suggested columns are known. */
  columns: readonly string[] | null;
  rows: readonly MessageRow[];
  passed: number;
  last: Found | null;
}

/** Lists a topic's messages. Each search request is time-limited, so this class repeats it until a page is full. */
export class Messages {
  readonly content: Child;
  readonly #view: View;
  readonly #topic: string;
  readonly #results = h("div.stack.messages");
  #running = new AbortController();

  constructor(view: View, topic: string) {
    this.#view = view;
    this.#topic = topic;
    this.content = [this.#form(), this.#results];
    view.signal.addEventListener("abort", () => this.#running.abort());
    this.search();
    const [partition, offset] = chosen("open").split("-").map(Number);
    if (offset !== undefined) openMessage(topic, partition, offset, () => this.search());
  }

  search(): void {
    const query: MessageQuery = {
      topic: this.#topic,
      partition: chosen("partition") === "" ? null : Number(chosen("partition")),
      start: (["oldest", "offset", "time"] as const).find((each) => each === chosen("start")) ?? "newest",
      at: Number(chosen("at")),
      text: chosen("text"),
      committed: wantsCommitted(),
      decodesKeys: decodesKeys(),
      rowsMax: PAGE_ROWS,
      rest: null,
      after: null,
    };
    void this.#go({ query, notes: new Set(), columns: null, rows: [], passed: 0, last: null });
  }

  #form(): Child {
    const start = select(Object.entries(STARTS), chosen("start"));
    const offset = h("input", { type: "number", min: "0", value: start.value === "offset" ? chosen("at") : "0" });
    const time = timeInput(start.value === "time" ? Number(chosen("at")) : undefined);
    const partition = h("input", { type: "number", min: "0", placeholder: "all", value: chosen("partition") });
    const text = h("input", { type: "search", placeholder: "in key, value or headers", value: chosen("text") });
    const [offsetField, whenField] = [field("Offset", offset), timeField(time)];
    const arrange = () => {
      offsetField.hidden = start.value !== "offset";
      whenField.hidden = start.value !== "time";
      time.disabled = start.value !== "time"; // a disabled field is not validated
    };
    const onsubmit = (event?: Event) => {
      event?.preventDefault();
      arrange();
      if (!time.reportValidity()) return;
      const at = { offset: offset.value, time: String(Date.parse(time.value)) }[start.value] ?? "";
      choose({ start: start.value, at, partition: partition.value, text: text.value });
      this.search();
    };
    start.onchange = onsubmit;
    arrange();
    return h(
      "form.row.query",
      { onsubmit },
      field("From", start),
      offsetField,
      whenField,
      field("Partition", partition),
      field("Text", text),
      toggle("Include uncommitted", "uncommitted", onsubmit),
      this.#view.node.hasRegistry && toggle("Decode keys", "keys", onsubmit),
      h("button", {}, "Search"),
    );
  }

  async #go(walk: Walk): Promise<void> {
    this.#running.abort();
    const running = (this.#running = new AbortController());
    let trouble: Child = null;
    try {
      this.#draw(walk, true);
      walk.columns ??= await columnsOf(this.#topic, running.signal);
      await (chosen("start") === "live" ? this.#follow(walk, running.signal) : this.#fill(walk, running.signal));
    } catch (error) {
      if (!running.signal.aborted) trouble = failure(error);
    }
    if (running === this.#running && !this.#view.signal.aborted) this.#draw(walk, false, trouble);
  }

  async #step(walk: Walk, place: Partial<MessageQuery>, signal: AbortSignal): Promise<Found> {
    const found = await call("messages", { ...walk.query, columns: fieldsOf(walk), ...place }, signal);
    walk.last = found;
    walk.passed += found.passed;
    for (const note of found.notes) walk.notes.add(note);
    return found;
  }

  async #fill(walk: Walk, signal: AbortSignal): Promise<void> {
    for (let wanted = PAGE_ROWS; wanted > 0 && walk.last?.rest.length !== 0;) {
      this.#draw(walk, true);
      const { rows } = await this.#step(walk, { rest: walk.last?.rest ?? null, rowsMax: wanted }, signal);
      walk.rows = [...walk.rows, ...rows].slice(-ROWS_MAX);
      wanted -= rows.length;
    }
  }

  async #follow(walk: Walk, signal: AbortSignal): Promise<never> {
    for (this.#draw(walk, true); ; await rest(FOLLOW_MS)) {
      const after = walk.last?.ends ?? null;
      let found = await this.#step(walk, { after }, signal);
      const { ends } = found;
      // With many partitions, a call may use up its time just finding their timestamp order.
      while (found.rows.length === 0 && found.rest.some(({ time }) => time === null)) {
        found = await this.#step(walk, { rest: found.rest }, signal);
      }
      walk.last = { ...found, ends };
      if (after !== null && found.rest.length > 0) walk.notes.add("Messages are arriving too fast: showing a sample.");
      walk.rows = [...found.rows, ...walk.rows].slice(0, 2 * PAGE_ROWS);
      this.#draw(walk, true);
    }
  }

  #draw(walk: Walk, isRunning: boolean, trouble: Child = null): void {
    const {
      last,
      notes,
      passed,
      query: { text },
      rows,
    } = walk;
    const isLive = chosen("start") === "live";
    const left = last?.rest.reduce((sum, { from, to }) => sum + to - from, 0) ?? 0;
    const hasMore = last === null || left > 0;
    const searched = text === "" || isLive ? "" : ` · ${count(passed)} of ${count(passed + left)} searched`;
    const open = ({ offset, partition }: MessageRow) =>
      button(
        String(offset),
        () => openMessage(this.#topic, partition, offset, () => this.search()),
        "bare name covers",
      );
    const control = () =>
      isRunning
        ? button(isLive ? "Pause" : "Stop", () => this.#running.abort())
        : (isLive || hasMore) && button(isLive ? "Resume" : "More", () => this.#go(walk));
    const columns = walk.columns ?? PLAIN_COLUMNS;
    const listing = { query: walk.query, rows, columns, isSample: isLive };
    this.#results.ariaBusy = String(isRunning && !isLive);
    show(
      this.#results,
      h(
        "div.stack",
        {},
        trouble,
        Array.from(notes, (note) => notice("warn", note)),
      ),
      h(
        "div.row",
        {},
        h(
          isRunning && !isLive ? "span.loading" : "span.faint",
          { role: "status" },
          counted(rows.length, "message") + searched,
        ),
        h("progress", { max: passed + left || 1, value: passed, hidden: !isRunning || searched === "" }),
        h("span.grows", {}, (isLive || text !== "") && control()),
        h(
          "div.row",
          {},
          button("Columns", () => columnsDialog(this.#topic, columns, () => this.search())),
          button("Export", () => exportDialog(listing, this.#view.node.hasRegistry)),
        ),
      ),
      table<MessageRow>(
        [
          { title: "Offset", look: "offset", cell: open },
          { title: "Partition", look: "partition", cell: (row) => row.partition },
          { title: "Time", look: "time", cell: (row) => moment(row.time) },
          ...contentColumns(walk),
          { title: "Size", look: "number wide", cell: (row) => size(row.bytes) },
        ],
        rows,
        isRunning ? "Looking for messages …" : "No messages found.",
      ),
      !isLive && rows.length >= PAGE_ROWS && h("div.row.end", {}, control()),
    );
  }
}

/** The columns that the broker has to extract. Every row has its key and value anyway. */
function fieldsOf({ columns }: Walk): string[] {
  return (columns ?? []).filter((path) => !PLAIN_COLUMNS.includes(path));
}

function contentColumns(walk: Walk): Column<MessageRow>[] {
  const [paths, fields] = [walk.columns ?? PLAIN_COLUMNS, fieldsOf(walk)];
  return paths.map((path, at) => {
    const look = `${at === paths.length - 1 ? "value" : "key"}${fields.includes(path) ? " named" : ""}`;
    if (path === "key") return { title: "Key", look, cell: (row) => excerpt(row.key) };
    if (path === "value") return { title: "Value", look, cell: (row) => excerpt(row.value) };
    const cell = (row: MessageRow): Child => {
      const found = row.cells?.[fields.indexOf(path)] ?? null;
      // Without it, a value that cannot be decoded would look like one that lacks the field.
      const problem = (path.startsWith("key") ? row.key : path.startsWith("header") ? null : row.value)?.problem;
      if (found === null && problem === undefined) return null;
      return [h("small.faint", {}, `${path} `), found === null ? notDecoded(problem!) : excerpt(found)];
    };
    return { title: path, look, cell };
  });
}

function notDecoded(problem: string): Child {
  return h("span.badge.warn", { title: problem }, "not decoded");
}

function excerpt(part: Excerpt | null): Child {
  if (part === null) return h("i.faint", {}, "null");
  const { hit, isHex, problem, text } = part;
  if (problem !== undefined) return [notDecoded(problem), " ", h("code.faint", {}, text)];
  if (isHex) return h("code.faint", {}, text);
  const marked =
    hit === undefined
      ? withFaintNames(text)
      : [text.slice(0, hit.from), h("mark", {}, text.slice(hit.from, hit.to)), text.slice(hit.to)];
  return h("code", { dir: "auto" }, marked);
}

/** Dims JSON keys so that the values stand out. */
function withFaintNames(text: string): Child {
  return text.split(/([{,]\s*"[^"]*":)/).map((part, at) => (at % 2 === 0 ? part : h("span.faint", {}, part)));
}
