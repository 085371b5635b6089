import type { Durations } from "../../base/durations.ts";

/** How Prometheus treats the values. */
export type MetricKind = "counter" | "gauge" | "summary" | "untyped";

export type Labels = Readonly<Record<string, string | number>>;

/** A page may have megabytes. It becomes bytes piece by piece, so that no step takes long. */
const PIECE_LENGTH = 32 * 1024;

const QUANTILES = [0.5, 0.9, 0.99, 1];
const UTF8 = new TextEncoder();

/**
 * Exposition: a page in Prometheus' text format, version 0.0.4. All values of a metric stand together there,
 * whenever they were added.
 */
export class Exposition {
  readonly #families: Family[] = [];

  /** Declares a metric, once. What is added to it comes below. */
  family(name: string, kind: MetricKind, help: string): Family {
    const family = new Family(name, `# HELP ${name} ${help}\n# TYPE ${name} ${kind}\n`);
    this.#families.push(family);
    return family;
  }

  gauge(name: string, help: string): Family {
    return this.family(name, "gauge", help);
  }

  counter(name: string, help: string): Family {
    return this.family(name, "counter", help);
  }

  /** Without metrics that have no values. */
  pieces(): Uint8Array[] {
    const pieces: Uint8Array[] = [];
    let small = "";
    for (const { full, rest } of this.#families) {
      if (full.length > 0) pieces.push(...full, UTF8.encode(rest));
      else small += rest;
    }
    return [...pieces, UTF8.encode(small)].filter((piece) => piece.length > 0);
  }
}

export class Family {
  /** Its text: pieces, and what is too short for another one. */
  readonly full: Uint8Array[] = [];
  rest = "";
  readonly #name: string;
  /** Until the first value comes. */
  #head: string | null;

  constructor(name: string, head: string) {
    this.#name = name;
    this.#head = head;
  }

  add(value: number, labels: Labels = {}): void {
    this.addLabelled(value, labelText(labels));
  }

  /** For many values with the same labels, which `labelText` or `partitionLabels` made. */
  addLabelled(value: number, labels: string): void {
    if (this.#head !== null) {
      this.rest = this.#head;
      this.#head = null;
    }
    this.rest += `${this.#name}${labels}${value}\n`;
    if (this.rest.length < PIECE_LENGTH) return;
    this.full.push(UTF8.encode(this.rest));
    this.rest = "";
  }

  /** To a summary. */
  addSeconds(times: Durations, nowMs: number, labels: Labels = {}): void {
    for (const quantile of QUANTILES) {
      this.add(times.quantileMs(quantile, nowMs) / 1000, { ...labels, quantile });
    }
    this.addLabelled(times.sumMs / 1000, `_sum${labelText(labels)}`);
    this.addLabelled(times.count, `_count${labelText(labels)}`);
  }
}

/** All that stands between a name and its value. */
export function labelText(labels: Labels): string {
  let text = "";
  for (const name in labels) text += `${text === "" ? "{" : ","}${name}="${escaped(labels[name]!)}"`;
  return text === "" ? " " : `${text}} `;
}

/** `others`, which `labelText` made, and the number of a partition. */
export function partitionLabels(partition: number, others: string): string {
  return `{partition="${partition}",${others.slice(1)}`;
}

function escaped(value: string | number): string | number {
  if (typeof value === "number" || !/[\\"\n]/.test(value)) return value;
  return value.replaceAll("\\", "\\\\").replaceAll('"', '\\"').replaceAll("\n", "\\n");
}
