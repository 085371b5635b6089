import { shortNumber } from "../shell/units.ts";

/**
 * Plots as SVG text: no script, no font and no picture from elsewhere. Colours are classes, so that one
 * plot does for a light and a dark page; `plotFile` makes a file of its own of one.
 */
export interface Series {
  readonly name: string;
  readonly points: readonly (readonly [number, number])[];
}

export interface PlotOptions {
  readonly title: string;
  /** Below the axis. */
  readonly xTitle: string;
  /** Below the title: what is plotted, and its unit. */
  readonly yTitle: string;
  /** What stands below the axis, and where; without it round steps from zero on. */
  readonly xTicks?: readonly { readonly at: number; readonly label: string }[];
  readonly xScale?: "linear" | "log";
  readonly yScale: "linear" | "log";
  readonly yText?: (value: number) => string;
}

export interface Bar {
  readonly name: string;
  readonly value: number;
}

/** As wide as a telephone shows without shrinking the letters much. */
const WIDTH = 480;
const HEIGHT = 300;
const LEFT = 58;
const RIGHT = 26;
const TOP = 66;
const BOTTOM = 44;
const STEPS = 4;
const DOTS_MAX = 30;
const COLOURS = 4;
const LEGEND_LETTER = 6.6;
const LEGEND_GAP = 30;

const LIGHT = "--ink:#1b1f24;--soft:#57606a;--line:#d8dee4;" +
  "--c0:#0b66c3;--c1:#c4520a;--c2:#7a828c;--c3:#0a7d56";
const DARK = "--ink:#e8ecf1;--soft:#9aa4af;--line:#353c45;" +
  "--c0:#68adff;--c1:#ff9a57;--c2:#98a1ac;--c3:#4ccf9c";

/** For the page or file that holds the plots. Told apart by those who do not see all colours, too. */
export const PLOT_STYLE = `:root{${LIGHT}}
@media (prefers-color-scheme:dark){:root{${DARK}}}
.plot{font:12px system-ui,-apple-system,"Segoe UI",sans-serif}
.plot text{fill:var(--soft)}
.plot .title{fill:var(--ink);font-weight:600;font-size:14px}
.plot .value{fill:var(--ink)}
.plot .grid{stroke:var(--line)}
.plot .axis{stroke:var(--soft)}
${Array.from({ length: COLOURS }, (_, at) =>
    `.plot .f${at}{fill:var(--c${at})}.plot .l${at}{stroke:var(--c${at});fill:none;stroke-width:2;` +
    "stroke-linejoin:round}").join("\n")}`;

export function escapeText(text: string): string {
  return text.replace(/[&<>"']/g, (character) => `&#${character.charCodeAt(0)};`);
}

/** The plot as a file: readable on light and dark pages. */
export function plotFile(plot: string): string {
  const namespace = '<svg xmlns="http://www.w3.org/2000/svg" ';
  return `${plot.replace("<svg ", namespace).replace(">", `><style>${PLOT_STYLE}</style>`)}\n`;
}

export function linePlot(series: readonly Series[], options: PlotOptions): string {
  const all = series.flatMap(({ points }) => points);
  if (all.length === 0) return "";
  const positive = all.map(([, y]) => y).filter((y) => y > 0);
  const y = axis(positive.length === 0 ? [1] : positive, options.yScale);
  const place = options.xScale === "log" ? Math.log10 : (value: number): number => value;
  const xs = all.map(([x]) => place(x));
  // What has no marks of its own is time or a count: from zero on, at round steps.
  const xMin = options.xTicks === undefined ? 0 : Math.min(...xs);
  const xMax = Math.max(...xs);
  const xSpan = xMax - xMin || 1;
  const xOf = (value: number): number => LEFT + ((place(value) - xMin) / xSpan) * (WIDTH - LEFT - RIGHT);
  const yOf = (value: number): number => HEIGHT - BOTTOM - y.share(value) * (HEIGHT - TOP - BOTTOM);
  const yText = options.yText ?? shortNumber;
  const ticks = options.xTicks ??
    axis([xMax], "linear").ticks.filter((at) => at <= xMax).map((at) => ({ at, label: shortNumber(at) }));
  const grid = y.ticks.map((value, index) =>
    `<line x1="${LEFT}" x2="${WIDTH - RIGHT}" y1="${fixed(yOf(value))}" y2="${fixed(yOf(value))}" ` +
    `class="${index === 0 ? "axis" : "grid"}"/>${text(LEFT - 7, yOf(value) + 4, yText(value), "end")}`);
  const xLabels = ticks.map(({ at, label }) => text(xOf(at), HEIGHT - BOTTOM + 17, label, "middle"));
  const lines = series.map(({ name, points }, index) => {
    const path = points.map(([px, py]) => `${fixed(xOf(px))},${fixed(yOf(py))}`).join(" ");
    const dots = points.length > DOTS_MAX ? "" : points.map(([px, py]) =>
      `<circle cx="${fixed(xOf(px))}" cy="${fixed(yOf(py))}" r="3" class="f${index % COLOURS}">` +
      `<title>${escapeText(`${name}: ${yText(py)}`)}</title></circle>`).join("");
    return `<polyline points="${path}" class="l${index % COLOURS}"/>${dots}`;
  });
  const legend = series.length < 2 ? [] : legendOf(series.map(({ name }) => name));
  const titles = text((LEFT + WIDTH - RIGHT) / 2, HEIGHT - 8, options.xTitle, "middle");
  const content = [...legend, titles, ...grid, ...xLabels, ...lines].join("");
  return `${opening(options.title, options.yTitle, HEIGHT)}${content}</svg>`;
}

/** Names in one row, each as wide as its letters. */
export function legendOf(names: readonly string[]): string[] {
  let x = 4;
  return names.map((name, index) => {
    const at = x;
    x += name.length * LEGEND_LETTER + LEGEND_GAP;
    return `<rect x="${fixed(at)}" y="43" width="11" height="11" rx="2" class="f${index % COLOURS}"/>` +
      text(at + 16, 53, name, "start");
  });
}

const BAR_ROW = 44;
const BAR_TOP = 34;
const FIGURE_COLUMN = 96;

/** Bars below each other, each with its name above and its figure behind it. */
export function barPlot(title: string, unit: string, bars: readonly Bar[]): string {
  const known = bars.map((bar, index) => ({ ...bar, index })).filter(({ value }) => Number.isFinite(value));
  if (known.length === 0) return "";
  const max = Math.max(...known.map(({ value }) => value)) || 1;
  const rows = known.map(({ name, value, index }, row) => {
    const width = Math.max(2, (value / max) * (WIDTH - FIGURE_COLUMN - 8));
    const y = BAR_TOP + row * BAR_ROW;
    return text(4, y + 9, name, "start") +
      `<rect x="4" y="${y + 14}" width="${fixed(width)}" height="16" rx="2" class="f${index % COLOURS}"/>` +
      text(12 + width, y + 27, `${shortNumber(value)} ${unit}`, "start", "value");
  });
  return `${opening(title, "", BAR_TOP + known.length * BAR_ROW)}${rows.join("")}</svg>`;
}

interface Axis {
  share(value: number): number;
  readonly ticks: readonly number[];
}

function axis(values: readonly number[], scale: PlotOptions["yScale"]): Axis {
  const max = Math.max(...values);
  if (scale === "linear") {
    const step = roundStep(max / STEPS);
    const top = step * Math.ceil(max / step);
    const count = Math.round(top / step);
    return { share: (value) => value / top, ticks: Array.from({ length: count + 1 }, (_, at) => at * step) };
  }
  const low = Math.floor(Math.log10(Math.min(...values)));
  const high = Math.max(low + 1, Math.ceil(Math.log10(max)));
  return {
    share: (value) => (value <= 0 ? 0 : Math.max(0, (Math.log10(value) - low) / (high - low))),
    ticks: Array.from({ length: high - low + 1 }, (_, at) => 10 ** (low + at)),
  };
}

/** 1, 2 or 5 times a power of ten. */
function roundStep(step: number): number {
  const power = 10 ** Math.floor(Math.log10(step));
  const factor = [1, 2, 5, 10].find((one) => one * power >= step)!;
  return factor * power;
}

export function opening(title: string, about: string, height: number, width = WIDTH): string {
  return `<svg class="plot" viewBox="0 0 ${width} ${height}" role="img" aria-label="${escapeText(title)}">` +
    `${text(4, 16, title, "start", "title")}${about === "" ? "" : text(4, 33, about, "start")}`;
}

type Anchor = "start" | "middle" | "end";

export function text(x: number, y: number, content: string, anchor: Anchor, className = ""): string {
  const named = className === "" ? "" : ` class="${className}"`;
  const place = `x="${fixed(x)}" y="${fixed(y)}" text-anchor="${anchor}"`;
  return `<text ${place}${named}>${escapeText(content)}</text>`;
}

function fixed(value: number): string {
  return String(Number(value.toFixed(1)));
}
