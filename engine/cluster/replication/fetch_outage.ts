import type { Clock } from "../../io/clock.ts";
import type { Problem } from "../../core/model/problem.ts";

/** The controller replaces a dead leader sooner, so a longer outage needs the operator. */
export const PROBLEM_AFTER_MS = 30_000;
/** A peer chooses some of the texts. */
const REASONS_MAX = 8;

/** FetchOutage: a fetcher's failures since its last response. The first is often only the closed connection. */
export class FetchOutage {
  readonly #clock: Clock;
  readonly #sinceMs: number;
  readonly #reasons = new Set<string>();
  #latest = "";

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#sinceMs = clock.monotonicMs();
  }

  /** Returns whether the reason is new, and so worth a warning. */
  note(reason: string): boolean {
    this.#latest = reason;
    if (this.#reasons.has(reason) || this.#reasons.size === REASONS_MAX) return false;
    this.#reasons.add(reason);
    return true;
  }

  problem(leaderId: number): Problem | null {
    if (this.#clock.monotonicMs() - this.#sinceMs < PROBLEM_AFTER_MS) return null;
    return { kind: "replica_fetch_failed", reason: `cannot fetch from broker ${leaderId}: ${this.#latest}` };
  }
}
