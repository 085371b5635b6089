import type { Session } from "../session.ts";

/** The adds of one queue that wait for the broker's time. Later ones wait behind them, and so does `close`. */
export class HeldAdds {
  readonly #session: Session;
  #released: Promise<void> | null = null;

  constructor(session: Session) {
    this.#session = session;
  }

  get isEmpty(): boolean {
    return this.#released === null;
  }

  /** Resolves when all of them have been submitted, or have failed. */
  get released(): Promise<void> | null {
    return this.#released;
  }

  /** For an add that is submitted as soon as `ready` resolves. */
  holdUntil(ready: Promise<unknown>): void {
    const closed = Promise.allSettled([this.#released, ready]).then(() => {
      if (this.#released === closed) this.#released = null;
      forget();
    });
    const forget = this.#session.beforeClose({ closed, close: () => closed, [Symbol.asyncDispose]: () => closed });
    this.#released = closed;
  }
}
