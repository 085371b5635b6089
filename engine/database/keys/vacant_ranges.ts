import { partitionPoint } from "../../core/base/partition_point.ts";
import type { BinaryKey, KeyRange } from "./index_part.ts";

/** The keys in [from, to). */
interface Span {
  readonly from: BinaryKey;
  readonly to: BinaryKey | null;
}

interface KeptSpan extends Span {
  /** Higher is more recent. */
  use: number;
}

/** At this number, the half that listings have used least recently is forgotten. */
const SPANS_MAX = 100_000;

/**
 * Ranges in which listings have found only deleted keys. A program that takes the first key and deletes it, again and
 * again, then steps over each tombstone once, and not in every listing.
 */
export class VacantRanges {
  /** Sorted, and no two touch. */
  #spans: KeptSpan[] = [];
  #uses = 0;

  /** What is left of `range` without its vacant near end. Null if that is nothing. */
  narrow(range: KeyRange): KeyRange | null {
    const { from, isReverse, to } = range;
    const span = this.#spans[isReverse ? this.#countWhile((each) => isBefore(each.to, to)) : this.#indexAt(from)];
    if (span === undefined || (isReverse ? !isBefore(span.from, to) : span.from > from)) return range;
    span.use = ++this.#uses;
    if (isReverse) return { ...range, to: span.from };
    return span.to === null ? null : { ...range, from: span.to };
  }

  add({ from, to }: Span): void {
    const start = this.#countWhile((span) => isBefore(span.to, from));
    const end = this.#countWhile((span) => !isBefore(to, span.from));
    const first = start < end ? this.#spans[start]!.from : from;
    const last = start < end ? this.#spans[end - 1]!.to : to;
    const merged = { from: first < from ? first : from, to: isBefore(to, last) ? last : to, use: ++this.#uses };
    this.#replace(start, end - start, [merged]);
  }

  /** The key has a value now. */
  occupy(key: BinaryKey): void {
    if (this.#spans.length === 0) return;
    const at = this.#indexAt(key);
    const span = this.#spans[at];
    if (span === undefined || span.from > key) return;
    const halves = [
      { ...span, to: key },
      { ...span, from: `${key}\0` },
    ].filter((half) => isBefore(half.from, half.to));
    this.#replace(at, 1, halves);
  }

  /** Of the first span that ends after the key. */
  #indexAt(key: BinaryKey): number {
    return this.#countWhile(({ to }) => !isBefore(key, to));
  }

  #countWhile(holds: (span: Span) => boolean): number {
    return partitionPoint(this.#spans.length, (at) => holds(this.#spans[at]!));
  }

  #replace(start: number, count: number, spans: readonly KeptSpan[]): void {
    this.#spans.splice(start, count, ...spans);
    if (this.#spans.length < SPANS_MAX) return;
    const recent = new Set(this.#spans.toSorted((one, other) => other.use - one.use).slice(0, SPANS_MAX / 2));
    this.#spans = this.#spans.filter((span) => recent.has(span));
  }
}

/** Null sorts after every key. */
function isBefore(one: BinaryKey | null, other: BinaryKey | null): boolean {
  return one !== null && (other === null || one < other);
}
