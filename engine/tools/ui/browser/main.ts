/** The shell of the web UI: routing, navigation, keyboard shortcuts and theme. */
import { aclsView } from "./acls.ts";
import type { Session } from "./access_api.ts";
import { clusterView } from "./cluster.ts";
import { changeDialog, openDialog } from "./dialogs.ts";
import { h, show, svg } from "./dom.ts";
import type { Child } from "./dom.ts";
import { groupView } from "./group.ts";
import { groupList } from "./groups.ts";
import { loginDialog, loginView } from "./login.ts";
import { overviewView } from "./overview.ts";
import { button, failure, heading, loading, table } from "./parts.ts";
import { linkTo, path } from "./place.ts";
import { queueView } from "./queue.ts";
import { queuesView } from "./queues.ts";
import { events, followOtherTabs, hasSessionEnded, keepToken, knownSession } from "./server.ts";
import { renewSession, rest, signOut } from "./server.ts";
import type { View } from "./server.ts";
import { settingsView } from "./settings.ts";
import { subjectView, subjectsView } from "./subjects.ts";
import { topicView } from "./topic.ts";
import { topicsView } from "./topics.ts";

interface Section {
  readonly name: string;
  readonly label?: string;
  readonly icon: string;
  readonly isOfCluster?: true;
  readonly needsRegistry?: true;
  readonly open: (view: View, item?: string, tab?: string) => Child;
}

const SECTIONS: readonly Section[] = [
  { name: "overview", icon: "M2 12h4l3-8 6 16 3-8h4", isOfCluster: true, open: overviewView },
  {
    name: "topics",
    icon: "M3 7l9-4 9 4-9 4zM3 12l9 4 9-4M3 17l9 4 9-4",
    open: (view, topic, tab) => (topic === undefined ? topicsView(view) : topicView(view, topic, tab)),
  },
  {
    name: "groups",
    icon: "M5 8a4 4 0 1 0 8 0 4 4 0 1 0-8 0M2 21c0-7 14-7 14 0M17 4c4 2 4 6 0 8M19 16q3 2 3 5",
    open: (view, group) =>
      group === undefined ? [heading("Groups", null), groupList(view, null)] : groupView(view, group),
  },
  { name: "cluster", icon: "M3 3h18v7H3zM3 14h18v7H3zM7 6.5h1M7 17.5h1", isOfCluster: true, open: clusterView },
  { name: "settings", icon: "M3 6h18M3 12h18M3 18h18M8 4v4M16 10v4M10 16v4", isOfCluster: true, open: settingsView },
  { name: "acls", label: "ACLs", icon: "M5 11h14v10H5zM8 11V7a4 4 0 0 1 8 0v4", isOfCluster: true, open: aclsView },
  {
    name: "schemas",
    icon: "M9 3C4 3 9 12 3 12c6 0 1 9 6 9M15 3c5 0 0 9 6 9-6 0-1 9-6 9",
    needsRegistry: true,
    open: (view, subject) => (subject === undefined ? subjectsView(view) : subjectView(view, subject)),
  },
  {
    name: "queues",
    icon: "M3 7v10M8 7v10M13 7v10M17 12h5M19 9l3 3-3 3",
    open: (view, queue) => (queue === undefined ? queuesView(view) : queueView(view, queue)),
  },
];

const KEYS = [
  ["1 … 8", "Go to a section"],
  ["/", "Filter or search"],
  ["j, k", "Next row, previous row"],
  ["Enter", "Open"],
  ["Esc", "Close"],
];
const THEME_KEY = "millrace.theme";
const RETRY_MS = 1_000;

const side = h("aside");
const main = h("main.stack", { tabIndex: -1 });
let leaving = new AbortController();
/** The session that the current view was rendered for, or null if there is no view yet. */
let drawnFor: Session | null = null;
let relogin: HTMLDialogElement | null = null;
let isConnecting = false;

function sectionsOf({ node }: Session): Section[] {
  if (node === null) return [];
  return SECTIONS.filter(
    ({ isOfCluster, needsRegistry }) =>
      (node.seesCluster || isOfCluster !== true) && (node.hasRegistry || needsRegistry !== true),
  );
}

function currentSection(session: Session): Section | undefined {
  return SECTIONS.find(({ name }) => name === path()[0]) ?? sectionsOf(session)[0];
}

function drawSide(session: Session): void {
  const { mayChange, node, user } = session;
  const unlock = () =>
    changeDialog("Allow changes", null, h("button.primary", {}, "Unlock"), async () => "Changes are allowed.");
  const links = sectionsOf(session).map(({ icon, label, name }) =>
    h(
      "a",
      { href: linkTo(name), ariaCurrent: name === currentSection(session)?.name ? "page" : null },
      svg("svg", { viewBox: "0 0 24 24", "aria-hidden": "true" }, svg("path", { d: icon })),
      label ?? name,
    ),
  );
  show(
    side,
    h("a.brand", { href: linkTo() }, h("img", { src: "icon.svg", alt: "", width: 28, height: 28 }), "Millrace"),
    h("nav", { ariaLabel: "Sections" }, links),
    h(
      "footer",
      {},
      node !== null && !mayChange && button("Read-only · unlock", unlock, "bare"),
      mayChange && button(user === null ? "Lock changes" : `Sign out ${user}`, signOut, "bare"),
      button("Light / dark", switchTheme, "bare"),
      button("Keys", showKeys, "bare wide"),
      node !== null && h("small.wide", {}, `node ${node.id} · version ${node.version}`),
    ),
  );
}

function clearView(): void {
  leaving.abort();
  leaving = new AbortController();
  for (const dialog of document.querySelectorAll("dialog")) dialog.remove();
  drawnFor = relogin = null;
  main.replaceChildren();
}

function drawView(session: Session): void {
  const isFirst = main.querySelector("h1") === null;
  clearView();
  const { node } = session;
  const [, item, tab] = path();
  drawnFor = session;
  drawSide(session);
  const { signal } = leaving;
  show(main, node === null ? loginView(session) : currentSection(session)!.open({ node, signal }, item, tab));
  document.title = `${main.querySelector("h1")?.textContent} · Millrace`;
  // Moving the focus forces a layout, which would delay the first view.
  if (isFirst) return;
  main.focus({ preventScroll: true });
  scrollTo(0, 0);
}

function switchTheme(): void {
  const { dataset } = document.documentElement;
  const now = dataset["theme"] || (matchMedia("(prefers-color-scheme: dark)").matches ? "dark" : "light");
  localStorage.setItem(THEME_KEY, (dataset["theme"] = now === "dark" ? "light" : "dark"));
}

function showKeys(): void {
  openDialog(
    "Keys",
    "",
    table<string[]>(
      [
        { title: "Key", cell: ([key]) => h("code", {}, key) },
        { title: "Action", cell: ([, does]) => does },
      ],
      KEYS,
      "",
    ),
  );
}

function onKey(event: KeyboardEvent): void {
  const { altKey, ctrlKey, key, metaKey } = event;
  if (altKey || ctrlKey || metaKey || document.querySelector("dialog") !== null) return;
  if (document.activeElement?.matches("input, select, textarea") === true) {
    if (key !== "Escape") return;
    main.focus({ preventScroll: true });
  } else if (key === "j" || key === "k") {
    const rows = [...main.querySelectorAll<HTMLElement>("tbody tr")].flatMap(
      (row) => row.querySelector<HTMLElement>(".name") ?? [],
    );
    rows[rows.findIndex((row) => row === document.activeElement) + (key === "j" ? 1 : -1)]?.focus();
  } else if (key === "/") main.querySelector<HTMLElement>("[type=search]")?.focus();
  else if (key === "?") showKeys();
  else if (/^[1-8]$/.test(key)) side.querySelectorAll<HTMLElement>("nav a")[Number(key) - 1]?.click();
  else return;
  event.preventDefault();
}

function arrive(): void {
  const token = /^#token=(.*)/.exec(location.hash)?.[1];
  const session = knownSession();
  if (token === undefined && session !== null) return drawView(session);
  if (token !== undefined) {
    keepToken(token);
    history.replaceState(null, "", linkTo()); // keeps the token out of shared links
  }
  clearView();
  void connect();
}

/** Asks for the session until the broker responds. A view that is open reports the trouble itself. */
async function connect(): Promise<void> {
  if (isConnecting) return;
  isConnecting = true;
  if (drawnFor === null) show(main, loading());
  for (; ; await rest(RETRY_MS)) {
    const [result] = await Promise.allSettled([renewSession()]);
    if (result.status === "fulfilled") break;
    if (drawnFor === null) show(main, failure(result.reason), h("p.loading", {}, "Trying again…"));
  }
  isConnecting = false;
}

/** A view belongs to one user. It stays while that user signs in again, and is redrawn for any other. */
function onSession(): void {
  const session = knownSession()!;
  if (drawnFor === null) return drawView(session);
  if (drawnFor.node !== null && hasSessionEnded()) return askForLogin(session, drawnFor.user ?? "");
  const isSame = drawnFor.user === session.user && (drawnFor.node === null) === (session.node === null);
  if (!isSame) return drawView(session);
  relogin?.close();
  relogin = null;
  drawSide(session);
}

function askForLogin(session: Session, lastUser: string): void {
  if (relogin !== null) return;
  relogin = loginDialog(session, lastUser);
  // A user who declines must not be left with a view that is no longer updated.
  relogin.addEventListener("close", () => void (hasSessionEnded() && drawView(knownSession()!)));
}

events.addEventListener("session", onSession);
followOtherTabs(() => void connect());
addEventListener("hashchange", arrive);
addEventListener("keydown", onKey);
document.documentElement.dataset["theme"] = localStorage.getItem(THEME_KEY) ?? "";
document.body.append(side, main);
arrive();
