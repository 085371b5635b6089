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

const LINE_FEED = 10;
const QUOTE = 34;
const COMMA = 44;
const ZERO = 48;
const BRACE = 123;
const CLOSING_BRACE = 125;
const NO_BYTES = new Uint8Array(0);
const QUANTILES = [0.5, 0.9, 0.99, 1];
const UTF8 = new TextEncoder();

/** A scrape in Prometheus text format 0.0.4. Samples are grouped by metric, regardless of insertion order. */
export class Exposition {
  /** False: the scrape must not name a topic or a group. */
  readonly withNames: boolean;
  readonly #common: Labels;
  readonly #families: Family[] = [];

  /** Every sample gets the `common` labels. */
  constructor(withNames = true, common: Labels = {}) {
    this.withNames = withNames;
    this.#common = common;
  }

  /** Declares a metric. Call it once per name, and add the samples to the result. */
  family(name: string, kind: MetricKind, help: string): Family {
    const family = new Family(name, `# HELP ${name} ${help}\n# TYPE ${name} ${kind}\n`, this.#common);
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

  /** For `joinScrapes`. Omits metrics that have no samples. */
  scrape(): Scrape {
    return this.#families.flatMap((family) => {
      const [header, ...samples] = family.pieces();
      return header === undefined ? [] : { name: family.name, header, samples: Buffer.concat(samples) };
    });
  }
}

/** The metrics of one process, which another can join with those of others without reading their text. */
export type Scrape = readonly { readonly name: string; readonly header: Uint8Array; readonly samples: Uint8Array }[];

/** The format allows each metric only one group of lines. */
export function joinScrapes(scrapes: readonly Scrape[]): Uint8Array {
  const groups = [...Map.groupBy(scrapes.flat(), ({ name }) => name).values()];
  return Buffer.concat(groups.flatMap((group) => [group[0]!.header, ...group.map(({ samples }) => samples)]));
}

/** Writes samples as bytes, because 100,000 strings would create much garbage (bench/suites/metrics.ts). */
export class Family {
  readonly name: string;
  readonly #common: Labels;
  /** What begins a sample: the name, and the common labels without their closing brace. */
  readonly #start: Uint8Array;
  /** The name, and what follows it up to the number of a partition. */
  readonly #partitionStart: Uint8Array;
  readonly #header: string;
  readonly #full: Uint8Array[] = [];
  #piece: Uint8Array = NO_BYTES;
  #at = 0;

  constructor(name: string, header: string, common: Labels) {
    const opened = openLabels(common);
    this.name = name;
    this.#common = common;
    this.#start = UTF8.encode(name + opened);
    this.#partitionStart = UTF8.encode(`${name}${opened === "" ? "{" : `${opened},`}partition="`);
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
    this.#put(this.#start);
    const hasCommon = this.#start.length > this.name.length;
    if (hasCommon && labels[0] !== BRACE) this.#piece[this.#at++] = CLOSING_BRACE;
    this.#put(labels);
    if (hasCommon && labels[0] === BRACE) this.#piece[this.#at - labels.length] = COMMA;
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
    this.#addSuffixed("_sum", times.sumMs / 1000, labels);
    this.#addSuffixed("_count", times.count, labels);
  }

  #addSuffixed(suffix: string, value: number, labels: Labels): void {
    const start = UTF8.encode(this.name + suffix + labelText({ ...this.#common, ...labels }));
    this.#reserve(start);
    this.#put(start);
    this.#putNumber(value, LINE_FEED);
  }

  #reserve(labels: Uint8Array): void {
    const needed = this.#start.length + labels.length + NUMBERS_BYTES_MAX;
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
export function encodeLabels(labels: Labels): Uint8Array {
  return UTF8.encode(labelText(labels));
}

function labelText(labels: Labels): string {
  const opened = openLabels(labels);
  return opened === "" ? " " : `${opened}} `;
}

function openLabels(labels: Labels): string {
  let text = "";
  for (const name in labels) text += `${text === "" ? "{" : ","}${name}="${escaped(labels[name]!)}"`;
  return text;
}

function escaped(value: string | number): string | number {
  if (typeof value === "number" || !/[\\"\n]/.test(value)) return value;
  return value.replaceAll("\\", "\\\\").replaceAll('"', '\\"').replaceAll("\n", "\\n");
}
