import type { MessageQuery } from "./message_api.ts";
import { PLAIN_COLUMNS, chooseColumns, columnsDialog, columnsOf, fieldsOf } from "./columns.ts";
import { h, show } from "./dom.ts";
import type { Child } from "./dom.ts";
import { exportDialog } from "./export.ts";
import { count, counted } from "./format.ts";
import { openMessage } from "./message.ts";
import { messageTable } from "./message_table.ts";
import { button, failure, notice } from "./parts.ts";
import { choose, chosen } from "./place.ts";
import { PAGE_ROWS, chosenQuery, isFiltered, searchForm } from "./search_form.ts";
import { warnings } from "./search_notes.ts";
import { call, rest } from "./server.ts";
import type { View } from "./server.ts";
import { Pages, Tail } from "./walks.ts";

const FOLLOW_MS = 1_000;
/** How often a live view looks for listed messages that have been deleted. */
const RECHECK_MS = 4_000;
const RECREATED = "The topic was deleted and created again. These are the messages of the new one.";

interface Search {
  readonly query: MessageQuery;
  readonly walk: Pages | Tail;
  readonly isOfNewTopic: boolean;
  /** Null until the remembered or suggested columns are known. */
  columns: readonly string[] | null;
  /** Null before the first response. */
  topicId: string | null;
  isRunning: boolean;
  trouble: Child;
}

/** Lists a topic's messages. */
export class Messages {
  readonly content: Child;
  readonly #view: View;
  readonly #topic: string;
  readonly #results = h("div.stack.messages");
  #running = new AbortController();
  #search: Search | null = null;
  #isMissing = false;
  #recheckedAtMs = 0;

  constructor(view: View, topic: string) {
    this.#view = view;
    this.#topic = topic;
    this.content = [searchForm(view.node.hasRegistry, () => this.search()), this.#results];
    this.search();
    const open = /^(\d{1,9})-(\d{1,15})$/.exec(chosen("open"));
    if (open !== null) openMessage(topic, Number(open[1]), Number(open[2]), () => this.search());
  }

  search(isOfNewTopic = false): void {
    this.#running.abort();
    try {
      const query = chosenQuery(this.#topic);
      const walk = chosen("start") === "live" ? new Tail() : new Pages();
      this.#search = { query, walk, isOfNewTopic, columns: null, topicId: null, isRunning: false, trouble: null };
      void this.#run(this.#search);
    } catch (error) {
      this.#search = null;
      this.#results.ariaBusy = "false";
      show(this.#results, failure(error));
    }
  }

  /**
   * Takes the topic's current id, or null if there is none, and starts over if the name belongs to a new topic.
   * A paused view finds that out when it is resumed.
   */
  noteTopic(id: string | null): void {
    const search = this.#search;
    const wasMissing = this.#isMissing;
    this.#isMissing = id === null;
    if (id === null || search === null || search.topicId === id) return;
    if (search.topicId === null) return void (wasMissing && this.search());
    if (search.walk instanceof Tail && !search.isRunning) return;
    choose({ columns: "" });
    this.search(true);
  }

  /** A live view outlasts errors, so that it continues after a restart or a change of leader. */
  async #run(search: Search): Promise<void> {
    this.#running.abort();
    this.#running = new AbortController();
    const signal = AbortSignal.any([this.#running.signal, this.#view.signal]);
    search.isRunning = true;
    search.trouble = null;
    this.#draw(search);
    while (!signal.aborted) {
      const isResting = await this.#step(search, signal).catch((error: unknown) => {
        if (!signal.aborted) search.trouble = failure(error);
        return true;
      });
      if (signal.aborted) return;
      if (isResting && search.walk instanceof Pages) return this.#stop(search);
      this.#draw(search);
      if (isResting) await rest(FOLLOW_MS);
    }
  }

  #stop(search: Search): void {
    this.#running.abort();
    search.isRunning = false;
    this.#draw(search);
  }

  async #step(search: Search, signal: AbortSignal): Promise<boolean> {
    const { query, walk } = search;
    search.columns ??= await columnsOf(this.#topic, signal);
    if (walk instanceof Tail && walk.rows.length > 0 && Date.now() - this.#recheckedAtMs > RECHECK_MS) {
      const places = walk.rows.map(({ offset, partition }) => ({ partition, offset }));
      // The search that follows reports the error, if it lasts.
      walk.remove(await call("deleted", { topic: this.#topic, places }, signal).catch(() => []));
      this.#recheckedAtMs = Date.now();
    }
    const found = await call("messages", { ...query, columns: fieldsOf(search.columns), ...walk.next }, signal);
    signal.throwIfAborted();
    this.noteTopic(found.topicId);
    search.topicId = found.topicId;
    search.trouble = null;
    return walk.take(found);
  }

  #draw(search: Search): void {
    const { isRunning, query, topicId, trouble, walk } = search;
    const { rows } = walk;
    const isLive = walk instanceof Tail;
    const columns = search.columns ?? PLAIN_COLUMNS;
    const listing = { query, topicId, rows, columns, isSample: isLive };
    const again = (): void => this.search();
    const control = (): Child =>
      isRunning
        ? button(isLive ? "Pause" : "Stop", () => this.#stop(search))
        : (isLive || walk.left !== 0) && button(isLive ? "Resume" : "More", () => this.#run(search));
    this.#results.ariaBusy = String(isRunning && !isLive);
    show(
      this.#results,
      h("div.stack", {}, trouble, this.#notices(search)),
      h(
        "div.row",
        {},
        progressOf(search),
        h("span.grows", {}, (isLive || isFiltered(query) || rows.length < PAGE_ROWS) && control()),
        h(
          "div.row",
          {},
          button("Columns", () => columnsDialog(this.#topic, columns, again)),
          button("Export", () => exportDialog(listing, this.#view.node.hasRegistry)),
        ),
      ),
      messageTable(columns, rows, emptyText(search), (row) =>
        openMessage(this.#topic, row.partition, row.offset, again),
      ),
      !isLive && rows.length >= PAGE_ROWS && h("div.row.end", {}, droppedNotice(walk, again), control()),
    );
  }

  #notices({ columns, isOfNewTopic, topicId, walk }: Search): Child {
    const fields = fieldsOf(columns ?? []);
    const isBlank = walk.rows.every(({ cells = [] }) => cells.every((cell) => cell === null));
    const reset = (): void => {
      chooseColumns(topicId!, []);
      this.search();
    };
    return [
      isOfNewTopic && notice("warn", RECREATED),
      warnings(walk.notes),
      walk instanceof Pages && droppedNotice(walk, () => this.search()),
      fields.length > 0 &&
        walk.rows.length > 0 &&
        isBlank &&
        notice(
          "quiet",
          `No listed message has ${fields.join(" or ")}. `,
          button("Use the default columns", reset, "bare name"),
        ),
    ];
  }
}

function droppedNotice({ dropped }: Pages, restart: () => void): Child {
  const text = `The first ${count(dropped)} are no longer listed. `;
  return dropped > 0 && notice("quiet", text, button("Back to the start", restart, "bare name"));
}

function progressOf({ isRunning, query, trouble, walk }: Search): Child {
  const left = walk.left ?? 0;
  const listed = walk.left === null ? "" : counted(walk.rows.length, "message");
  if (walk instanceof Tail) {
    const state = !isRunning ? "paused" : trouble !== null ? "not up to date, trying again" : "";
    const parts = [listed, walk.dropped > 0 && "the newest", left > 0 && `${count(left)} to catch up with`, state];
    return h("span.faint", { role: "status" }, parts.filter(Boolean).join(" · "));
  }
  const { passed } = walk;
  const isCounted = isFiltered(query) && walk.left !== null;
  const searched = isCounted && ` · ${count(passed)} of ${count(passed + left)} searched`;
  return [
    h(isRunning ? "span.loading" : "span.faint", { role: "status" }, listed, searched),
    h("progress", { max: passed + left || 1, value: passed, hidden: !isRunning || !isCounted }),
  ];
}

/** Only a search that has read everything knows that there is nothing. */
function emptyText({ isRunning, query, trouble, walk }: Search): string {
  if (trouble !== null) return "The messages could not be read.";
  if (isRunning) return "Looking for messages …";
  if (walk.left !== 0 || [...walk.notes].length > 0) return "No messages found in the part that was read.";
  if (typeof query.key !== "string") return "No messages found.";
  return `No messages found. The key “${chosen("key")}” is compared byte for byte, without decoding.`;
}
