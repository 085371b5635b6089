/** Components shared by all views. */
import type { ListQuery, Listed } from "./list_api.ts";
import type { Visibility } from "./api.ts";
import { h, show } from "./dom.ts";
import type { Child } from "./dom.ts";
import { count, localTime, timeOfDay } from "./format.ts";
import { choose, chosen, linkTo } from "./place.ts";
import { rest } from "./server.ts";
import type { View } from "./server.ts";

const REFRESH_MS = 2_000;
/** A refresh that takes longer than this marks the content as old. */
const OVERDUE_MS = 6_000;
const TYPING_MS = 150;
const ROWS_MAX = 50;

export type Tone = "good" | "warn" | "bad" | "quiet";

export function heading(title: string, above: string | null, ...actions: Child[]): Child {
  const back = above !== null && h("a.back", { href: linkTo(above.toLowerCase()) }, `‹ ${above}`);
  return h("header.heading", {}, h("div", {}, back, h("h1", {}, h("bdi", {}, title))), h("div.row", {}, actions));
}

export function button(label: string, onclick: () => unknown, className = ""): HTMLButtonElement {
  return h("button", { type: "button", className, onclick: () => void onclick() }, label);
}

export function badge(tone: Tone, text: string): Child {
  return h("span", { className: `badge ${tone}` }, text);
}

export function notice(tone: Tone, ...text: Child[]): Child {
  return h("p", { className: `notice ${tone}`, role: tone === "bad" ? "alert" : "status" }, text);
}

/** Renders the backtick-quoted commands in a broker message as code. */
export function withCommands(sentence: string): Child {
  return sentence.split("`").map((part, at) => (at % 2 === 0 ? part : h("code", {}, part)));
}

export function failure(error: unknown): Child {
  return notice("bad", withCommands(messageOf(error)));
}

function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

export function loading(): HTMLElement {
  return h("p.loading", { role: "status" }, "Loading…");
}

export function nameLink(kind: "topics" | "groups" | "schemas", name: string): Child {
  return h("a.name", { href: linkTo(kind, name) }, h("bdi", {}, name));
}

export function figures(all: Readonly<Record<string, Child>>): Child {
  return h(
    "dl.figures",
    {},
    Object.entries(all).map(([label, value]) => h("div", {}, h("dt", {}, label), h("dd", {}, value))),
  );
}

export function bar(value: number | null, max: number): Child {
  return h("span.bar", {}, count(value), h("progress", { max: max || 1, value: value ?? 0, ariaHidden: "true" }));
}

export function field(label: string, control: HTMLElement): HTMLElement {
  control.ariaLabel = label;
  return h("label.field", {}, h("span", {}, label), control);
}

export function select(options: Iterable<readonly [string, string]>, value = ""): HTMLSelectElement {
  return h(
    "select",
    {},
    Array.from(options, ([each, label]) => h("option", { value: each, selected: each === value }, label)),
  );
}

export function timeInput(ms = Date.now() - 3_600_000): HTMLInputElement {
  const value = localTime(ms)?.slice(0, 19) ?? "";
  return h("input", { type: "datetime-local", step: "1", required: true, value });
}

/** Names the zone, not its offset, which depends on the date that is picked. */
export function timeField(input: HTMLInputElement): HTMLElement {
  const { timeZone } = Intl.DateTimeFormat().resolvedOptions();
  input.ariaLabel = "Local time";
  return h("label.field", {}, h("span", {}, `Local time (${timeZone})`), input);
}

/** A checkbox whose state is stored in the URL parameter `name`. */
export function toggle(label: string, name: string, changed: () => void): Child {
  const box = h("input", { type: "checkbox", checked: chosen(name) !== "" });
  box.onchange = () => {
    choose({ [name]: box.checked ? "1" : "", skip: "" });
    changed();
  };
  return h("label.toggle", {}, box, label);
}

export function filterBox(label: string, changed: () => void): Child {
  const box = h("input", { type: "search", placeholder: label, ariaLabel: label, value: chosen("filter") });
  let timer = 0;
  box.oninput = () => {
    choose({ filter: box.value, skip: "" });
    clearTimeout(timer);
    timer = setTimeout(changed, TYPING_MS);
  };
  return box;
}

export interface Live {
  readonly element: HTMLElement;
  readonly refresh: () => void;
}

/** A part of a view that refreshes periodically. While refreshes fail or hang, it dims and dates its last content. */
export function live({ signal }: View, draw: (refresh: () => void) => Promise<Child>, everyMs = REFRESH_MS): Live {
  const trouble = h("div");
  const content = h("div.stack.content");
  const sign = loading();
  const element = h("div.stack.live", {}, trouble, content);
  let newest = 0;
  let drawnAt: number | null = null;
  const markStale = (tone: Tone, reason: string): void => {
    const age = drawnAt !== null && [h("br"), `What is shown is from ${timeOfDay(drawnAt)}.`];
    show(trouble, notice(tone, withCommands(reason), age));
    content.classList.add("stale");
  };
  const run = async () => {
    const own = ++newest;
    const isWanted = () => own === newest && !signal.aborted;
    while (isWanted()) {
      const overdue = setTimeout(
        () => isWanted() && markStale("warn", "This view is waiting for a response."),
        OVERDUE_MS,
      );
      const [result] = await Promise.allSettled([draw(refresh)]);
      clearTimeout(overdue);
      if (!isWanted()) return;
      if (result.status === "rejected") markStale("bad", messageOf(result.reason));
      else {
        drawnAt = Date.now();
        show(content, result.value);
        show(trouble);
        content.classList.remove("stale");
      }
      content.ariaBusy = "false";
      sign.remove();
      await rest(everyMs);
    }
  };
  const refresh = () => {
    content.ariaBusy = "true";
    element.append(sign);
    void run();
  };
  refresh();
  return { element, refresh };
}

/**
 * Shows the effect of a form while it is edited. `refresh` disables the action, and `draw` enables it if its plan is
 * still the newest.
 */
export function previewer(action: HTMLButtonElement, draw: (isNewest: () => boolean) => Promise<Child>): Live {
  const element = h("div.stack.preview");
  let newest = 0;
  const run = async (own: number): Promise<void> => {
    const isNewest = (): boolean => own === newest;
    if (!isNewest()) return;
    const content = await draw(isNewest).catch(failure);
    if (isNewest()) show(element, content);
  };
  const refresh = (): void => {
    action.disabled = true;
    show(element, loading());
    setTimeout(run, TYPING_MS, ++newest);
  };
  return { element, refresh };
}

export function hiddenTopics({ hasHiddenTopics }: Visibility, consequence: string = "They are not shown."): Child {
  return hasHiddenTopics && notice("quiet", `You may not describe some topics. ${consequence}`);
}

export interface Column<Row> {
  readonly title: string;
  readonly cell: (row: Row) => Child;
  /** CSS classes: "number" aligns right, and "wide" hides the column on phones. */
  readonly look?: string;
  readonly sort?: string;
}

export function listQuery(): ListQuery {
  const sort = chosen("sort") || "name";
  const skip = Number(chosen("skip"));
  return { filter: chosen("filter"), sort, descending: chosen("down") !== "", skip };
}

export function table<Row>(
  columns: readonly Column<Row>[],
  rows: readonly Row[],
  empty: string,
  resort = () => {},
): Child {
  if (rows.length === 0) return h("p.card.empty", {}, empty);
  const header = h(
    "tr",
    {},
    columns.map((column) => titleOf(column, resort)),
  );
  const body = rows.map((row) =>
    h(
      "tr",
      {},
      columns.map(({ cell, look = "" }) => h("td", { className: look }, cell(row))),
    ),
  );
  return h("div.card.scrolls", {}, h("table", {}, h("thead", {}, header), h("tbody", {}, body)));
}

function titleOf<Row>({ look = "", sort, title }: Column<Row>, resort: () => void): Child {
  if (sort === undefined) return h("th", { className: look, scope: "col" }, title);
  const now = listQuery();
  const ariaSort = now.sort !== sort ? "none" : now.descending ? "descending" : "ascending";
  return h(
    "th",
    { className: look, scope: "col", ariaSort },
    button(
      title,
      () => {
        const isDown = now.sort === sort ? !now.descending : sort !== "name";
        choose({ sort, down: isDown ? "1" : "", skip: "" });
        resort();
      },
      "bare",
    ),
  );
}

/** Paginates a list on the client side. */
export function pageOf<Row>(all: readonly Row[]): Listed<Row> {
  const skip = listQuery().skip < all.length ? listQuery().skip : 0;
  return { total: all.length, skip, rowsMax: ROWS_MAX, rows: all.slice(skip, skip + ROWS_MAX) };
}

export function pagedTable<Row>(
  columns: readonly Column<Row>[],
  { rows, rowsMax, skip, total }: Listed<Row>,
  empty: string,
  refresh: () => void,
): Child {
  const turn = (label: string, to: number) =>
    Object.assign(
      button(label, () => {
        choose({ skip: String(to) });
        refresh();
      }),
      { disabled: to < 0 || to >= total },
    );
  const range = h("span.faint", {}, `${count(skip + 1)}–${count(skip + rows.length)} of ${count(total)}`);
  return [
    table(columns, rows, chosen("filter") === "" ? empty : "Nothing matches the filter.", refresh),
    total > rowsMax && h("div.row.end", {}, range, turn("Previous", skip - rowsMax), turn("Next", skip + rowsMax)),
  ];
}
