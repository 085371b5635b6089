import { h, show, svg } from "./dom.ts";
import type { Child } from "./dom.ts";
import { UNKNOWN, duration, timeOfDay } from "./format.ts";

const SPAN_MS_MIN = 10_000;
const SPAN_MS_MAX = 15 * 60_000;
const TREND_POINTS = 20;
const BOX = { viewBox: "0 0 100 100", preserveAspectRatio: "none" };

interface Point {
  readonly time: number;
  readonly value: number;
}

/** Plots one metric over the last minutes. On hover, it shows the value at that time. */
export class Chart {
  readonly element: HTMLElement;
  readonly #title: string;
  readonly #format: (value: number) => string;
  #points: Point[] = [];
  /** The pointer position, from 0 (left) to 1 (right). */
  #pointer: number | null = null;
  #isUnknown = false;

  constructor(title: string, format: (value: number) => string, colour = 0) {
    this.#title = title;
    this.#format = format;
    const point = (place: number | null) => {
      this.#pointer = place;
      this.#draw();
    };
    this.element = h("figure", {
      className: `card chart colour${colour}`,
      onpointerleave: () => point(null),
      onpointermove: ({ clientX }) => {
        const { left, width } = this.element.querySelector("svg")!.getBoundingClientRect();
        point((clientX - left) / width);
      },
    });
    this.#draw();
  }

  add(points: readonly Point[]): void {
    const all = [...this.#points, ...points];
    this.#points = all.filter(({ time }) => time >= all.at(-1)!.time - SPAN_MS_MAX);
    this.#draw();
  }

  /** Null: the current value is unknown. */
  addNow(value: number | null): void {
    this.#isUnknown = value === null;
    this.add(value === null ? [] : [{ time: Date.now(), value }]);
  }

  #draw(): void {
    const points = this.#points;
    const pointer = this.#pointer;
    const end = points.at(-1)?.time ?? 0;
    const spanMs = Math.max(SPAN_MS_MIN, end - (points.at(0)?.time ?? 0));
    const xOf = (time: number) => 100 - ((end - time) / spanMs) * 100;
    const peak = Math.max(0, ...points.map(({ value }) => value));
    const picked = pointer === null ? undefined : points.find(({ time }) => xOf(time) >= pointer * 100);
    const shown = picked ?? (this.#isUnknown ? undefined : points.at(-1));
    const summary = points.length > 0 && `peak ${this.#format(peak)}`;
    const aside = picked === undefined ? summary : timeOfDay(picked.time);
    show(
      this.element,
      h("figcaption", {}, h("span", {}, this.#title), h("span", {}, aside)),
      h("strong", {}, shown === undefined ? UNKNOWN : this.#format(shown.value)),
      svg(
        "svg",
        { ...BOX, "aria-hidden": "true" },
        svg("path", { class: "grid", d: "M0 0H100M0 50H100M0 100H100" }),
        curve(
          points.map(({ time, value }) => [xOf(time), value]),
          peak,
        ),
        picked !== undefined && svg("path", { class: "line", d: `M${xOf(picked.time)} 0V100` }),
      ),
      h(
        "div.axis",
        {},
        h("span", {}, `${duration(spanMs)} ago`),
        h("span", {}, this.#isUnknown ? "last known" : "now"),
      ),
    );
  }
}

function curve(points: readonly (readonly [number, number])[], peak: number): Child {
  if (points.length === 0) return null;
  const places = points.map(([x, y]) => `${x.toFixed(2)} ${(100 - (y / (peak || 1)) * 100).toFixed(1)}`);
  const d = `M${places.join("L")}`;
  return [
    svg("path", { class: "area", d: `${d}V100H${points[0][0]}Z` }),
    svg("path", { class: "line", d }),
    svg("path", { class: "line dot", d: `M${places.at(-1)}h0` }),
  ];
}

/** Draws sparklines for a table. Each call appends a value to the named row's series. */
export function trends(): (name: string, value: number | null) => Child {
  const seen = new Map<string, number[]>();
  return (name, value) => {
    const values = [...(seen.get(name) ?? []), ...(value === null ? [] : [value])].slice(-TREND_POINTS);
    seen.set(name, values);
    const peak = Math.max(0, ...values);
    if (peak === 0) return null;
    return svg(
      "svg",
      { ...BOX, class: "trend colour0", "aria-hidden": "true" },
      curve(
        values.map((each, at) => [(at / (values.length - 1 || 1)) * 100, each]),
        peak,
      ),
    );
  };
}
