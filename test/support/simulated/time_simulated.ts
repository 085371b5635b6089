import { drainMicrotasks } from "bun:jsc";
import { assert } from "../../../engine/core/base/assert.ts";
import type { MonotonicMs, TimestampMs } from "../../../engine/core/model/offsets.ts";
import type { Cancel, Clock } from "../../../engine/io/clock.ts";

interface Event {
  readonly atMs: number;
  /** Breaks ties: simultaneous events run in the order in which they were scheduled. */
  readonly order: number;
  action: (() => void) | null;
}

/**
 * The virtual time of a simulated cluster. Only scheduled events run, and they take no time: all work that an
 * event triggers, including promise callbacks, finishes before time advances.
 *
 *   event -> microtasks -> ends of ticks, each with its microtasks -> the next event
 *
 * A run is therefore deterministic. It must not use promises that a thread or the operating system settles.
 * Owner: one simulation.
 */
export class SimulatedTime {
  #nowMs = 0;
  #planned = 0;
  /** A binary min-heap. */
  readonly #events: Event[] = [];
  #endsOfTick: (() => void)[] = [];
  /** The number of events that have run. */
  events = 0;

  get nowMs(): number {
    return this.#nowMs;
  }

  after(delayMs: number, action: () => void): Cancel {
    const event: Event = { atMs: this.#nowMs + Math.max(0, delayMs), order: this.#planned++, action };
    this.#push(event);
    return () => {
      event.action = null;
    };
  }

  atEndOfTick(action: () => void): void {
    this.#endsOfTick.push(action);
  }

  /** Drains microtasks and end-of-tick actions, including work that was started outside any event. */
  settle(): void {
    drainMicrotasks();
    while (this.#endsOfTick.length > 0) {
      const actions = this.#endsOfTick;
      this.#endsOfTick = [];
      for (const action of actions) {
        action();
        drainMicrotasks();
      }
    }
  }

  /** Runs the next event and all work that it triggers. Returns false if no event is due by `untilMs`. */
  step(untilMs = Infinity): boolean {
    for (;;) {
      const next = this.#events[0];
      if (next === undefined || next.atMs > untilMs) return false;
      this.#pop();
      if (next.action === null) continue;
      this.#nowMs = next.atMs;
      this.events++;
      next.action();
      this.settle();
      return true;
    }
  }

  /** Advances time by `ms`, and runs all events that become due. */
  advance(ms: number): void {
    const untilMs = this.#nowMs + ms;
    while (this.step(untilMs));
    this.#nowMs = untilMs;
  }

  /** Runs events until `promise` settles. Throws if it rejects or takes longer than `msMax`. */
  wait<Value>(promise: Promise<Value>, msMax: number): Value {
    let outcome: { readonly value: Value } | { readonly error: unknown } | null = null;
    promise.then(
      (value) => (outcome = { value }),
      (error: unknown) => (outcome = { error }),
    );
    const untilMs = this.#nowMs + msMax;
    this.settle();
    while (outcome === null && this.step(untilMs));
    const settled = outcome as { value: Value } | { error: unknown } | null;
    if (settled === null) throw new Error(`nothing came of it in ${msMax} simulated ms`);
    if ("error" in settled) throw settled.error;
    return settled.value;
  }

  #push(event: Event): void {
    const events = this.#events;
    let at = events.length;
    events.push(event);
    while (at > 0) {
      const parent = (at - 1) >> 1;
      if (!isBefore(event, events[parent]!)) break;
      events[at] = events[parent]!;
      at = parent;
    }
    events[at] = event;
  }

  #pop(): void {
    const events = this.#events;
    const last = events.pop()!;
    if (events.length === 0) return;
    let at = 0;
    for (;;) {
      let child = at * 2 + 1;
      if (child >= events.length) break;
      if (child + 1 < events.length && isBefore(events[child + 1]!, events[child]!)) child++;
      if (!isBefore(events[child]!, last)) break;
      events[at] = events[child]!;
      at = child;
    }
    events[at] = last;
  }
}

function isBefore(one: Event, other: Event): boolean {
  return one.atMs < other.atMs || (one.atMs === other.atMs && one.order < other.order);
}

/** The clock of one simulated node. Its wall clock may be skewed or jump, and its timers stop when the node dies. */
export class SimulatedClock implements Clock {
  readonly #time: SimulatedTime;
  /** What the wall clock shows when simulated time begins. */
  wallAtStartMs: number;
  #isStopped = false;
  #frozenUntilMs = 0;

  constructor(time: SimulatedTime, wallAtStartMs: number) {
    this.#time = time;
    this.wallAtStartMs = wallAtStartMs;
  }

  wallMs(): TimestampMs {
    return Math.floor(this.wallAtStartMs + this.#time.nowMs) as TimestampMs;
  }

  monotonicMs(): MonotonicMs {
    return this.#time.nowMs as MonotonicMs;
  }

  after(delayMs: number, action: () => void): Cancel {
    const due = (): void => {
      if (this.#isStopped) return;
      const frozenMs = this.#frozenUntilMs - this.#time.nowMs;
      if (frozenMs > 0) cancel = this.#time.after(frozenMs, due);
      else action();
    };
    let cancel = this.#time.after(delayMs, due);
    return () => cancel();
  }

  every(periodMs: number, action: () => void): Cancel {
    assert(periodMs > 0, "a period of no time never ends", periodMs);
    let cancel: Cancel = () => {};
    const again = (): void => {
      cancel = this.after(periodMs, again);
      action();
    };
    cancel = this.after(periodMs, again);
    return () => cancel();
  }

  atEndOfTick(action: () => void): void {
    this.#time.atEndOfTick(this.#whileAlive(action));
  }

  /** Pauses the process for `ms`. Timers that become due during the pause fire after it. */
  freeze(ms: number): void {
    this.#frozenUntilMs = this.#time.nowMs + ms;
  }

  /** Simulates the node's death: its timers no longer fire. */
  stop(): void {
    this.#isStopped = true;
  }

  #whileAlive(action: () => void): () => void {
    return () => {
      if (!this.#isStopped) action();
    };
  }
}
