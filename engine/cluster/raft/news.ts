import type { Clock } from "../../io/clock.ts";

/**
 * News: something that several wait for, each for a time of its own, to look again then.
 *
 * Owner: who tells. Errors: none.
 */
export class News {
  readonly #clock: Clock;
  #waiting = new Set<() => void>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Resolves with the next news, or when so much time has passed. */
  wait(msMax: number): Promise<void> {
    return new Promise((resolve) => {
      const wake = () => {
        cancel();
        this.#waiting.delete(wake);
        resolve();
      };
      const cancel = this.#clock.after(msMax, wake);
      this.#waiting.add(wake);
    });
  }

  tell(): void {
    const waiting = this.#waiting;
    this.#waiting = new Set();
    for (const wake of waiting) wake();
  }
}
