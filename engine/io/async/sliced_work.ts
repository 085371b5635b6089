import type { Cancel, Clock } from "../clock.ts";
import { SLICE_MS } from "./turn.ts";

/**
 * Does a long piece of upkeep in slices, with the loop free in between. `stop` ends all that is under
 * way: its promises resolve, what was left is not done.
 */
export class SlicedWork {
  readonly #clock: Clock;
  readonly #pending = new Set<() => void>();
  #isStopped = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** What was run since may have been cut short. */
  get isStopped(): boolean {
    return this.#isStopped;
  }

  /**
   * Calls `action` for each item as it is reached. An error of an action rejects the promise. `pauseMs`
   * between two slices: for what has time, so that it takes a small part of the processor. An action that
   * returns a promise is waited for, by `stop`, too.
   */
  run<Item>(items: Iterable<Item>, action: (item: Item) => unknown, pauseMs = 0): Promise<void> {
    const iterator = items[Symbol.iterator]();
    return new Promise((resolve, reject) => {
      let cancel: Cancel = () => {};
      const stop = () => {
        cancel();
        this.#pending.delete(stop);
        resolve();
      };
      const fail = (error: unknown) => {
        this.#pending.delete(stop);
        reject(error);
      };
      const waitFor = (work: Promise<unknown>) => {
        this.#pending.delete(stop);
        work.then(() => {
          if (this.#isStopped) return resolve();
          this.#pending.add(stop);
          slice();
        }, fail);
      };
      const slice = () => {
        try {
          const until = this.#clock.monotonicMs() + SLICE_MS;
          do {
            const next = iterator.next();
            if (next.done === true) return stop();
            const work = action(next.value);
            if (work instanceof Promise) return waitFor(work);
          } while (this.#clock.monotonicMs() < until);
        } catch (error) {
          return fail(error);
        }
        cancel = this.#clock.after(pauseMs, slice);
      };
      this.#pending.add(stop);
      slice();
    });
  }

  stop(): void {
    this.#isStopped = true;
    for (const stop of [...this.#pending]) stop();
  }
}
