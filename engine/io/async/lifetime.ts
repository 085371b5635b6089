import type { Clock } from "../clock.ts";

/** Waits that end early when something has changed, and at once after the stop. */
export class Sleeper {
  readonly #clock: Clock;
  readonly #sleeping = new Set<() => void>();
  #isStopped = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get isStopped(): boolean {
    return this.#isStopped;
  }

  /** `ms` may be Infinity. */
  sleep(ms: number): Promise<void> {
    if (this.#isStopped) return Promise.resolve();
    return new Promise((resolve) => {
      const wake = (): void => {
        cancel?.();
        this.#sleeping.delete(wake);
        resolve();
      };
      const cancel = ms === Infinity ? null : this.#clock.after(ms, wake);
      this.#sleeping.add(wake);
    });
  }

  wake(): void {
    for (const wake of [...this.#sleeping]) wake();
  }

  stop(): void {
    this.#isStopped = true;
    this.wake();
  }
}
