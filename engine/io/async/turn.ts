import type { Clock } from "../clock.ts";

/** How long work that nobody waits for may hold the loop at a time: a request that arrives waits as long. */
export const SLICE_MS = 2;

/** Resolves when the events at hand have all been taken. */
export function endOfTick(clock: Clock): Promise<void> {
  return new Promise((resolve) => clock.atEndOfTick(resolve));
}

/**
 * Turn: a share of the event loop, for work of any length. It asks `isOver` now and then, and takes the
 * `next` one when that is so: meanwhile others have theirs, and the world may change.
 */
export class Turn {
  readonly #clock: Clock;
  readonly #lengthMs: number;
  #endsAtMs: number;

  constructor(clock: Clock, lengthMs = SLICE_MS) {
    this.#clock = clock;
    this.#lengthMs = lengthMs;
    this.#endsAtMs = clock.monotonicMs() + lengthMs;
  }

  get isOver(): boolean {
    return this.#clock.monotonicMs() >= this.#endsAtMs;
  }

  async next(): Promise<void> {
    await endOfTick(this.#clock);
    this.#endsAtMs = this.#clock.monotonicMs() + this.#lengthMs;
  }
}
