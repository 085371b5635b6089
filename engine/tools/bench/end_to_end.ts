import type { Meter } from "./meter.ts";

/**
 * When each batch was due, and when a consumer saw it, brought together: the answer to a producer tells
 * the offset, and may come before or after the consumer has the batch. Batches are numbered within their
 * partition; all are of one size.
 */
export class EndToEnd {
  readonly #meter: Meter;
  readonly #records: number;
  /** By partition: times of batches of which only one side is known. */
  readonly #dues: Map<number, number>[];
  readonly #arrivals: Map<number, number>[];
  /** By partition: batches that a consumer has seen. With several consumers the first one counts. */
  readonly #seen: number[];

  constructor(meter: Meter, places: number, recordsOfBatch: number) {
    this.#meter = meter;
    this.#records = recordsOfBatch;
    this.#dues = Array.from({ length: places }, () => new Map<number, number>());
    this.#arrivals = Array.from({ length: places }, () => new Map<number, number>());
    this.#seen = new Array<number>(places).fill(0);
  }

  acknowledged(place: number, baseOffset: number, due: number): void {
    const index = baseOffset / this.#records;
    const arrivals = this.#arrivals[place]!;
    const arrivedAt = arrivals.get(index);
    if (arrivedAt === undefined) {
      this.#dues[place]!.set(index, due);
    } else {
      arrivals.delete(index);
      this.#meter.arrivedInTime(due, arrivedAt);
    }
  }

  arrived(place: number, baseOffset: number, batches: number, now: number): void {
    const first = Math.max(baseOffset / this.#records, this.#seen[place]!);
    const end = baseOffset / this.#records + batches;
    const dues = this.#dues[place]!;
    for (let index = first; index < end; index++) {
      const due = dues.get(index);
      if (due === undefined) {
        this.#arrivals[place]!.set(index, now);
      } else {
        dues.delete(index);
        this.#meter.arrivedInTime(due, now);
      }
    }
    this.#seen[place] = Math.max(end, this.#seen[place]!);
  }

  /** Batches that were acknowledged and that no consumer has seen. */
  get unseen(): number {
    return this.#dues.reduce((sum, dues) => sum + dues.size, 0);
  }
}
