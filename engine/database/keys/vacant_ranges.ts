import type { BinaryKey, KeyRange } from "./index_part.ts";

/** The keys in [from, to). */
interface Span {
  readonly from: BinaryKey;
  readonly to: BinaryKey | null;
}

/** Each indexed record is compared with all of them. */
const SPANS_MAX = 16;

/**
 * Ranges in which listings have found only deleted keys. A program that takes the first key and deletes it, again and
 * again, then steps over each tombstone once, and not in every listing.
 */
export class VacantRanges {
  /** Disjoint, and least recently used first. */
  #spans: Span[] = [];

  /** What is left of `range` without its vacant near end. Null if that is nothing. */
  narrow(range: KeyRange): KeyRange | null {
    const { from, isReverse, to } = range;
    const at = this.#spans.findIndex((span) =>
      isReverse ? isBefore(span.from, to) && !isBefore(span.to, to) : has(span, from),
    );
    if (at < 0) return range;
    const span = this.#spans.splice(at, 1)[0]!;
    this.#spans.push(span);
    if (isReverse) return { ...range, to: span.from };
    return span.to === null ? null : { ...range, from: span.to };
  }

  add(vacant: Span): void {
    let { from, to } = vacant;
    const others = this.#spans.filter((span) => {
      if (isBefore(span.to, vacant.from) || isBefore(vacant.to, span.from)) return true;
      if (span.from < from) from = span.from;
      if (isBefore(to, span.to)) to = span.to;
      return false;
    });
    this.#spans = [...others, { from, to }].slice(-SPANS_MAX);
  }

  /** The key has a value now. */
  occupy(key: BinaryKey): void {
    if (this.#spans.length === 0) return;
    const at = this.#spans.findIndex((span) => has(span, key));
    if (at < 0) return;
    const { from, to } = this.#spans[at]!;
    const halves = [
      { from: `${key}\0`, to },
      { from, to: key },
    ].filter((half) => isBefore(half.from, half.to));
    this.#spans = this.#spans.toSpliced(at, 1, ...halves).slice(-SPANS_MAX);
  }
}

/** Null sorts after every key. */
function isBefore(one: BinaryKey | null, other: BinaryKey | null): boolean {
  return one !== null && (other === null || one < other);
}

function has({ from, to }: Span, key: BinaryKey): boolean {
  return key >= from && isBefore(key, to);
}
