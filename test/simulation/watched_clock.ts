import type { Cancel, Clock } from "../../engine/io/clock.ts";

type TimerKind = "after" | "every";

/** Records the timers of a node's own code. Simulated disks and sockets use the underlying clock. */
export class WatchedClock implements Clock {
  readonly #clock: Clock;
  readonly #timers = new Set<{ readonly kind: TimerKind; readonly ms: number; readonly origin: unknown }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  wallMs = () => this.#clock.wallMs();
  monotonicMs = () => this.#clock.monotonicMs();
  atEndOfTick = (action: () => void) => this.#clock.atEndOfTick(action);
  after = (ms: number, action: () => void) => this.#watch("after", ms, action);
  every = (ms: number, action: () => void) => this.#watch("every", ms, action);

  pending(): string[] {
    return [...this.#timers].map(({ kind, ms, origin }) => `a timer ${kind} ${ms} ms: ${String(origin)}`);
  }

  #watch(kind: TimerKind, ms: number, action: () => void): Cancel {
    const timer = { kind, ms, origin: RECORDS_STACKS ? stackOfCaller() : action };
    this.#timers.add(timer);
    const cancel = this.#clock[kind](ms, () => {
      if (kind === "after") this.#timers.delete(timer);
      action();
    });
    return () => {
      this.#timers.delete(timer);
      cancel();
    };
  }
}

/** A stack for each timer slows the simulation down, so it is only for finding a leak's origin. */
const RECORDS_STACKS = process.env["MILLRACE_TIMER_STACKS"] === "1";

function stackOfCaller(): string | undefined {
  Error.stackTraceLimit = 10;
  return new Error().stack;
}
