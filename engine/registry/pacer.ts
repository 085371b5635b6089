import type { Lifetime } from "../io/async/lifetime.ts";
import { SLICE_MS, endOfTick } from "../io/async/turn.ts";
import type { Clock } from "../io/clock.ts";
import { RegistryCode, RegistryError } from "./state/errors.ts";
import type { PlanContext } from "./state/plan_context.ts";

/** For one request's waiting behind other changes, parsing and checking. */
export const WORK_MS_MAX = 10_000;
/** A tick of this length has parsed or compared a large schema. */
const LONG_TICK_MS = 50;
const PAUSE_MS_MAX = 250;

/**
 * Pacer: gives all requests together one slice of each tick. A step on a large schema cannot be interrupted, so a pause
 * follows it: a produce request needs several ticks, and would otherwise wait for such a step in each.
 *
 * Owner: the Registry. Errors: see `within`.
 */
export class Pacer {
  readonly #clock: Clock;
  readonly #lifetime: Lifetime;
  /** When work began in this tick. */
  #begunMs: number | null = null;
  #pausedUntilMs = -Infinity;

  constructor(clock: Clock, lifetime: Lifetime) {
    this.#clock = clock;
    this.#lifetime = lifetime;
  }

  /** Runs `step` when it is its turn. */
  async run<Result>(step: () => Result): Promise<Result> {
    while (!this.#lifetime.isStopped) {
      const nowMs = this.#clock.monotonicMs();
      if (nowMs < this.#pausedUntilMs) await this.#lifetime.sleep(Math.ceil(this.#pausedUntilMs - nowMs));
      else if (nowMs - (this.#begunMs ?? this.#begin(nowMs)) < SLICE_MS) break;
      else await endOfTick(this.#clock);
    }
    return step();
  }

  /** Paces the steps of one request, and fails those that would begin after `msMax`. */
  within(msMax: number): PlanContext["paced"] {
    const deadline = this.#clock.monotonicMs() + msMax;
    return (step) =>
      this.run(() => {
        if (this.#clock.monotonicMs() < deadline) return step();
        const advice = "retry when the registry is less busy, or use a level that is not transitive";
        throw new RegistryError(RegistryCode.TIMEOUT, `The request took more than ${msMax / 1000} s: ${advice}`);
      });
  }

  #begin(begunMs: number): number {
    this.#clock.atEndOfTick(() => {
      const nowMs = this.#clock.monotonicMs();
      if (nowMs - begunMs >= LONG_TICK_MS) this.#pausedUntilMs = nowMs + Math.min(nowMs - begunMs, PAUSE_MS_MAX);
      this.#begunMs = null;
    });
    return (this.#begunMs = begunMs);
  }
}
