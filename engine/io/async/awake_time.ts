import type { Clock } from "../clock.ts";

const STEP_MS_MAX = 1_000;

/** Measures the time of a polling loop without the pauses of the process, such as a breakpoint or a closed laptop. */
export class AwakeTime {
  readonly #clock: Clock;
  #lastMs: number;
  #elapsedMs = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#lastMs = clock.monotonicMs();
  }

  /** The loop calls it once per round. A round counts for at most a second. */
  hasPassed(ms: number): boolean {
    const nowMs = this.#clock.monotonicMs();
    this.#elapsedMs += Math.min(nowMs - this.#lastMs, STEP_MS_MAX);
    this.#lastMs = nowMs;
    return this.#elapsedMs > ms;
  }
}
