import { SystemClock } from "../clock.ts";
import type { Clock } from "../clock.ts";

/** How long work that nobody waits for may hold the loop at a time: a request that arrives waits as long. */
export const SLICE_MS = 2;

/** Resolves when the events at hand have all been taken. */
export function endOfTick(clock: Clock): Promise<void> {
  return new Promise((resolve) => clock.atEndOfTick(resolve));
}

/** How work waits between two turns, if not for the end of the tick. `Lifetime.turn` has the usual one. */
export interface Pace {
  /** A rejection ends the work. An item of `each` or `map` that returns a promise has paused by itself. */
  pause(): Promise<void>;
  /** Once it has stopped, `each` and `map` resolve after their next wait, and skip the remaining items. */
  readonly owner?: { readonly isStopped: boolean };
}

/**
 * Turn: a share of the event loop, for work of any length. It asks `isOver` now and then, and takes the
 * `next` one when that is so: meanwhile others have theirs, and the world may change. `finish`, `each` and `map`
 * are that loop. They start synchronously, and reject with what the work throws.
 */
export class Turn {
  readonly #clock: Clock;
  readonly #lengthMs: number;
  readonly #pace: Pace | null;
  #endsAtMs = 0;

  constructor(clock: Clock, lengthMs = SLICE_MS, pace: Pace | null = null) {
    this.#clock = clock;
    this.#lengthMs = lengthMs;
    this.#pace = pace;
    this.#begin();
  }

  get isOver(): boolean {
    return this.#clock.monotonicMs() >= this.#endsAtMs;
  }

  async next(): Promise<void> {
    await (this.#pace?.pause() ?? endOfTick(this.#clock));
    this.#begin();
  }

  /** Runs a generator to its end, even after a stop. It yields to the event loop only where the generator pauses. */
  async finish<Result>(steps: Iterator<unknown, Result>): Promise<Result> {
    for (let step = steps.next(); ; step = steps.next()) {
      if (step.done === true) return step.value;
      if (this.isOver) await this.next();
    }
  }

  /** One item after another: a promise that `work` returns is waited for, by a stop too. */
  each<Item>(items: Iterable<Item>, work: (item: Item) => unknown): Promise<void> {
    return this.#visit(items, work, undefined);
  }

  /** Like `each`, and collects the results. */
  map<Item, Result>(items: Iterable<Item>, work: (item: Item) => Result | Promise<Result>): Promise<Result[]> {
    return this.#visit<Item, Result[]>(items, work, []);
  }

  async #visit<Item, Results extends unknown[] | undefined>(
    items: Iterable<Item>,
    work: (item: Item) => unknown,
    results: Results,
  ): Promise<Results> {
    for (const item of items) {
      const returned = work(item);
      const isWaiting = returned instanceof Promise;
      const result: unknown = isWaiting ? await returned : returned;
      results?.push(result);
      if (isWaiting && this.#pace !== null) this.#begin();
      else if (this.isOver) await this.next();
      else continue;
      if (this.#pace?.owner?.isStopped === true) break;
    }
    return results;
  }

  #begin(): void {
    this.#endsAtMs = this.#clock.monotonicMs() + this.#lengthMs;
  }
}

/** For a process that has nothing else to do. */
export const ENDLESS_TURN: Turn = new Turn(new SystemClock(), Infinity);
