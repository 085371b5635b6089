import { assert } from "../../core/base/assert.ts";

/** Buckets for each power of two: a reported value is at most 1/256 above the recorded one. */
const SUB_BITS = 8;
const SUB_BUCKETS = 1 << SUB_BITS;
/** Values up to 2^42 ns, more than an hour; larger ones count as that. */
const VALUE_BITS = 42;
const BUCKETS = (VALUE_BITS - SUB_BITS + 1) * SUB_BUCKETS;
const VALUE_MAX = 2 ** VALUE_BITS - 1;
const WORD = 2 ** 31;

/** What people compare. Only those are told above which a value lies: the others would be the longest one. */
export const PERCENTILES = [50, 75, 90, 95, 99, 99.9, 99.99] as const;

export interface Percentile {
  readonly percentile: number;
  readonly ms: number;
}

export interface LatencySummary {
  readonly count: number;
  readonly minMs: number;
  readonly meanMs: number;
  readonly maxMs: number;
  readonly percentiles: readonly Percentile[];
}

/** NaN for what the summary does not tell. */
export function msAt(summary: LatencySummary | null, wanted: number): number {
  return summary?.percentiles.find(({ percentile }) => percentile === wanted)?.ms ?? Number.NaN;
}

/**
 * Histogram: values with a bounded relative error in constant room, as HdrHistogram keeps them.
 *
 *   value   0 ... 255 | 256 ... 511 | 512 ... 1023 | 1024 ... 2047 | ...
 *   width   1           1             2              4
 *
 * Values are whole nanoseconds. A percentile is the nearest-rank one: the upper edge of the bucket that holds
 * the value of this rank, never above the largest value. Recording never allocates.
 */
export class Histogram {
  readonly #counts = new Float64Array(BUCKETS);
  #total = 0;
  #sum = 0;
  #min = Infinity;
  #max = 0;

  get count(): number {
    return this.#total;
  }

  record(ns: number): void {
    const value = ns <= 0 ? 0 : ns > VALUE_MAX ? VALUE_MAX : Math.floor(ns);
    this.#counts[bucketOf(value)]!++;
    this.#total++;
    this.#sum += value;
    if (value > this.#max) this.#max = value;
    if (value < this.#min) this.#min = value;
  }

  add(other: Histogram): void {
    for (let bucket = 0; bucket < BUCKETS; bucket++) this.#counts[bucket]! += other.#counts[bucket]!;
    this.#total += other.#total;
    this.#sum += other.#sum;
    this.#max = Math.max(this.#max, other.#max);
    this.#min = Math.min(this.#min, other.#min);
  }

  clear(): void {
    this.#counts.fill(0);
    this.#total = 0;
    this.#sum = 0;
    this.#min = Infinity;
    this.#max = 0;
  }

  /** In nanoseconds; `percent` from 0 to 100. 0 when nothing was recorded. */
  percentile(percent: number): number {
    assert(percent >= 0 && percent <= 100, "no percentile", percent);
    // Rounded first: 99.99 / 100 * 10,000 is a little more than 9,999.
    const exact = Math.round((percent / 100) * this.#total * 1e6) / 1e6;
    const rank = Math.max(1, Math.ceil(exact));
    let seen = 0;
    for (let bucket = 0; bucket < BUCKETS; bucket++) {
      seen += this.#counts[bucket]!;
      if (seen >= rank) return Math.min(upperEdgeOf(bucket), this.#max);
    }
    return this.#max;
  }

  /** Null when nothing was recorded. */
  summary(): LatencySummary | null {
    if (this.#total === 0) return null;
    return {
      count: this.#total,
      minMs: this.#min / 1e6,
      meanMs: this.#sum / this.#total / 1e6,
      maxMs: this.#max / 1e6,
      percentiles: PERCENTILES.filter((percentile) => this.#total >= Math.round(100 / (100 - percentile)))
        .map((percentile) => ({ percentile, ms: this.percentile(percentile) / 1e6 })),
    };
  }
}

function bucketOf(value: number): number {
  const top = value < WORD ? 31 - Math.clz32(value | SUB_BUCKETS) : 62 - Math.clz32(value / WORD);
  const shift = top - SUB_BITS;
  return shift * SUB_BUCKETS + Math.floor(value / 2 ** shift);
}

function upperEdgeOf(bucket: number): number {
  const shift = Math.max(0, Math.floor(bucket / SUB_BUCKETS) - 1);
  return (bucket - shift * SUB_BUCKETS + 1) * 2 ** shift - 1;
}
