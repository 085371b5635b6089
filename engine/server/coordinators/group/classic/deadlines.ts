import type { Cancel, Clock } from "../../../../io/clock.ts";

interface Deadline {
  atMs: number;
  /** When the timer that is running fires: not after `atMs`. */
  firesAtMs: number;
  cancel: Cancel;
}

/**
 * Timers by name. Moving one further away, which is what a heartbeat does, costs a map lookup: the timer
 * that runs is left alone, and runs again for what is left when it fires.
 */
export class Deadlines<Key> {
  readonly #clock: Clock;
  readonly #onPassed: (key: Key) => void;
  readonly #deadlines = new Map<Key, Deadline>();

  constructor(clock: Clock, onPassed: (key: Key) => void) {
    this.#clock = clock;
    this.#onPassed = onPassed;
  }

  get size(): number {
    return this.#deadlines.size;
  }

  keys(): IterableIterator<Key> {
    return this.#deadlines.keys();
  }

  has(key: Key): boolean {
    return this.#deadlines.has(key);
  }

  /** Calls `onPassed` once, `delayMs` from now, unless it is started again or stopped before. */
  start(key: Key, delayMs: number): void {
    const atMs = this.#clock.monotonicMs() + delayMs;
    const running = this.#deadlines.get(key);
    if (running !== undefined && atMs >= running.firesAtMs) {
      running.atMs = atMs;
      return;
    }
    running?.cancel();
    const cancel = this.#clock.after(delayMs, () => this.#fired(key));
    this.#deadlines.set(key, { atMs, firesAtMs: atMs, cancel });
  }

  stop(key: Key): void {
    this.#deadlines.get(key)?.cancel();
    this.#deadlines.delete(key);
  }

  stopAll(): void {
    for (const { cancel } of this.#deadlines.values()) cancel();
    this.#deadlines.clear();
  }

  #fired(key: Key): void {
    const deadline = this.#deadlines.get(key);
    if (deadline === undefined) return;
    const leftMs = deadline.atMs - this.#clock.monotonicMs();
    // Timers may fire a fraction of a millisecond early.
    if (leftMs >= 1) {
      deadline.firesAtMs = deadline.atMs;
      deadline.cancel = this.#clock.after(leftMs, () => this.#fired(key));
      return;
    }
    this.#deadlines.delete(key);
    this.#onPassed(key);
  }
}
