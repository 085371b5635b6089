import type { Offset } from "../../core/model/offsets.ts";
import type { ReadableSegment } from "./segment.ts";

const SLOT_BITS = 10;
const SLOT_NUMBERS = 3;
/** 2^32 divided by the golden ratio: spreads offsets that lie at even distances. */
const SPREAD = 0x9e37_79b1;

/**
 * Caches where reads ended. Most readers resume there, and then need neither the index nor a walk
 * over the batches before (bench/load, fetch-170b-100).
 *
 *   slots   | segment's number | offset | position |     hashed; a collision overwrites the slot
 *
 * A bookmark belongs to a segment object, not to its file: a log that is truncated or compacted has new objects.
 *
 * Owner: one for all logs of a directory. It keeps no segment alive.
 */
export class Bookmarks {
  readonly #slots = new Float64Array(SLOT_NUMBERS << SLOT_BITS);
  readonly #numbers = new WeakMap<ReadableSegment, number>();
  #lastNumber = 0;

  /** All batches before `position` must end below `offset`, and `position` must be a batch boundary. */
  put(segment: ReadableSegment, offset: Offset, position: number): void {
    let number = this.#numbers.get(segment);
    if (number === undefined) {
      number = ++this.#lastNumber;
      this.#numbers.set(segment, number);
    }
    const at = slotOf(number, offset);
    this.#slots[at] = number;
    this.#slots[at + 1] = offset;
    this.#slots[at + 2] = position;
  }

  /** -1: none is known. */
  positionOf(segment: ReadableSegment, offset: Offset): number {
    const number = this.#numbers.get(segment);
    if (number === undefined) return -1;
    const at = slotOf(number, offset);
    return this.#slots[at] === number && this.#slots[at + 1] === offset ? this.#slots[at + 2]! : -1;
  }
}

function slotOf(number: number, offset: Offset): number {
  return (Math.imul(offset ^ Math.imul(number, SPREAD), SPREAD) >>> (32 - SLOT_BITS)) * SLOT_NUMBERS;
}
