import type { Cancel, Clock } from "../../io/clock.ts";

/** A round begins when this share of the bytes that the producers had in flight is back. */
const WHOLE_SHARE = 0.9;
/** It also begins when nothing has been appended for this share of the longest wait, and at least so long. */
const SILENCE_SHARE = 0.3;
const SILENCE_MS = 2;
/** It waits at most this share of the last round's duration, within these bounds. */
const GATHERING_SHARE = 0.25;
const GATHERING_MS_MIN = 3;
const GATHERING_MS_MAX = 50;

/**
 * RoundTimer: says when the next round begins. The acks of one round bring the producers' next requests, and a round
 * that began with the first of them would make all others wait for two.
 */
export class RoundTimer {
  readonly #clock: Clock;
  readonly #wake: () => void;
  #state: "idle" | "gathering" | "due" | "running" = "idle";
  #sinceMs = 0;
  #tookMs = 0;
  /** Of the last round, and with what arrived while it ran. */
  #expectedBytes = 0;
  #gatheredBytes = 0;
  #cancel: Cancel | null = null;

  constructor(clock: Clock, wake: () => void) {
    this.#clock = clock;
    this.#wake = wake;
  }

  /** It will call `wake`, and asking earlier is of no use. */
  get isWaiting(): boolean {
    return this.#state === "gathering" || this.#state === "running";
  }

  /** `bytes` wait for a round. True: it begins now, and the caller calls `ended`. */
  begins(bytes: number, nowMs: number): boolean {
    if (this.isWaiting) return false;
    this.#sinceMs = nowMs;
    if (this.#state === "idle" && bytes < WHOLE_SHARE * this.#expectedBytes) {
      this.#state = "gathering";
      this.#gatheredBytes = bytes;
      this.#listen();
      return false;
    }
    this.#state = "running";
    this.#expectedBytes = bytes;
    return true;
  }

  appended(bytes: number): void {
    if (this.#state === "running") this.#expectedBytes += bytes;
    if (this.#state !== "gathering") return;
    this.#gatheredBytes += bytes;
    if (this.#gatheredBytes >= WHOLE_SHARE * this.#expectedBytes) this.#enter("due");
  }

  ended(): void {
    this.#tookMs = this.#clock.monotonicMs() - this.#sinceMs;
    this.#enter("idle");
  }

  /** Those who waited take another route. */
  stopGathering(): void {
    if (this.#state === "gathering" || this.#state === "due") this.#enter("idle");
  }

  #listen(): void {
    const heardBytes = this.#gatheredBytes;
    const patienceMs = Math.max(GATHERING_MS_MIN, Math.min(GATHERING_MS_MAX, GATHERING_SHARE * this.#tookMs));
    this.#cancel = this.#clock.after(Math.max(SILENCE_MS, patienceMs * SILENCE_SHARE), () => {
      const isOver = this.#gatheredBytes === heardBytes || this.#clock.monotonicMs() - this.#sinceMs >= patienceMs;
      if (isOver) this.#enter("due");
      else this.#listen();
    });
  }

  #enter(state: "due" | "idle"): void {
    this.#cancel?.();
    this.#cancel = null;
    this.#state = state;
    this.#wake();
  }
}
