import { PLOT_STYLE, escapeText } from "./plot.ts";

/** A page that needs nothing but itself. The policy says so to the browser, too. */
export function htmlPage(title: string, body: readonly string[], data: unknown): string {
  // "<" would end the element early, wherever it stands in the data.
  const json = JSON.stringify(data).replaceAll("<", "\\u003c");
  return `<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width,initial-scale=1">
<meta name="color-scheme" content="light dark">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'">
<title>${escapeText(title)}</title>
<style>
${PLOT_STYLE}
:root { --paper: #fff; --card: #f6f8fa; --good: #0a7d56; --bad: #b42318; }
@media (prefers-color-scheme: dark) {
  :root { --paper: #14181d; --card: #1d232a; --good: #4ccf9c; --bad: #ff8a7a; }
}
body { font: 16px/1.5 system-ui, -apple-system, "Segoe UI", sans-serif;
  color: var(--ink); background: var(--paper); max-width: 1040px; margin: 0 auto; padding: 2rem 1rem 4rem; }
h1 { font-size: 1.6rem; line-height: 1.25; margin: 0 0 .5rem; }
h2 { font-size: 1.1rem; margin: 2.5rem 0 .5rem; }
p { color: var(--soft); max-width: 46rem; margin: .5rem 0; }
.tiles, .plots { display: grid; gap: 1rem; margin: 1.5rem 0; }
.tiles { grid-template-columns: repeat(auto-fit, minmax(9.5rem, 1fr)); }
.plots { grid-template-columns: repeat(auto-fit, minmax(min(100%, 26rem), 1fr)); }
.tile, .plots > svg { background: var(--card); border-radius: 8px; padding: 1rem; }
.tile b { display: block; font-size: 1.7rem; line-height: 1.2; font-variant-numeric: tabular-nums; }
.tile span { color: var(--soft); font-size: .85rem; }
.good b { color: var(--good); }
.bad b { color: var(--bad); }
svg { width: 100%; height: auto; box-sizing: border-box; }
/* A shadow where more columns are; the end of the table covers it. */
.wide { overflow-x: auto;
  background: linear-gradient(90deg, transparent, var(--paper) 60%) right / 3rem 100% no-repeat local,
    linear-gradient(90deg, transparent, var(--line)) right / 1rem 100% no-repeat; }
table { border-collapse: collapse; min-width: 100%; font-size: .92rem; }
td, th { border-bottom: 1px solid var(--line); padding: .4em .9em .4em 0; text-align: left;
  vertical-align: top; }
th { color: var(--soft); font-weight: 500; }
td.figure, th.figure { text-align: right; font-variant-numeric: tabular-nums; }
td.figure { white-space: nowrap; }
td:last-child, th:last-child { padding-right: 0; }
@media (max-width: 30rem) { table { font-size: .85rem; } td, th { padding-right: .5em; } }
details { margin: 1rem 0; }
summary { cursor: pointer; }
pre { overflow-x: auto; background: var(--card); border-radius: 8px; padding: 1rem; font-size: .8rem; }
.problem { color: var(--bad); font-weight: 600; }
</style>
</head>
<body>
<h1>${escapeText(title)}</h1>
${body.filter((part) => part !== "").join("\n")}
<script type="application/json" id="data">${json}</script>
</body>
</html>
`;
}

export interface Tile {
  readonly figure: string;
  readonly about: string;
  readonly verdict?: "good" | "bad";
}

export function tilesHtml(tiles: readonly Tile[]): string {
  const html = tiles.map(({ figure, about, verdict }) =>
    `<div class="tile${verdict === undefined ? "" : ` ${verdict}`}"><b>${escapeText(figure)}</b>` +
    `<span>${escapeText(about)}</span></div>`);
  return html.length === 0 ? "" : `<div class="tiles">${html.join("")}</div>`;
}

export function plotsHtml(plots: readonly string[]): string {
  const drawn = plots.filter((plot) => plot !== "");
  return drawn.length === 0 ? "" : `<div class="plots">${drawn.join("\n")}</div>`;
}

export function tableHtml(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const row = (cells: readonly string[], tag: string): string => {
    const html = cells.map((cell, at) =>
      `<${tag}${at > 0 ? ' class="figure"' : ""}>${escapeText(cell)}</${tag}>`);
    return `<tr>${html.join("")}</tr>`;
  };
  const lines = [row(head, "th"), ...rows.map((cells) => row(cells, "td"))];
  return `<div class="wide"><table>${lines.join("")}</table></div>`;
}

export function paragraph(text: string, className = ""): string {
  return `<p${className === "" ? "" : ` class="${className}"`}>${escapeText(text)}</p>`;
}

/** Folded away until it is asked for. */
export function detailsHtml(title: string, text: string): string {
  return `<details><summary>${escapeText(title)}</summary><pre>${escapeText(text)}</pre></details>`;
}
