/** Shows JSON with colors, and with objects and arrays that fold. */
import { h } from "./dom.ts";
import type { Child } from "./dom.ts";
import type { Token } from "./format.ts";

/** A larger document has no colors, and folds only near its top. */
const COLORED_TOKENS_MAX = 20_000;
const FOLDS_MAX = 5_000;
const DEPTH_MAX = { small: 64, large: 3 };

interface Level {
  readonly opening: string;
  readonly children: Child[];
  members: number;
}

/** `length` excludes indentation, so that a message under the limit is shown in full. */
export function foldingJson(tokens: readonly Token[], length: number): Child {
  const shown = firstTokens(tokens, length);
  const isSmall = shown.length <= COLORED_TOKENS_MAX;
  const levels: Level[] = [{ opening: "", children: [], members: 0 }];
  /** For each open bracket, whether it has an entry in `levels`. */
  const folds: boolean[] = [];
  let foldsLeft = FOLDS_MAX;
  const add = (child: Child): void => {
    const { children } = levels.at(-1)!;
    const last = children.at(-1);
    if (typeof child === "string" && typeof last === "string") children[children.length - 1] = last + child;
    else children.push(child);
  };
  for (const { kind, text } of shown) {
    if (kind !== "plain") add(isSmall ? h("bdi", { className: `json-${kind}` }, text) : text);
    else if (/^[{[]/.test(text)) {
      const isFold = folds.length < DEPTH_MAX[isSmall ? "small" : "large"] && foldsLeft-- > 0;
      folds.push(isFold);
      if (isFold) levels.push({ opening: text[0], children: [], members: 1 });
      add(isFold ? text.slice(1) : text);
    } else if (text.startsWith("\n") && folds.pop() === true) {
      add(text.slice(0, -1));
      add(foldOf(levels.pop()!, text.slice(-1)));
    } else {
      if (text.startsWith(",") && folds.at(-1) === true) levels.at(-1)!.members++;
      add(text);
    }
  }
  while (levels.length > 1) add(foldOf(levels.pop()!, ""));
  return levels[0].children;
}

/** Folds everything but the outermost level, or unfolds everything. */
export function foldAll(within: Element, isFolded: boolean): void {
  within.querySelectorAll(".fold").forEach((fold, at) => (fold.ariaExpanded = String(!isFolded || at === 0)));
}

function firstTokens(tokens: readonly Token[], length: number): Token[] {
  const shown: Token[] = [];
  for (const { kind, text } of tokens) {
    if (length <= 0) break;
    shown.push({ kind, text: kind === "plain" ? text : text.slice(0, length) });
    length -= kind === "plain" ? 1 : text.length;
  }
  return shown;
}

/** The style sheet draws the marker and the summary, so that copied text is still JSON. */
function foldOf({ children, members, opening }: Level, closing: string): Child {
  const onclick = ({ currentTarget }: Event): void => {
    const marker = currentTarget as Element;
    marker.ariaExpanded = String(marker.ariaExpanded === "false");
  };
  const ariaLabel = opening === "{" ? "Object" : "Array";
  const marker = h("button.bare.fold", { type: "button", ariaExpanded: "true", ariaLabel, onclick });
  const summary = h("span.summary");
  summary.dataset["members"] = closing === "" ? `${members}+` : String(members);
  return [marker, opening, h("span.members", {}, children), summary, closing];
}
