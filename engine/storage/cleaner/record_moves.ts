import { partitionPoint } from "../../core/base/partition_point.ts";

/** By how many bytes a rewrite has moved each record within its segment. */
export class RecordMoves {
  readonly #offsets: number[] = [];
  readonly #shifts: number[] = [];

  /** For the records from `offset` on. Offsets never go back. */
  set(offset: number, shift: number): void {
    if (shift === (this.#shifts.at(-1) ?? 0)) return;
    this.#offsets.push(offset);
    this.#shifts.push(shift);
  }

  /** `later` begins at or after this one's end. */
  append(later: RecordMoves): void {
    later.#offsets.forEach((offset, at) => this.set(offset, later.#shifts[at]!));
  }

  shiftOf(offset: number): number {
    return this.#shifts[partitionPoint(this.#offsets.length, (at) => this.#offsets[at]! <= offset) - 1] ?? 0;
  }
}
