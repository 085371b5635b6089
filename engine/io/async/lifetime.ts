import type { Cancel, Clock } from "../clock.ts";
import { SLICE_MS, Turn } from "./turn.ts";
import { ignore, within } from "./wait.ts";

/** Owns the timers, sleeps and background tasks of one component, so that a single `stop` ends them all. */
export class Lifetime {
  readonly #clock: Clock;
  readonly #stopActions = new Set<() => void>();
  readonly #sleepers = new Set<() => void>();
  readonly #tasks = new Set<Promise<unknown>>();
  #isStopped = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get isStopped(): boolean {
    return this.#isStopped;
  }

  /** Like `Clock.after`, but `action` never runs after the stop. */
  after(ms: number, action: () => void): Cancel {
    if (this.#isStopped || ms === Infinity) return ignore;
    const cancel = this.#clock.after(ms, () => {
      this.#stopActions.delete(cancel);
      action();
    });
    this.#stopActions.add(cancel);
    return () => {
      if (this.#stopActions.delete(cancel)) cancel();
    };
  }

  /** Runs `action` at the stop, or immediately if the stop has already happened. */
  onStop(action: () => void): Cancel {
    if (this.#isStopped) action();
    else this.#stopActions.add(action);
    return () => void this.#stopActions.delete(action);
  }

  /** Like the function `within`, but the stop counts as a timeout. */
  within<Result, Late = undefined>(
    ms: number,
    work: Promise<Result>,
    onTimeout: () => Late = () => undefined as Late,
  ): Promise<Result | Late> {
    const stopped = Promise.withResolvers<void>();
    const forget = this.onStop(stopped.resolve);
    return within(this.#clock, ms, Promise.race([work, stopped.promise.then(onTimeout)]), onTimeout).finally(forget);
  }

  /** Ends early on `wake`, and immediately after the stop, so a loop around it must check `isStopped`. */
  sleep(ms: number): Promise<void> {
    if (this.#isStopped) return Promise.resolve();
    return new Promise((resolve) => {
      const wake = (): void => {
        cancel();
        this.#sleepers.delete(wake);
        resolve();
      };
      const cancel = this.after(ms, wake);
      this.#sleepers.add(wake);
    });
  }

  /** A turn for upkeep, which sleeps between its slices. A longer `pauseMs` leaves more of the processor to others. */
  turn(pauseMs = 0): Turn {
    return new Turn(this.#clock, SLICE_MS, { pause: () => this.sleep(pauseMs), owner: this });
  }

  wake(): void {
    for (const wake of this.#sleepers) wake();
  }

  /** The task must handle its expected errors: a rejection is a bug, and stays unhandled. */
  track(task: Promise<unknown>): void {
    const tracked = task.finally(() => this.#tasks.delete(tracked));
    this.#tasks.add(tracked);
  }

  stop(): void {
    this.#isStopped = true;
    this.wake();
    for (const action of this.#stopActions) action();
    this.#stopActions.clear();
  }

  /** Resolves when all tracked tasks have ended, including those that start in the meantime. */
  async idle(): Promise<void> {
    while (this.#tasks.size > 0) await Promise.all(this.#tasks);
  }
}
