import type { Durations } from "../../core/base/durations.ts";

/** How Prometheus treats the values. */
export type MetricKind = "counter" | "gauge" | "summary" | "untyped";

export type Labels = Readonly<Record<string, string | number>>;

/** Chunks grow geometrically, because most metrics have one line and some have megabytes. */
const PIECE_BYTES_MIN = 512;
const PIECE_BYTES_MAX = 256 * 1024;
const PIECE_GROWTH = 8;

/** The space that a line needs for its partition and value, in addition to the name and labels. */
const NUMBERS_BYTES_MAX = 64;

const [LINE_FEED, QUOTE, COMMA, ZERO] = [10, 34, 44, 48];
const NO_BYTES = new Uint8Array(0);
const QUANTILES = [0.5, 0.9, 0.99, 1];
const UTF8 = new TextEncoder();

/** A scrape in Prometheus text format 0.0.4. Samples are grouped by metric, regardless of insertion order. */
export class Exposition {
  /** False: the scrape must not name a topic or a group. */
  readonly withNames: boolean;
  readonly #families: Family[] = [];

  constructor(withNames = true) {
    this.withNames = withNames;
  }

  /** Declares a metric. Call it once per name, and add the samples to the result. */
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

  /** Omits metrics that have no samples. */
  pieces(): Uint8Array[] {
    const all = this.#families.map((family) => family.pieces());
    // Small metrics are concatenated, because each chunk costs a socket write.
    const small = Buffer.concat(all.filter((pieces) => pieces.length <= 2).flat());
    return [small, ...all.filter((pieces) => pieces.length > 2).flat()];
  }
}

/** Writes samples as bytes, because 100,000 strings would create much garbage (bench/suites/metrics.ts). */
export class Family {
  readonly #name: Uint8Array;
  /** The name, and what follows it up to the number of a partition. */
  readonly #partitionStart: Uint8Array;
  readonly #header: string;
  readonly #full: Uint8Array[] = [];
  #piece: Uint8Array = NO_BYTES;
  #at = 0;

  constructor(name: string, header: string) {
    this.#name = UTF8.encode(name);
    this.#partitionStart = UTF8.encode(`${name}{partition="`);
    this.#header = header;
  }

  pieces(): Uint8Array[] {
    return this.#at === 0 ? [] : [...this.#full, this.#piece.subarray(0, this.#at)];
  }

  add(value: number, labels: Labels = {}): void {
    this.addLabelled(value, encodeLabels(labels));
  }

  /** For many values with the same labels, which `encodeLabels` made. */
  addLabelled(value: number, labels: Uint8Array): void {
    this.#reserve(labels);
    this.#put(this.#name);
    this.#put(labels);
    this.#putNumber(value, LINE_FEED);
  }

  /** `others` must contain at least one label. */
  addOfPartition(value: number, partition: number, others: Uint8Array): void {
    this.#reserve(others);
    this.#put(this.#partitionStart);
    this.#putNumber(partition, QUOTE);
    this.#put(others);
    this.#piece[this.#at - others.length] = COMMA; // overwrites the opening brace of `others`
    this.#putNumber(value, LINE_FEED);
  }

  /** Adds the quantiles, sum and count of a summary. */
  addSeconds(times: Durations, nowMs: number, labels: Labels = {}): void {
    for (const quantile of QUANTILES) {
      this.add(times.quantileMs(quantile, nowMs) / 1000, { ...labels, quantile });
    }
    this.addLabelled(times.sumMs / 1000, encodeLabels(labels, "_sum"));
    this.addLabelled(times.count, encodeLabels(labels, "_count"));
  }

  #reserve(labels: Uint8Array): void {
    const needed = this.#name.length + labels.length + NUMBERS_BYTES_MAX;
    if (this.#at + needed <= this.#piece.length) return;
    this.#full.push(this.#at === 0 ? UTF8.encode(this.#header) : this.#piece.subarray(0, this.#at));
    const grown = Math.min(this.#piece.length * PIECE_GROWTH, PIECE_BYTES_MAX);
    this.#piece = new Uint8Array(Math.max(needed, grown, PIECE_BYTES_MIN));
    this.#at = 0;
  }

  #put(bytes: Uint8Array): void {
    this.#piece.set(bytes, this.#at);
    this.#at += bytes.length;
  }

  #putNumber(value: number, behind: number): void {
    const piece = this.#piece;
    if (value >= 0 && (value | 0) === value) {
      const start = this.#at;
      let end = start + 1;
      for (let limit = 10; value >= limit; limit *= 10) end++;
      this.#at = end;
      for (let rest = value | 0; end > start; rest = (rest / 10) | 0) piece[--end] = ZERO + (rest % 10);
    } else {
      const text = String(value);
      for (let index = 0; index < text.length; index++) piece[this.#at++] = text.charCodeAt(index);
    }
    piece[this.#at++] = behind;
  }
}

/** Encodes the text between a metric's name and its value. */
export function encodeLabels(labels: Labels, suffix = ""): Uint8Array {
  let text = "";
  for (const name in labels) text += `${text === "" ? "{" : ","}${name}="${escaped(labels[name]!)}"`;
  return UTF8.encode(`${suffix}${text}${text === "" ? " " : "} "}`);
}

function escaped(value: string | number): string | number {
  if (typeof value === "number" || !/[\\"\n]/.test(value)) return value;
  return value.replaceAll("\\", "\\\\").replaceAll('"', '\\"').replaceAll("\n", "\\n");
}
